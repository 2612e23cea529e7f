package import StoreModel

/// A network in which the local node can be called like any other.
///
/// Calls to the local node go to its handler directly: no bytes are copied and no socket is used.
package struct LoopbackNetwork: Network {
    package let own: NodeID
    private let handler: any PeerHandler
    private let remote: any Network

    package init(own: NodeID, handler: any PeerHandler, remote: any Network) {
        self.own = own
        self.handler = handler
        self.remote = remote
    }

    package func call(
        _ node: NodeID,
        _ request: PeerMessage,
        within timeout: Duration
    ) async throws(NetworkError) -> PeerMessage {
        if node == self.own { return await self.handler.handle(request, from: self.own) }
        return try await self.remote.call(node, request, within: timeout)
    }

    /// - Precondition: `node` is not the local node, whose handler needs a task.
    package func send(
        _ request: PeerMessage,
        to node: NodeID,
        within timeout: Duration,
        completion: @escaping @Sendable (CallResult) -> Void
    ) {
        precondition(node != self.own, "The own node is called in a task.")
        self.remote.send(request, to: node, within: timeout, completion: completion)
    }
}

/// Finds the node at an address, before there is a layout that has the addresses of all nodes.
package protocol SeedConnector: Sendable {
    /// Connects and authenticates; from then on the node can be called by its id.
    func connect(to address: String) async throws(NetworkError) -> NodeID
}
