package import Placement
package import Runtime
package import StoreModel

/// Why a request to a node has no reply.
package enum PeerCallError: Error, Hashable, Sendable {
    case network(NetworkError)
    case failure(PeerFailure)
    /// The reply breaks the protocol.
    case invalid(RecordError)
    /// The local node had the older layout.
    ///
    /// It has adopted the newer one: retry with a new ballot.
    case staleLayout
}

/// Sends requests to nodes, and brings both sides to the newest layout that either of them has.
///
/// Each kind of request has a function of its own in `PeerCaller+Requests.swift`.
package final class PeerCaller: Sendable {
    private let network: LoopbackNetwork
    private let layouts: LayoutHolder

    private let batcher: RequestBatcher?

    /// Without a `batcher` each request is a message of its own.
    package init(network: LoopbackNetwork, layouts: LayoutHolder, batcher: RequestBatcher? = nil) {
        self.batcher = batcher
        self.network = network
        self.layouts = layouts
    }

    package var own: NodeID { self.network.own }

    /// Sends a message to another node without a task: see ``Network``.
    ///
    /// Unless the result is the final reply, the caller passes it to the function of its request.
    package func send(
        _ message: PeerMessage,
        to node: NodeID,
        within timeout: Duration,
        completion: @escaping @Sendable (CallResult) -> Void
    ) {
        if let batcher = self.batcher, batcher.accepts(message) {
            return batcher.send(message, to: node, within: timeout, completion: completion)
        }
        self.network.send(message, to: node, within: timeout, completion: completion)
    }

    /// Sends a request and returns the part of the reply that belongs to it.
    ///
    /// A node with an older layout gets the own one first, and then the request once more. `timeout` applies to each
    /// message. With an `epoch` the node executes the request only if its layout has that epoch, whatever the local
    /// node's is by then.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - node: The receiver, which may be the local node.
    ///   - epoch: Nil stands for the local node's layout.
    ///   - timeout: Longest wait for each reply.
    ///   - first: The result of the first message, if that has been sent already.
    ///   - expectedReplyBytes: See ``PeerMessage/expectedReplyBytes``.
    ///   - value: The content of a reply of the right kind; nil for any other.
    /// - Returns: the content.
    /// - Throws: See ``PeerCallError``. ``PeerCallError/staleLayout`` also if the node still lacks the layout after it
    ///   was sent.
    func request<Value>(
        _ request: PeerRequest,
        _ node: NodeID,
        _ epoch: UInt64?,
        _ timeout: Duration,
        after first: CallResult? = nil,
        expectedReplyBytes: Int = 0,
        _ value: (PeerReply) -> Value?
    ) async throws(PeerCallError) -> Value {
        /// The layout that the node needs before the request.
        var push: PeerRequest?
        var hasPushed = false
        var first = first
        while true {
            var message =
                push?.message(epoch: self.layouts.epoch) ?? request.message(epoch: epoch ?? self.layouts.epoch)
            message.expectedReplyBytes = expectedReplyBytes
            let answer: PeerMessage
            do throws(NetworkError) {
                if let result = first.take() {
                    answer = try result.get()
                } else if node != self.own, let batcher = self.batcher, batcher.accepts(message) {
                    answer = try await batcher.call(node, message, within: timeout)
                } else {
                    answer = try await self.network.call(node, message, within: timeout)
                }
            } catch { throw .network(error) }
            let reply: PeerReply
            do throws(RecordError) { reply = try PeerReply(answer) } catch { throw .invalid(error) }
            switch reply {
            case .failure(let failure): throw .failure(failure)
            case .staleLayout(let layout):
                await self.adopt(layout, within: timeout)
                throw .staleLayout
            case _ where push != nil: push = nil
            case .needLayout:
                guard !hasPushed, let layout = self.layouts.layout else { throw .staleLayout }
                push = .pushLayout(layout.record)
                hasPushed = true
            default:
                guard let value = value(reply) else {
                    throw .invalid(.invalid("kind of the reply to \(request.kind)"))
                }
                return value
            }
        }
    }

    /// Makes the local node adopt a newer layout: durable first, then in force.
    private func adopt(_ layout: LayoutRecord, within timeout: Duration) async {
        guard layout.epoch > self.layouts.epoch else { return }
        let push = PeerRequest.pushLayout(layout).message(epoch: layout.epoch)
        // If it fails, the next request finds the local layout outdated again.
        _ = try? await self.network.call(self.own, push, within: timeout)
    }
}
