import AsyncHTTPClient
import Glibc
package import NIOCore
package import NIOHTTP1
import NIOPosix
import NIOSSL
import Synchronization

/// A server to which async-http-client sends requests, under the rules of all outgoing HTTP.
///
/// Every wait has a timeout, and every answer a bound. No redirect is followed, no proxy is used,
/// and nothing is decompressed or retried. Each request has a connection of its own, so
/// ``HTTPFailure/notConnected(_:_:)`` proves that nothing was sent.
package struct HTTPEndpoint: Sendable {
    /// The body of a request.
    package enum Body: Sendable {
        case whole(ByteBuffer)
        /// `next` returns the parts, which have `bytes` in all, and then nil.
        case stream(bytes: UInt64, next: @Sendable () async throws -> ByteBuffer?)
    }

    /// The library sets timeouts per client, so each timeout in the code has one, for good.
    private static let clients = Mutex<[TimeAmount: HTTPClient]>([:])

    package let origin: HTTPOrigin
    /// The longest time without any byte in either direction.
    package var idleTimeout: TimeAmount = .seconds(120)
    private var tls: TLSConfiguration?

    package init(_ origin: HTTPOrigin) { self.origin = origin }

    /// Selects HTTPS, verified by the authorities in a PEM text, or by those of the system.
    ///
    /// - Throws: if the text has no certificate.
    package mutating func useTLS(trusting authorities: [UInt8]?) throws {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.minimumTLSVersion = .tlsv12
        if let authorities {
            guard !authorities.isEmpty else { throw NIOSSLError.failedToLoadCertificate }
            tls.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(authorities))
        }
        self.tls = tls
    }

    /// Sends a request and passes the response to `receive`; `target` is percent-encoded.
    ///
    /// - Throws: ``HTTPFailure``, or the error of `body` or `receive`.
    package func send<Result>(
        _ method: HTTPMethod,
        _ target: String,
        headers: HTTPHeaders = [:],
        body: Body? = nil,
        receive: (HTTPResponseHead, inout HTTPResponseBody) async throws -> Result
    ) async throws -> Result {
        precondition(target.utf8.first == UInt8(ascii: "/"), "A target cannot change the host.")
        let scheme = self.tls == nil ? "http" : "https"
        var request = HTTPClientRequest(url: "\(scheme)://\(self.origin)\(target)")
        request.method = method
        request.headers = headers
        request.tlsConfiguration = self.tls
        request.body = body.map { body in
            switch body {
            case .whole(let buffer): .bytes(buffer)
            case .stream(let bytes, let next):
                .stream(AsyncThrowingStream(unfolding: next), length: .known(Int64(bytes)))
            }
        }
        do {
            let response = try await self.client.execute(request, deadline: .distantFuture)
            var body = HTTPResponseBody(parts: response.body.makeAsyncIterator())
            let head = HTTPResponseHead(
                version: response.version,
                status: response.status,
                headers: response.headers
            )
            return try await receive(head, &body)
        } catch { throw self.failure(of: error) ?? error }
    }

    /// Sends a request whose response is a text of at most `bytesMax`.
    package func fetch(
        _ target: String,
        method: HTTPMethod = .GET,
        headers: HTTPHeaders = [:],
        body: String? = nil,
        bytesMax: Int = HTTPResponseBody.textBytesMax
    ) async throws -> (status: Int, text: String) {
        let body = body.map { Body.whole(ByteBuffer(string: $0)) }
        return try await self.send(method, target, headers: headers, body: body) { head, body in
            (status: Int(head.status.code), text: try await body.text(limit: bytesMax))
        }
    }

    private var client: HTTPClient {
        Self.clients.withLock { clients in
            if let client = clients[self.idleTimeout] { return client }
            var settings = HTTPClient.Configuration(redirectConfiguration: .disallow)
            settings.timeout = .init(
                connect: .seconds(5),
                read: self.idleTimeout,
                write: self.idleTimeout
            )
            settings.httpVersion = .http1Only
            settings.maximumUsesPerConnection = 1
            settings.connectionPool.retryConnectionEstablishment = false
            settings.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 1_024
            let client = HTTPClient(configuration: settings)
            clients[self.idleTimeout] = client
            return client
        }
    }

    /// Describes an error without the libraries' names of types; nil if it is not theirs.
    private func failure(of error: any Error) -> HTTPFailure? {
        switch error {
        case let error as NIOConnectionError:
            let cause = error.connectionErrors.first?.error as? IOError
            return .notConnected(self.origin, cause?.plainText ?? "the host name is unknown")
        case let error as IOError:
            return error.errnoCode == ECONNREFUSED
                ? .notConnected(self.origin, error.plainText) : .broken(error.plainText)
        case let error as HTTPClientError:
            return switch error {
            case .connectTimeout, .tlsHandshakeTimeout, .getConnectionFromPoolTimeout:
                .notConnected(self.origin, "timed out connecting")
            case .readTimeout, .writeTimeout: .broken("timed out waiting for the server")
            case .remoteConnectionClosed: .broken("the server closed the connection early")
            default: .broken(error.shortDescription)
            }
        case NIOSSLError.handshakeFailed, is NIOSSLExtraError: return .untrusted(self.origin)
        case is HTTPParserError, NIOSSLError.uncleanShutdown:
            return .broken("the response is incomplete, or it is not HTTP")
        default: return nil
        }
    }
}

extension IOError {
    fileprivate var plainText: String {
        self.errnoCode == ECONNREFUSED
            ? "connection refused (is the server running?)"
            : unsafe String(cString: strerror(self.errnoCode))
    }
}

/// The body of a response, read part by part.
package struct HTTPResponseBody {
    /// The default bound of a body that is read as a whole, in bytes.
    package static let textBytesMax = 4 << 20

    fileprivate var parts: HTTPClientResponse.Body.AsyncIterator

    /// The next part; nil at the end.
    ///
    /// Throws if the body ends early.
    package mutating func next() async throws -> ByteBuffer? {
        try await self.parts.next(isolation: #isolation)
    }

    /// The whole body as text, at most `limit` bytes.
    package mutating func text(limit: Int = Self.textBytesMax) async throws -> String {
        var whole = ByteBuffer()
        while let part = try await self.next() {
            guard whole.readableBytes + part.readableBytes <= limit else {
                throw HTTPFailure.tooLong(limit: limit)
            }
            whole.writeImmutableBuffer(part)
        }
        return String(buffer: whole)
    }
}
