package import Content

#if INJECTED_BUGS
package import Runtime
#endif

/// Bounds of manifests, with defaults for production.
package struct ManifestSettings: Sendable {
    /// The references of one manifest of content; further versions reference a child.
    package var references = ReferenceLimits()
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
