import Runtime
import StoreModel
import Synchronization

/// A call in flight; ends with the first of: reply, failure, timeout, cancellation.
final class SimulatedCall: Sendable {
    typealias Outcome = Result<PeerMessage, NetworkError>

    private enum State {
        case idle
        case waiting(Wakeup<Outcome>)
        case ended(Outcome)
    }

    let target: NodeID
    /// The S3 request that the call belongs to.
    let context = RequestContext.current
    let timeout: Alarm
    private let state = Mutex(State.idle)
    private let delivered = Mutex(false)

    init(to target: NodeID) {
        self.target = target
        self.timeout = Alarm()
    }

    var isOver: Bool {
        self.state.withLock { state in
            if case .ended = state { return true }
            return false
        }
    }

    /// Whether a copy of the request has reached the node.
    var isDelivered: Bool { self.delivered.withLock { $0 } }

    func deliver() { self.delivered.withLock { $0 = true } }

    /// Suspends the caller, unless the call has ended already.
    func wait(_ wakeup: Wakeup<Outcome>) {
        let outcome: Outcome? = self.state.withLock { state in
            if case .ended(let outcome) = state { return outcome }
            state = .waiting(wakeup)
            return nil
        }
        if let outcome { wakeup.resume(returning: outcome) }
    }

    /// Ends the call; only the first end counts.
    func end(_ outcome: Outcome) {
        let wakeup: Wakeup<Outcome>? = self.state.withLock { state in
            switch state {
            case .ended: return nil
            case .idle:
                state = .ended(outcome)
                return nil
            case .waiting(let wakeup):
                state = .ended(outcome)
                return wakeup
            }
        }
        self.timeout.disarm()
        wakeup?.resume(returning: outcome)
    }
}
