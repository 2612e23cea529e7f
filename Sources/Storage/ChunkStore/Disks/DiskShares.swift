import Runtime

/// Decides when background work may use a disk, so that each priority gets its share; pure.
///
/// Problem: a disk serves whatever is in flight, so background work delays clients, and many clients crowd it out.
/// Idea: a window bounds the background work in flight, and a token bucket bounds the time for which it delays higher
/// priorities. Clients are counted, and never wait here.
///
/// Source: docs/protocol/background-work.md.
struct DiskShares: Sendable {
    enum Admission: Equatable {
        case now
        /// The priority has used up its share for this long.
        case after(Duration)
        /// The priority's window is full until one of its requests ends.
        case afterRelease
    }

    /// The cost that a background priority may always have in flight: 35 ms of a spinning disk.
    private static let windowMin = 6 << 20
    /// The seconds that a priority may save up, and those that it may owe.
    private static let creditRange = -0.25...0.05

    /// The cost in flight of each priority.
    private var loads = [Int](repeating: 0, count: IOPriority.allCases.count)
    /// The seconds for which each priority may still delay higher ones.
    private var credits = [Double](repeating: 0, count: IOPriority.allCases.count)
    private var updated = MonotonicInstant.zero

    /// The part of the disk's time that a priority keeps, however busy the higher ones are.
    private static func share(of priority: IOPriority) -> Double {
        switch priority {
        case .client: 1
        case .repair: 0.3
        case .upkeep: 0.1
        }
    }

    /// Whether background work is in flight; if not, a client's request needs no ``advance(to:)``.
    var hasBackgroundWork: Bool { self.loads.dropFirst().contains { $0 > 0 } }

    /// Accounts for the time since the last call, which must precede each change of the loads.
    ///
    /// The requests in flight share that time by their costs. Time without a request of a higher priority is free.
    mutating func advance(to now: MonotonicInstant) {
        let seconds = now.elapsed(since: self.updated) / .seconds(1)
        let total = Double(self.loads.reduce(0, +))
        self.updated = max(self.updated, now)
        for priority in IOPriority.allCases.dropFirst() {
            let index = priority.rawValue
            let used = self.load(above: priority) > 0 ? Double(self.loads[index]) / total : 0
            let credit = self.credits[index] + (Self.share(of: priority) - used) * seconds
            self.credits[index] = min(max(credit, Self.creditRange.lowerBound), Self.creditRange.upperBound)
        }
    }

    /// When the next request of a background priority may begin.
    func admission(of priority: IOPriority) -> Admission {
        precondition(priority != .client, "Clients never wait.")
        let credit = self.credits[priority.rawValue]
        let share = Self.share(of: priority)
        guard credit >= 0 else { return .after(.seconds(-credit / share) + .milliseconds(1)) }
        // A longer queue of others needs a larger window for the same share.
        let window = max(Self.windowMin, Int(Double(self.load(above: priority)) * 2 * share))
        return self.loads[priority.rawValue] < window ? .now : .afterRelease
    }

    /// Counts a request that begins, or with a negative cost one that ends.
    mutating func add(cost: Int, of priority: IOPriority) {
        self.loads[priority.rawValue] += cost
        assert(self.loads[priority.rawValue] >= 0, "Only a request that has begun can end.")
    }

    private func load(above priority: IOPriority) -> Int {
        self.loads[..<priority.rawValue].reduce(0, +)
    }
}
