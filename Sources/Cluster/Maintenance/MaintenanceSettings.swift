package import Content

#if INJECTED_BUGS
package import Runtime
#endif

/// Intervals and bounds of background work, with defaults for production.
package struct MaintenanceSettings: Sendable {
    /// How long garbage is kept for clients that still read it.
    ///
    /// Not a rule of safety.
    package var releaseGrace: Duration = .seconds(60)
    /// Pause between two passes of the garbage collector.
    package var collectionInterval: Duration = .seconds(5)
    /// Rows with garbage that one pass reads.
    package var collectionRows = 1_000
    package var compaction = CompactionThresholds()
    /// Pause between two comparisons of new tombstones, and their least age.
    package var settlingInterval: Duration = .seconds(1)
    /// Pause between two comparisons of the local rows with those of other replicas.
    package var antiEntropyInterval: Duration = .seconds(3_600)
    /// Pause between two searches of all own rows for damage.
    package var scrubInterval: Duration = .seconds(86_400)
    /// Pause between two repair rounds.
    ///
    /// A round starts earlier when a node responds again.
    package var repairInterval: Duration = .seconds(3_600)
    /// Pause between two checks of which nodes respond.
    package var probeInterval: Duration = .seconds(10)
    /// Pause between two checks whether a probe or a round is wanted at once.
    var pollInterval: Duration { self.probeInterval / 20 }
    /// Pause after a repair round that has postponed something.
    package var repairRetry: Duration = .seconds(60)
    /// A long pass of a repair round stores its position with the first partition after this time.
    package var positionPause: Duration = .seconds(5)
    /// The scrubber verifies every chunk of the node once in this period.
    package var chunkScrubPeriod: Duration = .seconds(30 * 86_400)
    /// Pause between two steps of the scrubber.
    package var chunkScrubPause: Duration = .seconds(10)
    /// Pause between two checks of the repair queue.
    package var repairPause: Duration = .seconds(1)
    /// Pause between two pages of the orphan search.
    package var orphanSearchInterval: Duration = .seconds(60)
    /// Rows in one page of each list of the orphan search.
    package var orphanSearchRows = 500
    /// The orphan search skips what is younger.
    ///
    /// Not a rule of safety: most of that has an owner, or is deleted soon.
    package var orphanAge: Duration = .seconds(900)
    /// Whether the orphan search spares what belongs to an operation in flight.
    ///
    /// Not a rule of safety: without it slow operations fail.
    package var sparesInFlight = true
    /// The day of lifecycle rules: that of 24 hours begins at midnight UTC.
    package var lifecycleDay: Duration = .seconds(86_400)
    /// Own rows in one page of a pass over a bucket with lifecycle rules.
    package var lifecycleRows = 500
    /// Pause between two such pages, which limits the pass to 10,000 rows a second.
    package var lifecyclePause: Duration = .milliseconds(50)
    #if INJECTED_BUGS
    package var injectedBugs: Set<InjectedBug> = []
    #endif

    package init() {}
}

#if INJECTED_BUGS
extension MaintenanceSettings: InjectsBugs {}
#endif
