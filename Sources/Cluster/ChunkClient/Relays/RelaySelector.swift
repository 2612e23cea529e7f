import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// Chooses relays in turns, and remembers how long their transfers take and which have failed.
///
/// Source: docs/protocol/relays.md.
final class RelaySelector: Sendable {
    /// What the coordinator has seen of one node.
    struct History {
        /// The number of the turn in which it was last chosen.
        fileprivate var turn: UInt64 = 0
        fileprivate var failedAt: MonotonicInstant?
        /// The durations of its writes as a relay, and those of its pulls from relays.
        ///
        /// Unlike ``TransferTimes`` they do not expire, or on a slow link each upload would begin by excluding its
        /// relays.
        var writes = TransferTimes.Peak()
        var pulls = TransferTimes.Peak()
    }

    private let time: any TimeSource
    /// See ``ChunkSettings/relayExclusion``.
    private let exclusion: Duration
    private let nodes = Mutex(BoundedCache<NodeID, History>(countMax: Limit.nodes))
    private let turns = Atomic<UInt64>(0)

    init(time: any TimeSource, exclusion: Duration) {
        self.time = time
        self.exclusion = exclusion
    }

    /// Returns the candidate that was a relay longest ago; nil if all are excluded.
    func takeTurn(among candidates: [NodeID]) -> NodeID? {
        let now = self.time.now
        return self.nodes.withLock { nodes in
            let usable = candidates.map { (node: $0, history: nodes.value(for: $0) ?? History()) }.filter {
                $0.history.failedAt.map { now.elapsed(since: $0) >= self.exclusion } ?? true
            }
            guard var first = usable.min(by: { $0.history.turn < $1.history.turn }) else { return nil }
            first.history.turn = self.turns.add(1, ordering: .relaxed).newValue
            nodes.insert(first.history, for: first.node)
            return first.node
        }
    }

    func exclude(_ node: NodeID) { self.update(node) { $0.failedAt = self.time.now } }

    subscript(node: NodeID) -> History { self.nodes.withLock { $0.value(for: node) } ?? History() }

    func update(_ node: NodeID, _ change: (inout History) -> Void) {
        self.nodes.withLock { nodes in
            var history = nodes.value(for: node) ?? History()
            change(&history)
            nodes.insert(history, for: node)
        }
    }
}
