import Runtime
package import StoreModel
import Synchronization

/// The incarnations of other nodes, and the numbers of this coordinator's forwarded changes.
package final class IncarnationCache: Sendable {
    private struct Entry {
        let incarnation: UInt32
        /// When the node has last replied.
        let since: MonotonicInstant
    }

    private struct State {
        var entries = BoundedCache<NodeID, Entry>(countMax: Limit.nodes)
        var number: UInt64 = 0
    }

    /// An incarnation counts as the present one for this long after the node's last reply.
    private static let ageMax = Duration.seconds(10)

    private let state = Mutex(State())

    /// From 1, each once.
    func nextNumber() -> UInt64 {
        self.state.withLock { state in
            state.number += 1
            return state.number
        }
    }

    func incarnation(of node: NodeID, at now: MonotonicInstant) -> UInt32? {
        self.state.withLock { state in
            guard let entry = state.entries.value(for: node), now.elapsed(since: entry.since) <= Self.ageMax else {
                return nil
            }
            return entry.incarnation
        }
    }

    /// Whether a node whose incarnation is known has not replied since `time`.
    func isSilent(_ node: NodeID, since time: MonotonicInstant) -> Bool {
        self.state.withLock { state in
            state.entries.value(for: node).map { $0.since <= time } ?? false
        }
    }

    func insert(_ incarnation: UInt32, of node: NodeID, at now: MonotonicInstant) {
        let entry = Entry(incarnation: incarnation, since: now)
        self.state.withLock { $0.entries.insert(entry, for: node) }
    }

    /// Records a restart: an older incarnation is removed.
    package func observe(_ incarnation: UInt32, of node: NodeID) {
        self.state.withLock { state in
            guard let entry = state.entries.value(for: node), entry.incarnation < incarnation else { return }
            state.entries.remove(node)
        }
    }

    func remove(_ node: NodeID) { self.state.withLock { $0.entries.remove(node) } }
}
