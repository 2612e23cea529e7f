import Runtime
import StoreModel
import Synchronization

/// A call in flight; ends with the first of: reply, failure, timeout, cancellation.
final class SimulatedCall: Sendable {
    private enum State {
        case idle
        case waiting(@Sendable (CallResult) -> Void)
        case ended(CallResult)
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

    /// Calls `completion` when the call ends; at once if it has ended already.
    func onEnd(_ completion: @escaping @Sendable (CallResult) -> Void) {
        let result: CallResult? = self.state.withLock { state in
            if case .ended(let result) = state { return result }
            state = .waiting(completion)
            return nil
        }
        if let result { completion(result) }
    }

    /// Ends the call; only the first end counts.
    func end(_ result: CallResult) {
        let former: State = self.state.withLock { state in
            let former = state
            if case .ended = former { return former }
            state = .ended(result)
            return former
        }
        self.timeout.disarm()
        if case .waiting(let completion) = former { completion(result) }
    }
}
