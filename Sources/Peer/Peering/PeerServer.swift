import Cryptography
package import Logging
package import NIOCore
import NIOPosix
import Platform
package import Runtime
package import StoreModel
import Synchronization

/// Server of the peer port: accepts the connections of other nodes and answers their requests.
///
///     let server = try await PeerServer.start(
///         settings, group: group, handler: node, logger: logger)
///     server.address             // where it listens, the port filled in
///     await server.shutdown()    // answers the requests in flight, at most `within`
package final class PeerServer: Sendable {
    private struct Connections {
        var isShutDown = false
        var open: [ObjectIdentifier: Entry] = [:]
    }

    private struct Entry: Sendable {
        let channel: any Channel
        let drain: @Sendable () -> Void
    }

    private let settings: PeeringSettings
    private let handler: any PeerHandler
    private let met: @Sendable (NodeID) -> Void
    private let logger: Logger
    private let instruments = PeerInstruments()
    private let connections = Mutex(Connections())
    /// Connections that are not authenticated yet.
    ///
    /// Many silent ones must not lock nodes out: a further one replaces the oldest.
    package let handshakes: ConnectionLimiter
    let listener: any Channel
    /// Bounds the bytes of long requests.
    let budget: MemoryLimiter
    /// Where the server listens.
    package let address: PeerAddress

    private init(
        settings: PeeringSettings,
        handler: any PeerHandler,
        met: @escaping @Sendable (NodeID) -> Void,
        listener: any Channel,
        address: PeerAddress,
        logger: Logger
    ) {
        self.listener = listener
        self.settings = settings
        self.handler = handler
        self.met = met
        self.logger = logger
        self.budget = MemoryLimiter(bytes: settings.requestBytes)
        self.handshakes = ConnectionLimiter(port: "peer", connectionsMax: settings.handshakesMax)
        self.address = address
    }

    /// Begins to listen.
    ///
    /// Requests may arrive before this returns. `met` is called with every node that connects, once it is
    /// authenticated: it is alive.
    ///
    /// - Throws: the system's error if the address cannot be bound.
    package static func start(
        _ settings: PeeringSettings,
        group: any EventLoopGroup,
        handler: any PeerHandler,
        logger: Logger,
        met: @escaping @Sendable (NodeID) -> Void = { _ in }
    ) async throws -> PeerServer {
        settings.checkInvariants()
        // The server needs the bound port, and connections need the server: those that are accepted before it exists
        // wait for it on their own loop.
        let started = group.next().makePromise(of: PeerServer.self)
        let bootstrap = ServerBootstrap(group: group).serverChannelOption(.backlog, value: 256).serverChannelOption(
            .socketOption(.so_reuseaddr),
            value: 1
        ).serverChannelInitializer { listener in
            // Without a free file descriptor every accept fails at once. This handler then pauses for a second, so that
            // the event loop does not spin.
            listener.eventLoop.makeCompletedFuture {
                try listener.pipeline.syncOperations.addHandler(AcceptBackoffHandler())
            }
        }.childChannelOption(.tcpOption(.tcp_nodelay), value: 1).childChannelOption(
            .recvAllocator,
            value: FixedSizeRecvByteBufferAllocator(capacity: 256)
        ).childChannelOption(.writeBufferWaterMark, value: .init(low: 256 << 10, high: 512 << 10))
            .childChannelInitializer { channel in
                started.futureResult.hop(to: channel.eventLoop).flatMapThrowing { try $0.accept(channel) }
            }
        let channel: any Channel
        do {
            let host = HostNames.listening(on: settings.listen.host)
            channel = try await bootstrap.bind(host: host, port: settings.listen.port).get()
        } catch {
            started.fail(error)
            throw error
        }
        let port = channel.localAddress?.port ?? settings.listen.port
        let server = PeerServer(
            settings: settings,
            handler: handler,
            met: met,
            listener: channel,
            address: PeerAddress(host: settings.listen.host, port: port),
            logger: logger
        )
        started.succeed(server)
        return server
    }

    /// Takes no more connections and requests, and closes all connections.
    ///
    /// Waits at most `within` for the replies to requests in flight.
    package func shutdown(within: Duration = .seconds(10)) async {
        let entries = self.connections.withLock { connections in
            connections.isShutDown = true
            return Array(connections.open.values)
        }
        // Closing fails only if the channel is closed already.
        try? await self.listener.close().get()
        for entry in entries { entry.drain() }
        let timer = self.listener.eventLoop.scheduleTask(in: TimeAmount(within)) {
            for entry in entries { entry.channel.close(promise: nil) }
        }
        for entry in entries { try? await entry.channel.closeFuture.get() }
        timer.cancel()
    }

    /// Closes all connections once their requests have replies, so that none outlives its secret.
    ///
    /// Nodes connect again at their next request.
    package func reauthenticate() {
        for entry in self.connections.withLock({ Array($0.open.values) }) {
            entry.drain()
            entry.channel.eventLoop.scheduleTask(in: TimeAmount(self.settings.receiveTimeout)) {
                entry.channel.close(promise: nil)
            }
        }
    }

    /// Channels of the authenticated connections.
    ///
    /// For tests.
    var channels: [any Channel] { self.connections.withLock { $0.open.values.map(\.channel) } }

    // MARK: Connections

    private func accept(_ channel: any Channel) throws {
        let mayEnter = self.connections.withLock { connections in
            !connections.isShutDown && connections.open.count < self.settings.connectionsMax
        }
        guard mayEnter, let entry = self.handshakes.admit(channel) else {
            self.refused(.tooManyConnections, channel: channel)
            return channel.close(promise: nil)
        }
        let generation = self.settings.secrets.generation
        let keys = self.settings.secrets.handshakeKeys(cluster: self.settings.cluster)
        var handshake = Handshake(
            role: .listener,
            own: self.settings.own,
            key: keys[0],
            versions: self.settings.versions
        )
        handshake.secondKey = keys.dropFirst().first
        handshake.detector = self.settings.detector
        handshake.acceptsTLS = self.settings.tls != nil
        let handler = HandshakeHandler(handshake, timeout: self.settings.handshakeTimeout) { result, channel in
            self.handshakes.release(entry)
            switch result {
            // Its secret may have been revoked during the handshake.
            case .success where generation != self.settings.secrets.generation:
                channel.close(promise: nil)
            case .success(let peer): self.serve(peer, on: channel)
            case .failure(let error): self.refused(error, channel: channel)
            }
        }
        let detector = TLSDetector(self.settings.tls, binding: handshake.binding)
        try channel.pipeline.syncOperations.addHandlers(detector, handler)
    }

    private func refused(_ error: HandshakeError, channel: any Channel) {
        // Health checks of load balancers connect and send nothing: no warning.
        // Nor is there one for a node that prefers TLS: it dials again without.
        let isProbe = error == .closed(receivedBytes: 0) || error == .tlsIsOff
        if !isProbe { self.instruments.failed() }
        self.logger.log(
            level: isProbe ? .debug : .warning,
            "peer connection refused",
            metadata: ["reason": "\(error)", "peer.address": "\(channel.remoteAddress?.description ?? "unknown")"]
        )
    }

    private func serve(_ peer: AuthenticatedPeer, on channel: any Channel) {
        let id = ObjectIdentifier(channel)
        var logger = self.logger
        logger[metadataKey: "peer"] = "\(peer.node.short)"
        let server = ServerConnection(
            peer: peer,
            handler: self.handler,
            settings: self.settings,
            budget: self.budget,
            instruments: self.instruments,
            logger: logger
        ) { _ in
            self.connections.withLock { $0.open[id] = nil }
        }
        let connection = FrameConnection(
            channel: channel,
            end: server,
            tickInterval: self.settings.pingInterval / 2,
            instruments: self.instruments,
            logger: logger
        )
        let bound = NIOLoopBound((server, connection), eventLoop: channel.eventLoop)
        let loop = channel.eventLoop
        let entry = Entry(channel: channel) {
            loop.execute { bound.value.0.drain(bound.value.1) }
        }
        do { try connection.install() } catch { return channel.close(promise: nil) }
        let isShutDown = self.connections.withLock { connections in
            connections.open[id] = entry
            return connections.isShutDown
        }
        if isShutDown { channel.close(promise: nil) }
        logger.debug("peer connected", metadata: ["protocol": "\(peer.version)"])
        self.met(peer.node)
    }
}
