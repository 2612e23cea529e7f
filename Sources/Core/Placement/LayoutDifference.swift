package import StoreModel

/// The replicas that join and leave each partition from one layout to another.
package struct LayoutDifference: Hashable, Sendable {
    /// One partition whose replica set changes.
    package struct Change: Hashable, Sendable {
        package let partition: PartitionID
        package let joining: [NodeID]
        package let leaving: [NodeID]
    }

    /// Changes of the ring's partitions in order, then of the system partition; empty if no set changes.
    package let changes: [Change]

    /// - Precondition: both layouts have the same node numbers, as consecutive layouts do.
    package init(from old: LayoutRecord, to new: LayoutRecord) {
        assert(zip(old.nodes, new.nodes).allSatisfy { $0.id == $1.id }, "A node keeps its number.")
        func change(_ partition: PartitionID, _ oldSet: [UInt16], _ newSet: [UInt16]) -> Change? {
            let joining = newSet.filter { !oldSet.contains($0) }
            let leaving = oldSet.filter { !newSet.contains($0) }
            guard !joining.isEmpty || !leaving.isEmpty else { return nil }
            return Change(
                partition: partition,
                joining: joining.map { new.nodes[Int($0)].id },
                leaving: leaving.map { old.nodes[Int($0)].id }
            )
        }
        let ring = (0..<Limit.partitions).compactMap {
            change(PartitionID(index: $0), old.replicaSets[$0], new.replicaSets[$0])
        }
        let system = change(.system, old.systemSet, new.systemSet)
        self.changes = ring + (system.map { [$0] } ?? [])
        assert(
            self.changes.allSatisfy { Set($0.joining).isDisjoint(with: $0.leaving) },
            "No node joins what it leaves."
        )
    }

    /// Number of replicas that joining nodes need in the ring's partitions.
    package var replicasMoved: Int {
        self.changes.reduce(0) { $0 + ($1.partition == .system ? 0 : $1.joining.count) }
    }
}
