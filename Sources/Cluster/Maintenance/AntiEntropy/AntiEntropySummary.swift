import StoreModel

/// What one pass of anti-entropy did.
package struct AntiEntropySummary: Hashable, Sendable {
    /// Partitions whose digests differed from those of another replica.
    package var partitions = 0
    /// Rows that another replica had newer, and that this node has now.
    package var rows = 0
    /// Writes of a minority that were chosen or superseded by a recommit.
    package var decided = 0
    /// Damaged rows that were replaced.
    package var repaired = 0
    /// Comparisons and rows that failed: nodes that do not respond, contended registers.
    package var postponed = 0
    /// The last row among these.
    var postponedKey: RegisterKey?

    package init() {}

    mutating func postpone(_ key: RegisterKey) {
        self.postponed += 1
        self.postponedKey = key
    }
}

extension AntiEntropySummary: PassSummary {
    var hasResults: Bool { self.rows + self.repaired + self.decided > 0 }

    mutating func add(_ other: AntiEntropySummary) {
        self.partitions += other.partitions
        self.rows += other.rows
        self.decided += other.decided
        self.repaired += other.repaired
        self.postponed += other.postponed
    }
}
