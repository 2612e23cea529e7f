package import StoreModel

/// The further failures after which every partition still has a quorum.
package struct FaultTolerance: Hashable, Sendable {
    package struct Zone: Hashable, Sendable {
        package let name: String
        /// Whether all nodes of the zone may fail, also for coded content.
        package let isTolerated: Bool
        /// Whether it is not tolerated only because no survey has answered for it yet.
        package var isUnknown = false
    }

    /// How many nodes that are up may fail, whichever they are; negative without a quorum.
    package internal(set) var nodes: Int
    /// The zones of all members, sorted by name.
    package internal(set) var zones: [Zone]
    /// Partitions with a replica that is down, the system partition included.
    package let degradedPartitions: Int
    /// Those of them without a quorum.
    package let unavailablePartitions: Int

    /// Judges by the layout alone, as if all content were complete; `up` are all nodes by default.
    package init(of layout: Layout, up: Set<NodeID>? = nil) {
        let members = Set(layout.members)
        let up = up ?? members
        let sets = PartitionID.all.map(layout.quorumSets)
        func spares(among nodes: Set<NodeID>) -> [Int] {
            sets.map { sets in
                sets.map { $0.count(where: nodes.contains) - ($0.count / 2 + 1) }.min() ?? 0
            }
        }
        let now = spares(among: up)
        self.nodes = now.min() ?? 0
        self.degradedPartitions = sets.count { !up.isSuperset(of: $0.joined()) }
        self.unavailablePartitions = now.count { $0 < 0 }
        let zones = Dictionary(grouping: layout.record.nodes.filter { members.contains($0.id) }, by: \.zone)
        self.zones = zones.sorted { $0.key < $1.key }.map { name, nodes in
            let others = up.subtracting(nodes.map(\.id))
            return Zone(
                name: name,
                isTolerated: spares(among: others).allSatisfy { $0 >= 0 } && layout.areStripesReadable(on: others)
            )
        }
        assert(self.unavailablePartitions <= self.degradedPartitions, "All replicas are a quorum.")
        assert((self.nodes < 0) == (self.unavailablePartitions > 0), "Both say the same.")
    }
}
