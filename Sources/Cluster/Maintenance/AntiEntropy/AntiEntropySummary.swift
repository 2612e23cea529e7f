import StoreModel

/// What one pass of anti-entropy did.
package struct AntiEntropySummary: Hashable, Sendable {
    /// Partitions whose digests differed from those of another replica.
    package var partitions = 0
    /// Rows that another replica had newer, and that this node has now.
    package var rows = 0
    /// Damaged rows that were replaced.
    package var repaired = 0
    /// Comparisons and rows that failed: nodes that do not respond, contended registers.
    package var postponed = 0
    /// The last row among these.
    var postponedKey: RegisterKey?

    package init() {}
}

extension AntiEntropySummary: PassSummary {
    var hasResults: Bool { self.rows + self.repaired > 0 }

    mutating func add(_ other: AntiEntropySummary) {
        self.partitions += other.partitions
        self.rows += other.rows
        self.repaired += other.repaired
        self.postponed += other.postponed
    }
}
