import StoreModel

/// Moves as few replicas as possible to fit the sets of the previous layout to new quotas.
///
/// Minimum-cost flow by successive shortest paths: starting from the unchanged sets, it repeatedly executes the
/// cheapest chain of exchanges from a vacancy or an overloaded node to an underloaded one. The result has the least
/// cost for its loads. A path through the flow's network never enters a partition twice, so each link of a chain is one
/// exchange in one partition that keeps the zone rule on its own. Source: Ahuja, Magnanti, Orlin, "Network Flows"
/// (1993), 9.7; docs/decisions/0008-placement.md.
struct Rebalance {
    /// One exchange of a replica; `leaving` is nil if a vacancy is filled.
    private struct Link {
        let partition: Int
        let leaving: Int?
        let joining: Int
    }

    /// Cost of a move; a link costs 1, so that among equal moves the shortest chain wins.
    private static let moveCost = 1 << 20

    private(set) var table: ReplicaTable
    private let quotas: [Int]
    /// The previous members of each partition: a return to it is not a move.
    private let before: [[Int]]
    /// Random order of the partitions, so that a new node does not get adjacent ones.
    private let order: [Int]

    init(_ table: ReplicaTable, quotas: [Int], epoch: UInt64) {
        assert(quotas.count == table.members.count, "Each member has a quota.")
        assert(quotas.reduce(0, +) == Limit.partitions * table.members.replicas, "The quotas add up to all replicas.")
        self.table = table
        self.quotas = quotas
        self.before = table.sets
        var random = StableRandom(seed: epoch)
        var order = Array(0..<Limit.partitions)
        for place in order.indices.reversed() { order.swapAt(place, random.below(place + 1)) }
        self.order = order
    }

    mutating func run() {
        for partition in self.order { self.enforceZoneRule(partition) }
        var missing = self.missing
        var highestCost = Int.min
        while let (chain, moves) = self.shortestChain() {
            assert(moves >= highestCost, "Costs never decrease from chain to chain.")
            for link in chain {
                self.table.exchange(link.leaving, for: link.joining, in: link.partition)
            }
            // Costs never decrease from chain to chain, so a chain with one move and one link is now the cheapest.
            if moves == 1 { self.moveDirectly() }
            assert(self.missing < missing, "Each chain brings a member closer to its quota.")
            missing = self.missing
            highestCost = moves
        }
        for partition in self.order {
            precondition(self.table.vacancies(of: partition) == 0, "No replica is missing.")
            precondition(
                self.table.satisfiesZoneRule(partition),
                "Quotas that leave room for the zone rule can be met."
            )
        }
        precondition(self.table.loads == self.quotas, "Quotas are met.")
    }

    /// Number of partitions that members lack to their quotas.
    private var missing: Int {
        self.quotas.indices.reduce(0) { $0 + max(0, -self.surplus($1)) }
    }

    private func surplus(_ member: Int) -> Int { self.table.loads[member] - self.quotas[member] }

    /// Removes members that violate the zone rule, the most overloaded first.
    private mutating func enforceZoneRule(_ partition: Int) {
        while !self.table.satisfiesZoneRule(partition) {
            let zones = self.table.members.zones
            let set = self.table.sets[partition]
            let crowded = set.filter { member in
                set.count { zones[$0] == zones[member] } > 1
            }
            guard let leaving = crowded.max(by: { self.surplus($0) < self.surplus($1) }) else {
                preconditionFailure("A set in distinct zones satisfies the zone rule.")
            }
            self.table.exchange(leaving, for: nil, in: partition)
        }
    }

    /// 0 for a return, 1 for a move.
    private func moves(_ member: Int, to partition: Int) -> Int {
        self.before[partition].contains(member) ? 0 : 1
    }

    /// Executes all exchanges that fill a quota with one move and one link.
    private mutating func moveDirectly() {
        for partition in self.order {
            while self.table.vacancies(of: partition) > 0, let joining = self.mostUnderloaded(for: nil, in: partition) {
                self.table.exchange(nil, for: joining, in: partition)
            }
            for leaving in self.table.sets[partition] where self.surplus(leaving) > 0 {
                guard self.moves(leaving, to: partition) == 0,
                    let joining = self.mostUnderloaded(for: leaving, in: partition)
                else { continue }
                self.table.exchange(leaving, for: joining, in: partition)
            }
        }
    }

    private func mostUnderloaded(for leaving: Int?, in partition: Int) -> Int? {
        var best: Int?
        for member in self.table.members.byID where self.surplus(member) < 0 {
            if let best, self.surplus(best) <= self.surplus(member) { continue }
            if self.moves(member, to: partition) == 1, self.table.accepts(member, in: partition, for: leaving) {
                best = member
            }
        }
        return best
    }

    /// The cheapest chain from an overloaded node to an underloaded one; nil once the quotas are met.
    ///
    /// - Complexity: a few times replicas of all partitions × members.
    private func shortestChain() -> (chain: [Link], moves: Int)? {
        let count = self.table.members.count
        var cost = Array(repeating: Int.max, count: count)
        var last: [Link?] = Array(repeating: nil, count: count)
        var isWaiting = Array(repeating: false, count: count)
        var waiting: [Int] = []
        func reach(_ member: Int, _ newCost: Int, _ link: Link?) {
            guard newCost < cost[member] else { return }
            cost[member] = newCost
            last[member] = link
            if !isWaiting[member] {
                isWaiting[member] = true
                waiting.append(member)
            }
        }
        func extend(_ partition: Int, _ leaving: Int?, _ start: Int) {
            for joining in self.table.members.byID where self.table.accepts(joining, in: partition, for: leaving) {
                let gain = leaving.map { self.moves($0, to: partition) } ?? 0
                let moves = self.moves(joining, to: partition) - gain
                reach(
                    joining,
                    start + moves * Self.moveCost + 1,
                    Link(partition: partition, leaving: leaving, joining: joining)
                )
            }
        }
        for member in self.table.members.byID where self.surplus(member) > 0 {
            reach(member, 0, nil)
        }
        for partition in self.order where self.table.vacancies(of: partition) > 0 {
            extend(partition, nil, 0)
        }
        var next = 0
        while next < waiting.count {
            let member = waiting[next]
            next += 1
            isWaiting[member] = false
            assert(next <= count * (count + 1), "No cycle makes a chain cheaper.")
            for partition in self.order where self.table.sets[partition].contains(member) {
                extend(partition, member, cost[member])
            }
        }
        let reached = self.table.members.byID.filter { self.surplus($0) < 0 && cost[$0] < .max }
        guard let end = reached.min(by: { cost[$0] < cost[$1] }) else { return nil }
        var chain: [Link] = []
        var member: Int? = end
        while let current = member, let link = last[current] {
            chain.append(link)
            member = link.leaving
            precondition(chain.count <= count, "A chain visits a node once.")
        }
        let moves = (cost[end] - chain.count) / Self.moveCost
        assert(
            chain.last?.leaving.map { self.surplus($0) > 0 } ?? !chain.isEmpty,
            "A chain begins at an overloaded node or at a vacancy."
        )
        assert(
            zip(chain, chain.dropFirst()).allSatisfy { $0.leaving == $1.joining },
            "A node that leaves one partition joins the next."
        )
        return (chain.reversed(), moves)
    }
}
