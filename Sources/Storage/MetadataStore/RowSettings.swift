package import StoreModel

#if INJECTED_BUGS
package import Runtime
#endif

/// Settings of the metadata store.
package struct RowSettings: Hashable, Sendable {
    /// The newest cluster format that the node reads; tests raise it to act as a later release.
    package var newestFormat = ClusterFormat.newest
    /// Segment lists of at least this many bytes are stored apart from their rows.
    package var detachedListBytes = Limit.detachedListBytes
    /// Promises kept in memory; the least recently used one is written to make room.
    ///
    /// Each takes about 250 bytes and the length of its key, so 4 MB are usual, and 20 MB the most.
    package var promisesMax = 16_384
    /// Rounds, usually microseconds, between a promise and the new ceiling that it needs.
    package var ceilingStep = PromiseCeiling.step
    #if INJECTED_BUGS
    package var injectedBugs: Set<InjectedBug> = []
    #endif

    package init() {}
}
