import Cryptography
import Logging
import NIOCore
import NIOPosix
import Platform
import Runtime
import StoreModel
import Synchronization
import Wire

/// Opens connections to other nodes, authenticates them, and logs how the nodes fare.
final class PeerDialer: Sendable {
    let settings: PeeringSettings
    /// Bounds the bytes of long replies that are being received.
    let budget: MemoryLimiter
    let instruments = PeerInstruments()
    let logger: Logger
    /// ``PeeringSettings/slowRequest``.
    private let slowRequest: TimeAmount
    private let availability = Mutex(PeerAvailability())
    private let failures = Mutex(DialFailures())
    /// Whether the last handshake has ended with the refusal of all own secrets.
    private let wasRefused = Atomic(false)

    init(settings: PeeringSettings, logger: Logger) {
        settings.checkInvariants()
        self.settings = settings
        self.budget = MemoryLimiter(bytes: settings.replyBytes)
        self.slowRequest = TimeAmount(settings.slowRequest)
        self.logger = logger
    }

    /// Connects, and has both ends prove themselves.
    ///
    /// `expected` is the node that must answer, if it is known. `accept` is called on the loop with the node that
    /// answered, before its first frame is read; it adds the next handler to the pipeline or closes the channel.
    ///
    /// - Returns: the node; fails with what went wrong, the connection closed.
    func dial(
        _ address: PeerAddress,
        on loop: any EventLoop,
        expected: NodeID?,
        accept: @escaping @Sendable (AuthenticatedPeer, any Channel) throws -> Void
    ) -> EventLoopFuture<NodeID> {
        let keys = self.settings.secrets.handshakeKeys(cluster: self.settings.cluster)
        return self.dial(address, on: loop, keys: keys[...], expected: expected, accept: accept)
    }

    /// Whether other nodes refuse this node's secret, and none accepts it.
    var isSecretRefused: Bool {
        self.wasRefused.load(ordering: .relaxed) && self.availability.withLock { $0.count == 0 }
    }

    /// Dials with the first key, and with the others if that is refused.
    ///
    /// `isFallback` dials without TLS, after the other end has refused it.
    private func dial(
        _ address: PeerAddress,
        on loop: any EventLoop,
        keys: ArraySlice<AuthenticationKey>,
        isFallback: Bool = false,
        expected: NodeID?,
        accept: @escaping @Sendable (AuthenticatedPeer, any Channel) throws -> Void
    ) -> EventLoopFuture<NodeID> {
        let dialed = loop.makePromise(of: NodeID.self)
        let resolver = PeerResolver(address, names: .shared, on: loop)
        ClientBootstrap(group: loop).connectTimeout(TimeAmount(self.settings.connectTimeout)).channelOption(
            .tcpOption(.tcp_nodelay),
            value: 1
        ).channelOption(.writeBufferWaterMark, value: .init(low: 256 << 10, high: 512 << 10)).channelOption(
            .recvAllocator,
            value: FixedSizeRecvByteBufferAllocator(capacity: 256)
        ).channelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                let handshake = self.handshake(keys[keys.startIndex], isFallback: isFallback)
                if let tls = self.settings.tls, !isFallback {
                    try channel.pipeline.syncOperations.addHandler(
                        tls.handler(of: .dialer, filling: handshake.binding),
                        name: PeerTLS.handlerName
                    )
                }
                let handler = HandshakeHandler(handshake, timeout: self.settings.handshakeTimeout) { result, channel in
                    do {
                        let peer = try result.get()
                        if let expected, peer.node != expected {
                            throw HandshakeError.unexpectedNode(peer.node)
                        }
                        try accept(peer, channel)
                        self.failures.withLock { $0.reset(address, expected: expected) }
                        self.wasRefused.store(false, ordering: .relaxed)
                        dialed.succeed(peer.node)
                    } catch HandshakeError.secretRefused where keys.count > 1 {
                        self.dial(
                            address,
                            on: loop,
                            keys: keys.dropFirst(),
                            isFallback: isFallback,
                            expected: expected,
                            accept: accept
                        ).cascade(to: dialed)
                    } catch HandshakeError.tlsRefused where self.settings.tls?.isRequired() == false {
                        self.dial(address, on: loop, keys: keys, isFallback: true, expected: expected, accept: accept)
                            .cascade(to: dialed)
                    } catch {
                        self.failed(address, expected: expected, error: error)
                        dialed.fail(error)
                        channel.close(promise: nil)
                    }
                }
                try channel.pipeline.syncOperations.addHandler(handler)
            }
        }.resolver(resolver).connect(host: address.host, port: address.port).whenFailure { error in
            if expected == nil { self.reportSilence(of: address, error: error) }
            dialed.fail(error)
        }
        return dialed.futureResult
    }

    private func handshake(_ key: AuthenticationKey, isFallback: Bool) -> Handshake {
        var handshake = Handshake(
            role: .dialer,
            own: self.settings.own,
            key: key,
            nonce: Handshake.freshNonce(isFallback: isFallback),
            versions: self.settings.versions
        )
        handshake.detector = self.settings.detector
        return handshake
    }

    /// Logs why an address, such as that of a seed, accepts no connection.
    private func reportSilence(of address: PeerAddress, error: any Error) {
        let attempts = (error as? NIOConnectionError)?.connectionErrors
        let cause = attempts?.first?.error ?? error
        let reason =
            if attempts?.isEmpty == true {
                "the name does not resolve"
            } else if cause is IOError {
                "\(cause)"
            } else {
                "no answer from the host, or from the name server"
            }
        let times = self.failures.withLock { $0.count(address, nil, reason) }
        self.logger.log(
            level: DialFailures.isLogged(times) ? .info : .debug,
            "no node answers at an address",
            metadata: ["peer.address": "\(address)", "reason": "\(reason)", "times": "\(times)"]
        )
    }

    private func failed(_ address: PeerAddress, expected: NodeID?, error: any Error) {
        self.instruments.failed()
        if error as? HandshakeError == .secretRefused {
            self.wasRefused.store(true, ordering: .relaxed)
        }
        let reason = "\(error)"
        let times = self.failures.withLock { $0.count(address, expected, reason) }
        // Such a peer is dialed again and again; `peer_errors_total` counts each time.
        self.logger.log(
            level: DialFailures.isLogged(times) ? .warning : .debug,
            "peer handshake failed",
            metadata: ["peer.address": "\(address)", "reason": "\(reason)", "times": "\(times)"]
        )
    }
}

