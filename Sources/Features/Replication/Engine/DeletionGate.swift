import Content
import Runtime
import StoreModel

/// Decides which deletions of a bucket may be replicated now, so that no deletion reaches the target before the writes
/// that preceded it.
///
/// It does no I/O: the bucket's sender passes it each new list of pending replications.
///
/// Source: docs/protocol/replication.md, rule REPL-7.
struct DeletionGate {
    /// A reason why a deletion is not sent to the target although the earlier writes of its bucket have arrived there.
    ///
    /// With `copy`, a copy of the object in another bucket has not been replicated yet; with `failedCopy`, the
    /// replication of that copy has failed. With `gaps`, objects keep being replaced or deleted before they are sent,
    /// so the deletion has to wait for ever newer writes.
    enum Obstacle { case copy, failedCopy, gaps }

    /// The latest barrier that a list of pending replications has shown, and the time at which that list ended.
    ///
    /// A barrier is a time, in microseconds, up to which writes must reach the target first. It is the time of a
    /// deletion, of an operator's release of held deletions, or of the end of a gap. A gap is the period from a write
    /// until its object was replaced or deleted without having been sent.
    private typealias Sighting = (barrier: UInt64, at: MonotonicInstant)

    /// The sender counts as keeping up while no write has waited this many microseconds for its transfer to begin.
    private static let idleMax: UInt64 = 10_000_000
    /// How long replication must keep up with new writes (see ``idleMax``) before the deletions seen earlier stop
    /// waiting for further writes.
    ///
    /// From then on, those deletions wait only until the writes made so far have reached the target. Without this
    /// limit, keys that keep being overwritten or deleted before they are sent could hold a deletion back for ever.
    private static let patience = Duration.seconds(15)
    /// How far replication may advance past a waiting deletion, in microseconds, before the deletion is reported as
    /// held back.
    ///
    /// The distance is measured from the deletion's time to the time up to which all writes have arrived at the target.
    private static let lateMicroseconds: UInt64 = 60_000_000

    /// The time up to which this sender has certainly seen all writes in its lists of pending replications (`barrier`),
    /// and the candidate for the next such time (`next`).
    ///
    /// A list may show a deletion but miss a write made just before it. So the deletion's time is first kept in `next`.
    /// It moves to `barrier` only after another list, which began at least the allowed clock skew after the deletion
    /// was seen.
    private var known: (barrier: UInt64, next: Sighting?) = (0, nil)
    private var promptSince: Sighting?
    /// The cut that is in effect (`reached`), and the cut that takes effect once its writes have arrived at the target
    /// (`next`).
    ///
    /// A cut lets the deletions up to a certain time be sent as soon as the writes up to a fixed time have arrived.
    /// Without cuts, objects that keep changing before they are sent could hold those deletions back for ever.
    private var cuts: (reached: DeletionOrder.Cut?, next: DeletionOrder.Cut?) = (nil, nil)
    private var limit: UInt64 = 0
    /// All writes before this time, in microseconds, have arrived at the target.
    private var arrived: UInt64 = 0
    private var copies = UnsentCopies.Sources()
    /// An operator has lifted the wait for unsent copies for the deletions made up to this time.
    ///
    /// Normally the replication of a deletion waits until the object's copies (CopyObject) in other buckets are
    /// replicated; see ``UnsentCopies``.
    private let released: HybridTime

    init(by rules: ReplicationSettings) { self.released = rules.released }

    /// Recomputes which deletions may be sent, from a new list of the bucket's pending replications.
    ///
    /// `order` summarizes that list, and `listed` is the period in which the list was read. `copies` must come from a
    /// list of unsent copies that began no earlier than that period.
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

    /// Whether the next step of a pending replication may be executed.
    func isDue(_ pending: PendingReplication, of key: ObjectKey) -> Bool {
        guard !pending.hasVersions, pending.edited == nil else { return true }
        guard let barrier = pending.barrier else { return false }
        return barrier.microseconds < self.limit && self.copy(holding: barrier, of: key) == nil
    }

    /// Why a deletion still waits although the earlier writes of its bucket have arrived; nil if it does not wait.
    func obstacle(to pending: PendingReplication, of key: ObjectKey) -> Obstacle? {
        guard let barrier = pending.barrier, pending.deleted != nil else { return nil }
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
