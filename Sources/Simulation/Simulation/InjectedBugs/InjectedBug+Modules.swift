#if INJECTED_BUGS

package import Runtime
package import Register

extension InjectedBug {
    /// The bug, if it is one of a coordinator.
    package var coordinatorBugs: CoordinatorBugs {
        switch self {
        case .registerQuorumOfOne: .registerQuorumOfOne
        case .readFromOneReplica: .readFromOneReplica
        case .changedRowCountsAsUnchanged: .changedRowCountsAsUnchanged
        case .minorityCountsAsChosen: .minorityCountsAsChosen
        case .retryWithoutDeduplication: .retryWithoutDeduplication
        case .refusalWithoutRecommit: .refusalWithoutRecommit
        case .eraseOnMajority: .eraseOnMajority
        case .absentIsTombstone: .absentIsTombstone
        case .listingSkipsPartitions: .listingSkipsPartitions
        case .listingWithoutReadRepair: .listingWithoutReadRepair
        case .chunkQuorumOfOne: .chunkQuorumOfOne
        case .copyWithoutReference: .copyWithoutReference
        case .releaseIgnoresFence: .releaseIgnoresFence
        case .noRepair: .noRepair
        case .referenceAfterAccept: .referenceAfterAccept
        case .ceilingNotRaised: .ceilingNotRaised
        case .orphanSearchWithoutFence: .orphanSearchWithoutFence
        case .fenceNotCommitted: .fenceNotCommitted
        case .garbageFromOneReplica: .garbageFromOneReplica
        case .absentManifestIsDeleted: .absentManifestIsDeleted
        case .preventionWithoutPrepare: .preventionWithoutPrepare
        case .creationOnMinority: .creationOnMinority
        case .borrowReleasedBeforeDeletion: .borrowReleasedBeforeDeletion
        case .absentOwnerIsDeleted: .absentOwnerIsDeleted
        case .overwriteWithoutGarbage: .overwriteWithoutGarbage
        case .partRowBeforeReference: .partRowBeforeReference
        case .sealRemovesUploadReference: .sealRemovesUploadReference
        case .completionIgnoresSealedParts: .completionIgnoresSealedParts
        case .replacedPartDeletedEarly: .replacedPartDeletedEarly
        case .borrowReleasedWhileOpen: .borrowReleasedWhileOpen
        case .migrationBeforeSwitch: .migrationBeforeSwitch
        case .noRowMigration: .noRowMigration
        case .jointQuorumOfNewSet: .jointQuorumOfNewSet
        case .migrationIgnoresPromises: .migrationIgnoresPromises
        // Repair rounds would replace the missing replicas, mostly in time.
        case .noContentMigration: [.noContentMigration, .noRepair]
        case .contentNotReplicated: .contentNotReplicated
        case .forwardWithoutDeduplication: .forwardWithoutDeduplication
        case .combinedCeilingNotRaised: .combinedCeilingNotRaised
        case .referenceToDeleted: .referenceToDeleted
        case .deletionInTwoSteps: .deletionInTwoSteps
        case .orphanSearchLowFence: .orphanSearchLowFence
        case .orphanSearchReleasesOpen: .orphanSearchReleasesOpen
        case .orphanSearchIgnoresManifest: .orphanSearchIgnoresManifest
        case .fenceOnOneReplica: .fenceOnOneReplica
        case .sealAfterAbort: .sealAfterAbort
        case .deletionAtCreationBallot: .deletionAtCreationBallot
        case .creationAboveItsBallot: .creationAboveItsBallot
        case .creationRetryWithoutPrepare: .creationRetryWithoutPrepare
        case .preventionIgnoresMinority: .preventionIgnoresMinority
        case .preventionBelowCreation: .preventionBelowCreation
        case .chunksDroppedBeforeDeletion: .chunksDroppedBeforeDeletion
        case .handoffDroppedFirst: .handoffDroppedFirst
        case .renameWithoutFence: .renameWithoutFence
        case .renameWithoutSecondRead: .renameWithoutSecondRead
        case .writeBeforeRenameFinishes: .writeBeforeRenameFinishes
        case .idempotencyKeyWithoutUser: .idempotencyKeyWithoutUser
        case .idempotencyKeyPerNode: .idempotencyKeyPerNode
        case .refusalIgnoresFirstTry: .refusalIgnoresFirstTry
        case .firstTryCountsAsRetry: .firstTryCountsAsRetry
        case .expiryTrustsScan: .expiryTrustsScan
        case .moveIgnoresSourceChange: .moveIgnoresSourceChange
        case .deletionIgnoresRetention: .deletionIgnoresRetention
        case .batchIgnoresRetention: .batchIgnoresRetention
        case .expiryIgnoresRetention: .expiryIgnoresRetention
        case .rotationSkipsPages: .rotationSkipsPages
        case .partsNotRepaired: .partsNotRepaired
        case .undecidedRowsStay: .undecidedRowsStay
        case .fullNodeKeepsShare: .fullNodeKeepsShare
        case .downloadWithoutReference: .downloadWithoutReference
        case .lossNotReported: .lossNotReported
        case .writeAcrossLossTrusted: .writeAcrossLossTrusted
        case .generationUsedWhilePaused: .generationUsedWhilePaused
        case .barrierByMajority: .barrierByMajority
        case .snapshotNotSealed: .snapshotNotSealed
        case .sealComparesMajority: .sealComparesMajority
        case .sealTrustsLowerBallot: .sealTrustsLowerBallot
        case .changeKeepsNoRevision: .changeKeepsNoRevision
        case .revisionOfClosedGenerationLost: .revisionOfClosedGenerationLost
        case .dropIgnoresRevisions: .dropIgnoresRevisions
        case .orphanSearchIgnoresRevisions: .orphanSearchIgnoresRevisions
        case .pruneIgnoresNewerSnapshots: .pruneIgnoresNewerSnapshots
        case .pruneReleasesLiveVersion: .pruneReleasesLiveVersion
        case .pruneReleasesSharedVersion: .pruneReleasesSharedVersion
        case .moveInNewerGeneration: .moveInNewerGeneration
        case .arrivalInOwnGeneration: .arrivalInOwnGeneration
        case .snapshotNotCheckedAfterRead: .snapshotNotCheckedAfterRead
        case .rollbackReplacesLaterWrite: .rollbackReplacesLaterWrite
        case .jobBeginsWithoutFence: .jobBeginsWithoutFence
        case .jobBypassesGovernance: .jobBypassesGovernance
        case .editIgnoresRetention: .editIgnoresRetention
        case .lockTrustsOwnClock: .lockTrustsOwnClock
        case .jobReplacesLaterWrite: .jobReplacesLaterWrite
        case .sealIgnoresFreedParts: .sealIgnoresFreedParts
        case .creationNotRepeated: .creationNotRepeated
        default: self.archiveBugs
        }
    }

