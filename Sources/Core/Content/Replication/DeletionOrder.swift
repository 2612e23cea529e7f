package import StoreModel

/// Decides from the pending replications of a bucket which deletions may be sent; pure.
///
/// Problem: programs write the data of old objects into a new one, and then delete the old ones. If the deletion
/// arrives first, the target has neither. Idea: a deletion waits for all earlier writes. One of those may be deleted
/// before it is sent, since its data has moved on again. That leaves a *gap*, and a deletion within a gap waits for all
/// writes up to the end of the gap.
///
///     write b ──────── delete b                  a gap: b is never sent
///             delete a          write c          the deletion of a waits for c, too
///
/// All times are microseconds of the nodes' clocks. Source: docs/protocol/replication.md, REPL-7.
package struct DeletionOrder: Sendable {
    /// A write counts as earlier than a deletion unless it is this much later, since clocks differ.
    package static let skewMicroseconds: UInt64 = 1_000_000
    /// With this many gaps neighbours are merged, which can only make deletions wait longer.
    private static let gapsMax = 4_096

    /// A limit to the effect of gaps.
    package struct Cut: Sendable {
        /// No gap holds the deletions up to this time, once the `writes` have arrived.
        package let deletions: UInt64
        /// The time of the last write that those deletions wait for.
        let writes: UInt64

        package init(deletions: UInt64, afterWrites writes: UInt64) {
            self.deletions = deletions
            self.writes = writes
        }
    }

    /// The time of the oldest write that the target lacks.
    package private(set) var firstWrite = UInt64.max
    /// The same for the writes whose transfer has not begun.
    package private(set) var firstIdleWrite = UInt64.max
    /// When a pending replication has last got a problem.
    package private(set) var lastFailure: UInt64 = 0
    /// The latest time for which a pending replication waits, at which a gap ends, or of a release.
    package private(set) var lastBarrier: UInt64 = 0
    /// Whether a pending replication waits for a decision.
    package private(set) var isNeeded = false
    private var firstFailure = UInt64.max
    private var gaps: [(start: UInt64, end: UInt64)] = []
    private let released: UInt64

    /// `progress` has to be read before the pending replications: a resync finds writes that have none yet.
    ///
    /// `hasWalked` says that an initial sync which cannot end has given all keys their pending replications.
    /// `ignoresDoubt` says the same of the resync that follows a doubt.
    package init(
        by rules: ReplicationSettings,
        hasWalked: Bool,
        progress: ResyncProgress,
        ignoresDoubt: Bool = false
    ) {
        self.released = rules.released.microseconds
        self.lastBarrier = self.released
        let isComplete = progress.finished == nil ? hasWalked : progress.doubted == nil || ignoresDoubt
        if !isComplete {
            self.firstWrite = 0
            self.firstIdleWrite = 0
        }
        // An object that was deleted before the resync came to it has left no gap of its own.
        if let end = progress.finished { self.addGap(HybridTime(microseconds: 0)...end) }
    }

    package mutating func add(_ pending: PendingReplication, isInFlight: Bool = false) {
        if let barrier = pending.barrier {
            self.isNeeded = true
            self.lastBarrier = max(self.lastBarrier, barrier.microseconds)
        }
        if let gap = pending.gap { self.addGap(gap) }
        self.lastFailure = max(self.lastFailure, pending.failed?.microseconds ?? 0)
        guard pending.hasVersions else { return }
        var time = pending.firstWrite.microseconds
        if let failed = pending.failed, failed.microseconds <= self.released {
            // The operator has released this failure, and no later change of its key.
            guard pending.changed.microseconds > self.released else { return }
            time = max(time, self.released &+ Self.skewMicroseconds &+ 1)
        }
        self.firstWrite = min(self.firstWrite, time)
        if !isInFlight { self.firstIdleWrite = min(self.firstIdleWrite, time) }
        if pending.problem != nil { self.firstFailure = min(self.firstFailure, time) }
    }

    /// Adds a key whose record cannot be read.
    ///
    /// It may have a write of any age, so it counts as a failed write that precedes all deletions which no operator has
    /// released.
    package mutating func addUnreadableKey() {
        let time = self.released == 0 ? 0 : self.released &+ Self.skewMicroseconds &+ 1
        self.firstWrite = min(self.firstWrite, time)
        self.firstIdleWrite = min(self.firstIdleWrite, time)
        self.firstFailure = min(self.firstFailure, time)
    }

    /// The pending replications whose barrier is before the result wait for no write.
    ///
    /// The lists had all writes up to `known`.
    package func limit(known: UInt64, cut: Cut? = nil) -> UInt64 {
        self.limit(before: min(Self.withMargin(self.firstWrite), min(known, .max - 1) + 1), cut: cut)
    }

    /// The deletions from this time on wait for a write that has failed; the maximum if none has.
    package var heldFrom: UInt64 {
        self.firstFailure == .max ? .max : self.limit(before: Self.withMargin(self.firstFailure), cut: nil)
    }

    /// The limit if all writes before `bound` have arrived; an operator's release is a cut, too.
    private func limit(before bound: UInt64, cut: Cut?) -> UInt64 {
        var limit = self.start(ofGapsAround: bound)
        for case let cut? in [cut, Cut(deletions: self.released, afterWrites: self.released)]
        where cut.deletions > 0 && max(cut.deletions, cut.writes) < bound {
            limit = max(limit, cut.deletions + 1)
        }
        return limit
    }

    /// The earliest time of a deletion that may have followed a write.
    private static func withMargin(_ write: UInt64) -> UInt64 {
        write - min(write, Self.skewMicroseconds)
    }

    /// The start of the chain of overlapping gaps that reaches a time; that time if there is none.
    private func start(ofGapsAround time: UInt64) -> UInt64 {
        var start = time
        for gap in self.gaps.sorted(by: { $0.end > $1.end }) {
            guard gap.end >= start else { break }
            start = min(start, Self.withMargin(gap.start))
        }
        return start
    }

    private mutating func addGap(_ gap: ClosedRange<HybridTime>) {
        let end = gap.upperBound.microseconds
        self.lastBarrier = max(self.lastBarrier, end)
        self.gaps.append((gap.lowerBound.microseconds, end))
        guard self.gaps.count >= Self.gapsMax else { return }
        let sorted = self.gaps.sorted { $0.start < $1.start }
        self.gaps = stride(from: 1, to: sorted.count, by: 2).map {
            (sorted[$0 - 1].start, max(sorted[$0 - 1].end, sorted[$0].end))
        }
        assert(self.gaps.count * 2 == sorted.count, "No gap is left out.")
    }
}
