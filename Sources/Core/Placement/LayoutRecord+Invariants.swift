import StoreModel

/// Invariants of the layouts that ``LayoutPlan`` computes.
///
/// Each check returns true or ends the process, so that release builds skip it inside an `assert`. Source:
/// docs/protocol/layout.md, "Guarantees".
extension LayoutRecord {
    /// Checks the sets of one layout.
    func keepsInvariants() -> Bool {
        let present = Set(self.nodes.indices.filter { self.nodes[$0].capacityBytes > 0 }.map { UInt16($0) })
        let zones = Set(present.map { self.nodes[Int($0)].zone }).count
        assert(self.replicaSets.count == Limit.partitions, "Each partition has a replica set.")
        for partition in PartitionID.all {
            let set = self.sets[partition]
            let replicas = partition == .system ? Limit.systemReplicas : Limit.replicas
            assert(set.count == min(replicas, present.count), "No replica is missing.")
            assert(Set(set).count == set.count, "A node has one replica of a partition.")
            assert(present.isSuperset(of: set), "A node that has left has no replica.")
            assert(
                Set(set.map { self.nodes[Int($0)].zone }).count == min(set.count, zones),
                "Replicas are spread over zones."
            )
        }
        assert((try? LayoutRecord(decoding: self.encoded)) == self, "The encoded layout can be decoded.")
        return true
    }

    /// Checks a layout against its predecessor.
    func follows(_ previous: LayoutRecord) -> Bool {
        assert(self.epoch == previous.epoch + 1, "Epochs have no gaps.")
        assert(self.nodes.count >= previous.nodes.count, "No node number is removed.")
        assert(zip(self.nodes, previous.nodes).allSatisfy { $0.id == $1.id }, "A node keeps its number.")
        assert(!self.isJoint || !previous.isJoint, "One change at a time.")
        guard self.isJoint || previous.isJoint else { return true }
        assert(
            self.isJoint ? self.old == previous.sets : self.sets == previous.sets,
            "Only a joint layout changes replica sets."
        )
        for entry in previous.entries {
            assert(
                self.entries.contains(entry) || !self.sets[entry.partition].contains(entry.node),
                "An entry exists as long as its replica."
            )
        }
        return true
    }
}
