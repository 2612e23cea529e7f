package import StoreModel

extension Layout {
    /// The nodes that are to have a chunk, best first; in a joint layout those of the new sets.
    ///
    /// A coded chunk has one such node, whatever the class. Other nodes may have a chunk for a while, as a handoff or
    /// from an earlier layout.
    package func primaryReplicas(of chunk: ChunkName, as storageClass: StorageClass) -> [NodeID] {
        if let (stripe, place) = chunk.coded {
            return self.locations(of: stripe).map { [$0[place]] } ?? []
        }
        let set = self.quorumSets(of: chunk.partition).last ?? []
        return Array(set.prefix(storageClass.replicas))
    }

    /// The primary location of each place of a stripe (rule E4).
    ///
    /// - Returns: nil if this layout is older than the one that has enabled the code.
    package func locations(of stripe: Stripe) -> [NodeID]? {
        guard let sets = self.record.sets(of: stripe.code) else { return nil }
        var hash = StableHash()
        hash.combine(stripe.first.encoded)
        let list = sets.lists[Int(hash.value >> 56)]
        // The rotation gives every node data and parity alike.
        let shift = Int(hash.value & 0xFFFF_FFFF)
        return list.indices.map { self.record.nodes[Int(list[($0 + shift) % list.count])].id }
    }

    /// The nodes that may get chunks of a stripe: its locations, then the others in ring order.
    package func preferenceList(of stripe: Stripe) -> [NodeID] {
        Self.distinct((self.locations(of: stripe) ?? []) + self.preferenceList(of: stripe.first.partition))
    }

    /// All nodes that may have a chunk, most likely first; leaving nodes are included.
    package func searchList(of chunk: ChunkName) -> [NodeID] {
        guard let stripe = chunk.coded?.stripe else { return self.searchList(of: chunk.partition) }
        return Self.distinct(
            self.primaryReplicas(of: chunk, as: .standard) + self.preferenceList(of: stripe) + self.members
        )
    }

    /// The nodes of the zone of a node, that node included.
    package func zone(around node: NodeID) -> Set<NodeID> {
        let zone = self.record.nodes.first { $0.id == node }?.zone
        return Set(self.record.nodes.filter { $0.zone == zone }.map(\.id))
    }

    /// Whether chunks have other primary replicas than before the current change.
    package var movesChunks: Bool {
        self.isJoint && self.record.old != self.record.sets
            || self.record.codes.contains { sets in sets.old.map { $0 != sets.lists } ?? false }
    }

    /// Whether complete stripes of all codes are readable if only these nodes are up.
    package func areStripesReadable(on up: Set<NodeID>) -> Bool {
        self.record.codes.allSatisfy { sets in
            sets.lists.allSatisfy { list in
                list.count { up.contains(self.record.nodes[Int($0)].id) } >= sets.code.data
            }
        }
    }

    private static func distinct(_ nodes: [NodeID]) -> [NodeID] {
        var seen: Set<NodeID> = []
        return nodes.filter { seen.insert($0).inserted }
    }
}
