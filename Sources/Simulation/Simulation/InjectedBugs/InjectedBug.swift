/// A bug that a run can inject on purpose: it breaks one rule of the protocol.
///
/// A checker that never fails proves nothing. Each name is also an argument of `triolet-sim
/// --inject`.
package enum InjectedBug: String, Hashable, Sendable, CaseIterable {
    // Registers: quorums, retries, conditions.
    case registerQuorumOfOne, readFromOneReplica, minorityCountsAsChosen, retryWithoutDeduplication
    case changedRowCountsAsUnchanged
    case refusalWithoutRecommit, nonAtomicCondition
    // Tombstones.
    case eraseWithoutFloor, eraseOnMajority, eraseIgnoresPromise, absentIsTombstone
    // Durability, corruption and rolled-back disks.
    case promiseBeforeSync, startForgetsPromises, rowsBeforeSync, chunksBeforeSync
    case attachmentsNotReplayed
    case ballotsWithoutIncarnation
    case corruptRowIsAbsent, repairBelowPromises, rolledBackDiskAccepted, incarnationByNumber
    case progressNotCompared, rowsIgnoreReserve
    // Buckets and listings.
    case bucketFenceNotStored, listingSkipsPartitions, listingWithoutReadRepair
    // References to manifests, garbage collection and the orphan search.
    case chunkQuorumOfOne, copyWithoutReference, releaseIgnoresFence
    case referenceAfterAccept, ceilingNotRaised, orphanSearchWithoutFence, fenceNotCommitted
    case garbageFromOneReplica, absentManifestIsDeleted, preventionWithoutPrepare
    case creationOnMinority, borrowReleasedBeforeDeletion, absentOwnerIsDeleted
    case overwriteWithoutGarbage
    // Multipart uploads.
    case partRowBeforeReference, sealRemovesUploadReference, completionIgnoresSealedParts
    case replacedPartDeletedEarly, borrowReleasedWhileOpen, sealIgnoresFreedParts
    case noRepair

    // Lifecycle rules.
    case expiryTrustsScan
    // Jobs.
    case moveIgnoresSourceChange, jobReplacesLaterWrite
    // Object lock.
    case deletionIgnoresRetention, batchIgnoresRetention, expiryIgnoresRetention
    case jobBypassesGovernance, editIgnoresRetention, lockTrustsOwnClock
    // Encryption.
    case rotationSkipsPages
    // Snapshots.
    case generationUsedWhilePaused, barrierByMajority, snapshotNotSealed
    case sealComparesMajority, sealTrustsLowerBallot, changeKeepsNoRevision
    case revisionOfClosedGenerationLost, dropIgnoresRevisions, orphanSearchIgnoresRevisions
    case pruneIgnoresNewerSnapshots, pruneReleasesLiveVersion, pruneReleasesSharedVersion
    case moveInNewerGeneration, arrivalInOwnGeneration, snapshotNotCheckedAfterRead
    case rollbackReplacesLaterWrite, jobBeginsWithoutFence, fenceLostByRestart
    case joinedWithoutFences
    // Coded content and further disks.
    case stripeWithoutSpare, handoffDroppedBeforeParity, stripesNotMigrated
    case parityNotKept, unreachableIsZero, stripeTableIgnored
    case codedBodyPiggybacked, parityInUploadMemory, codedSourcePulled
    case stripeOnOneDisk, lostDiskCounted, redoLogOnDataDisk
    // What may fail, and what stays readable.
    case partsNotRepaired, undecidedRowsStay, fullNodeKeepsShare, downloadWithoutReference
    case lossNotReported, writeAcrossLossTrusted, olderDiskTrusted, copysetsIgnored

    // Layout changes.
    case fenceIgnored, migrationBeforeSwitch, noRowMigration, jointQuorumOfNewSet
    case migrationIgnoresPromises, noContentMigration, contentNotReplicated, creationNotRepeated
    // Forwarded and combined changes.
    case forwardWithoutDeduplication, combinedCeilingNotRaised
    // Creation and deletion of manifests.
    case referenceToDeleted, deletionInTwoSteps, orphanSearchLowFence, orphanSearchReleasesOpen
    case orphanSearchIgnoresManifest, fenceOnOneReplica, sealAfterAbort
    case deletionAtCreationBallot, creationAboveItsBallot, creationRetryWithoutPrepare
    case creationIgnoresFloor, preventionIgnoresMinority, preventionBelowCreation
    case chunksDroppedBeforeDeletion, handoffDroppedFirst, missingDetachedListIsEmpty
    // Renames.
    case renameWithoutFence, renameWithoutSecondRead, writeBeforeRenameFinishes
    // Repeated requests.
    case idempotencyKeyWithoutUser, idempotencyKeyPerNode, refusalIgnoresFirstTry
    case firstTryCountsAsRetry
    // Archive pages, upload registers and settled tombstones.
    case movedVersionDeletedMeanwhile, editByOldPage
    case returnedVersionDeletedInRecordOnly, allDeletionsForgotten
    case nullVersionArchived, pagesChangedMeanwhile
    case movedVersionEditedMeanwhile, pageNamedAboveItsCeiling
    case orphanPageWithoutFence, pageNamedBeforeDurable
    case pageBelowWithoutReference, replacedPageReleasesVersions
    case versionMovedUnconfirmed, confirmedReferenceReleased
    case recordWithoutNewestVersion, newestVersionMoved
    case readerTrustsOldRecord, recordEmptiedMeanwhile
    case pagesOfAnEmptyRecordKept, completionWithoutEntry
    case completionJudgedWithoutFence, abortOfACompletingUpload
    case entryRemovedBeforeUploadIsClosed, tombstonesNeverReported
    case tombstoneSettledByOneReplica, differentTombstonesAreAgreement

    /// The bug, if it is injected from outside of the node's code.
    package var nodeBugs: NodeBugs {
        switch self {
        case .nonAtomicCondition: .nonAtomicCondition
        case .promiseBeforeSync: .promiseBeforeSync
        case .rowsBeforeSync: .rowsBeforeSync
        case .chunksBeforeSync: .chunksBeforeSync
        case .ballotsWithoutIncarnation: .ballotsWithoutIncarnation
        case .rolledBackDiskAccepted: .rolledBackDiskAccepted
        case .bucketFenceNotStored: .bucketFenceNotStored
        default: []
        }
    }

    /// Whether a few runs detect it.
    package var isQuick: Bool {
        switch self {
        case .registerQuorumOfOne, .readFromOneReplica, .changedRowCountsAsUnchanged,
            .retryWithoutDeduplication,
            .refusalWithoutRecommit, .nonAtomicCondition, .eraseWithoutFloor, .eraseOnMajority,
            .rowsBeforeSync, .chunksBeforeSync, .chunkQuorumOfOne, .copyWithoutReference,
            .attachmentsNotReplayed,
            .releaseIgnoresFence, .referenceAfterAccept, .orphanSearchWithoutFence,
            .replacedPartDeletedEarly, .noRowMigration, .jointQuorumOfNewSet,
            .migrationBeforeSwitch, .missingDetachedListIsEmpty, .renameWithoutFence,
            .renameWithoutSecondRead, .writeBeforeRenameFinishes, .idempotencyKeyWithoutUser,
            .idempotencyKeyPerNode, .refusalIgnoresFirstTry, .firstTryCountsAsRetry,
            .progressNotCompared, .rowsIgnoreReserve, .creationNotRepeated, .sealIgnoresFreedParts,
            .expiryTrustsScan, .moveIgnoresSourceChange, .jobReplacesLaterWrite,
            .deletionIgnoresRetention, .batchIgnoresRetention, .expiryIgnoresRetention,
            .jobBypassesGovernance, .editIgnoresRetention, .lockTrustsOwnClock,
            .barrierByMajority, .snapshotNotSealed, .sealTrustsLowerBallot, .dropIgnoresRevisions,
            .pruneIgnoresNewerSnapshots, .moveInNewerGeneration, .snapshotNotCheckedAfterRead,
            .rollbackReplacesLaterWrite,

            .rotationSkipsPages, .parityNotKept, .unreachableIsZero, .stripeTableIgnored,
            .codedBodyPiggybacked, .stripeOnOneDisk, .lostDiskCounted, .partsNotRepaired,
            .undecidedRowsStay, .fullNodeKeepsShare, .downloadWithoutReference, .lossNotReported,
            .writeAcrossLossTrusted, .olderDiskTrusted, .copysetsIgnored:
            true
        default: false
        }
    }
}
