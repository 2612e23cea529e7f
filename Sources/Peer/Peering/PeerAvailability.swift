import StoreModel

/// Which nodes are up: those with an open connection for own requests.
///
/// A node has up to ``PeeringSettings/connectionsPerPeer`` connections; the log has one line for each time that it
/// comes up or goes down.
struct PeerAvailability {
    /// Open connections of the nodes that are up.
    private var connections: [NodeID: Int] = [:]
    /// Nodes whose absence has been logged.
    private var down: Set<NodeID> = []

    /// Nodes that are up.
    var count: Int { self.connections.count }

    /// - Returns: whether the node has come up.
    mutating func connected(_ node: NodeID) -> Bool {
        self.down.remove(node)
        self.connections[node, default: 0] += 1
        return self.connections[node] == 1
    }

    /// - Returns: whether the node has gone down: this was its last connection.
    mutating func disconnected(_ node: NodeID) -> Bool {
        guard let count = self.connections[node] else {
            preconditionFailure("\(node) has no connection.")
        }
        self.connections[node] = count == 1 ? nil : count - 1
        return count == 1 && self.down.insert(node).inserted
    }

    /// An attempt to connect has failed.
    ///
    /// - Returns: whether the node is down and that was not known.
    mutating func notConnected(_ node: NodeID) -> Bool {
        self.connections[node] == nil && self.down.insert(node).inserted
    }
}
