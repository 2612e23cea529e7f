import StoreModel

/// Computes the coded sets of one code, deterministically (rule E4).
///
/// A list has each node and each zone as rarely as the members allow. Within these bounds loads follow capacities, and
/// a node keeps its positions unless it has more than its share.
/// Source: docs/protocol/erasure-coding.md, "Names and locations".
struct CodedSetPlan {
    private let members: Members
    private let code: ErasureCode
    /// Positions of one list that a node may have, and that a zone may have.
    private let limits: (node: Int, zone: Int)
    /// The member at each position of each partition; nil while the position is free.
    private var lists: [[Int?]]
    /// For each member, how many positions it lacks to its share; negative if it has too many.
    private var deficits: [Int] = []

    /// - Precondition: there are at least ``ErasureCode/nodesMin`` members.
    static func lists(of code: ErasureCode, for members: Members, previous: [[UInt16]]?) -> [[UInt16]] {
        var plan = CodedSetPlan(code, members)
        plan.deficits = plan.shares()
        if let previous { plan.keep(previous) }
        plan.fill()
        // Each pass but the last moves a position closer to the shares, so the loop ends.
        while plan.balance() {}
        return plan.lists.map { members.indices(of: $0.compactMap(\.self)) }
    }

    private init(_ code: ErasureCode, _ members: Members) {
        precondition(members.count >= code.nodesMin, "A stripe survives the loss of a node.")
        let sizes = (0..<members.zoneCount).map { zone in members.zones.count { $0 == zone } }
        let all = (1...code.parity).flatMap { node in
            (1...code.width).map { (node: node, zone: $0) }
        }
        let roomy = all.filter { limits in
            sizes.reduce(0) { $0 + min(limits.zone, limits.node * $1) } >= code.width
        }
        self.members = members
        self.code = code
        self.limits = roomy.first { $0.zone <= code.parity } ?? roomy[0]
        self.lists = Array(repeating: Array(repeating: nil, count: code.width), count: Limit.partitions)
    }

    /// Apportions all positions by capacity, with the highest averages method of Sainte-Laguë.
    ///
    /// With this method a new member only takes positions from others, and a leaving one only gives.
    private func shares() -> [Int] {
        var shares = [Int](repeating: 0, count: self.members.count)
        var zoneShares = [Int](repeating: 0, count: self.members.zoneCount)
        for _ in 0..<(Limit.partitions * self.code.width) {
            var best: (member: Int, average: Double)?
            for member in self.members.byID
            where shares[member] < Limit.partitions * self.limits.node
                && zoneShares[self.members.zones[member]] < Limit.partitions * self.limits.zone
            {
                let average = Double(self.members.capacities[member]) / Double(2 * shares[member] + 1)
                if average > best?.average ?? 0 { best = (member, average) }
            }
            guard let member = best?.member else { preconditionFailure("The zones have room.") }
            shares[member] += 1
            zoneShares[self.members.zones[member]] += 1
        }
        return shares
    }

    /// Whether the limits allow a member at one more position of a partition.
    private func hasRoom(for member: Int, in partition: Int) -> Bool {
        var node = 0
        var zone = 0
        for case let other? in self.lists[partition] {
            if other == member { node += 1 }
            if self.members.zones[other] == self.members.zones[member] { zone += 1 }
        }
        return node < self.limits.node && zone < self.limits.zone
    }

    private mutating func set(_ member: Int?, in partition: Int, at position: Int) {
        if let old = self.lists[partition][position] { self.deficits[old] += 1 }
        if let member { self.deficits[member] -= 1 }
        self.lists[partition][position] = member
    }

    /// Keeps the positions of members as far as the limits allow.
    private mutating func keep(_ previous: [[UInt16]]) {
        for (partition, list) in previous.enumerated() {
            // If a limit has fallen, each partition begins elsewhere, so that all members yield.
            for position in list.indices.map({ ($0 + partition) % list.count }) {
                guard let member = self.members.indices.firstIndex(of: list[position]),
                    self.hasRoom(for: member, in: partition)
                else { continue }
                self.set(member, in: partition, at: position)
            }
        }
    }

    /// The member with room in a partition that lacks most positions.
    ///
    /// A hash decides between equals, so that a node shares stripes with many others.
    private func neediest(in partition: Int) -> Int {
        var best: (member: Int, rank: (Int, UInt64))?
        for member in self.members.byID where self.deficits[member] >= best?.rank.0 ?? .min {
            guard self.hasRoom(for: member, in: partition) else { continue }
            var hash = StableHash()
            hash.combine(bigEndian: UInt64(partition) << 16 | UInt64(self.members.indices[member]))
            let rank = (self.deficits[member], hash.value)
            if best.map({ rank > $0.rank }) ?? true { best = (member, rank) }
        }
        guard let best else { preconditionFailure("The zones have room.") }
        return best.member
    }

    private mutating func fill() {
        for partition in self.lists.indices {
            for position in 0..<self.code.width where self.lists[partition][position] == nil {
                self.set(self.neediest(in: partition), in: partition, at: position)
            }
        }
    }

    /// Gives positions of members that have too many to members that have too few.
    ///
    /// - Returns: whether a position has moved.
    private mutating func balance() -> Bool {
        var hasMoved = false
        for partition in self.lists.indices {
            let surplus = self.lists[partition].map { member in
                member.map { -self.deficits[$0] } ?? 0
            }
            for position in surplus.indices.sorted(by: { (surplus[$1], $0) < (surplus[$0], $1) }) {
                guard let old = self.lists[partition][position], self.deficits[old] < 0 else { continue }
                self.set(nil, in: partition, at: position)
                let new = self.neediest(in: partition)
                let moves = self.deficits[new] > 0
                self.set(moves ? new : old, in: partition, at: position)
                hasMoved = hasMoved || moves
                // One move in each partition and pass spreads the moves over the ring.
                if moves { break }
            }
        }
        return hasMoved
    }
}
