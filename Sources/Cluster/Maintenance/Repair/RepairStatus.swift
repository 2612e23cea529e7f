import StoreModel

/// What one repair round did on behalf of one node.
package struct RepairSummary: Hashable, Sendable {
    /// Sealed manifests that this node is responsible for.
    package var manifests = 0
    /// Copies of chunks that were checked.
    package var copies = 0
    /// Copies that were missing and are there now.
    package var repaired = 0
    /// Stored bytes sent between nodes for that.
    package var bytes: UInt64 = 0
    /// Copies that are still missing: their node is down or full, or no node has an intact one.
    package var underReplicated = 0
    /// Handoffs returned: copies deleted here since all primary replicas have theirs.
    package var handoffsReturned = 0
    /// Manifests, copies and nodes left to a later round.
    package var postponed = 0
    /// The stripes of the manifests by their spare chunks; under -1 those that cannot be read.
    package var stripes: [Int: Int] = [:]
    /// Copies that a pass has left to a later one, and those of them that are urgent.
    var deferred = 0
    var urgent = 0
    /// The nodes that have not answered a request of the pass.
    var silent: Set<NodeID> = []
    /// The nodes that have refused a chunk for lack of room; the round sends them no further one.
    var full: Set<NodeID> = []

    package init() {}

    /// The summary with which the next pass of a round begins.
    init(after last: RepairSummary) {
        self.repaired = last.repaired
        self.bytes = last.bytes
        self.full = last.full
    }

    /// Adds what the return of one handoff has done.
    mutating func add(handoff: RepairSummary) {
        self.handoffsReturned += handoff.handoffsReturned
        self.postponed += handoff.postponed
        self.full.formUnion(handoff.full)
    }
}

/// The state of a node's repair, with counts since its start.
package struct RepairStatus: Hashable, Sendable {
    /// Whether a round is in progress.
    package var isRunning = false
    /// The partitions that the count of the round in progress has passed, or its last pass.
    package var partitions = 0
    var isInLastPass = false
    /// The missing copies that the count has found so far.
    var copiesFound = 0
    /// The copies that an earlier round or start has left to this one, by its estimate.
    var copiesInherited = 0
    /// The copies that the round has made, and the stored bytes that it has sent for them.
    var copiesMade = 0
    package var bytes: UInt64 = 0
    /// Rounds completed.
    package var rounds = 0
    /// The last completed round.
    package var last = RepairSummary()
    /// When it ended, in microseconds since 1970; 0 before the first.
    package var lastEnd: UInt64 = 0
    /// Copies in the repair queue.
    package var waiting = 0
    /// How long the oldest of them has waited, in seconds.
    package var oldestSeconds: Double = 0
    /// Copies of the queue that were repaired.
    package var repaired = 0
    /// Copies of the queue that no responding node could supply: rounds and scrubs find them again.
    package var givenUp = 0
    /// Chunks that no responding node had when a layout change completed without them.
    package var lost = 0

    package init() {}

    /// An estimate of the copies that the round has yet to make.
    ///
    /// Manifests are spread evenly over the partitions, so the count is extrapolated. That gives too few if an earlier
    /// round has repaired the first partitions; its estimate then holds.
    var copiesLeft: Int {
        guard !self.isInLastPass else { return 0 }
        let counted = self.partitions > 0 ? self.copiesFound * Limit.partitions / self.partitions : 0
        return max(0, max(counted, self.copiesInherited) - self.copiesMade)
    }

    /// An estimate of the bytes that the round sends in all; nil unless it is making copies.
    package var expectedBytes: UInt64? {
        guard self.bytes > 0, self.copiesMade > 0, self.copiesLeft > 0 else { return nil }
        return self.bytes + self.bytes / UInt64(self.copiesMade) * UInt64(self.copiesLeft)
    }
}

/// The state of a node's scrubber, with counts since its start.
package struct ScrubStatus: Hashable, Sendable {
    /// Whether a pass that was requested runs at full speed.
    package var isForced = false
    /// Passes completed.
    package var passes = 0
    /// When the last one ended, in microseconds since 1970; 0 before the first.
    package var lastEnd: UInt64 = 0
    /// Bytes read in the present pass.
    package var passBytes: UInt64 = 0
    /// Bytes that a pass reads.
    package var totalBytes: UInt64 = 0
    /// Chunks found damaged.
    package var damaged = 0

    package init() {}
}
