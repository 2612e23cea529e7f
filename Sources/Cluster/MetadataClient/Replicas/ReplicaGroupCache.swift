import Register
import StoreModel
import Synchronization

/// The replica group of each partition, computed once for each layout.
final class ReplicaGroupCache: Sendable {
    /// The groups, indexed by partition; the system partition comes last.
    private let groups = Mutex([ReplicaGroup?](repeating: nil, count: Limit.partitions + 1))

    /// Nil unless the group of the layout with this epoch is cached.
    func group(of partition: PartitionID, in epoch: UInt64) -> ReplicaGroup? {
        let group = self.groups.withLock { $0[partition.index ?? Limit.partitions] }
        return group?.epoch == epoch ? group : nil
    }

    func insert(_ group: ReplicaGroup, of partition: PartitionID) {
        self.groups.withLock { $0[partition.index ?? Limit.partitions] = group }
    }
}
