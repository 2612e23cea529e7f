import Content
import MetadataClient
import ObjectStore
import Register
import Runtime
import StoreModel

/// What snapshots and their jobs change in the records of buckets.
///
/// Source: docs/protocol/snapshots.md.
extension BucketRegistry {
    /// - Returns: the record after the step; nil if the bucket is not in the state for it.
    @discardableResult
    func change(
        _ step: SnapshotChange.Step,
        of name: BucketName,
        id: BucketID
    ) async throws(ClusterError) -> BucketRecord? {
        try await self.metadata.writer.change(.bucket(name), SnapshotChange(step, of: id)).outcome
    }

    /// The record of a bucket in any state; nil if there is none.
    func existingBucket(_ name: BucketName) async throws(ClusterError) -> BucketRecord? {
        do throws(ClusterError) { return try await self.metadata.storedBucket(name) } catch {
            guard error.code == .bucketNotFound else { throw error }
            return nil
        }
    }

    /// See ``SnapshotStore/snapshot(behind:)``.
    func snapshot(behind name: BucketName) async throws(ClusterError) -> (bucket: BucketName, snapshot: Snapshot)? {
        guard let (bucket, label) = name.asSnapshot, self.metadata.freshCachedBucket(of: name) == nil,
            try await self.existingBucket(name) == nil,
            let snapshot = try await self.existingBucket(bucket)?.snapshot(labelled: label)
        else { return nil }
        return (bucket, snapshot)
    }

    /// Refuses a new bucket that clients would read instead of a snapshot, now or later.
    func checkHidesNoSnapshot(_ name: BucketName, of owner: String) async throws(ClusterError) {
        guard let (bucket, label) = name.asSnapshot else { return }
        let source = try await self.existingBucket(bucket)
        let isForeign = !owner.isEmpty && source.map { $0.settings.access.owner != owner } == true
        guard isForeign || SnapshotName(label)?.isGenerated == true || source?.snapshot(labelled: label) != nil,
            try await self.existingBucket(name) == nil
        else { return }
        throw ClusterError(.snapshotConflict, "the name \(name) is kept for a snapshot of \(bucket)")
    }

    /// Starts the next generation of a bucket by a step, and fences the older ones.
    ///
    /// - Returns: the new generation; nil if the bucket is in another state.
    @discardableResult
    func advance(_ name: BucketName, id: BucketID, by step: SnapshotChange.Step) async throws(ClusterError) -> UInt64? {
        guard let record = try await self.change(step, of: name, id: id) else { return nil }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.jobBeginsWithoutFence) { return record.generation }
        #endif
        // No node has cached a fork that was filling, and a cached freeze refuses no write.
        let outlastsCaches = record.freeze != nil
        _ = try await self.withStableLayout { layout throws(ClusterError) in
            try await self.fence(record, by: layout, outlastingCaches: outlastsCaches)
        }
        return record.generation
    }

    /// Lets clients write the keys of a rollback again, and fences its runners; it is idempotent.
    func thaw(_ name: BucketName, after job: JobID) async throws(ClusterError) {
        for _ in 0..<Self.attemptsMax {
            let bucket = try await self.metadata.writableBucket(name)
            guard bucket.freeze?.job == job, try await self.advance(name, id: bucket.id, by: .thaw(job)) == nil else {
                return
            }
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }

    // MARK: - Jobs

    /// The buckets of a rollback or a fork; the call is idempotent.
    ///
    /// Before the job's first write it keeps the snapshot from being deleted, and creates the fork. The job's record
    /// comes first, so a fork without an active job is never filled again.
    func buckets(
        of job: JobRecord,
        _ snapshot: JobSnapshot
    ) async throws(ClusterError) -> Result<(source: BucketRecord, target: BucketRecord), JobProblem> {
        let name = job.definition.source.bucket
        let source = try await self.metadata.writableBucket(name)
        guard source.id == job.sourceBucket else { return .failure(.noSuchBucket) }
        guard source.snapshot(closing: snapshot.generation) != nil else {
            return .failure(.noSuchSnapshot)
        }
        if job.state == .counting, try await self.change(.startJob(snapshot.generation), of: name, id: source.id) == nil
        {
            return .failure(.noSuchSnapshot)
        }
        guard let fork = job.definition.target?.bucket else {
            return source.freeze?.job == job.id ? .success((source, source)) : .failure(.interrupted)
        }
        if job.state == .counting {
            var settings = BucketSettings(access: AccessList(owner: source.settings.access.owner))
            for kind in [BucketDocument.Kind.encryption, .ownershipControls, .publicAccessBlock] {
                settings[kind] = source.settings[kind]
            }
            var record = BucketRecord(
                state: .filling,
                id: job.targetBucket,
                generation: 1,
                created: job.created,
                settings: settings
            )
            record.origin = ForkOrigin(bucket: name, created: snapshot.created)
            _ = try await self.metadata.writer.change(.bucket(fork), BucketChange.create(record)) {
                // A late runner must not create a fork again that its owner has deleted (JOB-6).
                guard try await self.metadata.jobs().restoring(job.targetBucket) != nil else {
                    throw ClusterError(.cancelled, "the fork has ended")
                }
            }
        }
        let target = try await self.metadata.storedBucket(fork)
        guard target.id == job.targetBucket, target.state == .filling else {
            return .failure(.targetExists)
        }
        return .success((source, target))
    }

    /// Opens the bucket of a fork whose job has ended, and deletes the job's own snapshot.
    ///
    /// A fork that a quota has refused has no object, and its bucket is deleted.
    func finish(_ job: JobRecord) async throws(ClusterError) {
        guard let snapshot = job.definition.snapshot, let fork = job.definition.target?.bucket else { return }
        let source = job.definition.source.bucket
        if snapshot.isTemporary, let own = try await self.existingBucket(source)?.snapshot(closing: snapshot.generation)
        {
            try await self.change(.delete(own), of: source, id: job.sourceBucket)
        }
        try await self.advance(fork, id: job.targetBucket, by: .open)
        guard job.failure == .quotaExceeded, try await self.existingBucket(fork)?.id == job.targetBucket else { return }
        try await self.deleteBucket(job.target)
    }
}
