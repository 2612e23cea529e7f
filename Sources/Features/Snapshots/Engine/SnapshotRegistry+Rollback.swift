import Content
import Coordinator
import Jobs
import MetadataClient
package import ObjectStore
import Runtime
package import StoreModel

/// Plans and starts rollbacks, and ends their freezes.
///
///     freeze and fence ─► create the job ─► the job ends, or is cancelled ─► thaw and fence
///
/// Source: docs/protocol/snapshots.md, "Rollbacks and forks".
extension SnapshotRegistry {
    /// The age, in seconds, after which a rollback's freeze of writes is lifted if the rollback's job does not exist.
    ///
    /// A rollback first freezes writes and then creates its job. If the job is still missing after this time, the node
    /// that began the rollback is assumed to have crashed.
    private static let joblessSeconds: UInt64 = 30
    /// The snapshots `undo-…` of one bucket; the other places of helpers are for rounds and forks.
    private static let undosMax = Limit.snapshots / 2

    /// A page of the keys that a rollback would change now.
    ///
    /// `request` has the bucket, the prefix and the position; `label` names the snapshot.
    ///
    /// - Throws: `bucketNotFound`, `snapshotNotFound`.
    package func differences(
        from label: String,
        among request: ListRequest
    ) async throws(ClusterError) -> (keys: [(key: ObjectKey, difference: KeyDifference)], next: [UInt8]?) {
        let bucket = try await self.metadata.bucketRecord(request.bucket)
        try bucket.checkHasAllKeys()
        let snapshot = try bucket.sealedSnapshot(label)
        return try await self.jobs.operations.lister.changes(since: JobSnapshot(snapshot), request)
    }

    /// Starts the job that restores keys to what a snapshot shows, and freezes them until its end.
    ///
    /// - Parameters:
    ///   - keys: The bucket, and the prefix of the keys.
    ///   - isSingleKey: Whether the prefix is a whole key.
    ///   - label: The name or version of the snapshot.
    ///   - keepsUndo: Whether a new snapshot keeps the present state; that needs all nodes.
    ///   - restoresRights: Whether objects also get grants and tags that may open them to further users.
    ///   - isPromotion: Whether the rollback is that of a promotion.
    /// - Returns: the job, and that snapshot.
    /// - Throws: `snapshotNotFound`; `snapshotConflict` during another rollback; and as ``create(_:)``.
    package func rollBack(
        _ keys: KeyPrefix,
        isSingleKey: Bool = false,
        to label: String,
        keepsUndo: Bool = true,
        restoresRights: Bool = false,
        isPromotion: Bool = false
    ) async throws(ClusterError) -> (job: JobRecord, undo: Snapshot?) {
        if restoresRights { try await self.buckets.checkFormat(.fourth) }
        try await self.thawIfOver(keys.bucket)
        let bucket = try await self.metadata.writableBucket(keys.bucket)
        let snapshot = try bucket.sealedSnapshot(label)
        if !isPromotion { try bucket.checkTakesClients(as: keys.bucket) }
        if let other = try await self.jobs.jobs().restoring(bucket.id) {
            throw ClusterError(conflictWith: other.id)
        }
        try bucket.checkHasNoRollback()
        // A rollback during an import would delete the objects imported since the snapshot, and no later import run
        // would bring them back.
        guard !bucket.settings.isImporting else {
            throw ClusterError(.snapshotConflict, "the bucket moves in: finish that import first")
        }
        try self.checkRoomForRollback()

        let id = JobID(value: self.metadata.environment.random.next())
        let freeze = WriteFreeze(of: keys, isSingleKey: isSingleKey, for: id, at: self.metadata.ballots.now())
        do throws(ClusterError) {
            let undo = keepsUndo ? try await self.createUndo(beginning: freeze, in: bucket, for: snapshot) : nil
            let through = if let undo { undo.generation } else { try await self.begin(freeze, in: bucket.id) }
            await self.metadata.environment.failpoint(.snapshot)
            // Check that the promotion is still pending only now that the bucket is frozen. Another command may have
            // finished the promotion and opened the bucket to clients just before the freeze, but none can do so during
            // the freeze.
            if isPromotion { try await self.checkIsPromoting(keys.bucket, to: snapshot) }
            var definition = JobDefinition(.rollback, keys)
            definition.isSingleKey = isSingleKey
            // The changes that a promotion undoes are those of an incomplete round, and no decision of an owner.
            definition.restoresRights = restoresRights || isPromotion && self.metadata.clusterFormat >= .fourth
            definition.snapshot = JobSnapshot(snapshot, through: through)
            let job = try await self.start(definition, as: id, for: .administrator, buckets: (bucket.id, bucket.id))
            return (job, undo)
        } catch {
            // The rollback could not be started, so clients are allowed to write the frozen keys again. The exception
            // is `outcomeUnknown`: the job may then be running after all, so the keys stay frozen. If it turns out that
            // no job exists, `SnapshotScheduler` unfreezes them later.
            if error.code != .outcomeUnknown {
                try? await self.buckets.thaw(keys.bucket, after: id)
            }
            throw error
        }
    }

