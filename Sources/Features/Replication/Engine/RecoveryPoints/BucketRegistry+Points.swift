import Content
import Coordinator
import MetadataClient
import ObjectStore
import Placement
import Register
import Runtime
import StoreModel

extension BucketRegistry {
    /// Changes a bucket's record with the closure `edit`, which returns false to leave the record unchanged.
    ///
    /// If the creation of a snapshot has paused writes to the bucket, the function waits and tries again.
    ///
    /// - Returns: the record after the attempt, and whether the closure returned true, so that its change was stored.
    @discardableResult
    func edit(
        _ bucket: BucketReference,
        _ edit: @escaping @Sendable (inout BucketRecord) -> Bool
    ) async throws(ClusterError) -> (record: BucketRecord, isApplied: Bool) {
        for _ in 0..<Self.attemptsMax {
            let active = try await self.metadata.writableBucket(bucket)
            try await bucket.confirmPermissions()
            let began = self.metadata.environment.time.now
            let change = BucketEdit(of: active.id, edit)
            switch try await self.metadata.writer.change(.bucket(bucket.name), change).outcome {
            case .edited(let record):
                self.metadata.buckets.remember(bucket.name, record: record, since: began)
                return (record, true)
            case .refused(let record): return (record, false)
            case .inactive: continue
            }
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }

    /// Throws `snapshotUnavailable` unless all nodes answer.
    ///
    /// Callers check this before they take a snapshot or seal the bucket (make sure that no earlier write can still
    /// take effect), because both operations need every node.
    func checkAllNodesAnswer(for bucket: BucketRecord, name: BucketName) async throws(ClusterError) {
        let barrier = try SnapshotBarrier(of: bucket, name: name, registry: self)
        _ = try await barrier.digests(of: nil, on: barrier.layout.members)
    }
}
