import MetadataClient
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// What repair remembers between its rounds, and what other parts request of it.
final class RepairState: Sendable {
    enum CountState: Sendable {
        case running, published
        /// It has ended without a survey.
        case ended
    }

    struct State: Sendable {
        var repair = RepairStatus()
        var scrub = ScrubStatus()
        /// Set if a round is to run now.
        var requestedRound: RepairReason?
        /// The number of requests for a scrub, and of those for which a pass has begun.
        var scrubRequests = 0
        var scrubRequestsBegun = 0
        /// Whether anti-entropy is to run now.
        var isAntiEntropyRequested = false
        /// Whether the other nodes are to be probed now.
        var isProbeRequested = false
        /// Whether an operator waits for a survey.
        var isSurveyAwaited = false
        /// The state of the local disk when the last pass of anti-entropy began.
        var wasFullAtComparison = false
        var refusalsAtComparison = 0
        /// The refused rows before the last pass that was complete; nil before the first.
        var refusalsFetched: Int?
        /// The members that responded to the last probe, this node included.
        var up: Set<NodeID> = []
        /// The newest incarnation of each other member that has announced one.
        var incarnations: [NodeID: UInt32] = [:]
        /// How far the count of the round in progress has come.
        var count = CountState.running

        /// Whether a scrub is to start now, at the first chunk.
        var isScrubRequested: Bool { self.scrubRequestsBegun < self.scrubRequests }
    }

    private let state = Mutex(State())

    func update<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
        self.state.withLock { body(&$0) }
    }

    /// Whether the node may lack rows because its disk is or was full (rule F7).
    func lacksRows(_ condition: StorageCondition) -> Bool {
        guard let fetched = self.state.withLock({ $0.refusalsFetched }) else {
            // The refusals before the node's start are not known.
            return condition.isFull || condition.refusedRows > 0
        }
        return condition.refusedRows != fetched
    }

    /// Requests a round now; an earlier request stays.
    func requestRound(_ reason: RepairReason) {
        self.state.withLock { $0.requestedRound = $0.requestedRound ?? reason }
    }
}