    /// Refuses a rollback while the disks are full.
    ///
    /// The job would delete the keys that the snapshot lacks, but could restore nothing.
    package func checkRoomForRollback() throws(ClusterError) {
        for partition in PartitionID.all { try self.metadata.checkRoom(in: partition) }
    }

    /// Ends the freeze of a bucket if its job has ended, is cancelled, or was never created.
    package func thawIfOver(_ name: BucketName) async throws(ClusterError) {
        guard let bucket = try await self.buckets.existingBucket(name), let freeze = bucket.freeze else { return }
        if let job = try await self.jobs.jobs().first(where: { $0.id == freeze.job }) {
            guard !job.state.isActive || job.isCancelling else { return }
            // If the job stopped in the middle of a page, some of its writes may have an unknown outcome. Mark the
            // bucket so that the scheduler settles those writes later, and the freeze can end now (rule JOB-8).
            if job.page != nil { try await self.buckets.markUndecidedWrites(of: job) }
        } else {
            // The freeze has no job, so the node that began it has probably crashed, and the freeze is lifted once it
            // is old enough. This is safe even if that node is only slow: a job that it creates afterwards finds no
            // freeze and fails (rule RESTORE-7).
            let now = self.metadata.ballots.now().seconds
            let age = now.absoluteDifference(to: freeze.began.seconds)
            let isSealing = bucket.snapshots.contains { !$0.isSealed && $0.isProtected }
            guard age > Self.joblessSeconds, !isSealing else { return }
        }
        try await self.buckets.thaw(name, after: freeze.job)
    }

    /// Creates a snapshot `undo-…`, in place of the oldest one if there are too many; `needed` stays in any case.
    package func createUndo(
        of name: BucketName,
        _ bucket: BucketRecord,
        keeping needed: Snapshot? = nil,
        freeze: WriteFreeze? = nil
    ) async throws(ClusterError) -> Snapshot {
        let reference = BucketReference(name, id: bucket.id)
        let undos = bucket.snapshots.filter { $0.isSealed && $0.name?.text.hasPrefix(SnapshotName.undoPrefix) == true }
        for old in undos.dropLast(Self.undosMax - 1) where old.generation != needed?.generation {
            try await self.deleteUnlessRead(old, of: reference)
        }
        return try await self.create(SnapshotName.undoPrefix, of: reference, isProtected: true, freeze: freeze)
    }

    private func createUndo(
        beginning freeze: WriteFreeze,
        in bucket: BucketRecord,
        for snapshot: Snapshot
    ) async throws(ClusterError) -> Snapshot {
        do throws(ClusterError) {
            return try await self.createUndo(of: freeze.keys.bucket, bucket, keeping: snapshot, freeze: freeze)
        } catch {
            guard [.snapshotUnavailable, .snapshotConflict].contains(error.code) else { throw error }
            throw ClusterError(
                error.code,
                "\(error.detail); without a snapshot for undoing it, this can go on (--no-undo)"
            )
        }
    }

    /// Blocks clients' writes to the keys in `freeze`, for a rollback that takes no undo snapshot first.
    ///
    /// The block advances the bucket's generation, the counter that orders writes relative to snapshots. The result is
    /// the last generation in which clients could still write those keys.
    private func begin(_ freeze: WriteFreeze, in id: BucketID) async throws(ClusterError) -> UInt64 {
        let name = freeze.keys.bucket
        for _ in 0..<BucketRegistry.attemptsMax {
            let bucket = try await self.metadata.writableBucket(name)
            try bucket.checkHasNoRollback()
            guard let frozen = try await self.buckets.advance(name, id: id, by: .freeze(freeze)) else { continue }
            // A write that has reached only one replica could become visible after the rollback, so the barrier tries
            // to complete or discard such writes now. The barrier needs all nodes. Its failure is ignored, because a
            // rollback without an undo snapshot must also work while a node is down (rule RESTORE-3).
            try? await SnapshotBarrier(of: bucket, name: name, registry: self.buckets).decideRows(generation: frozen)
            return frozen - 1
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }
}

extension BucketRecord {
    /// Throws `snapshotConflict` if a rollback job currently blocks client writes to some or all keys of the bucket.
    package func checkHasNoRollback() throws(ClusterError) {
        if let freeze = self.freeze { throw ClusterError(conflictWith: freeze.job) }
    }
}

extension ClusterError {
    fileprivate init(conflictWith rollback: JobID) {
        self.init(.snapshotConflict, "the job \(rollback) still rolls the bucket back")
    }
}

extension SnapshotRegistry {
    /// Throws `snapshotConflict` unless the bucket's record shows that a promotion to this recovery point is in
    /// progress.
    ///
    /// A promotion turns a replication target into an independent bucket, here by rolling it back to that point.
    func checkIsPromoting(_ name: BucketName, to point: Snapshot) async throws(ClusterError) {
        let target = try await self.metadata.bucketRecord(name).settings.pointTarget
        guard target?.state == .promoting, target?.promotion?.point == point.generation else {
            throw ClusterError(.snapshotConflict, "another command has promoted the bucket")
        }
    }
}
