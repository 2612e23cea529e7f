package import StoreModel

/// The least number of replicas so that any two such sets share a member: more than half.
func majority(of count: Int) -> Int {
    precondition(count > 0, "A register has replicas.")
    let least = count / 2 + 1
    assert(2 * least > count, "Two majorities share a member.")
    assert(2 * (least - 1) <= count, "One replica less is not a majority.")
    return least
}

/// Quorum rule: a majority of one replica set, or of both sets in a joint layout.
///
/// Replicas are identified by their index in the group. In a joint layout a quorum of a register is a majority of its
/// old replicas and a majority of its new ones: it intersects every quorum of the layout before and of the layout
/// after. Source: docs/protocol/registers.md, "Quorums".
package struct Quorum: Hashable, Sendable {
    /// Number of replicas; their indices begin at 0.
    package let count: Int
    /// For each set, whether it contains the replica with this index.
    private let sets: [[Bool]]
    private let needed: [Int]

    private init(count: Int, sets: [[Bool]], needed: [Int]) {
        assert(sets.allSatisfy { $0.count == count }, "Each replica is in a set or not.")
        assert(sets.count == needed.count, "Each set has its own majority.")
        assert(
            zip(sets, needed).allSatisfy { set, needed in
                (1...count).contains(needed) && needed <= set.count { $0 }
            },
            "Each set can have a majority, and needs one."
        )
        self.count = count
        self.sets = sets
        self.needed = needed
    }

    /// A majority of `count` replicas.
    package init(majorityOf count: Int) {
        self.init(count: count, sets: [Array(repeating: true, count: count)], needed: [majority(of: count)])
    }

    /// A majority of each set of replicas.
    ///
    /// - Precondition: there is a set, none is empty, and each has distinct indices below `count`.
    package init(majoritiesOf sets: [[Int]], count: Int) {
        precondition(!sets.isEmpty, "A quorum needs a replica set.")
        var belongs: [[Bool]] = []
        for set in sets {
            var places = Array(repeating: false, count: count)
            for place in set {
                precondition(!places[place], "A replica is in a set once.")
                places[place] = true
            }
            belongs.append(places)
        }
        self.init(count: count, sets: belongs, needed: sets.map { majority(of: $0.count) })
    }

    /// Injected bug: any one replica is a quorum.
    package static func anyOne(of count: Int) -> Quorum {
        Quorum(count: count, sets: [Array(repeating: true, count: count)], needed: [1])
    }

    /// Whether these replicas are a quorum.
    ///
    /// - Precondition: the indices are distinct.
    package func isMet(by places: [Int]) -> Bool {
        assert(self.areDistinct(places), "A replica counts once.")
        for (set, needed) in zip(self.sets, self.needed) where places.count(where: { set[$0] }) < needed {
            return false
        }
        assert(places.count >= self.least, "Fewer replicas are never a quorum.")
        return true
    }

    /// Whether the replicas whose replies count are a quorum; allocates nothing.
    ///
    /// - Precondition: the indices are distinct.
    package func isMet(
        byReplies replies: [(replica: Int, reply: RegisterReply)],
        where counts: (RegisterReply) -> Bool
    ) -> Bool {
        let isMet = self.sets.indices.allSatisfy { set in
            let counted = replies.indices.count {
                self.sets[set][replies[$0].replica] && counts(replies[$0].reply)
            }
            return counted >= self.needed[set]
        }
        assert(isMet == self.isMet(by: replies.filter { counts($0.reply) }.map(\.replica)), "There is one quorum rule.")
        return isMet
    }

    /// Whether the other replicas can still be a quorum.
    ///
    /// - Precondition: the indices are distinct.
    package func canBeMet(without places: [Int]) -> Bool {
        assert(self.areDistinct(places), "A replica counts once.")
        for (set, needed) in zip(self.sets, self.needed) {
            let lost = places.count { set[$0] }
            if set.count(where: { $0 }) - lost < needed { return false }
        }
        assert(
            self.isMet(by: (0..<self.count).filter { !places.contains($0) }),
            "All other replicas together are a quorum."
        )
        return true
    }

    /// Whether these are distinct indices of replicas.
    func areDistinct(_ places: [Int]) -> Bool {
        Set(places).count == places.count && places.allSatisfy { (0..<self.count).contains($0) }
    }

    /// Size of the smallest quorum, or less: fewer replicas are never one.
    package var least: Int { self.needed.reduce(1, max) }
}

/// The replicas of a register in one layout.
///
/// Prepare and accept of one ballot go to the same group with the same epoch: a replica that acts by another layout
/// refuses them.
package final class ReplicaGroup: Hashable, Sendable {
    /// The layout's epoch: the configuration number of the register.
    package let epoch: UInt64
    /// A replica's index here identifies it in ``quorum`` and in replies.
    package let members: [NodeID]
    package let quorum: Quorum
    /// Whether the layout is joint: then no row is erased.
    package let isJoint: Bool

    package init(epoch: UInt64, members: [NodeID], quorum: Quorum, isJoint: Bool = false) {
        precondition(members.count == quorum.count, "The quorum rule covers all members.")
        assert(Set(members).count == members.count, "A node is a member once.")
        self.epoch = epoch
        self.members = members
        self.quorum = quorum
        self.isJoint = isJoint
    }

    package var count: Int { self.members.count }

    package static func == (left: ReplicaGroup, right: ReplicaGroup) -> Bool {
        left === right
            || (left.epoch, left.members, left.quorum, left.isJoint) == (
                right.epoch, right.members, right.quorum, right.isJoint
            )
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(self.epoch) }
}
