import StoreModel

/// The replica sets of a layout under construction; they may have vacancies.
///
/// The zone rule: a set has as many zones as exist, or as it has members. A set with vacancies satisfies it if they
/// suffice for the missing zones.
struct ReplicaTable {
    let members: Members
    private(set) var sets: [[Int]]
    /// Partitions kept, by member.
    private(set) var loads: [Int]

    init(_ members: Members, sets: [[Int]]) {
        assert(sets.allSatisfy { $0.count <= members.replicas }, "No partition has too many replicas.")
        self.members = members
        self.sets = sets
        self.loads = Array(repeating: 0, count: members.count)
        for member in sets.joined() { self.loads[member] += 1 }
    }

    func vacancies(of partition: Int) -> Int {
        let vacancies = self.members.replicas - self.sets[partition].count
        assert(vacancies >= 0, "No partition has too many replicas.")
        return vacancies
    }

    /// Whether a set satisfies the zone rule after the exchange; nil stands for a vacancy.
    func satisfiesZoneRule(_ partition: Int, without leaving: Int? = nil, with joining: Int? = nil) -> Bool {
        let zones = self.members.zones
        var seen: [Int] = []
        var count = 0
        for member in self.sets[partition] where member != leaving {
            count += 1
            if !seen.contains(zones[member]) { seen.append(zones[member]) }
        }
        if let joining {
            count += 1
            if !seen.contains(zones[joining]) { seen.append(zones[joining]) }
        }
        let replicas = self.members.replicas
        let lacking = min(replicas, self.members.zoneCount) - seen.count
        return count <= replicas && lacking <= replicas - count
    }

    /// Whether the node can replace `leaving`, or fill a vacancy.
    func accepts(_ joining: Int, in partition: Int, for leaving: Int?) -> Bool {
        assert(leaving.map { self.sets[partition].contains($0) } ?? true, "Only replicas leave.")
        return !self.sets[partition].contains(joining)
            && self.satisfiesZoneRule(partition, without: leaving, with: joining)
    }

    /// Replaces a member at its position; a new member without one is appended.
    mutating func exchange(_ leaving: Int?, for joining: Int?, in partition: Int) {
        assert(leaving != nil || joining != nil, "At least one member changes.")
        assert(joining.map { !self.sets[partition].contains($0) } ?? true, "A node has one replica of a partition.")
        if let leaving {
            guard let place = self.sets[partition].firstIndex(of: leaving) else {
                preconditionFailure("\(leaving) is not in partition \(partition).")
            }
            self.loads[leaving] -= 1
            if let joining {
                self.sets[partition][place] = joining
            } else {
                self.sets[partition].remove(at: place)
            }
        } else if let joining {
            self.sets[partition].append(joining)
        }
        if let joining { self.loads[joining] += 1 }
        assert(self.sets[partition].count <= self.members.replicas, "No replica is too many.")
    }

    /// Recomputes the loads and checks them and the sets: returns true or ends the process.
    private func checkInvariants() -> Bool {
        var loads = Array(repeating: 0, count: self.members.count)
        for member in self.sets.joined() { loads[member] += 1 }
        assert(loads == self.loads, "Loads match the sets.")
        for partition in self.sets.indices {
            let set = self.sets[partition]
            assert(Set(set).count == set.count, "A node has one replica of a partition.")
            assert(self.vacancies(of: partition) == 0, "Each partition has all its replicas.")
            assert(self.satisfiesZoneRule(partition), "Each set satisfies the zone rule.")
        }
        return true
    }

    // MARK: - First layout

    /// Exchanges tried for each replica of the first layout: far more than mixing needs.
    private static let mixing = 16

    /// Fills an empty table so that every member gets the number of partitions in its quota.
    ///
    /// McNaughton's wrap-around rule: the members form a row, zone by zone, each as long as its quota, and the row is
    /// wound around the ring of partitions. A partition gets the members at its position. No quota is longer than the
    /// ring, so no member is in a partition twice; a zone no longer than the ring is in each partition at most once, a
    /// longer one at least once. Random exchanges that satisfy the zone rule then mix the sets and keep the loads.
    /// Source: McNaughton, "Scheduling with deadlines and loss functions" (1959).
    mutating func fill(_ quotas: [Int]) {
        assert(quotas.allSatisfy { (0...Limit.partitions).contains($0) }, "No quota is longer than the ring.")
        self.sets = Array(repeating: [], count: Limit.partitions)
        self.loads = quotas
        let row = (0..<self.members.zoneCount).flatMap { zone in
            self.members.byID.filter { self.members.zones[$0] == zone }
        }
        var slot = 0
        for member in row {
            for _ in 0..<quotas[member] {
                self.sets[slot % Limit.partitions].append(member)
                slot += 1
            }
        }
        precondition(slot == Limit.partitions * self.members.replicas, "Quotas add up.")
        assert(self.checkInvariants())
        self.shuffle()
        assert(self.checkInvariants())
    }

    private mutating func shuffle() {
        var random = StableRandom(seed: 1)
        for _ in 0..<(Limit.partitions * self.members.replicas * Self.mixing) {
            let left = random.below(Limit.partitions)
            let right = random.below(Limit.partitions)
            let leftPlace = random.below(self.sets[left].count)
            let rightPlace = random.below(self.sets[right].count)
            let leftMember = self.sets[left][leftPlace]
            let rightMember = self.sets[right][rightPlace]
            guard self.accepts(rightMember, in: left, for: leftMember),
                self.accepts(leftMember, in: right, for: rightMember)
            else { continue }
            self.sets[left][leftPlace] = rightMember
            self.sets[right][rightPlace] = leftMember
        }
        for partition in self.sets.indices {
            // Readers without a replica request the first member first: that must not always be a member of the first
            // zone.
            let first = random.below(self.sets[partition].count)
            let set = self.sets[partition]
            self.sets[partition] = Array(set[first...] + set[..<first])
        }
    }
}

/// Deterministic random numbers (SplitMix64), the same in every release; not for secrets.
struct StableRandom {
    private var state: UInt64

    init(seed: UInt64) { self.state = seed }

    mutating func next() -> UInt64 {
        self.state &+= 0x9e37_79b9_7f4a_7c15
        var mixed = self.state
        mixed = (mixed ^ (mixed >> 30)) &* 0xbf58_476d_1ce4_e5b9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94d0_49bb_1331_11eb
        return mixed ^ (mixed >> 31)
    }

    mutating func below(_ bound: Int) -> Int {
        precondition(bound > 0, "The bound is positive.")
        return Int(self.next() % UInt64(bound))
    }
}
