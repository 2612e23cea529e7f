import StoreModel

#if INJECTED_BUGS
package import Runtime
#endif

/// Bounds of manifests, with defaults for production.
package struct ManifestSettings: Sendable {
    /// Maximum number of versions that reference one manifest; further ones reference a child.
    ///
    /// Only tests and the simulation lower it.
    package var versionReferences = Limit.versionReferences
    /// Encoded bytes of cached archive pages; decoded they take about four times as much.
    package var pageCacheBytes = 2 << 20
    #if INJECTED_BUGS
    package var injectedBugs: Set<InjectedBug> = []
    #endif

    package init() {}
}

#if INJECTED_BUGS
extension ManifestSettings: InjectsBugs {}
#endif
