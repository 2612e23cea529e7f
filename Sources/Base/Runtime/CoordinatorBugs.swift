#if INJECTED_BUGS

/// Injected bugs of a coordinator: the simulation breaks rules to prove that its checkers notice.
package struct CoordinatorBugs: OptionSet, Hashable, Sendable {
    package let rawValue: UInt128

    package init(rawValue: UInt128) { self.rawValue = rawValue }

    /// One replica's reply counts as a majority.
    package static let registerQuorumOfOne = CoordinatorBugs(rawValue: 1 << 0)
    /// A chunk counts as stored when one replica has it.
    package static let chunkQuorumOfOne = CoordinatorBugs(rawValue: 1 << 1)
    /// A copy by reference adds no reference (R1).
    package static let copyWithoutReference = CoordinatorBugs(rawValue: 1 << 2)
    /// A release removes a reference newer than its evidence (R5).
    package static let releaseIgnoresFence = CoordinatorBugs(rawValue: 1 << 3)
    /// A reference to a deleted manifest counts (R6).
    package static let referenceToDeleted = CoordinatorBugs(rawValue: 1 << 4)
    /// A manifest is deleted in a later change than its last reference (R6).
    package static let deletionInTwoSteps = CoordinatorBugs(rawValue: 1 << 5)
    /// The orphan search's fence is below the ceiling of the reference (R4, R5).
    package static let orphanSearchLowFence = CoordinatorBugs(rawValue: 1 << 6)
    /// The orphan search removes an upload's reference after a plain read (R4).
    package static let orphanSearchReleasesOpen = CoordinatorBugs(rawValue: 1 << 7)
    /// The orphan search compares versions, not the manifests they name (R10).
    package static let orphanSearchIgnoresManifest = CoordinatorBugs(rawValue: 1 << 10)
    /// A deleted manifest is sealed (R6).
    package static let sealAfterAbort = CoordinatorBugs(rawValue: 1 << 11)
    /// The orphan search proposes a deletion at the creation ballot.
    package static let deletionAtCreationBallot = CoordinatorBugs(rawValue: 1 << 12)
    /// A retried creation uses a higher ballot (H2).
    package static let creationAboveItsBallot = CoordinatorBugs(rawValue: 1 << 13)
    /// A retried creation skips the prepare.
    package static let creationRetryWithoutPrepare = CoordinatorBugs(rawValue: 1 << 14)
    /// The creation of a manifest that one replica has is prevented.
    package static let preventionIgnoresMinority = CoordinatorBugs(rawValue: 1 << 15)
    /// A creation is prevented at a ballot below its own.
    package static let preventionBelowCreation = CoordinatorBugs(rawValue: 1 << 23)
    /// Chunks are deleted when the deletion of their manifest is proposed (R7).
    package static let chunksDroppedBeforeDeletion = CoordinatorBugs(rawValue: 1 << 28)
    /// The orphan search's evidence is on one replica (R4).
    package static let fenceOnOneReplica = CoordinatorBugs(rawValue: 1 << 29)
    /// A copy adds its reference after its accept (R1).
    package static let referenceAfterAccept = CoordinatorBugs(rawValue: 1 << 16)
    /// A manifest counts as created when one replica has it.
    package static let creationOnMinority = CoordinatorBugs(rawValue: 1 << 17)
    /// A child manifest releases its parent before it is deleted (R8).
    package static let borrowReleasedBeforeDeletion = CoordinatorBugs(rawValue: 1 << 18)
    /// A missing child manifest counts as deleted (R8).
    package static let absentOwnerIsDeleted = CoordinatorBugs(rawValue: 1 << 19)
    /// The orphan search removes references after a plain read (R4).
    package static let orphanSearchWithoutFence = CoordinatorBugs(rawValue: 1 << 20)
    /// The orphan search's evidence is promised, not committed (R4).
    package static let fenceNotCommitted = CoordinatorBugs(rawValue: 1 << 21)
    /// Chunks of a missing manifest are deleted (R7).
    package static let absentManifestIsDeleted = CoordinatorBugs(rawValue: 1 << 22)
    /// A manifest's creation is prevented without a prepare.
    package static let preventionWithoutPrepare = CoordinatorBugs(rawValue: 1 << 24)
    /// Garbage collection trusts one replica's row (R4).
    package static let garbageFromOneReplica = CoordinatorBugs(rawValue: 1 << 25)
    /// A proposal exceeds the ceiling of its reference (R2).
    package static let ceilingNotRaised = CoordinatorBugs(rawValue: 1 << 26)
    /// An overwrite does not record the old version as garbage (R9).
    package static let overwriteWithoutGarbage = CoordinatorBugs(rawValue: 1 << 27)
    /// A part is visible before its references exist (R1).
    package static let partRowBeforeReference = CoordinatorBugs(rawValue: 1 << 32)
    /// Sealing a manifest removes the upload's reference (H3).
    package static let sealRemovesUploadReference = CoordinatorBugs(rawValue: 1 << 33)
    /// A completion continues although another list of parts is sealed (H4).
    package static let completionIgnoresSealedParts = CoordinatorBugs(rawValue: 1 << 34)
    /// Chunks of a replaced part are deleted while the upload is open (R7, H5).
    package static let replacedPartDeletedEarly = CoordinatorBugs(rawValue: 1 << 35)
    /// The orphan search releases what an open upload borrows (R8, H5).
    package static let borrowReleasedWhileOpen = CoordinatorBugs(rawValue: 1 << 36)
    /// A handoff node drops its copy before the primary replica has one.
    package static let handoffDroppedFirst = CoordinatorBugs(rawValue: 1 << 40)
    /// Before a handoff copy is deleted, the index of its primary replica is trusted, not the
    /// bytes.
    package static let handoffTrustsIndex = CoordinatorBugs(rawValue: 1 << 41)
    /// Missing and corrupt chunks are not repaired.
    package static let noRepair = CoordinatorBugs(rawValue: 1 << 42)
    /// A tombstone is erased once a majority has it.
    package static let eraseOnMajority = CoordinatorBugs(rawValue: 1 << 8)
    /// A missing row and a tombstone add up to a majority.
    package static let absentIsTombstone = CoordinatorBugs(rawValue: 1 << 9)
    /// Of combined changes only the first has its reference's ceiling raised (R2).
    package static let combinedCeilingNotRaised = CoordinatorBugs(rawValue: 1 << 50)
    /// A forwarded change is applied for each copy of its message.
    package static let forwardWithoutDeduplication = CoordinatorBugs(rawValue: 1 << 51)
    /// A read returns the first reply.
    package static let readFromOneReplica = CoordinatorBugs(rawValue: 1 << 46)
    /// A retried change does not check whether it was applied.
    package static let retryWithoutDeduplication = CoordinatorBugs(rawValue: 1 << 47)
    /// A value that a prepare finds on a minority counts as chosen.
    package static let minorityCountsAsChosen = CoordinatorBugs(rawValue: 1 << 48)
    /// A refusal is sent before its reason is recommitted.
    package static let refusalWithoutRecommit = CoordinatorBugs(rawValue: 1 << 49)
    /// A listing omits partitions without a majority.
    package static let listingSkipsPartitions = CoordinatorBugs(rawValue: 1 << 44)
    /// A listing returns a row that only one replica has.
    package static let listingWithoutReadRepair = CoordinatorBugs(rawValue: 1 << 45)
    /// Rows are migrated as they were before the joint layout.
    package static let migrationBeforeSwitch = CoordinatorBugs(rawValue: 1 << 56)
    /// A joint layout becomes stable without migrating rows.
    package static let noRowMigration = CoordinatorBugs(rawValue: 1 << 57)
    /// A joint layout's quorum is a majority of the new set alone.
    package static let jointQuorumOfNewSet = CoordinatorBugs(rawValue: 1 << 58)
    /// Migrated rows are installed below promised ballots.
    package static let migrationIgnoresPromises = CoordinatorBugs(rawValue: 1 << 59)
    /// A refused rename leaves no fence at its source.
    package static let renameWithoutFence = CoordinatorBugs(rawValue: 1 << 52)
    /// A read of a rename's target trusts a single read.
    package static let renameWithoutSecondRead = CoordinatorBugs(rawValue: 1 << 53)
    /// A write to a rename's source commits before the target exists.
    package static let writeBeforeRenameFinishes = CoordinatorBugs(rawValue: 1 << 54)
    /// A joint layout becomes stable without migrating chunks.
    package static let noContentMigration = CoordinatorBugs(rawValue: 1 << 61)
    /// Chunks stored under an older layout are not checked.
    package static let contentNotReplicated = CoordinatorBugs(rawValue: 1 << 62)
    /// Rows are erased during a layout change.
    package static let eraseDuringLayoutChange = CoordinatorBugs(rawValue: 1 << 60)

    /// Equal tokens of different users name one request.
    package static let idempotencyKeyWithoutUser = CoordinatorBugs(rawValue: 1 << 37)
    /// Tries through different nodes are different requests.
    package static let idempotencyKeyPerNode = CoordinatorBugs(rawValue: 1 << 38)
    /// A request is refused before its change without a search for its first try.
    package static let refusalIgnoresFirstTry = CoordinatorBugs(rawValue: 1 << 39)

    /// A version that is deleted during its compaction gets no mask (V6).
    package static let movedVersionDeletedMeanwhile = CoordinatorBugs(rawValue: 1 << 64)
    /// A change trusts a page that the record no longer names (V7).
    package static let editByOldPage = CoordinatorBugs(rawValue: 1 << 65)
    /// A deleted version that had returned gets no mask (V8).
    package static let returnedVersionDeletedInRecordOnly = CoordinatorBugs(rawValue: 1 << 66)
    /// A compaction removes masks that it has not applied (V10).
    package static let allDeletionsForgotten = CoordinatorBugs(rawValue: 1 << 67)
    /// The null version moves to a page (V3).
    package static let nullVersionArchived = CoordinatorBugs(rawValue: 1 << 68)
    /// A compaction commits after another one (V5).
    package static let pagesChangedMeanwhile = CoordinatorBugs(rawValue: 1 << 69)
    /// A version that is edited during its compaction leaves the record (V6).
    package static let movedVersionEditedMeanwhile = CoordinatorBugs(rawValue: 1 << 70)
    /// A compaction commits above the ceilings of its pages (V4).
    package static let pageNamedAboveItsCeiling = CoordinatorBugs(rawValue: 1 << 71)
    /// A compaction commits before its pages are stored (V4).
    package static let pageNamedBeforeDurable = CoordinatorBugs(rawValue: 1 << 73)
    /// An index page has no references to the pages below it (V9).
    package static let pageBelowWithoutReference = CoordinatorBugs(rawValue: 1 << 74)
    /// A rewritten page releases the content of its versions (V9).
    package static let replacedPageReleasesVersions = CoordinatorBugs(rawValue: 1 << 75)
    /// A version is archived with an unconfirmed reference (V14).
    package static let versionMovedUnconfirmed = CoordinatorBugs(rawValue: 1 << 76)
    /// The orphan search releases a reference confirmed meanwhile (V14).
    package static let confirmedReferenceReleased = CoordinatorBugs(rawValue: 1 << 77)
    /// The next version stays archived when the newest is deleted (V3).
    package static let recordWithoutNewestVersion = CoordinatorBugs(rawValue: 1 << 78)
    /// A compaction removes the version that is newest by now (V6).
    package static let newestVersionMoved = CoordinatorBugs(rawValue: 1 << 79)
    /// A version counts as deleted because its page was replaced (V11).
    package static let readerTrustsOldRecord = CoordinatorBugs(rawValue: 1 << 80)
    /// A first compaction commits after all versions were deleted (V5).
    package static let recordEmptiedMeanwhile = CoordinatorBugs(rawValue: 1 << 81)
    /// A record keeps its pages when its last version is deleted (V9).
    package static let pagesOfAnEmptyRecordKept = CoordinatorBugs(rawValue: 1 << 82)
    /// A completion is not entered in the upload's register (U2).
    package static let completionWithoutEntry = CoordinatorBugs(rawValue: 1 << 83)
    /// A completion counts as failed after a plain read (U5).
    package static let completionJudgedWithoutFence = CoordinatorBugs(rawValue: 1 << 84)
    /// An abort closes an upload that is being completed (U6).
    package static let abortOfACompletingUpload = CoordinatorBugs(rawValue: 1 << 85)
    /// Garbage collection leaves a completed upload open (U4).
    package static let entryRemovedBeforeUploadIsClosed = CoordinatorBugs(rawValue: 1 << 86)
    /// Listings ignore all tombstones (L4).
    package static let tombstonesNeverReported = CoordinatorBugs(rawValue: 1 << 87)
    /// A tombstone is settled without a quorum (L2).
    package static let tombstoneSettledByOneReplica = CoordinatorBugs(rawValue: 1 << 88)
    /// A listing takes any tombstones for agreement (L5).
    package static let differentTombstonesAreAgreement = CoordinatorBugs(rawValue: 1 << 89)
    /// Any reply to a conditional read confirms the local row.
    package static let changedRowCountsAsUnchanged = CoordinatorBugs(rawValue: 1 << 90)
    /// A first try is taken for the retry of an earlier request with the same id (D2).
    package static let firstTryCountsAsRetry = CoordinatorBugs(rawValue: 1 << 91)
    /// A completion seals parts that it has read before replaced parts were freed (H6).
    package static let sealIgnoresFreedParts = CoordinatorBugs(rawValue: 1 << 92)
    /// Lifecycle expiry deletes a key that its scan has found due, whatever the key has by then.
    package static let expiryTrustsScan = CoordinatorBugs(rawValue: 1 << 94)
    /// A move deletes its source even if that has changed since it was copied (JOB-4).
    package static let moveIgnoresSourceChange = CoordinatorBugs(rawValue: 1 << 95)
    /// A job replaces a target that a client has written after the job's own copy (JOB-2).
    package static let jobReplacesLaterWrite = CoordinatorBugs(rawValue: 1 << 96)
    /// The creation of a manifest that a layout change has interrupted is given up.
    package static let creationNotRepeated = CoordinatorBugs(rawValue: 1 << 93)
    /// The deletion of a version takes every retention for ended (K1).
    package static let deletionIgnoresRetention = CoordinatorBugs(rawValue: 1 << 97)
    /// A batch of deletions takes every retention for ended (K1).
    package static let batchIgnoresRetention = CoordinatorBugs(rawValue: 1 << 98)
    /// Lifecycle expiry takes every retention for ended (K1).
    package static let expiryIgnoresRetention = CoordinatorBugs(rawValue: 1 << 99)
    /// A job bypasses GOVERNANCE retentions (K1).
    package static let jobBypassesGovernance = CoordinatorBugs(rawValue: 1 << 100)
    /// A retention in force is shortened (K2).
    package static let editIgnoresRetention = CoordinatorBugs(rawValue: 1 << 101)
    /// A retention ends by the coordinator's own clock (K3).
    package static let lockTrustsOwnClock = CoordinatorBugs(rawValue: 1 << 102)
    /// A rotation of cluster keys does not rewrap archived versions (KEY-3).
    package static let rotationSkipsPages = CoordinatorBugs(rawValue: 1 << 103)

    // The rules of docs/protocol/snapshots.md.

    /// Writers use the generation of a paused bucket (B1).
    package static let generationUsedWhilePaused = CoordinatorBugs(rawValue: 1 << 104)
    /// A snapshot fences only a majority of the nodes (B1).
    package static let barrierByMajority = CoordinatorBugs(rawValue: 1 << 105)
    /// A snapshot is visible without its seal (B2).
    package static let snapshotNotSealed = CoordinatorBugs(rawValue: 1 << 106)
    /// The seal compares only a majority of the replicas (B2).
    package static let sealComparesMajority = CoordinatorBugs(rawValue: 1 << 107)
    /// The seal trusts a value below the highest ballot (B3).
    package static let sealTrustsLowerBallot = CoordinatorBugs(rawValue: 1 << 108)
    /// A change keeps no revision (S1, S7).
    package static let changeKeepsNoRevision = CoordinatorBugs(rawValue: 1 << 109)
    /// A version of the closed generation itself gets no revision (S1).
    package static let revisionOfClosedGenerationLost = CoordinatorBugs(rawValue: 1 << 110)
    /// A version becomes garbage although a revision has it (S2).
    package static let dropIgnoresRevisions = CoordinatorBugs(rawValue: 1 << 111)
    /// The orphan search ignores revisions (S3).
    package static let orphanSearchIgnoresRevisions = CoordinatorBugs(rawValue: 1 << 112)
    /// Pruning ignores snapshots that are newer than its list (S4).
    package static let pruneIgnoresNewerSnapshots = CoordinatorBugs(rawValue: 1 << 113)
    /// Pruning releases a version that the key still has (S4).
    package static let pruneReleasesLiveVersion = CoordinatorBugs(rawValue: 1 << 114)
    /// Pruning releases a version that another revision has (S4).
    package static let pruneReleasesSharedVersion = CoordinatorBugs(rawValue: 1 << 115)
    /// A rename moves in a later generation than its offer (S5).
    package static let moveInNewerGeneration = CoordinatorBugs(rawValue: 1 << 116)
    /// A renamed version arrives in a later generation than its offer (S5).
    package static let arrivalInOwnGeneration = CoordinatorBugs(rawValue: 1 << 117)
    /// A read does not check that its snapshot still exists (S6).
    package static let snapshotNotCheckedAfterRead = CoordinatorBugs(rawValue: 1 << 118)
    /// A rollback replaces a write that has followed its start (RESTORE-2).
    package static let rollbackReplacesLaterWrite = CoordinatorBugs(rawValue: 1 << 119)
    /// A rollback begins without a fence (RESTORE-3).
    package static let jobBeginsWithoutFence = CoordinatorBugs(rawValue: 1 << 120)
    /// Repair rounds leave out the parts of open uploads (F1).
    package static let partsNotRepaired = CoordinatorBugs(rawValue: 1 << 121)
    /// Anti-entropy leaves a write that a minority has accepted undecided.
    package static let undecidedRowsStay = CoordinatorBugs(rawValue: 1 << 122)
    /// A node that lacks rows keeps its share of repair and of lifecycle rules (F7).
    package static let fullNodeKeepsShare = CoordinatorBugs(rawValue: 1 << 123)
    /// A long download holds no reference.
    package static let downloadWithoutReference = CoordinatorBugs(rawValue: 1 << 124)
    /// A node does not report its losses, so that older surveys stay in force (F2).
    package static let lossNotReported = CoordinatorBugs(rawValue: 1 << 125)
    /// A write does not verify the chunks that it has stored before a disk was lost (F4).
    package static let writeAcrossLossTrusted = CoordinatorBugs(rawValue: 1 << 126)
}

/// Settings of a part of a coordinator that bugs can be injected into.
package protocol InjectsBugs {
    var injectedBugs: CoordinatorBugs { get }
}

extension InjectsBugs {
    package func injects(_ bug: CoordinatorBugs) -> Bool { self.injectedBugs.contains(bug) }
}

#endif
