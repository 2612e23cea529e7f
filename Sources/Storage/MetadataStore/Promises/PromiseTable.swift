import Runtime
import StoreModel

/// Promises of object registers, those of uploads included, that are not on disk.
///
/// All of them lie below the durable ``PromiseCeiling``, so a restart need not know them: from then on each object
/// register counts as promised up to the ceiling. Other registers are not in here: the rounds of manifests do not
/// follow the clock, and the rest changes seldom.
/// Source: docs/protocol/registers.md, "Promises in memory".
struct PromiseTable: Sendable {
    private var ballots: BoundedCache<RegisterKey, Ballot>
    /// What each object register has promised at least; zero in a new directory.
    private(set) var least: Ballot

    init(least: Ballot, countMax: Int) {
        self.ballots = BoundedCache(countMax: countMax)
        self.least = least
    }

    /// Whether promises of the register may stay in memory.
    static func covers(_ key: RegisterKey) -> Bool {
        switch key {
        case .object, .upload: true
        default: false
        }
    }

    /// The register's own promise; nil if its row has it.
    mutating func promise(of key: RegisterKey) -> Ballot? { self.ballots.value(for: key) }

    /// - Returns: false if the table is full: the promise has to be written.
    mutating func keep(_ ballot: Ballot, of key: RegisterKey) -> Bool {
        assert(Self.covers(key), "Only promises of objects stay in memory.")
        assert(ballot > self.least, "A promise lies above the earlier ones.")
        guard !self.isFull || self.ballots.value(for: key) != nil else { return false }
        self.ballots.insert(ballot, for: key)
        return true
    }

    /// Removes a promise that the register's row, or its floor, has by now.
    mutating func remove(_ key: RegisterKey) { self.ballots.remove(key) }

    private var isFull: Bool { self.ballots.count >= self.ballots.countMax }

    /// The register whose promise is to be written to make room; nil if there is room.
    var overdue: RegisterKey? { self.isFull ? self.ballots.leastRecentlyUsedKey : nil }

    /// Replaces all promises by one for every object register.
    mutating func merge() {
        var least = self.least
        self.ballots.removeAll { _, ballot in
            least = max(least, ballot)
            return true
        }
        self.least = least
    }
}
