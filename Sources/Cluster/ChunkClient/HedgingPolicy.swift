import StoreModel

/// Hedging policy of one operation: decides when further nodes get the request.
///
/// Evaluated after each hedge delay (``NodeHealth/hedgeDelay``). Pure.
struct HedgingPolicy {
    struct Reply {
        let node: NodeID
        /// Nodes that got the request at least one hedge delay earlier, and are still pending.
        let slower: [NodeID]
    }

    /// Hedge delays without any reply after which further nodes get the request.
    private let delaysWithoutReply: Int
    /// Nodes that have neither replied nor failed, in the order of their requests.
    private(set) var pending: [NodeID] = []
    /// How many hedge delays had passed when each node got its request.
    private var requests: [NodeID: Int] = [:]
    private var delays = 0
    private var hasReply = false

    /// - Parameter delaysWithoutReply: hedge delays without any reply after which further nodes get the request: 1
    ///   where one reply is enough.
    init(delaysWithoutReply: Int) {
        precondition(delaysWithoutReply > 0)
        self.delaysWithoutReply = delaysWithoutReply
    }

    mutating func recordRequest(to node: NodeID) {
        self.pending.append(node)
        self.requests[node] = self.delays
    }

    mutating func recordReply(from node: NodeID) -> Reply {
        self.recordFailure(of: node)
        self.hasReply = true
        let sent = self.requests[node] ?? 0
        let slower = self.pending.filter { self.requests[$0, default: 0] < sent }
        return Reply(node: node, slower: slower)
    }

    mutating func recordFailure(of node: NodeID) { self.pending.removeAll { $0 == node } }

    /// Records that one more hedge delay has passed.
    ///
    /// - Returns: whether further nodes should get the request.
    mutating func recordDelay() -> Bool {
        self.delays += 1
        return self.hasReply || self.delays % self.delaysWithoutReply == 0
    }
}
