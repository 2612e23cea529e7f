import StoreModel

/// Keeps the sizes of a node's rows: adds each change, and recounts all rows while they change.
///
/// A page of a recount is a snapshot from before it is added. So changes that end while it is read replace its rows,
/// and changes in flight count as not made yet.
struct UsageCounter: Sendable {
    private struct Recount {
        var table = UsageTable()
        /// The last row that is counted; empty before the first page.
        var counted: [UInt8] = []
        /// Sizes after the changes that have ended since the page was begun; nil if none is read.
        var ended: [RegisterKey: Usage]?
        /// Sizes before the changes in flight, at most one for each lock of rows.
        var inFlight: [RegisterKey: Usage] = [:]

        func isCounted(_ key: RegisterKey) -> Bool {
            !self.counted.lexicographicallyPrecedes(key.row)
        }
    }

    /// Nil until the first count is complete.
    private(set) var table: UsageTable?
    /// Whether another count has to begin.
    var isStale = true
    private var recount: Recount?

    init(_ table: UsageTable? = nil) {
        self.table = table
        self.isStale = table == nil
    }

    var isCounting: Bool { self.recount != nil }

    // MARK: Changes

    /// Announces a change of a row; ``end(_:from:to:)`` must follow.
    mutating func begin(_ key: RegisterKey, from before: Usage) {
        self.recount?.inFlight[key] = before
    }

    mutating func end(_ key: RegisterKey, from before: Usage, to after: Usage) {
        self.table?.add(after - before, to: key)
        guard let isCounted = self.recount?.isCounted(key) else { return }
        self.recount?.inFlight[key] = nil
        if isCounted {
            self.recount?.table.add(after - before, to: key)
        } else {
            self.recount?.ended?[key] = after
        }
    }

    /// Forgets a partition whose rows are being deleted; a page that is being read is void.
    mutating func remove(_ partition: PartitionID) {
        self.table?.remove(partition)
        self.recount?.table.remove(partition)
        self.recount?.ended = nil
    }

    // MARK: Recounts

    /// Begins a count; the changes in flight have to end before its first page is read.
    mutating func beginCount() {
        self.recount = Recount()
        self.isStale = false
    }

    /// - Returns: the row after which the page begins; empty for the first page.
    mutating func beginPage() -> [UInt8] {
        self.recount?.ended = [:]
        return self.recount?.counted ?? []
    }

    /// Adds the rows of the page that was begun, which ends with `last`; nil completes the count.
    mutating func endPage(_ rows: [(key: RegisterKey, usage: Usage)], upTo last: [UInt8]?) {
        guard let ended = self.recount?.ended, var recount = self.recount.take() else { return }
        let changed = ended.merging(recount.inFlight) { $1 }
        for (key, usage) in rows where changed[key] == nil { recount.table.add(usage, to: key) }
        for (key, usage) in changed where !recount.isCounted(key) && last?.lexicographicallyPrecedes(key.row) != true {
            recount.table.add(usage, to: key)
        }
        guard let last else {
            self.table = recount.table
            return
        }
        recount.counted = last
        recount.ended = nil
        self.recount = recount
    }
}
