import Register
import Runtime
import StoreModel
import Synchronization

/// Prepared ballots of this coordinator by register (Multi-Paxos): a change that finds one needs no prepare.
///
/// There are two kinds. The accept of a change can also promise a ballot for the coordinator's next change, which then
/// needs one round trip and one sync instead of two. And an operation can prepare a ballot ahead of its change, while
/// it is still receiving content. Either may have been preempted since; then the accept is refused, and the change
/// prepares another one. Source: docs/protocol/registers.md, "Prepared ballots".
final class PreparedBallotCache: Sendable {
    /// This coordinator's last change of a register.
    struct OwnChange: Sendable {
        let operation: OperationID
        /// The ballot that a majority has promised for the next change, if it was requested.
        let next: PreparedBallot?
    }

    private struct EarlyBallot: Sendable {
        let ballot: SharedBallot
        let since: MonotonicInstant
    }

    private struct State {
        var ownChanges = BoundedCache<RegisterKey, OwnChange>(
            countMax: 8_192,
            costMax: PreparedBallotCache.bytesMax,
            ageMax: PreparedBallotCache.ageMax
        )
        /// Ballots prepared ahead of a change; an evicted one is still usable by its own operation.
        var earlyBallots = BoundedCache<RegisterKey, EarlyBallot>(
            countMax: 4_096,
            costMax: PreparedBallotCache.bytesMax
        )
        /// Registers for which a ballot is being prepared, each with the proposals waiting for it.
        ///
        /// At most as many as operations in flight.
        var inFlight: [RegisterKey: [Wakeup<Void>]] = [:]
    }

    /// Maximum bytes of register values that each of the two caches holds (8 MiB).
    private static let bytesMax = 8 << 20
    /// Maximum age of a ballot; after it, another coordinator has probably changed the register.
    private static let ageMax = Duration.seconds(2)

    private let state = Mutex(State())

    /// Removes and returns this coordinator's last change of a register; its ballot is used once.
    func takeOwnChange(of key: RegisterKey, at now: MonotonicInstant) -> OwnChange? {
        self.state.withLock { $0.ownChanges.take(key, at: now) }
    }

    func insert(_ change: OwnChange, of key: RegisterKey, at now: MonotonicInstant) {
        let bytes = change.next?.valueBytes ?? 0
        self.state.withLock { $0.ownChanges.insert(change, for: key, cost: bytes, at: now) }
    }

    /// Whether to prepare a ballot ahead; each true is followed by one ``endPrepare(_:_:at:)``.
    ///
    /// False if there is one already: a second one would preempt it.
    func beginPrepare(_ key: RegisterKey, at now: MonotonicInstant) -> Bool {
        self.state.withLock { state in
            if state.inFlight[key] != nil { return false }
            if state.ownChanges.value(for: key, at: now)?.next != nil { return false }
            if let early = state.earlyBallots.value(for: key), now.elapsed(since: early.since) <= Self.ageMax {
                return false
            }
            state.earlyBallots.remove(key)
            state.inFlight[key] = []
            return true
        }
    }

    /// Shares a ballot that was prepared ahead; nil if that failed.
    func endPrepare(_ key: RegisterKey, prepared: PreparedBallot?, at now: MonotonicInstant) -> SharedBallot? {
        let ballot = prepared.map { SharedBallot($0) }
        let waiting = self.state.withLock { state in
            guard let waiting = state.inFlight.removeValue(forKey: key) else {
                preconditionFailure("No ballot of \(key) is being prepared.")
            }
            if let ballot {
                state.earlyBallots.insert(
                    EarlyBallot(ballot: ballot, since: now),
                    for: key,
                    cost: ballot.prepared.valueBytes
                )
            }
            return waiting
        }
        for waiter in waiting { waiter.resume() }
        return ballot
    }

    /// Waits for any prepare in flight, then removes and returns the ballot prepared ahead.
    func takeEarlyBallot(of key: RegisterKey) async -> SharedBallot? {
        await suspended { (wakeup: Wakeup<Void>) in
            let isWaiting = self.state.withLock { state in
                state.inFlight[key]?.append(wakeup) != nil
            }
            if !isWaiting { wakeup.resume() }
        }
        return self.state.withLock { state in
            // A new prepare may have begun in the meantime; this call does not wait for it.
            state.inFlight[key] == nil ? state.earlyBallots.take(key)?.ballot : nil
        }
    }
}

extension PreparedBallot {
    fileprivate var valueBytes: Int { self.value?.byteCount ?? 0 }
}
