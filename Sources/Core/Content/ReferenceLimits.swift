import StoreModel

/// How many references a manifest accepts; tests and the simulation lower the limits, so that trees of children grow.
package struct ReferenceLimits: Hashable, Sendable {
    /// References of versions, and of manifests that borrow for them.
    package let versions: Int
    /// Further places, which only child manifests can take.
    package let children: Int

    package init(versions: Int = Limit.versionReferences, children: Int = Limit.childReferences) {
        assert((1...Limit.versionReferences).contains(versions), "Places are reserved for child manifests.")
        assert((2...Limit.childReferences).contains(children), "With one child each, manifests would form a chain.")
        self.versions = versions
        self.children = children
    }
}
