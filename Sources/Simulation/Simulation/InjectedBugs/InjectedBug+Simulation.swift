#if INJECTED_BUGS

package import Runtime

extension InjectedBug {
    /// The bugs that have a scenario; tests play the others step by step.
    package static let simulated = Self.allCases.filter {
        ![
            .handoffTrustsIndex, .eraseDuringLayoutChange, .uploadTrustsCachedBucket, .partTrustsFirstRead,
            .completionTrustsHint, .dropOvertakesScan, .scanPositionBeforeRows, .earlierCleanStopTrusted,
            .countResumedAcrossLoss,
        ].contains($0)
    }

    /// The hooks that a run with this bug switches on.
    var hooks: Set<InjectedBug> {
        switch self {
        // Repair rounds would replace the missing replicas, mostly in time.
        case .noContentMigration: [self, .noRepair]
        // In the scenario of this bug only archive pages have manifests.
        case .orphanPageWithoutFence: [.orphanSearchWithoutFence]
        // These bugs need a runner that has lost its job.
        case .jobReplacesLaterWrite, .rollbackReplacesLaterWrite: [self, .runnerNotConfirmed]
        default: [self]
        }
    }

    /// Whether a few runs detect it.
    package var isQuick: Bool {
        switch self {
        case .registerQuorumOfOne, .readFromOneReplica, .changedRowCountsAsUnchanged, .retryWithoutDeduplication,
            .refusalWithoutRecommit, .nonAtomicCondition, .eraseWithoutFloor, .eraseOnMajority, .rowsBeforeSync,
            .chunksBeforeSync, .chunkQuorumOfOne, .copyWithoutReference, .attachmentsNotReplayed, .releaseIgnoresFence,
            .referenceAfterAccept, .orphanSearchWithoutFence, .replacedPartDeletedEarly, .noRowMigration,
            .jointQuorumOfNewSet, .migrationBeforeSwitch, .missingDetachedListIsEmpty, .renameWithoutFence,
            .renameWithoutSecondRead, .writeBeforeRenameFinishes, .idempotencyKeyWithoutUser, .idempotencyKeyPerNode,
            .refusalIgnoresFirstTry, .firstTryCountsAsRetry, .progressNotCompared, .rowsIgnoreReserve,
            .creationNotRepeated, .sealIgnoresFreedParts, .expiryTrustsScan, .moveIgnoresSourceChange,
            .jobComparesClocks, .jobReplacesLaterWrite, .deletionNotRemembered, .importIgnoresState,
            .importTrustsLength,
            .importTrustsList, .conditionIgnoresSource, .outageCountsAsAbsence, .missTrustsOldBucket,
            .listSurvivesOutage, .listPassesSourcePage, .deletionsForgottenEarly, .renameDuringLiveImport,
            .forwardedChangeHasNoEvent, .renameArrivesWithoutEvent, .eventFromLocalRow, .sequencerWithoutPosition,
            .newestEventFirst, .failedEventAcknowledged, .subscriptionWithoutFence, .staleBucketDiscardsEvents,
            .eventsDroppedAtTheBound, .unsentVersionExpires, .acknowledgementIgnoresChange, .replicaSentUnconditionally,
            .initialSyncWithoutBarrier, .replicaSentOn, .unmarkedObjectReplaced, .destructionPassedOn,
            .resyncRestoresOldVersion, .deletionOvertakesWrites, .copyTrustsName, .unsentWriteLeavesNoGap,
            .deletionOvertakesFailure, .deletionOvertakesCopy, .refusedVersionDropped, .newTargetNotCompared,
            .clientWritesToTarget, .lateRequestAccepted, .pointsDisplaceOldOnes, .roundSendsNewerChange,
            .arrivalNotConfirmed, .roundIgnoresFailedKey, .restingIgnoresPending, .destructionNotMirrored,
            .stuckRoundKept, .extraKeysStay, .recoveredSourceAccepted, .promotionWithoutFence, .promotionNotSettled,
            .promotedMarksCount, .olderSourceGoesOn, .deletionIgnoresRetention, .batchIgnoresRetention,
            .expiryIgnoresRetention, .jobBypassesGovernance, .editIgnoresRetention, .lockTrustsOwnClock,
            .barrierByMajority, .snapshotNotSealed, .sealTrustsLowerBallot, .dropIgnoresRevisions,
            .pruneIgnoresNewerSnapshots, .moveInNewerGeneration, .snapshotNotCheckedAfterRead,
            .rollbackReplacesLaterWrite, .writeIgnoresFreeze, .rotationSkipsPages, .parityNotKept, .unreachableIsZero,
            .stripeTableIgnored, .codedBodyPiggybacked, .stripeOnOneDisk, .lostDiskCounted, .partsNotRepaired,
            .undecidedRowsStay, .fullNodeKeepsShare, .downloadWithoutReference, .lossNotReported,
            .writeAcrossLossTrusted, .olderDiskTrusted, .copysetsIgnored, .relayAnswersForFollowers,
            .finishWithoutAllNodes, .runnerNotConfirmed, .interruptedPageNotDecided, .absenceNotCommitted,
            .ownReadNotHedged, .stalledDiskCounted, .unscannedReportedLost, .surveyOutlastsScan,
            .unscannedVolumeRemoved, .redoLogLeftToScan, .movedBatchNotSynced, .holesBeforeMovedRows,
            .zeroesOverRecords, .ownerSkippedAsLender, .lenderReferencedAfterCommit, .fullLenderTakenForReferenced,
            .appendIgnoresVersion, .appendKeepsStaleTags, .mergeReadsOtherRange, .appendRetryIgnoresBytes,
            .abandonedWriteProposed, .lateForwardedChange:
            true
        default: false
        }
    }
}

#endif
