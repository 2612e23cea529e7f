import Glibc
package import NIOCore
package import NIOHTTP1
import NIOPosix

/// HTTP/1.1 client: one connection per request.
///
/// Bodies are streamed in both directions with back-pressure, and never buffered completely.
package struct HTTPClient: Sendable {
    package let origin: HTTPOrigin
    /// Timeout without any byte in either direction.
    package var idleTimeout: TimeAmount = .seconds(120)
    /// Creates the TLS handler of a connection; nil for plain HTTP.
    package var tls: (@Sendable () throws -> any ChannelHandler)?

    package init(_ origin: HTTPOrigin) { self.origin = origin }

    /// Sends a request and passes the response to `receive`.
    ///
    /// `head` has the method, the target and the headers except `Host` and `Connection`; `body` is
    /// called for the next part until it returns nil.
    package func send<Result: Sendable>(
        _ head: HTTPRequestHead,
        body: () async throws -> ByteBuffer? = { nil },
        receive: (HTTPResponseHead, inout HTTPResponseBody) async throws -> Result
    ) async throws -> Result {
        var head = head
        head.headers.replaceOrAdd(name: "Host", value: self.origin.description)
        head.headers.replaceOrAdd(name: "Connection", value: "close")
        let channel = try await self.connect()
        return try await channel.executeThenClose { inbound, outbound in
            var refused: (any Error)?
            do {
                try await outbound.write(.head(head))
                while let part = try await body() {
                    try await outbound.write(.body(.byteBuffer(part)))
                }
                try await outbound.write(.end(nil))
            } catch let error where error is ChannelError || error is IOError {
                // A server that rejects a body responds and closes: the response has the reason.
                refused = error
            }
            var answer = HTTPResponseBody(inbound.makeAsyncIterator())
            do {
                let head = try await answer.head()
                return try await receive(head, &answer)
            } catch let error as HTTPClientError {
                throw refused.map { HTTPClientError.broken("\($0)") } ?? error
            }
        }
    }

    private typealias Connection = NIOAsyncChannel<HTTPClientResponsePart, HTTPClientRequestPart>

    /// Why a connection has failed, without the library's names of types.
    private static func reason(_ error: any Error) -> String {
        switch error {
        case let error as NIOConnectionError:
            error.connectionErrors.first.map { Self.reason($0.error) } ?? "the host name is unknown"
        case let error as IOError:
            error.errnoCode == ECONNREFUSED
                ? "connection refused (is the server running?)"
                : unsafe String(cString: strerror(error.errnoCode))
        case ChannelError.connectTimeout: "timed out connecting"
        default: "\(error)"
        }
    }

    private func connect() async throws -> Connection {
        let idleTimeout = self.idleTimeout
        let tls = self.tls
        do {
            return try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .connectTimeout(.seconds(5))
                .channelOption(.tcpOption(.tcp_nodelay), value: 1)
                .connect(host: self.origin.host, port: self.origin.port) { channel in
                    channel.eventLoop.makeCompletedFuture {
                        let pipeline = channel.pipeline.syncOperations
                        if let tls { try pipeline.addHandler(try tls()) }
                        try pipeline.addHandler(IdleStateHandler(allTimeout: idleTimeout))
                        try pipeline.addHTTPClientHandlers()
                        try pipeline.addHandler(IdleHandler())
                        return try Connection(wrappingChannelSynchronously: channel)
                    }
                }
        } catch {
            throw HTTPClientError.notConnected(self.origin, Self.reason(error))
        }
    }
}

/// Closes an idle connection.
private final class IdleHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart
    typealias InboundOut = HTTPClientResponsePart

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is IdleStateHandler.IdleStateEvent {
            context.fireErrorCaught(HTTPClientError.broken("timed out waiting for the server"))
            context.close(promise: nil)
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }
}

/// The body of a response, read part by part.
package struct HTTPResponseBody {
    private var parts: NIOAsyncChannelInboundStream<HTTPClientResponsePart>.AsyncIterator
    private var hasEnded = false

    init(_ parts: NIOAsyncChannelInboundStream<HTTPClientResponsePart>.AsyncIterator) {
        self.parts = parts
    }

    mutating func head() async throws -> HTTPResponseHead {
        guard case .head(let head) = try await self.parts.next(isolation: #isolation) else {
            throw HTTPClientError.broken("the server closed the connection without a response")
        }
        return head
    }

    /// The next part; nil at the end.
    ///
    /// Throws if the body ends early.
    package mutating func next() async throws -> ByteBuffer? {
        if self.hasEnded { return nil }
        switch try await self.parts.next(isolation: #isolation) {
        case .body(let part): return part
        case .end:
            self.hasEnded = true
            return nil
        case .head, nil: throw HTTPClientError.broken("the response is incomplete")
        }
    }

    /// The whole body as text, at most `limit` bytes.
    package mutating func text(limit: Int = 4 << 20) async throws -> String {
        var whole = ByteBuffer()
        while let part = try await self.next() {
            guard whole.readableBytes + part.readableBytes <= limit else {
                throw HTTPClientError.tooLong(limit: limit)
            }
            whole.writeImmutableBuffer(part)
        }
        return String(buffer: whole)
    }
}

extension HTTPClient {
    /// Fetches a small document.
    package func get(
        _ target: String,
        headers: HTTPHeaders = [:]
    ) async throws -> (status: Int, text: String) {
        try await self.send(
            HTTPRequestHead(version: .http1_1, method: .GET, uri: target, headers: headers)
        ) { head, body in
            (status: Int(head.status.code), text: try await body.text())
        }
    }
}
