#if INJECTED_BUGS

package import Runtime

extension Scenario {
    /// This scenario without its injected bug, which must run without a violation.
    package var withoutInjectedBug: Scenario {
        self.with { $0.injectedBug = nil }
    }

    /// Injects a bug, with faults, a workload and delays under which it matters.
    package mutating func inject(_ bug: InjectedBug) {
        self.injectedBug = bug
        self.layoutChanges = nil
        self.injectedDelays = [:]
        self.workload.retryPermille = 0
        self.workload.versions.clients = 0
        self.expiresObjects = false
        self.hasJobs = false
        self.hasImports = false
        self.hasEvents = false
        self.replicates = false
        self.hasPoints = false
        self.hasSnapshots = false
        self.codesContent = false
        self.workload.hasStripes = false
        self.repairsOften = false
        self.relaysChunks = false
        self.dataDisks = 0
        self.zones = nil
        self.hasLongTransfers = false
        self.drills = []
        self.frozenJobs = []
        self.abandonedWrites = 0
        self.faults.kinds.removeAll {
            [.failedDisks, .corruptReplies, .stalledDisks, .damagedIndexes, .drains, .cleanStops].contains($0)
        }
        self.nodes = min(self.nodes, 5)
        self.hasLocks = false
        self.hasAppends = false
        self.faults.hasFastClock = false
        let isExposed =
            self.exposeRegisterBug(bug) || self.exposeDiskBug(bug) || self.exposeReferenceBug(bug)
            || self.exposeManifestBug(bug) || self.exposeUploadBug(bug) || self.exposeLayoutBug(bug)
            || self.exposeForwardingBug(bug) || self.exposeRetryBug(bug) || self.exposeArchiveBug(bug)
            || self.exposeRegisterRangeBug(bug) || self.exposeExpiryBug(bug) || self.exposeImportBug(bug)
            || self.exposeJobBug(bug) || self.exposeLockBug(bug) || self.exposeEncryptionBug(bug)
            || self.exposeEventBug(bug) || self.exposeReplicationBug(bug) || self.exposePointBug(bug)
            || self.exposeSnapshotBug(bug) || self.exposeStripeBug(bug) || self.exposeDrillBug(bug)
            || self.exposeAppendBug(bug)
        precondition(isExposed, "\(bug) has no scenario.")
    }
}

#endif
