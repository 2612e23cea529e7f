import Coordinator
import MetadataClient
import ObjectStore
import Placement
import StoreModel

extension BucketRegistry {
    /// Throws `snapshotUnavailable` unless all nodes answer.
    ///
    /// Callers check this before they take a snapshot or seal the bucket (make sure that no earlier write can still
    /// take effect), because both operations need every node.
    func checkAllNodesAnswer(for bucket: BucketRecord, name: BucketName) async throws(ClusterError) {
        let barrier = try SnapshotBarrier(of: bucket, name: name, registry: self)
        _ = try await barrier.digests(of: nil, on: barrier.layout.members)
    }
}