// MARK: - Reports of the links

extension PeerDialer {
    func connected(_ peer: AuthenticatedPeer) {
        self.instruments.opened(isEncrypted: peer.isEncrypted)
        let isNews = self.availability.withLock { availability in
            defer { self.instruments.connected(availability.count) }
            return availability.connected(peer.node)
        }
        guard isNews else { return }
        self.logger.info(
            "peer up",
            metadata: ["peer": "\(peer.node.short)", "protocol": "\(peer.version)", "tls": "\(peer.isEncrypted)"]
        )
    }

    func disconnected(_ node: NodeID, because reason: String, isExpected: Bool) {
        let isNews = self.availability.withLock { availability in
            defer { self.instruments.connected(availability.count) }
            return availability.disconnected(node)
        }
        guard isNews else { return }
        self.logger.log(
            level: isExpected ? .debug : .info,
            "peer down",
            metadata: ["peer": "\(node.short)", "reason": "\(reason)"]
        )
    }

    /// An attempt to connect has failed, for whatever reason.
    func notConnected(_ node: NodeID, because reason: String) {
        let isNews = self.availability.withLock { $0.notConnected(node) }
        self.logger.log(
            level: isNews ? .info : .debug,
            "peer unreachable",
            metadata: ["peer": "\(node.short)", "reason": "\(reason)"]
        )
    }

    func ended(_ call: PendingCall, to node: NodeID, _ result: CallResult) {
        let elapsed = NIODeadline.now() - call.begin
        switch result {
        case .success:
            self.instruments.replied(after: elapsed)
            guard elapsed > self.slowRequest else { return }
            self.logger.debug("slow peer request", metadata: Self.metadata(call, node: node, elapsed: elapsed))
        // The caller no longer needs the reply, often because other replicas were faster.
        case .failure(.cancelled): break
        case .failure(let error):
            self.logger.debug(
                "peer request failed",
                metadata: Self.metadata(call, node: node, elapsed: elapsed).merging(["error": "\(error)"]) { $1 }
            )
        }
    }

    private static func metadata(_ call: PendingCall, node: NodeID, elapsed: TimeAmount) -> Logger.Metadata {
        let kind = MessageKind(rawValue: call.request.kind).map { "\($0)" }
        var metadata: Logger.Metadata = [
            "peer": "\(node.short)",
            "message.kind": "\(kind ?? String(call.request.kind))",
            "duration_ms": "\(elapsed.nanoseconds / 1_000_000)",
        ]
        // On an event loop there is no task whose context the log could add.
        if let context = call.context { metadata["request_id"] = .stringConvertible(context) }
        return metadata
    }
}
