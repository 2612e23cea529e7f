import Content
import Coordinator
import MetadataClient
import ObjectStore
import StoreModel

/// Removes forks that have failed, which no client has ever seen.
///
/// Source: docs/protocol/snapshots.md, rule RESTORE-8.
extension ClientOperations {
    /// The pages of keys that one call deletes; ``SnapshotScheduler`` calls again for the rest.
    private static let discardedPagesMax = 5

    /// Deletes objects of a fork that is still filling, and the bucket after the last one; it is idempotent.
    ///
    /// - Precondition: the job of the fork has ended.
    func discardFork(_ name: BucketName, id: BucketID) async throws(ClusterError) {
        let metadata = self.buckets.metadata
        guard try await self.buckets.existingBucket(name)?.state == .filling else { return }
        // Older nodes would open a fork that has no job.
        try await self.buckets.checkFormat(.fourth)
        try await self.buckets.advance(name, id: id, by: .discard)
        guard let fork = try await self.buckets.existingBucket(name), fork.id == id, fork.isDiscarded else { return }
        var request = ListRequest(bucket: BucketReference(name, id: id))
        for _ in 0..<Self.discardedPagesMax {
            let page = try await self.lister.storedPage(request, of: fork)
            var keys: [ObjectKey] = []
            for case .object(let key, _) in page.entries { keys.append(key) }
            let outcomes = await metadata.inBatches(keys) { [bucket = request.bucket] key in
                await outcome { () throws(ClusterError) in
                    let target = ObjectLocation(name: ObjectName(bucket, key), bucket: fork)
                    _ = try await self.deleter.delete(DeleteRequest(name: target.name), at: target, promised: nil)
                }
            }
            for (_, outcome) in outcomes { try outcome.get() }
            request.after = page.next
            guard page.next != nil else { return try await self.buckets.deleteIfEmpty(name, discarded: fork) }
        }
    }
}
