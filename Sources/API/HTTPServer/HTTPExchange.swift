package import NIOCore
package import NIOHTTP1
import Synchronization

/// One request and its response.
///
/// A response is either sent at once (``send(_:)``), or begun, continued and ended. One that cannot be ended is aborted
/// by ``reset()``, so that no client takes a partial response for complete.
package final class HTTPExchange: Sendable {
    /// Nil if the client's bytes were not a request.
    package let head: HTTPRequestHead?
    /// See ``NIOHTTP1/HTTPRequestHead/hasUnclearLength``.
    package let hasUnclearLength: Bool
    /// The other end of the connection, or the client that a trusted proxy has named.
    package let client: ClientAddress
    private let isHead: Bool
    private let connection: HTTPConnection
    /// Set only for an exchange that was forwarded.
    private let fixedHeaders: ResponseHeaders?

    /// Whether the connection is encrypted (TLS), and no proxy says that it has got the request in plain text.
    ///
    /// `X-Forwarded-Proto` can only make this false, so it counts from any sender.
    package var isSecure: Bool {
        self.connection.isSecure
            && self.head?.headers[canonicalForm: "x-forwarded-proto"].contains { $0.lowercased() == "http" } != true
    }

    /// "1.2" or "1.3"; nil without TLS.
    package var tlsVersion: String? { self.connection.tlsVersion.withLock { $0 } }

    /// The scheme of URLs that refer the client to this server.
    package var scheme: String { self.connection.isSecure ? "https" : "http" }

    init(head: HTTPRequestHead?, _ state: ExchangeState, connection: HTTPConnection) {
        self.client =
            head.flatMap { connection.proxies?.client(in: $0.headers) } ?? connection.origin.withLock { $0.address }
        self.head = head
        self.hasUnclearLength = state.hasUnclearLength
        self.isHead = state.isHead
        self.fixedHeaders = nil
        self.connection = connection
    }

    private init(_ other: HTTPExchange, head: HTTPRequestHead, fixedHeaders: ResponseHeaders) {
        self.head = head
        self.fixedHeaders = fixedHeaders
        self.client = other.client
        self.connection = other.connection
        self.hasUnclearLength = other.hasUnclearLength
        self.isHead = other.isHead
    }

    /// The same exchange with another head, for a responder that passes it to another one.
    ///
    /// Every response gets `fixedHeaders` in the place of its own fields of those names.
    ///
    /// - Precondition: `head` has the method and the framing of the original one.
    package func forwarded(as head: HTTPRequestHead, fixedHeaders: ResponseHeaders) -> HTTPExchange {
        HTTPExchange(self, head: head, fixedHeaders: fixedHeaders)
    }

    /// The body as it arrives, unchecked.
    ///
    /// The first call of `next()` sends `100 Continue` if the client waits for it.
    package var body: HTTPRequestBody { HTTPRequestBody(connection: self.connection) }

    /// Returns when the client has closed the connection or half-closed it, or on cancellation.
    ///
    /// One caller at a time.
    package func awaitClientClose() async {
        let (ends, end) = AsyncStream.makeStream(of: Void.self)
        await self.connection.with { handler in handler.whenClosed { end.finish() } }
        for await _ in ends {}
    }

    /// Sends a complete response.
    ///
    /// - Returns: the bytes of body that were written.
    /// - Throws: the error of the body, or ``HTTPConnectionError``; the connection has been reset.
    @discardableResult
    package func send(_ response: HTTPResponse) async throws -> UInt64 {
        var response = response
        if let fixedHeaders { response.headers.replaceOrAdd(contentsOf: fixedHeaders) }
        switch response.body {
        case .stream(let length, let stream) where !self.isHead && length > 0:
            await self.connection.with(response) { $0.beginResponse($1) }
            try await self.copy(stream, length: length)
            await self.end()
            return length
        case .bytes(let buffer) where !self.isHead:
            await self.connection.with((response, buffer)) { handler, whole in
                handler.beginResponse(whole.0)
                handler.write(whole.1)
                handler.endResponse()
            }
            // The caller's limits count the response until the socket has taken most of it.
            if buffer.readableBytes > 64 << 10 { try await self.connection.awaitWritable() }
            return UInt64(buffer.readableBytes)
        default:
            await self.connection.with(response) { handler, response in
                handler.beginResponse(response)
                handler.endResponse()
            }
            return 0
        }
    }

    /// Writes status and headers.
    ///
    /// Without a `Content-Length` the body is chunked.
    package func begin(_ status: HTTPResponseStatus, _ headers: ResponseHeaders, flush: Bool = true) async {
        var headers = headers
        if let fixedHeaders { headers.replaceOrAdd(contentsOf: fixedHeaders) }
        await self.connection.with { [headers] handler in
            handler.beginResponse(status, headers, length: nil)
            if flush { handler.flush() }
        }
    }

    /// Writes a part of the body, and returns when the socket takes more.
    ///
    /// - Throws: ``HTTPConnectionError``.
    package func write(_ buffer: ByteBuffer) async throws {
        await self.connection.with(buffer) { handler, buffer in
            handler.write(buffer)
            handler.flush()
        }
        try await self.connection.awaitWritable()
    }

    /// Ends a response that was begun.
    package func end() async { await self.connection.with { $0.endResponse() } }

    /// Aborts a response: the connection is reset.
    package func reset() async { await self.connection.with { $0.reset() } }

    private func copy(_ stream: any ResponseStream, length: UInt64) async throws {
        do {
            var sent: UInt64 = 0
            while let buffer = try await stream.next() {
                sent += UInt64(buffer.readableBytes)
                guard sent <= length else { throw WrongLength(announced: length) }
                try await self.write(buffer)
            }
            guard sent == length else { throw WrongLength(announced: length) }
        } catch {
            await self.reset()
            throw error
        }
    }
}

extension ConnectionHandler {
    /// Writes the head of a response whose length is known.
    fileprivate func beginResponse(_ response: HTTPResponse) {
        let length: UInt64 =
            switch response.body {
            case .none: 0
            case .bytes(let buffer): UInt64(buffer.readableBytes)
            case .stream(let length, _): length
            }
        self.beginResponse(response.status, response.headers, length: length)
    }
}

/// A response body does not have the announced length.
struct WrongLength: Error {
    let announced: UInt64
}

/// The raw body of one request.
package struct HTTPRequestBody: Sendable {
    let connection: HTTPConnection

    /// The next bytes, never empty; nil at the end.
    ///
    /// Nothing is read from the client between calls, except for one buffer: back-pressure.
    ///
    /// - Throws: ``HTTPConnectionError`` if the body does not arrive completely.
    package func next() async throws -> ByteBuffer? {
        while true {
            if await self.connection.with({ $0.state.exchange.requestEnded }) { return nil }
            switch await self.connection.read(head: false) {
            case .body(let buffer) where buffer.readableBytes == 0: continue
            case .body(let buffer): return buffer
            case .end: return nil
            case .failed(let error): throw error
            case .head: throw HTTPConnectionError.malformed("a head within a body")
            }
        }
    }

    /// Whether the client may have given up the request: see ``ClientPresence/isInDoubt``.
    package func isAbandoned() -> Bool { self.connection.presence.isInDoubt }
}
