package import StoreModel

/// Why a call to a node has no reply.
///
/// Unless a case says otherwise, the node may have executed the request.
package enum NetworkError: Error, Hashable, Sendable {
    /// No connection, and none could be made. The request was not sent.
    case unreachable
    /// The connection broke after the request was sent.
    case disconnected
    case timedOut
    /// The request or the reply breaks the protocol.
    case refused(String)
    /// The caller's task was cancelled.
    case cancelled
    /// Too many calls to this node wait already; the bound is the implementation's.
    case overloaded
}

/// What a call ends with.
package typealias CallResult = Result<PeerMessage, NetworkError>

/// Requests to other nodes.
package protocol Network: Sendable {
    /// Sends `request` to `node` and waits for the reply, at most `timeout`.
    ///
    /// Cancelling the calling task abandons the call. Requests may be lost, delayed, or executed without a reply; each
    /// reply belongs to its request.
    ///
    /// - Precondition: `node` is not the local node.
    func call(
        _ node: NodeID,
        _ request: PeerMessage,
        within timeout: Duration
    ) async throws(NetworkError) -> PeerMessage

    /// Sends `request` to `node` with a completion handler; needs no task and cannot be cancelled.
    ///
    /// `completion` is called once, on any thread, possibly before this returns. It must neither block nor use the
    /// network.
    func send(
        _ request: PeerMessage,
        to node: NodeID,
        within timeout: Duration,
        completion: @escaping @Sendable (CallResult) -> Void
    )
}

/// Compares a node's data directory with what other nodes remember of it.
///
/// Both ends of a new connection do so before it carries a request. Neither function blocks.
package protocol RollbackDetector: Sendable {
    /// The newest mark that another node has reported; nil if there is none.
    func progress(of node: NodeID) -> NodeProgress?

    /// Checks the mark that another node remembers of the local node; nil if that has none.
    ///
    /// - Returns: false if the local directory lacks it. The connection must not be used then.
    func confirm(_ progress: NodeProgress?, rememberedBy node: NodeID) -> Bool
}

/// Answers the requests of other nodes.
package protocol PeerHandler: RollbackDetector {
    /// Answers one request. Does not throw: the node's errors are replies, too.
    func handle(_ request: PeerMessage, from node: NodeID) async -> PeerMessage

    /// Answers one request without blocking, on the caller's event loop.
    ///
    /// - Returns: nil, with nothing executed, if the request needs ``handle(_:from:)``.
    func tryHandle(_ request: PeerMessage, from node: NodeID) -> PeerMessage?
}

extension PeerHandler {
    package func tryHandle(_ request: PeerMessage, from node: NodeID) -> PeerMessage? { nil }

    package func progress(of node: NodeID) -> NodeProgress? { nil }

    package func confirm(_ progress: NodeProgress?, rememberedBy node: NodeID) -> Bool { true }

    /// Answers one request on behalf of an S3 request, if `context` has one.
    package func handle(_ request: PeerMessage, from node: NodeID, of context: RequestContext?) async -> PeerMessage {
        guard let context else { return await self.handle(request, from: node) }
        return await RequestContext.$current.withValue(context) {
            await self.handle(request, from: node)
        }
    }
}
