import StoreModel

/// The members of a layout under construction, numbered from 0.
///
/// Nodes that have left are excluded.
struct Members {
    /// The index of each member in the layout's list of nodes, ascending.
    let indices: [UInt16]
    let capacities: [UInt64]
    /// The zone of each member; zones are numbered in order of name.
    let zones: [Int]
    let zoneCount: Int
    /// All members sorted by node id: the tie-breaker of all choices.
    let byID: [Int]

    init(_ nodes: [LayoutNode]) {
        let present = nodes.indices.filter { nodes[$0].capacityBytes > 0 }
        let names = Set(present.map { nodes[$0].zone }).sorted {
            $0.utf8.lexicographicallyPrecedes($1.utf8)
        }
        let numbers = Dictionary(uniqueKeysWithValues: zip(names, names.indices))
        self.indices = present.map { UInt16($0) }
        self.capacities = present.map { nodes[$0].capacityBytes }
        self.zones = present.map { index in
            guard let zone = numbers[nodes[index].zone] else {
                preconditionFailure("Every member has a zone.")
            }
            return zone
        }
        self.zoneCount = names.count
        self.byID = present.indices.sorted { nodes[present[$0]].id < nodes[present[$1]].id }
        assert(!present.isEmpty, "A cluster has members.")
        assert(Set(self.zones).count == self.zoneCount, "No zone is empty.")
    }

    var count: Int { self.indices.count }

    /// Replicas of each partition of the ring.
    var replicas: Int { min(Limit.replicas, self.count) }

    func indices(of members: [Int]) -> [UInt16] { members.map { self.indices[$0] } }

    /// The given nodes that are members, in the given order.
    func members(of indices: [UInt16]) -> [Int] {
        let members = indices.compactMap { self.indices.firstIndex(of: $0) }
        assert(Set(members).count == members.count, "A node is in a set once.")
        return members
    }
}

extension LayoutNode {
    /// The entry of the node after it has left.
    ///
    /// It keeps its number, so that ballots stay unique.
    var departed: LayoutNode {
        LayoutNode(id: self.id, name: self.name, zone: self.zone, capacityBytes: 0, address: self.address)
    }
}
