package import Logging
package import NIOCore
import NIOPosix
package import Runtime
package import StoreModel
import Synchronization

/// The network over TCP: a connection to each node for each event loop that calls it.
///
/// So neither a request nor its reply changes loops. There are at most ``PeeringSettings/connectionsPerPeer``, each
/// made when it is first needed.
///
///     let network = PeerNetwork(settings, group: group, logger: log) { layouts.address(of: $0) }
///     let node = try await network.connect(to: "10.0.0.2:7332")   // before there is a layout
///     let reply = try await network.call(node, request, within: .seconds(5))
///     await network.shutdown()
///
/// Calls to a node that cannot be reached fail at once, until the back-off has passed or the node has connected to this
/// one (``met(_:)``). Connections carry requests one way only: the other node opens its own.
package final class PeerNetwork: Network, SeedConnector {
    private let dialer: PeerDialer
    private let resolve: @Sendable (NodeID) -> String?
    /// Loops that have connections.
    private let lanes: [any EventLoop]
    /// Which of them calls from a loop use, by its place in `lanes`.
    private let laneOfLoop: [ObjectIdentifier: Int]
    /// For each node a place for each lane.
    private let links = Mutex<[NodeID: [PeerLink?]]>([:])
    /// Addresses at which ``connect(to:)`` found nodes; used while `resolve` has none.
    private let learned = Mutex<[NodeID: PeerAddress]>([:])

    /// Opens no connection yet.
    ///
    /// `resolve` returns the address of a node's peer port by the layout, or nil.
    package init(
        _ settings: PeeringSettings,
        group: any EventLoopGroup,
        logger: Logger,
        resolve: @escaping @Sendable (NodeID) -> String?
    ) {
        self.dialer = PeerDialer(settings: settings, logger: logger)
        let loops = Array(group.makeIterator())
        let lanes = Array(loops.prefix(settings.connectionsPerPeer))
        self.lanes = lanes
        self.laneOfLoop = Dictionary(
            uniqueKeysWithValues: loops.enumerated().map {
                (ObjectIdentifier($1), $0 % lanes.count)
            }
        )
        self.resolve = resolve
    }

    package func call(
        _ node: NodeID,
        _ request: PeerMessage,
        within timeout: Duration
    ) async throws(NetworkError) -> PeerMessage {
        try self.check(request, to: node)
        return try await self.link(to: node, self.lane).call(request, within: timeout)
    }

    package func send(
        _ request: PeerMessage,
        to node: NodeID,
        within timeout: Duration,
        completion: @escaping @Sendable (CallResult) -> Void
    ) {
        do throws(NetworkError) { try self.check(request, to: node) } catch {
            return completion(.failure(error))
        }
        self.link(to: node, self.lane).send(request, within: timeout, completion: completion)
    }

    private func check(_ request: PeerMessage, to node: NodeID) throws(NetworkError) {
        precondition(node != self.dialer.settings.own, "The own node is not called over the network.")
        guard request.head.readableBytes <= PeerMessage.headBytesMax else {
            throw .refused("head of \(request.head.readableBytes) bytes")
        }
        guard request.body.readableBytes <= PeerMessage.bodyBytesMax else {
            throw .refused("body of \(request.body.readableBytes) bytes")
        }
    }

    /// Connects to an address and returns the node that answers there, which can be called from then on.
    ///
    /// - Throws: `refused` if the address is invalid, `unreachable` if no node of the cluster answers.
    package func connect(to address: String) async throws(NetworkError) -> NodeID {
        guard let address = PeerAddress(address) else {
            throw .refused("\(address) is not host:port")
        }
        let lane = self.lane
        let loop = self.lanes[lane]
        let dialed = self.dialer.dial(address, on: loop, expected: nil) { peer, channel in
            guard peer.node != self.dialer.settings.own else { return channel.close(promise: nil) }
            self.learn(peer.node, address: address)
            let isTaken = self.link(to: peer.node, lane).adopt(channel, to: peer)
            if !isTaken { channel.close(promise: nil) }
        }
        // The dialer has logged the reason.
        do { return try await dialed.get() } catch { throw .unreachable }
    }

    /// Whether other nodes refuse this node's cluster secret, and none accepts it.
    package var isSecretRefused: Bool { self.dialer.isSecretRefused }

    /// Ends the back-off of a node that has connected to this one: it is alive.
    ///
    /// The next call connects at once: a node that is back may be needed when another one goes.
    package func met(_ node: NodeID) {
        for link in self.links.withLock({ $0[node] ?? [] }) { link?.met() }
    }

    /// Ends all calls with an error and closes all connections.
    ///
    /// Calls made later fail.
    package func shutdown() async {
        let links = self.links.withLock { $0.values.joined().compactMap(\.self) }
        for link in links { await link.shutdown() }
    }

    /// Bounds the bytes of long replies that are being received.
    var budget: MemoryLimiter { self.dialer.budget }

    /// The caller's lane: that of its event loop, or the first if it is on none.
    private var lane: Int {
        MultiThreadedEventLoopGroup.currentEventLoop.flatMap { self.laneOfLoop[ObjectIdentifier($0)] } ?? 0
    }

    func link(to node: NodeID, _ lane: Int) -> PeerLink {
        self.links.withLock { links in
            if let link = links[node]?[lane] { return link }
            let link = PeerLink(to: node, on: self.lanes[lane], dialer: self.dialer) {
                self.address(of: node)
            }
            links[node, default: Array(repeating: nil, count: self.lanes.count)][lane] = link
            return link
        }
    }

    private func address(of node: NodeID) -> PeerAddress? {
        if let text = self.resolve(node), let address = PeerAddress(text) { return address }
        return self.learned.withLock { $0[node] }
    }

    private func learn(_ node: NodeID, address: PeerAddress) {
        self.learned.withLock { learned in
            guard learned[node] != nil || learned.count < Limit.nodes else { return }
            learned[node] = address
        }
    }
}
