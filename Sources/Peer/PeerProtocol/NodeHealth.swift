package import Runtime
package import StoreModel
import Synchronization

/// Health of the other nodes: which of them were slow lately.
///
/// Affects latency only. A *suspect* node gets no chunks that others can take, and is read from last, until it has
/// replied in time. Once per ``suspicion`` one request probes it, while the others still avoid it. A node is *away*
/// only if it has answered nothing at all.
package final class NodeHealth: Sendable {
    private struct Suspicion {
        var since: MonotonicInstant
        /// When a request last probed the node.
        var probed: MonotonicInstant
    }

    private let suspects = Mutex<[NodeID: Suspicion]>([:])
    /// When each node last answered anything, however late.
    private let answers = Mutex<[NodeID: MonotonicInstant]>([:])
    private let time: any TimeSource
    /// How long a slow node is avoided.
    package let suspicion: Duration
    /// How long a request waits for a node before another node gets it as well.
    package let hedgeDelay: Duration

    /// - Parameters:
    ///   - time: the clock.
    ///   - suspicion: how long a slow node is avoided.
    ///   - hedgeDelay: how long a request waits for a node before another node gets it as well.
    package init(time: any TimeSource, suspicion: Duration, hedgeDelay: Duration) {
        self.time = time
        self.suspicion = suspicion
        self.hedgeDelay = hedgeDelay
    }

    /// Records that a node was slow.
    package func suspect(_ node: NodeID) {
        let now = self.time.now
        self.suspects.withLock { $0[node] = Suspicion(since: now, probed: now) }
    }

    /// Records that a node has answered, in time or not.
    package func heard(_ node: NodeID) {
        let now = self.time.now
        self.answers.withLock { $0[node] = now }
    }

    /// Whether a node has answered anything within the last `duration`.
    package func isHeard(_ node: NodeID, within duration: Duration) -> Bool {
        let now = self.time.now
        guard let last = self.answers.withLock({ $0[node] }) else { return false }
        return now.elapsed(since: last) <= duration
    }

    /// Whether a node has answered anything since `start`.
    package func isHeard(_ node: NodeID, since start: MonotonicInstant) -> Bool {
        self.answers.withLock { $0[node].map { $0 >= start } } ?? false
    }

    /// Whether a node is suspect and has answered nothing for `duration`: down or paused, not slow.
    package func isAway(_ node: NodeID, silentFor duration: Duration) -> Bool {
        self.isSuspect(node) && !self.isHeard(node, within: duration)
    }

    /// Records that a node has replied in time.
    package func trust(_ node: NodeID) { self.suspects.withLock { $0[node] = nil } }

    /// Whether a node has replied in time since it was last slow, however long ago that was.
    package func isTrusted(_ node: NodeID) -> Bool { self.suspects.withLock { $0[node] == nil } }

    package func isSuspect(_ node: NodeID) -> Bool {
        guard let since = self.suspects.withLock({ $0[node]?.since }) else { return false }
        return self.time.now.elapsed(since: since) < self.suspicion
    }

    /// Splits nodes into trusted and suspect ones, both in the given order.
    ///
    /// A suspect node that is due for a probe counts as trusted for this caller, if it is among the first `count`; for
    /// others only once it has replied or another ``suspicion`` has passed.
    ///
    /// - Parameters:
    ///   - nodes: the candidates, best first.
    ///   - count: how many of them get the request at first.
    /// - Returns: the nodes to send to first, and those to send to last.
    package func split(_ nodes: [NodeID], asking count: Int) -> (trusted: [NodeID], suspects: [NodeID]) {
        let now = self.time.now
        return self.suspects.withLock { suspects in
            if suspects.isEmpty { return (nodes, []) }
            var trusted: [NodeID] = []
            var suspect: [NodeID] = []
            for (index, node) in nodes.enumerated() {
                guard let suspicion = suspects[node] else {
                    trusted.append(node)
                    continue
                }
                if index < count, now.elapsed(since: suspicion.probed) >= self.suspicion {
                    suspects[node]?.probed = now
                    trusted.append(node)
                } else {
                    suspect.append(node)
                }
            }
            return (trusted, suspect)
        }
    }
}
