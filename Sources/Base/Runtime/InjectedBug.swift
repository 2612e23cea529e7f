#if INJECTED_BUGS

/// A bug that tests inject on purpose, to prove that the checkers notice it.
///
/// Each bug breaks one rule of docs/protocol. The name of a case is an argument of `triolet-sim --inject`, and its raw
/// value says what the bug does. A new bug is a case here, its hook in the code that it breaks, and its scenario.
/// Source: docs/internals/testing.md, "Injected bugs".
package enum InjectedBug: String, Hashable, Sendable, CaseIterable {
    // Registers: quorums, retries, conditions.
    case registerQuorumOfOne = "one replica's reply counts as a majority"
    case readFromOneReplica = "a read returns the first reply"
    case minorityCountsAsChosen = "a value that a prepare finds on a minority counts as chosen"
    case retryWithoutDeduplication = "a retried change does not check whether it was applied"
    case changedRowCountsAsUnchanged = "any reply to a conditional read confirms the own row"
    case refusalWithoutRecommit = "a refusal is sent before its reason is recommitted"
    case nonAtomicCondition = "a condition is evaluated before the change, not atomically"

    // Tombstones.
    case eraseWithoutFloor = "erasing a tombstone leaves no floor for promises"
    case eraseOnMajority = "a tombstone is erased once a majority has it"
    case eraseIgnoresPromise = "a row is erased although a higher ballot was promised"
    case absentIsTombstone = "a missing row and a tombstone add up to a majority"

    // Durability, corruption and rolled-back disks.
    case promiseBeforeSync = "a promise is sent before it is on disk"
    case startForgetsPromises = "a restarted node forgets the promises that it kept in memory"
    case rowsBeforeSync = "a row is acknowledged before it is on disk"
    case chunksBeforeSync = "a chunk is acknowledged before it is on disk"
    case attachmentsNotReplayed = "recovery ignores the manifests in the records of volumes"
    case ballotsWithoutIncarnation = "a node's ballots repeat after a restart"
    case corruptRowIsAbsent = "a corrupt row counts as a missing one"
    case repairBelowPromises = "a corrupt row is repaired below ballots it may have promised"
    case rolledBackDiskAccepted = "nodes do not remember each other's incarnations"
    case incarnationByNumber = "incarnations are compared by their number alone"
    case progressNotCompared = "a snapshot of a running node passes, since no start is missing"
    case rowsIgnoreReserve = "a node with a full disk goes on storing small objects"

    // Buckets and listings.
    case bucketFenceNotStored = "a replica acknowledges a bucket's fence and does not store it"
    case listingSkipsPartitions = "a listing omits partitions without a majority"
    case listingWithoutReadRepair = "a listing returns a row that only one replica has"

    // References to manifests, garbage collection and the orphan search.
    case chunkQuorumOfOne = "a chunk counts as stored when one replica has it"
    case copyWithoutReference = "a copy by reference adds no reference (R1)"
    case releaseIgnoresFence = "a release removes a reference newer than its evidence (R5)"
    case referenceAfterAccept = "a copy adds its reference after its accept (R1)"
    case ceilingNotRaised = "a proposal exceeds the ceiling of its reference (R2)"
    case orphanSearchWithoutFence = "the orphan search removes references after a plain read (R4)"
    case fenceNotCommitted = "the orphan search's evidence is promised, not committed (R4)"
    case garbageFromOneReplica = "garbage collection trusts one replica's row (R4)"
    case absentManifestIsDeleted = "chunks of a missing manifest are deleted (R7)"
    case preventionWithoutPrepare = "a manifest's creation is prevented without a prepare"
    case creationOnMinority = "a manifest counts as created when one replica has it"
    case borrowReleasedBeforeDeletion = "a child manifest releases its parent before it is deleted (R8)"
    case absentOwnerIsDeleted = "a missing borrower counts as deleted (R8)"
    case overwriteWithoutGarbage = "an overwrite does not record the old version as garbage (R9)"

    // Multipart uploads.
    case partRowBeforeReference = "a part is visible before its references exist (R1)"
    case sealRemovesUploadReference = "sealing a manifest removes the upload's reference (H3)"
    case completionIgnoresSealedParts = "a completion continues although another list of parts is sealed (H4)"
    case replacedPartDeletedEarly = "chunks of a replaced part are deleted while the upload is open (R7, H5)"
    case borrowReleasedWhileOpen = "the orphan search releases what an open upload borrows (R8, H5)"
    case sealIgnoresFreedParts = "a completion seals a replaced part whose chunks are freed (H6)"
    case noRepair = "missing and corrupt chunks are not repaired"

    // Lenders and appends.
    case ownerSkippedAsLender = "a manifest skips a lender whose own chunks it lists (R12)"
    case lenderReferencedAfterCommit = "a manifest is committed before its lenders have its references (R1)"
    case fullLenderTakenForReferenced = "a lender without room for a reference counts as referenced (R1)"
    case appendIgnoresVersion = "an append commits although its key has another version (APPEND-1)"
    case appendKeepsStaleTags = "an append undoes a change of tags that has overtaken it (APPEND-2)"
    case mergeReadsOtherRange = "a merge stores other bytes than those of the runs that it replaces (APPEND-3)"
    case appendRetryIgnoresBytes = "an append with other bytes counts as a retry (APPEND-4)"

    // Relays, and steps that run at the same time.
    case relayAnswersForFollowers = "the reply of a relay counts for its followers, too (RELAY-1)"
    case earlyBallotIsEvidence = "a ballot that was prepared before a request counts as its read"
    case uploadBeforeManifest = "an upload is open before its manifest is created (U1)"
    case uploadTrustsCachedBucket = "an upload gets the settings of the cached bucket (U8)"
    case partTrustsFirstRead = "a part does not read its upload again after its accept (U9)"
    case completionTrustsHint = "a completion reads only the sources that its node has seen (U10)"

    // Lifecycle rules.
    case expiryTrustsScan = "lifecycle expiry deletes a key without judging its present version"

    // Jobs.
    case moveIgnoresSourceChange = "a move deletes a source that has changed since its copy (JOB-4)"
    case jobComparesClocks = "a job tells later writes by their times (JOB-2)"
    case jobReplacesLaterWrite = "a resumed job replaces a client's write to the target (JOB-2)"
    case abandonedWriteProposed = "a write is proposed without a check that its client still waits"
    case lateForwardedChange = "a node executes a forwarded change that has waited through its suspension"
    case runnerNotConfirmed = "a runner writes without a read of its job (JOB-6)"
    case interruptedPageNotDecided = "a job ends with the undecided writes of a page (JOB-7)"
    case absenceNotCommitted = "a deletion of an absent key ignores undecided writes (JOB-8)"

    // Imports.
    case deletionNotRemembered = "a deletion during a move leaves a tombstone (UP-1)"
    case importIgnoresState = "an import commits whatever has happened during its download (UP-2)"
    case importTrustsLength = "an import commits a body that has ended early (UP-5)"
    case conditionIgnoresSource = "a condition in a live import sees only what has arrived (UP-3)"
    case outageCountsAsAbsence = "a key is absent while the source does not answer (UP-4)"
    case missTrustsOldBucket = "a miss asks the source without reading the bucket again (UP-4)"
    case listSurvivesOutage = "a list has only our keys while the source does not answer (UP-6)"
    case listPassesSourcePage = "a merged page goes beyond the end of the source's page (UP-6)"
    case deletionsForgottenEarly = "a finish forgets deletions before it cuts the link (UP-7)"
    case finishWithoutAllNodes = "a finish forgets deletions while a node is absent (UP-7)"
    case renameDuringLiveImport = "a rename is allowed, and sees only what has arrived (UP-8)"
    case importTrustsList = "a finish deletes the keys that the source's list lacks (UP-9)"

    // Object lock.
    case deletionIgnoresRetention = "the deletion of a version takes every retention for ended (K1)"
    case batchIgnoresRetention = "a batch of deletions takes every retention for ended (K1)"
    case expiryIgnoresRetention = "lifecycle expiry takes every retention for ended (K1)"
    case jobBypassesGovernance = "a job bypasses GOVERNANCE retentions (K1)"
    case editIgnoresRetention = "a retention in force is shortened (K2)"
    case lockTrustsOwnClock = "a retention ends by the coordinator's own clock (K3)"

    // Encryption.
    case rotationSkipsPages = "a rotation of cluster keys skips archived versions (KEY-3)"

    // Snapshots.
    case generationUsedWhilePaused = "writers use the generation of a paused bucket (B1)"
    case barrierByMajority = "a snapshot fences only a majority of the nodes (B1)"
    case snapshotNotSealed = "a snapshot is visible without its seal (B2)"
    case sealComparesMajority = "the seal compares only a majority of the replicas (B2)"
    case sealTrustsLowerBallot = "the seal trusts a value below the highest ballot (B3)"
    case changeKeepsNoRevision = "a change keeps no revision (S1, S7)"
    case revisionOfClosedGenerationLost = "a version of the closed generation itself gets no revision (S1)"
    case dropIgnoresRevisions = "a version becomes garbage although a revision has it (S2)"
    case orphanSearchIgnoresRevisions = "the orphan search ignores revisions (S3)"
    case pruneIgnoresNewerSnapshots = "pruning ignores snapshots that are newer than its list (S4)"
    case pruneReleasesLiveVersion = "pruning releases a version that the key still has (S4)"
    case pruneReleasesSharedVersion = "pruning releases a version that another revision has (S4)"
    case moveInNewerGeneration = "a rename moves in a later generation than its offer (S5)"
    case arrivalInOwnGeneration = "a renamed version arrives in a later generation than its offer (S5)"
    case snapshotNotCheckedAfterRead = "a read does not check that its snapshot still exists (S6)"
    case rollbackReplacesLaterWrite = "a rollback replaces a write that has followed its start (RESTORE-2)"
    case jobBeginsWithoutFence = "a rollback begins without a fence (RESTORE-3)"
    case writeIgnoresFreeze = "a client writes a key while a rollback restores it (RESTORE-6)"
    case fenceLostByRestart = "a node forgets the fences of buckets when it restarts (B1)"
    case joinedWithoutFences = "a node that joins a partition accepts writes before it has the fences (B4)"

    // Coded content and data disks.
    case stripeWithoutSpare = "a stripe is acknowledged as soon as it is readable (E12)"
    case handoffDroppedBeforeParity = "a handoff is deleted before its stripe is complete (E16)"
    case stripesNotMigrated = "a layout change moves no stripes (E17)"
    case parityNotKept = "a completed upload deletes its parity (E2)"
    case unreachableIsZero = "a degraded read takes an unreachable chunk for zeros (E10)"
    case stripeTableIgnored = "a degraded read verifies no block (E9)"
    case codedBodyPiggybacked = "a coded body ends with its first short chunk (E37)"
    case parityInUploadMemory = "parity and data share one memory limiter (E14)"
    case codedSourcePulled = "the replicas of a copy pull coded chunks (E36)"
    case stripeOnOneDisk = "a node puts two chunks of a stripe on one disk (E29)"
    case lostDiskCounted = "a node reports the chunks of a failed disk (E30)"
    case redoLogOnDataDisk = "a data disk has the only copy of an accept (E33)"

    // What may fail, and what stays readable.
    case partsNotRepaired = "repair leaves out the parts of open uploads (F1)"
    case undecidedRowsStay = "anti-entropy leaves the write of a minority undecided"
    case fullNodeKeepsShare = "a node that lacks rows keeps its share of the work (F7)"
    case downloadWithoutReference = "a long download holds no reference"
    case lossNotReported = "a survey stays in force after a lost disk (F2)"
    case writeAcrossLossTrusted = "a write trusts the chunks from before a lost disk (F4)"
    case olderDiskTrusted = "a disk in an earlier state counts as complete (F3)"
    case copysetsIgnored = "a survey forgets where incomplete content is (F1)"

    // Disks that hang, and disks that are being scanned.
    case ownReadNotHedged = "a coordinator waits for its own disk, however long it takes (DISK-1)"
    case stalledDiskCounted = "a node whose disk hangs counts for may-stop (DISK-5)"
    case unscannedReportedLost = "content on a disk that is being scanned counts as lost (DISK-8)"
    case surveyOutlastsScan = "a survey from the time of a scan stays in force after it (DISK-8)"
    case unscannedVolumeRemoved = "a volume counts as empty before it is scanned (DISK-6)"
    case dropOvertakesScan = "a scan inserts a record that was dropped after it was read (DISK-6)"
    case scanPositionBeforeRows = "a scan stores its position before the rows that it found (DISK-7)"
    case redoLogLeftToScan = "a node votes before the redo log of a reset volume is replayed (DISK-9)"

    // Background work.
    case movedBatchNotSynced = "the index names a batch of moved chunks before its sync (WORK-4)"
    case holesBeforeMovedRows = "moved chunks are punched before their new rows are synced (WORK-4)"
    case zeroesOverRecords = "the zeroes ahead of short records cover earlier records (WORK-7)"
    case earlierCleanStopTrusted = "a start takes the counts of a stop before the last (WORK-8)"
    case countResumedAcrossLoss = "a count goes on after a restart, although a disk was lost (F2)"

    // Layout changes.
    case fenceIgnored = "replicas accept requests of an older layout"
    case migrationBeforeSwitch = "rows are migrated as they were before the joint layout"
    case noRowMigration = "a joint layout becomes stable without migrating rows"
    case jointQuorumOfNewSet = "a joint layout's quorum is a majority of the new set alone"
    case migrationIgnoresPromises = "migrated rows are installed below promised ballots"
    case noContentMigration = "a joint layout becomes stable without migrating chunks"
    case contentNotReplicated = "chunks stored under an older layout are not checked"
    case creationNotRepeated = "a write fails if the layout changes while it creates its manifest"
    case eraseDuringLayoutChange = "rows are erased during a layout change"

    // Forwarded and combined changes.
    case forwardWithoutDeduplication = "a forwarded change is applied for each copy of its message"
    case combinedCeilingNotRaised = "of combined changes only the first has its reference's ceiling raised (R2)"

    // Creation and deletion of manifests.
    case referenceToDeleted = "a reference to a deleted manifest counts (R6)"
    case deletionInTwoSteps = "a manifest is deleted in a later change than its last reference (R6)"
    case orphanSearchLowFence = "the orphan search's fence is below the ceiling of the reference (R4, R5)"
    case orphanSearchReleasesOpen = "the orphan search removes an upload's reference after a plain read (R4)"
    case orphanSearchIgnoresManifest = "the orphan search compares versions, not the manifests they name (R10)"
    case fenceOnOneReplica = "the orphan search's evidence is on one replica (R4)"
    case sealAfterAbort = "a deleted manifest is sealed (R6)"
    case deletionAtCreationBallot = "the orphan search proposes a deletion at the creation ballot"
    case creationAboveItsBallot = "a retried creation uses a higher ballot (H2)"
    case creationRetryWithoutPrepare = "a retried creation skips the prepare"
    case creationIgnoresFloor = "a manifest is created below its partition's floor (H1)"
    case preventionIgnoresMinority = "the creation of a manifest that one replica has is prevented"
    case preventionBelowCreation = "a creation is prevented at a ballot below its own"
    case chunksDroppedBeforeDeletion = "chunks are deleted when the deletion of their manifest is proposed (R7)"
    case handoffDroppedFirst = "a handoff node drops its copy before the primary replica has one"
    case handoffTrustsIndex = "a handoff copy is deleted on the word of its primary replica's index"
    case missingDetachedListIsEmpty = "a corrupt or missing segment list counts as empty"

    // Renames.
    case renameWithoutFence = "a refused rename leaves no fence at its source"
    case renameWithoutSecondRead = "a read of a rename's target trusts a single read"
    case writeBeforeRenameFinishes = "a write to a rename's source commits before the target exists"

    // Repeated requests.
    case idempotencyKeyWithoutUser = "equal tokens of different users name one request"
    case idempotencyKeyPerNode = "a retry through another node is not recognized"
    case refusalIgnoresFirstTry = "a retry is refused because its first try has moved the source"
    case firstTryCountsAsRetry = "a first try with a known id is taken for a retry (D2)"

    // Archive pages, upload registers and settled tombstones.
    case movedVersionDeletedMeanwhile = "a version that is deleted during its compaction gets no mask"
    case editByOldPage = "a change trusts a page that the record no longer names"
    case returnedVersionDeletedInRecordOnly = "a deleted version that had returned gets no mask"
    case allDeletionsForgotten = "a compaction removes masks that it has not applied"
    case nullVersionArchived = "the null version moves to a page"
    case pagesChangedMeanwhile = "a compaction commits after another one"
    case movedVersionEditedMeanwhile = "a version that is edited during its compaction leaves the record"
    case pageNamedAboveItsCeiling = "a compaction commits above the ceilings of its pages"
    case orphanPageWithoutFence = "the orphan search releases a page after a plain read"
    case pageNamedBeforeDurable = "a compaction commits before its pages are stored"
    case pageBelowWithoutReference = "an index page has no references to the pages below it"
    case replacedPageReleasesVersions = "a rewritten page releases the content of its versions"
    case versionMovedUnconfirmed = "a version is archived with an unconfirmed reference"
    case confirmedReferenceReleased = "the orphan search releases a reference confirmed meanwhile"
    case recordWithoutNewestVersion = "the next version stays archived when the newest is deleted"
    case newestVersionMoved = "a compaction removes the version that is newest by now"
    case readerTrustsOldRecord = "a version counts as deleted because its page was replaced"
    case recordEmptiedMeanwhile = "a first compaction commits after all versions were deleted"
    case pagesOfAnEmptyRecordKept = "a record keeps its pages when its last version is deleted"
    case completionWithoutEntry = "a completion is not entered in the upload's register"
    case completionJudgedWithoutFence = "a completion counts as failed after a plain read"
    case abortOfACompletingUpload = "an abort closes an upload that is being completed"
    case entryRemovedBeforeUploadIsClosed = "garbage collection leaves a completed upload open"
    case tombstonesNeverReported = "listings ignore all tombstones"
    case tombstoneSettledByOneReplica = "a tombstone is settled without a quorum"
    case differentTombstonesAreAgreement = "a listing takes any tombstones for agreement"
    case forwardedChangeHasNoEvent = "a forwarded change is accepted without its event"
    case renameArrivesWithoutEvent = "the offer of a rename does not carry the event of its arrival"
    case eventFromLocalRow = "a dispatcher delivers the events of one replica's row"
    case sequencerWithoutPosition = "the events of one ballot have the same sequencer"
    case newestEventFirst = "the waiting events of a key are delivered in reverse"
    case failedEventAcknowledged = "an event is acknowledged although its delivery has failed"
    case subscriptionWithoutFence = "a new subscription does not fence older writes"
    case staleBucketDiscardsEvents = "events are discarded because a cached bucket lacks their subscriber"
    case eventsDroppedAtTheBound = "events are acknowledged although the dead letters have no room"
    case unsentVersionExpires = "a lifecycle rule removes a version that waits for its target"
    case acknowledgementIgnoresChange = "a sender removes a pending replication although its key has changed"
    case replicaSentUnconditionally = "a replica replaces whatever its target has by then"
    case initialSyncWithoutBarrier = "the initial sync begins while writes without a pending replication are in flight"
    case replicaSentOn = "a replica is stored without its mark, and so is replicated again"
    case unmarkedObjectReplaced = "replication takes a client's object at the target for a replica"
    case destructionPassedOn = "the destruction of a version counts as a deletion"
    case resyncRestoresOldVersion = "a resync replaces a version that was destroyed here"
    case deletionOvertakesWrites = "a deletion is sent before the earlier writes of other keys"
    case unsentWriteLeavesNoGap = "a write that is deleted before it is sent holds no deletion"
    case deletionOvertakesFailure = "a deletion is sent although an earlier write is refused"
    case deletionOvertakesCopy = "a deletion is sent before its object's copy in another bucket"
    case refusedVersionDropped = "a newer version is sent in place of one that is refused"
    case newTargetNotCompared = "a target that has been built anew is not compared"
    case copyTrustsName = "a copy is sent as a copy although the target has other content"
    case clientWritesToTarget = "a client changes a bucket that gets recovery points"
    case lateRequestAccepted = "a target takes a write of an epoch that has ended"
    case pointsDisplaceOldOnes = "new recovery points displace the first one of their hour"
    case roundSendsNewerChange = "a round sends a change that is newer than its snapshot"
    case arrivalNotConfirmed = "a round trusts a deletion that a late request may have undone"
    case roundIgnoresFailedKey = "a round ends with a point although a key is refused"
    case restingIgnoresPending = "a point is renewed although the bucket has changed"
    case destructionNotMirrored = "a target with points keeps an object that was destroyed here"
    case stuckRoundKept = "a round that cannot end holds all later changes"
    case extraKeysStay = "a resync leaves keys that only the target has"
    case recoveredSourceAccepted = "a target takes a recovered source without its administrator"
    case olderSourceGoesOn = "a source with older disks goes on as if it had sent nothing since"
    case promotionWithoutFence = "a promoted bucket takes a late write of its former source"
    case promotionNotSettled = "a write that only an absent node had outlasts the promotion"
    case promotedMarksCount = "a promoted bucket does not send its former replicas on"
}

/// The settings of a part of a node into which bugs can be injected.
package protocol InjectsBugs {
    var injectedBugs: Set<InjectedBug> { get }
}

extension InjectsBugs {
    package func injects(_ bug: InjectedBug) -> Bool { self.injectedBugs.contains(bug) }
}

#endif
