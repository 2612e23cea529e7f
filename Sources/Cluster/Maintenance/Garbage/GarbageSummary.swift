import Runtime

/// What one pass of the garbage collector did.
package struct GarbageSummary: Hashable, Sendable {
    /// Rows with garbage that the pass read.
    package var rows = 0
    /// References of dropped versions and uploads that were released.
    package var released = 0
    /// Manifests whose chunks all nodes have deleted.
    package var manifestsDeleted = 0
    /// Unfinished renames that were finished.
    package var renames = 0
    /// Tombstones whose rows were erased.
    package var erased = 0
    /// Damaged rows that were replaced.
    package var repaired = 0
    /// Rows left to a later pass: too young, or a node did not respond.
    package var postponed = 0
    /// When the oldest garbage that is left was dropped; microseconds of a wall clock.
    package var oldestDropped: UInt64?
    /// The first row whose collection has failed for another reason than contention.
    var failure: WorkFailure?
}

extension GarbageSummary {
    /// Whether the next pass should begin at once, since deletions come faster than passes.
    ///
    /// False if most rows had to wait: a pass without progress would follow another. A node is the first replica of a
    /// third of its manifests; of those of others it deletes a tenth in a pass.
    func isBehind(rowsMax: Int) -> Bool {
        max(self.released, self.erased) * 2 >= rowsMax || self.manifestsDeleted * 5 >= rowsMax
    }
}

extension GarbageSummary: PassSummary {
    var hasResults: Bool {
        self.released + self.manifestsDeleted + self.renames + self.erased > 0
    }

    mutating func add(_ other: GarbageSummary) {
        self.rows += other.rows
        self.released += other.released
        self.manifestsDeleted += other.manifestsDeleted
        self.renames += other.renames
        self.erased += other.erased
        self.repaired += other.repaired
        self.postponed = other.postponed
        self.oldestDropped = other.oldestDropped
        self.failure = self.failure ?? other.failure
    }
}
