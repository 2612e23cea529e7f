import Content
import Runtime
import StoreModel

/// Turns the lists of a bucket's sender into the decision which deletions are due; pure.
///
/// Source: docs/protocol/replication.md, rule REPL-7.
struct DeletionGate {
    /// What a deletion waits for, other than the earlier writes of its bucket.
    enum Obstacle { case copy, failedCopy, gaps }

    /// The last barrier of a list, and when that list has ended.
    private typealias Sighting = (barrier: UInt64, at: MonotonicInstant)

    /// The sender is prompt while no write has waited this long for its start, in microseconds.
    private static let idleMax: UInt64 = 10_000_000
    /// A deletion waits only for the writes up to the end of so long a time of promptness.
    ///
    /// Hot keys and short-lived objects leave one gap after the other, and would hold it for ever.
    private static let patience = Duration.seconds(15)
    /// A deletion is reported once the writes are this much further, in microseconds.
    private static let lateMicroseconds: UInt64 = 60_000_000

    /// Only a list that has begun well after a deletion has all writes from before it.
    private var known: (barrier: UInt64, next: Sighting?) = (0, nil)
    private var promptSince: Sighting?
    /// The cut that applies, and the one that waits for its writes.
    private var cuts: (reached: DeletionOrder.Cut?, next: DeletionOrder.Cut?) = (nil, nil)
    private var limit: UInt64 = 0
    /// The writes before this time have arrived.
    private var arrived: UInt64 = 0
    private var copies = UnsentCopies.Sources()
    /// The deletions up to this time wait for no copy, by an operator's decision.
    private let released: HybridTime

    init(by rules: ReplicationSettings) { self.released = rules.released }

    /// Takes the lists of all notes of the bucket, and one of the copies that has begun no earlier.
    mutating func update(
        _ order: DeletionOrder,
        copies: UnsentCopies.Sources,
        listed: ClosedRange<MonotonicInstant>,
        at now: HybridTime,
        isTargetUp: Bool
    ) {
        assert(self.known.next.map { $0.at <= listed.upperBound } ?? true, "Lists arrive in their order.")
        let sighting = (order.lastBarrier, listed.upperBound)
        let margin = Duration.microseconds(DeletionOrder.skewMicroseconds)
        if self.known.next.map({ listed.lowerBound.elapsed(since: $0.at) >= margin }) ?? true {
            self.known = (self.known.next?.barrier ?? 0, sighting)
        }
        let recent = now.microseconds.elapsed(since: Self.idleMax)
        if !isTargetUp || order.firstIdleWrite < recent || order.lastFailure > recent {
            self.promptSince = nil
        } else if let since = self.promptSince {
            if listed.lowerBound.elapsed(since: since.at) >= Self.patience, self.cuts.next == nil {
                self.cuts.next = .init(deletions: since.barrier, afterWrites: order.lastBarrier)
                self.promptSince = sighting
            }
        } else {
            self.promptSince = sighting
        }
        self.limit = order.limit(known: self.known.barrier, cut: self.cuts.reached)
        let next = order.limit(known: self.known.barrier, cut: self.cuts.next)
        if let cut = self.cuts.next, next > cut.deletions {
            self.cuts = (cut, nil)
            self.limit = next
        }
        self.arrived = min(order.firstWrite, now.microseconds)
        self.copies = copies
    }

    /// Whether the next step of a note may be executed.
    func isDue(_ note: PendingReplication, of key: ObjectKey) -> Bool {
        guard !note.hasVersions, note.edited == nil else { return true }
        guard let barrier = note.barrier else { return false }
        return barrier.microseconds < self.limit && self.copy(holding: barrier, of: key) == nil
    }

    /// Why a deletion waits although the earlier writes have arrived; nil if it does not.
    func obstacle(to note: PendingReplication, of key: ObjectKey) -> Obstacle? {
        guard let barrier = note.barrier, note.deleted != nil else { return nil }
        if let copy = self.copy(holding: barrier, of: key) {
            return copy.hasFailed ? .failedCopy : .copy
        }
        let isLate = self.arrived.elapsed(since: barrier.microseconds) > Self.lateMicroseconds
        return isLate && barrier.microseconds >= self.limit ? .gaps : nil
    }

    private func copy(holding barrier: HybridTime, of key: ObjectKey) -> UnsentCopies.Hold? {
        guard barrier > self.released, let hold = self.copies.hold(of: key), barrier < hold.end else { return nil }
        return hold
    }
}
