package import NIOCore
import NIOHTTP1
import Platform
package import Runtime
import ServiceLifecycle
import StoreModel
import Synchronization

/// Request handler of a port.
package protocol HTTPResponder: Sendable {
    /// Answers one request; if the response is incomplete on return, the connection is reset.
    func answer(_ exchange: HTTPExchange) async
    /// The response to input that is not a request; nil closes the connection without one.
    func refusal(of error: HTTPConnectionError, from client: ClientAddress) -> HTTPResponse?
}

/// Creates the TLS handler of one new connection.
///
/// This module depends on no TLS library: programs choose one (docs/decisions/0012-tls.md).
package typealias TLSHandlerFactory = @Sendable () throws -> any ChannelHandler

/// HTTP/1 on accepted connections: one request after the other, in order.
///
/// ``HTTPListener`` accepts the connections. Why there is no framework: docs/decisions/0006-http-server.md.
package struct HTTPChannel: Sendable {
    static let tlsHandlerName = "TLS"

    let limits: HTTPLimits
    private let responder: any HTTPResponder
    private let connections: ConnectionLimiter
    private let proxies: TrustedProxies
    private let tls: TLSHandlerFactory?

    /// Without `tls` connections are not encrypted.
    package init(
        limits: HTTPLimits,
        responder: any HTTPResponder,
        connections: ConnectionLimiter,
        proxies: TrustedProxies = TrustedProxies(),
        tls: TLSHandlerFactory? = nil
    ) {
        self.proxies = proxies
        self.tls = tls
        self.limits = limits
        self.connections = connections
        self.responder = responder
    }

    /// Adds the handlers of an accepted connection, or closes it if the limiter rejects it.
    func configure(_ channel: any Channel) -> EventLoopFuture<HTTPConnection> {
        let configured = channel.eventLoop.makeCompletedFuture {
            // A connection that was reset before its accept has no address, which policies need.
            guard channel.remoteAddress != nil else { throw ChannelError.ioOnClosedChannel }
            let isProxy = self.proxies.contains(channel.remoteAddress)
            let hasProxyHeader = isProxy && self.proxies.header == .proxyProtocol
            guard let entry = self.connections.admit(channel, isProxy: isProxy) else {
                throw ChannelError.ioOnClosedChannel
            }
            try Self.setOptions(channel)
            let isCrowded = self.connections.isCrowded
            let handler = ConnectionHandler(
                limits: self.limits,
                firstByteTimeout: isCrowded ? self.limits.firstByteTimeout : self.limits.idleTimeout
            )
            let connection = HTTPConnection(
                channel: channel,
                handler: handler,
                entry: entry,
                proxies: isProxy && !hasProxyHeader ? self.proxies : nil,
                isSecure: self.tls != nil
            )
            let pipeline = channel.pipeline.syncOperations
            if hasProxyHeader {
                try pipeline.addHandler(ProxyProtocolHandler { self.admit($0, on: connection) })
            }
            // The handshake counts as part of the first head: it has the same timeout.
            if let tls = try self.tls?() {
                try pipeline.addHandler(tls, name: Self.tlsHandlerName)
                if let source = tls as? any TLSVersionSource {
                    try pipeline.addHandler(
                        TLSVersionRecorder(source) { version in
                            connection.tlsVersion.withLock { $0 = version }
                        }
                    )
                }
            }
            try pipeline.addHandlers([handler.rawHead, self.decoder(), handler])
            return connection
        }
        // The listener closes only connections that were configured.
        configured.whenFailure { _ in channel.close(promise: nil) }
        return configured
    }

    private func decoder() -> ByteToMessageHandler<HTTPRequestDecoder> {
        var decoding = NIOHTTPDecoderLimitConfiguration()
        decoding.maxHeaderFieldSize = self.limits.headerBytes
        decoding.maxHeaderListSize = self.limits.headerBytes
        decoding.maxHeaderFieldCount = self.limits.headerFields
        let decoder = HTTPRequestDecoder(leftOverBytesStrategy: .dropBytes, limitConfiguration: decoding)
        // The decoder buffers spaces before a value, and bytes after an upgrade, without counting them.
        return ByteToMessageHandler(decoder, maximumBufferSize: self.limits.headerBytes)
    }

    /// Counts a proxy's connection as that of the client in its header.
    ///
    /// - Returns: false if the limiter refuses it; it is being closed then.
    private func admit(_ header: ProxyHeader, on connection: HTTPConnection) -> Bool {
        guard case .client(let socket) = header else { return true }
        let address = ClientAddress(socket)
        self.connections.release(connection.origin.withLock { $0.entry })
        guard let entry = self.connections.admit(connection.channel, client: address.limitKey) else { return false }
        connection.origin.withLock { $0 = HTTPConnection.Origin(address: address, entry: entry) }
        return true
    }

    /// Reads on demand only, into buffers that grow to 256 KiB with the traffic.
    private static func setOptions(_ channel: any Channel) throws {
        guard let options = channel.syncOptions else { return }
        try options.setOption(.autoRead, value: false)
        try options.setOption(.maxMessagesPerRead, value: 1)
        try options.setOption(.tcpOption(.tcp_nodelay), value: 1)
        try options.setOption(
            .recvAllocator,
            value: AdaptiveRecvByteBufferAllocator(minimum: 4_096, initial: 16_384, maximum: 262_144)
        )
        // The next bytes of a response are read from the store while the socket still has this much to send.
        try options.setOption(.writeBufferWaterMark, value: .init(low: 256 << 10, high: 512 << 10))
    }

    /// Serves requests until the connection closes.
    ///
    /// Graceful shutdown closes it after the request in progress, cancellation at once.
    func serve(_ connection: HTTPConnection) async {
        let executor = EventLoopExecutor.of(connection.channel.eventLoop)
        await withTaskExecutorPreference(executor) {
            await withTaskCancellationHandler {
                await withGracefulShutdownHandler {
                    await self.answerRequests(of: connection)
                } onGracefulShutdown: {
                    connection.quiesce()
                }
            } onCancel: {
                connection.channel.close(promise: nil)
            }
        }
    }

    /// Closes the idle connections after each suspension, until it is cancelled.
    ///
    /// No write is executed on them any more, so each would cost its client an error.
    func closeConnectionsAfterSuspensions() async {
        let time = SystemTime()
        var handled = time.lastResume
        while !Task.isCancelled {
            await time.sleep(for: Suspension.backlogTime)
            guard time.lastResume != handled else { continue }
            handled = time.lastResume
            self.connections.closeIdle()
        }
    }

    private func answerRequests(of connection: HTTPConnection) async {
        while true {
            switch await connection.read(head: true) {
            case .head(let head):
                do throws(TextBudget.Exceeded) { try Self.checkText(of: head) } catch {
                    return await self.refuse(.textTooLong(error), on: connection)
                }
                let entry = connection.origin.withLock { $0.entry }
                entry.beginRequest()
                let isOpen = await self.answer(head, on: connection)
                let isReplaced = !entry.endRequest()
                guard isOpen else { return }
                guard !isReplaced else { return await connection.with { $0.closeGracefully() } }
            case .failed(let error):
                await self.refuse(error, on: connection)
                return
            case .body, .end:
                // The rest of a discarded request.
                continue
            }
        }
    }

    /// Bounds the text beyond ASCII for all ports; the parser allows none in names of headers.
    private static func checkText(of head: HTTPRequestHead) throws(TextBudget.Exceeded) {
        var budget = TextBudget(of: "the head", bytesMax: TextBudget.headBytes)
        try budget.charge(head.uri, named: "the target", upTo: TextBudget.headBytes)
        for (name, value) in head.headers { try budget.charge(value, ofField: name) }
    }

    /// - Returns: whether the connection takes another request.
    private func answer(_ head: HTTPRequestHead, on connection: HTTPConnection) async -> Bool {
        var state = ExchangeState(head)
        if self.connections.isDraining || connection.presence.wasSuspended { state.keepsAlive = false }
        await connection.with(state) { $0.beginExchange($1) }
        let exchange = HTTPExchange(head: head, state, connection: connection)
        await self.responder.answer(exchange)
        guard await connection.with({ $0.endExchange() }) else { return false }
        guard await self.drain(exchange, connection) else { return false }
        // Backpressure: a client that pipelines requests has to read their responses.
        return (try? await connection.awaitWritable()) != nil
    }

    /// Reads and discards the rest of a body: at most ``HTTPLimits/drainBytes``.
    private func drain(_ exchange: HTTPExchange, _ connection: HTTPConnection) async -> Bool {
        let body = exchange.body
        do {
            while try await body.next() != nil {}
            return true
        } catch {
            await connection.with { $0.abort() }
            return false
        }
    }

    private func refuse(_ error: HTTPConnectionError, on connection: HTTPConnection) async {
        let exchange = HTTPExchange(head: nil, ExchangeState(), connection: connection)
        if let response = self.responder.refusal(of: error, from: exchange.client) {
            await connection.with { $0.beginExchange(ExchangeState()) }
            // The connection closes even if the client does not read the response.
            _ = try? await exchange.send(response)
            await connection.with { $0.closeRejected() }
        } else if error == .idle {
            await connection.with { $0.closeIdle() }
        } else {
            await connection.with { $0.abort() }
        }
    }
}
