import Runtime

extension Scenario {
    /// Adds a ``SnapshotClient``, and in some runs delays between the steps that concern it.
    package mutating func takeSnapshots() {
        self.hasSnapshots = true
        guard self.seed.isMultiple(of: 3) else { return }
        self.delay(at: .snapshot, 100, 1_000...200_000, crashPermille: 200)
        self.delay(at: .readSnapshot, 50, 1_000...500_000)
        self.delay(at: .prune, 200, 1_000...500_000)
    }

    #if INJECTED_BUGS
    /// Takes snapshots under the faults and delays with which the bug matters.
    mutating func exposeSnapshotBug(_ bug: InjectedBug) -> Bool {
        var kinds: [FaultPlan.Kind] = [.lateness]
        switch bug {
        case .changeKeepsNoRevision, .revisionOfClosedGenerationLost, .dropIgnoresRevisions,
            .pruneReleasesSharedVersion, .pruneReleasesLiveVersion:
            self.pruneOften()
        case .orphanSearchIgnoresRevisions:
            self.orphanSearchPause = .milliseconds(300)
            self.sparesInFlight = true
        case .generationUsedWhilePaused: self.delay(at: .snapshot, 500, 1_000...150_000)
        case .snapshotNotSealed, .sealComparesMajority, .sealTrustsLowerBallot, .barrierByMajority:
            self.delay(at: .acceptToOne, 300, 1_000...400_000)
        case .fenceLostByRestart:
            kinds = [.crashes]
            self.faults.downMilliseconds = 10...50
            self.slowBodyMicroseconds = 1_500_000
        case .joinedWithoutFences:
            self.layoutChanges = LayoutChanges(kinds: [.swap], pauseMicroseconds: 500_000...900_000)
            self.slowBodyMicroseconds = 1_000_000
            self.slowBodyPermille = 1_000
            self.delay(at: .migration, 1_000, 900_000...1_500_000)
        case .pruneIgnoresNewerSnapshots:
            self.pruneOften()
            self.delay(at: .prune, 500, 100_000...600_000)
        case .snapshotNotCheckedAfterRead:
            self.pruneOften()
            self.delay(at: .readSnapshot, 300, 300_000...1_500_000)
        case .moveInNewerGeneration, .arrivalInOwnGeneration:
            self.delay(at: .rename, 400, 10_000...200_000)
        case .rollbackReplacesLaterWrite, .jobBeginsWithoutFence, .writeIgnoresFreeze:
            self.delay(at: .job, 300, 1_000...200_000)
        default: return false
        }
        self.hasSnapshots = true
        self.nodes = 3
        self.faults.kinds = kinds
        self.workload.clients = 1
        return true
    }
    #endif

    /// Nodes prune after every fourth collection, which is frequent if tombstones are erased early.
    private mutating func pruneOften() {
        self.erasesEarly = true
        self.collectionPause = nil
    }
}