    private var archiveBugs: CoordinatorBugs {
        switch self {
        case .movedVersionDeletedMeanwhile: .movedVersionDeletedMeanwhile
        case .editByOldPage: .editByOldPage
        case .returnedVersionDeletedInRecordOnly: .returnedVersionDeletedInRecordOnly
        case .allDeletionsForgotten: .allDeletionsForgotten
        case .nullVersionArchived: .nullVersionArchived
        case .pagesChangedMeanwhile: .pagesChangedMeanwhile
        case .movedVersionEditedMeanwhile: .movedVersionEditedMeanwhile
        case .pageNamedAboveItsCeiling: .pageNamedAboveItsCeiling
        // In its scenario only pages have manifests.
        case .orphanPageWithoutFence: .orphanSearchWithoutFence
        case .pageNamedBeforeDurable: .pageNamedBeforeDurable
        case .pageBelowWithoutReference: .pageBelowWithoutReference
        case .replacedPageReleasesVersions: .replacedPageReleasesVersions
        case .versionMovedUnconfirmed: .versionMovedUnconfirmed
        case .confirmedReferenceReleased: .confirmedReferenceReleased
        case .recordWithoutNewestVersion: .recordWithoutNewestVersion
        case .newestVersionMoved: .newestVersionMoved
        case .readerTrustsOldRecord: .readerTrustsOldRecord
        case .recordEmptiedMeanwhile: .recordEmptiedMeanwhile
        case .pagesOfAnEmptyRecordKept: .pagesOfAnEmptyRecordKept
        case .completionWithoutEntry: .completionWithoutEntry
        case .completionJudgedWithoutFence: .completionJudgedWithoutFence
        case .abortOfACompletingUpload: .abortOfACompletingUpload
        case .entryRemovedBeforeUploadIsClosed: .entryRemovedBeforeUploadIsClosed
        case .tombstonesNeverReported: .tombstonesNeverReported
        case .tombstoneSettledByOneReplica: .tombstoneSettledByOneReplica
        case .differentTombstonesAreAgreement: .differentTombstonesAreAgreement
        default: []
        }
    }

    /// The bug, if it is one of coded content or of further disks.
    package var stripeBugs: StripeBugs {
        switch self {
        case .stripeWithoutSpare: .stripeWithoutSpare
        case .handoffDroppedBeforeParity: .handoffDroppedBeforeParity
        case .stripesNotMigrated: .stripesNotMigrated
        case .parityNotKept: .parityNotKept
        case .unreachableIsZero: .unreachableIsZero
        case .stripeTableIgnored: .stripeTableIgnored
        case .codedBodyPiggybacked: .codedBodyPiggybacked
        case .parityInUploadMemory: .parityInUploadMemory
        case .codedSourcePulled: .codedSourcePulled
        case .stripeOnOneDisk: .stripeOnOneDisk
        case .lostDiskCounted: .lostDiskCounted
        case .redoLogOnDataDisk: .redoLogOnDataDisk
        case .olderDiskTrusted: .olderDiskTrusted
        case .copysetsIgnored: .copysetsIgnored
        default: []
        }
    }

    /// The bug, if it is one of a replica.
    package var acceptorBugs: AcceptorBugs {
        switch self {
        case .eraseWithoutFloor: .eraseWithoutFloor
        case .creationIgnoresFloor: .creationIgnoresFloor
        case .eraseIgnoresPromise: .eraseIgnoresPromise
        case .corruptRowIsAbsent: .corruptRowIsAbsent
        case .incarnationByNumber: .incarnationsByNumber
        case .progressNotCompared: .progressNotCompared
        case .rowsIgnoreReserve: .rowsIgnoreReserve
        case .joinedWithoutFences: .joinedWithoutFences
        case .fenceLostByRestart: .fenceLostByRestart
        case .repairBelowPromises: .repairBelowPromises
        case .startForgetsPromises: .startForgetsPromises
        case .attachmentsNotReplayed: .attachmentsNotReplayed
        case .fenceIgnored: .fenceIgnored
        case .migrationIgnoresPromises: .migrationIgnoresPromises
        case .missingDetachedListIsEmpty: .missingDetachedListIsEmpty
        default: []
        }
    }
}

#endif
