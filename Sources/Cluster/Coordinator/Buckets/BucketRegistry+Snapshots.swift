package import Content
import MetadataClient
package import ObjectStore
import Register
import Runtime
package import StoreModel

/// What snapshots and their jobs change in the records of buckets.
///
/// Source: docs/protocol/snapshots.md.
extension BucketRegistry {
    /// - Returns: the record after the step; nil if the bucket is not in the state for it.
    @discardableResult
    package func change(
        _ step: SnapshotChange.Step,
        of name: BucketName,
        id: BucketID
    ) async throws(ClusterError) -> BucketRecord? {
        try await self.metadata.writer.change(.bucket(name), SnapshotChange(step, of: id)).outcome
    }

    /// The record of a bucket in any state; nil if there is none.
    package func existingBucket(_ name: BucketName) async throws(ClusterError) -> BucketRecord? {
        do throws(ClusterError) { return try await self.metadata.storedBucket(name) } catch {
            guard error.code == .bucketNotFound else { throw error }
            return nil
        }
    }

    /// See ``ObjectStore/snapshot(behind:)``.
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
    package func advance(_ name: BucketName, id: BucketID, by step: SnapshotChange.Step) async throws(ClusterError)
        -> UInt64?
    {
        guard let record = try await self.change(step, of: name, id: id) else { return nil }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.jobBeginsWithoutFence) { return record.generation }
        #endif
        // No node has cached a fork that was filling, and a cached freeze refuses no write.
        let outlastsCaches = record.freeze != nil || step == .beginJob
        _ = try await self.withStableLayout { layout throws(ClusterError) in
            try await self.fence(record, by: layout, outlastingCaches: outlastsCaches)
        }
        return record.generation
    }

    /// Lets clients write the keys of a rollback again, and fences its runners; it is idempotent.
    package func thaw(_ name: BucketName, after job: JobID) async throws(ClusterError) {
        for _ in 0..<Self.attemptsMax {
            let bucket = try await self.metadata.writableBucket(name)
            guard bucket.freeze?.job == job, try await self.advance(name, id: bucket.id, by: .thaw(job)) == nil else {
                return
            }
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }
}

extension BucketRecord {
    /// - Throws: `replicaOnly` if only its replication changes the bucket.
    package func checkTakesClients(as name: BucketName) throws(ClusterError) {
        if self.settings.takesOnlyRemoteCopies { throw ClusterError(replicaOnly: name) }
    }
}
