package import StoreModel

extension Layout {
    /// Partitions of the ring that have the same replicas.
    package struct PartitionGroup: Hashable, Sendable {
        package let replicas: [NodeID]
        package var partitions: [PartitionID]
    }

    /// The ring by replica sets, in order of first partition.
    ///
    /// In a joint layout these are the old sets, which have all rows.
    package var partitionGroups: [PartitionGroup] {
        var groups: [PartitionGroup] = []
        var places: [[UInt16]: Int] = [:]
        for (index, set) in (self.record.old ?? self.record.sets).ring.enumerated() {
            let set = set.sorted()
            let place = places[set] ?? groups.count
            if place == groups.count {
                places[set] = place
                groups.append(PartitionGroup(replicas: set.map { self.record.nodes[Int($0)].id }, partitions: []))
            }
            groups[place].partitions.append(PartitionID(index: index))
        }
        assert(groups.reduce(0) { $0 + $1.partitions.count } == Limit.partitions, "Each partition is in one group.")
        return groups
    }
}
