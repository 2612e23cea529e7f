package import StoreModel

/// A layout with lookup tables.
///
/// In a joint layout the replicas of a partition are those of the old set and the joining ones, and a quorum needs a
/// majority of the old set *and* one of the new.
package final class Layout: Hashable, Sendable {
    package let record: LayoutRecord
    /// The distinct replica sets of the ring's partitions, including old ones, each sorted: replies from a majority of
    /// each set cover every partition.
    package let distinctReplicaSets: [[NodeID]]
    /// Epochs of replicas that were added after the first layout.
    private let entries: [Place: UInt64]

    private struct Place: Hashable, Sendable {
        let partition: PartitionID
        let node: UInt16
    }

    package init(_ record: LayoutRecord) {
        self.record = record
        let sets = Set((record.replicaSets + (record.old?.ring ?? [])).map { $0.sorted() })
        self.distinctReplicaSets = sets.sorted { $0.lexicographicallyPrecedes($1) }.map {
            $0.map { record.nodes[Int($0)].id }
        }
        self.entries = Dictionary(
            record.entries.map { (Place(partition: $0.partition, node: $0.node), $0.epoch) },
            uniquingKeysWith: max
        )
        assert(self.entries.count == record.entries.count, "A node joins a partition once.")
    }

    package static func == (left: Layout, right: Layout) -> Bool { left.record == right.record }

    package func hash(into hasher: inout Hasher) { hasher.combine(self.epoch) }

    package var epoch: UInt64 { self.record.epoch }

    /// Whether replica sets are being changed.
    package var isJoint: Bool { self.record.isJoint }

    /// The nodes of the cluster, by index.
    ///
    /// A joint layout includes leaving nodes; nodes that have left are excluded.
    package var members: [NodeID] {
        var leaving: Set<UInt16> = []
        if let old = self.record.old {
            leaving = Set(old.ring.joined() + old.system)
            for sets in self.record.codes { leaving.formUnion((sets.old ?? []).joined()) }
        }
        return self.record.nodes.indices.filter {
            self.record.nodes[$0].capacityBytes > 0 || leaving.contains(UInt16($0))
        }.map { self.record.nodes[$0].id }
    }

    /// The number of a node in ballots; nil if the node was never in a layout.
    ///
    /// A node that has left keeps its number.
    package func index(of node: NodeID) -> UInt16? {
        self.record.nodes.firstIndex { $0.id == node }.map { UInt16($0) }
    }

    private func nodes(_ indices: [UInt16]) -> [NodeID] {
        assert(Set(indices).count == indices.count, "A node is in a set once.")
        return indices.map { self.record.nodes[Int($0)].id }
    }

    /// The replicas of a partition, in ring order; in a joint layout the old ones first, then the joining ones.
    package func replicaSet(of partition: PartitionID) -> [NodeID] {
        let new = self.record.sets[partition]
        guard let old = self.record.old?[partition] else { return self.nodes(new) }
        return self.nodes(old + new.filter { !old.contains($0) })
    }

    /// The sets that a quorum needs a majority of: the only one, or the old and the new.
    package func quorumSets(of partition: PartitionID) -> [[NodeID]] {
        let sets = (self.record.old.map { [$0[partition]] } ?? []) + [self.record.sets[partition]]
        assert(sets.joined().allSatisfy { self.isReplica($0, of: partition) }, "Only replicas form a quorum.")
        return sets.map { self.nodes($0) }
    }

    /// The replicas of a partition in the next stable layout.
    package func newReplicaSet(of partition: PartitionID) -> [NodeID] {
        self.nodes(self.record.sets[partition])
    }

    /// The replicas of a partition before the current change; nil in a stable layout.
    package func oldReplicaSet(of partition: PartitionID) -> [NodeID]? {
        self.record.old.map { self.nodes($0[partition]) }
    }

    /// Whether the node with this index is a replica of a partition: whether ``replicaSet(of:)`` contains it.
    package func isReplica(_ index: UInt16, of partition: PartitionID) -> Bool {
        self.record.sets[partition].contains(index) || self.record.old?[partition].contains(index) == true
    }

    /// Whether the node with this id is a replica of a partition, in the old or new replica set.
    func hasReplica(_ node: NodeID, of partition: PartitionID) -> Bool {
        let isNode = { (index: UInt16) in self.record.nodes[Int(index)].id == node }
        return self.record.sets[partition].contains(where: isNode)
            || self.record.old?[partition].contains(where: isNode) == true
    }

    /// The epoch of the layout that made a node a replica of a partition; nil if it is none.
    package func entryEpoch(of node: NodeID, in partition: PartitionID) -> UInt64? {
        guard let index = self.index(of: node), self.isReplica(index, of: partition) else { return nil }
        let epoch = self.entries[Place(partition: partition, node: index)] ?? 1
        assert(epoch <= max(1, self.epoch), "No node has joined by a future layout.")
        return epoch
    }

    /// All nodes in the order in which they store chunks of a partition: its replica set, then the nodes of the
    /// following partitions on the ring, without duplicates (Dynamo's preference list).
    ///
    /// Leaving nodes are excluded: new chunks go to nodes that stay.
    package func preferenceList(of partition: PartitionID) -> [NodeID] {
        var list = self.record.sets[partition]
        let start = partition.index ?? 0
        for step in 0..<Limit.partitions where list.count < self.record.nodes.count {
            for index in self.record.replicaSets[(start + step) % Limit.partitions] where !list.contains(index) {
                list.append(index)
            }
        }
        assert(list.starts(with: self.record.sets[partition]), "The replica set comes first.")
        return self.nodes(list)
    }

    /// All nodes that may have chunks of a partition, most likely first: ``preferenceList(of:)``, then the old
    /// replicas, then the other leaving nodes.
    package func searchList(of partition: PartitionID) -> [NodeID] {
        let list = self.preferenceList(of: partition)
        guard self.isJoint else { return list }
        var others = self.oldReplicaSet(of: partition) ?? []
        others += self.members.filter { !others.contains($0) }
        let all = list + others.filter { !list.contains($0) }
        assert(Set(all).isSuperset(of: self.replicaSet(of: partition)), "The list includes all replicas.")
        assert(Set(all).count == all.count, "A node is in the list once.")
        return all
    }
}
