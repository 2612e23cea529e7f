import Runtime
import SimulatedRuntime

extension Scenario {
    /// Enables and suspends versioning and deletes noncurrent versions, among other operations.
    package mutating func keepVersions() {
        self.workload.weights = [
            (.put, 30), (.get, 20), (.delete, 15), (.copy, 25), (.list, 8), (.setVersioning, 5), (.deleteVersion, 15),
            (.upload, 20),
        ]
        self.workload.versions.clients = 3
    }

    /// In some runs further clients work on old versions.
    mutating func drawVersions() {
        var random = SplitMix64(seed: self.seed ^ 0x7665_7273_696F_6E73)
        self.workload.versions.clients = random.pick([0, 0, 0, 0, 0, 2])
    }

    #if INJECTED_BUGS
    /// Exposes bugs of archive pages.
    mutating func exposeArchiveBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .movedVersionDeletedMeanwhile, .returnedVersionDeletedInRecordOnly, .allDeletionsForgotten,
            .pagesChangedMeanwhile, .movedVersionEditedMeanwhile, .pageNamedBeforeDurable, .pageBelowWithoutReference,
            .replacedPageReleasesVersions, .versionMovedUnconfirmed:
            self.archiveVersions()
        case .nullVersionArchived: self.archiveVersions([.setVersioning: 15])
        case .recordWithoutNewestVersion, .newestVersionMoved:
            self.archiveVersions([.deleteNewest: 12, .getNewest: 30])
        case .recordEmptiedMeanwhile, .pagesOfAnEmptyRecordKept:
            self.archiveVersions([.deleteAll: 8, .setVersioning: 0])
            self.searchesOrphans = true
        case .editByOldPage:
            self.archiveVersions([.edit: 20, .delete: 35, .deleteAll: 0])
            self.workload.versions.clients = 8
            self.injectedDelays = [:]
            self.delay(at: .changeWithPages, 300, 300_000...1_000_000)
        case .readerTrustsOldRecord:
            self.archiveVersions([.get: 30, .deleteAll: 0])
            self.delay(at: .readPages, 200, 300_000...1_000_000)
        case .pageNamedAboveItsCeiling, .orphanPageWithoutFence, .confirmedReferenceReleased:
            self.archiveVersions()
            self.sparesInFlight = false
            self.orphanSearchPause = .milliseconds(40)
            self.workload.versions.chunkedPermille = bug == .confirmedReferenceReleased ? 1_000 : 0
            guard bug == .confirmedReferenceReleased else { break }
            self.injectedDelays = [:]
            self.delay(at: .checkReference, 500, 300_000...1_000_000)
        default: return false
        }
        return true
    }

    /// Exposes bugs of upload registers and settled tombstones.
    mutating func exposeRegisterRangeBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .completionWithoutEntry, .completionJudgedWithoutFence, .abortOfACompletingUpload,
            .entryRemovedBeforeUploadIsClosed:
            self.uploadParts(under: [.lateness])
            self.workload.abortPercent = 12
            self.delay(at: .accept, 300, 50_000...500_000)
        case .tombstonesNeverReported, .tombstoneSettledByOneReplica, .differentTombstonesAreAgreement:
            // A put has reached two replicas, and a deletion only one of these.
            self.contendForKeys(under: [.lateness])
            self.collectionPause = .milliseconds(10)
            self.workload.clients = 14
            self.workload.keys = 8
            self.workload.pauseMicroseconds = 60_000
            self.workload.conditionPermille = 0
            self.workload.weights = [(.put, 20), (.get, 30), (.delete, 20), (.list, 30)]
            self.delay(at: .acceptToOne, 500, 100_000...450_000)
        default: return false
        }
        return true
    }
    #endif

    /// Works on old versions only, during slow compactions; replaced pages are deleted immediately.
    private mutating func archiveVersions(_ weights: [VersionWorkload.Kind: Int] = [:]) {
        self.contendForKeys(under: [.lateness])
        self.workload.keepInline()
        self.workload.clients = 1
        self.workload.bodyPauseMicroseconds = 0
        self.workload.versions.clients = 5
        self.workload.versions.weights.merge(weights) { $1 }
        self.collectionPause = .milliseconds(50)
        self.releaseGrace = .zero
        self.delay(at: .compaction, 500, 20_000...400_000)
    }
}
