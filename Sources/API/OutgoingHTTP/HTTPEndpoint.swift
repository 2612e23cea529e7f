import AsyncHTTPClient
import Glibc
package import NIOCore
package import NIOHTTP1
import NIOPosix
import NIOSSL
import Platform
import Synchronization

/// A server to which async-http-client sends requests, under the rules of all outgoing HTTP.
///
/// Every wait has a timeout, and every answer a bound. No redirect is followed, no proxy is used, and nothing is
/// decompressed or retried. Unless ``reusesConnections`` is set, each request has a connection of its own, so that an
/// idle one cannot fail a write with an unknown outcome.
package struct HTTPEndpoint: Sendable {
    /// The body of a request.
    package enum Body: Sendable {
        case whole(ByteBuffer)
        /// `next` returns the parts, which have `bytes` in all, and then nil.
        case stream(bytes: UInt64, next: @Sendable () async throws -> ByteBuffer?)
    }

    private struct ClientSettings: Hashable {
        let idleTimeout: TimeAmount
        let reusesConnections: Bool
    }

    /// The longest head of a request (60 KiB), which may repeat tokens and ids of the server.
    static let headBytesMax = 60 << 10

    private static let connectTimeout = TimeAmount.seconds(5)

    /// The library sets these per client, so each combination in the code has one, for good.
    private static let clients = Mutex<[ClientSettings: HTTPClient]>([:])

    package let origin: HTTPOrigin
    /// The longest time without any byte in either direction.
    package var idleTimeout: TimeAmount = .seconds(120)
    package var reusesConnections = false
    private var tls: TLSConfiguration?

    package init(_ origin: HTTPOrigin) { self.origin = origin }

    /// The header `Host`.
    package var authority: String { self.origin.authority(isSecure: self.tls != nil) }

    /// Selects HTTPS, verified by the CA certificates in a PEM text, or by those of the system.
    ///
    /// - Throws: if the text has no certificate.
    package mutating func useTLS(trusting caCertificates: [UInt8]?) throws {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.minimumTLSVersion = .tlsv12
        if let caCertificates {
            guard !caCertificates.isEmpty else { throw NIOSSLError.failedToLoadCertificate }
            tls.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(caCertificates))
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
        var (head, body) = try await self.open(method, target, headers: headers, body: body)
        return try await receive(head, &body)
    }

    /// Sends a request, and returns when the head of its response has arrived.
    ///
    /// Dropping the body before its end closes the connection.
    ///
    /// - Throws: ``HTTPFailure``, also after `deadline`; or the error of `body`.
    package func open(
        _ method: HTTPMethod,
        _ target: String,
        headers: HTTPHeaders,
        body: Body? = nil,
        deadline: NIODeadline = .distantFuture
    ) async throws -> (head: HTTPResponseHead, body: HTTPResponseBody) {
        var request = HTTPClientRequest(url: try self.url(of: target, headers: headers))
        request.method = method
        request.headers = headers
        request.tlsConfiguration = self.tls
        let unsentBytes = Atomic<Int64>(0)
        switch body {
        case nil: break
        case .whole(let buffer)?: request.body = .bytes(buffer)
        case .stream(let bytes, let next)?:
            unsentBytes.store(Int64(bytes), ordering: .relaxed)
            let parts = AsyncThrowingStream<ByteBuffer, any Error> {
                let part = try await next()
                unsentBytes.subtract(Int64(part?.readableBytes ?? 0), ordering: .releasing)
                return part
            }
            request.body = .stream(parts, length: .known(Int64(bytes)))
        }
        try await self.checkName()
        do {
            let response = try await self.client.execute(request, deadline: deadline)
            guard response.status.code >= 300 || unsentBytes.load(ordering: .acquiring) <= 0 else {
                throw HTTPFailure.broken("the server reported a success before it had the content")
            }
            let body = HTTPResponseBody(origin: self.origin, parts: response.body.makeAsyncIterator())
            let head = HTTPResponseHead(version: response.version, status: response.status, headers: response.headers)
            return (head, body)
        } catch { throw self.failure(after: error) }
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

    /// Posts a body, and returns the status; the rest of the response cannot change the result.
    ///
    /// - Throws: ``HTTPFailure`` if no status has arrived within `timeout`.
    package func post(
        _ body: ByteBuffer,
        to target: String,
        headers: HTTPHeaders,
        within timeout: TimeAmount
    ) async throws -> UInt {
        let reader = StatusReader()
        try await self.checkName()
        do {
            let request = try HTTPClient.Request(
                url: self.url(of: target, headers: headers),
                method: .POST,
                headers: headers,
                body: .byteBuffer(body),
                tlsConfiguration: self.tls
            )
            try await self.client.execute(request: request, delegate: reader, deadline: .now() + timeout).get()
        } catch {
            if reader.status == 0 { throw self.failure(after: error) }
        }
        return reader.status
    }

    /// Keeps a name that hangs out of the library's queue of look-ups, in which it would delay all other names.
    private func checkName() async throws {
        guard HostNames.shared.hasTrouble(self.origin.host) else { return }
        let lookUp = HostNames.shared.resolve(self.origin.host, on: MultiThreadedEventLoopGroup.singleton.any())
        guard try await lookUp.orEmpty(after: Self.connectTimeout).get().isEmpty else { return }
        throw HTTPFailure.notConnected(self.origin, "the host name is unknown, or the name server does not answer")
    }

    /// Words an error of the library; after a timeout it has the name examined, for ``checkName()``.
    private func failure(after error: any Error) -> any Error {
        let isTimeout = [.connectTimeout, .deadlineExceeded].contains(error as? HTTPClientError)
        if isTimeout, (try? SocketAddress(ipAddress: self.origin.host, port: 0)) == nil {
            _ = HostNames.shared.resolve(self.origin.host, on: MultiThreadedEventLoopGroup.singleton.any())
        }
        return self.origin.failure(of: error) ?? error
    }

    /// - Throws: if the head of the request exceeds ``headBytesMax``.
    private func url(of target: String, headers: HTTPHeaders) throws(HTTPFailure) -> String {
        let bytes = headers.reduce(target.utf8.count) {
            $0 + $1.name.utf8.count + $1.value.utf8.count + 4
        }
        guard bytes <= Self.headBytesMax else {
            throw .broken("the head of the request has more than \(Self.headBytesMax) bytes")
        }
        precondition(target.utf8.first == UInt8(ascii: "/"), "A target cannot change the host.")
        return (self.tls == nil ? "http://" : "https://") + self.origin.description + target
    }

    private var client: HTTPClient {
        Self.clients.withLock { clients in
            let key = ClientSettings(idleTimeout: self.idleTimeout, reusesConnections: self.reusesConnections)
            if let client = clients[key] { return client }
            var settings = HTTPClient.Configuration(redirectConfiguration: .disallow)
            settings.timeout = .init(connect: Self.connectTimeout, read: self.idleTimeout, write: self.idleTimeout)
            settings.httpVersion = .http1Only
            settings.maximumUsesPerConnection = self.reusesConnections ? nil : 1
            // Servers close idle connections after five seconds or more.
            settings.connectionPool.idleTimeout = .seconds(3)
            settings.connectionPool.retryConnectionEstablishment = false
            settings.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 1_024
            settings.http1_1ConnectionDebugInitializer = { channel in
                do { try ResponseGuard.install(in: channel, idleTimeout: key.idleTimeout) } catch {
                    channel.close(promise: nil)
                    return channel.eventLoop.makeFailedFuture(error)
                }
                // One read of up to 256 KiB costs less than the library's four reads of 64 KiB.
                let buffers = AdaptiveRecvByteBufferAllocator(minimum: 2_048, initial: 2_048, maximum: 256 << 10)
                return channel.setOption(.recvAllocator, value: buffers).flatMap {
                    channel.setOption(.maxMessagesPerRead, value: 1)
                }
            }
            let client = HTTPClient(configuration: settings)
            clients[key] = client
            return client
        }
    }
}

/// Keeps the status of a response, and skips a short body so that the connection can be reused.
private final class StatusReader: HTTPClientResponseDelegate {
    private static let bodyBytesMax = 64 << 10

    private let code = Atomic<UInt>(0)
    private let bodyBytes = Atomic(0)

    /// 0 until the head has arrived.
    var status: UInt { self.code.load(ordering: .acquiring) }

    func didReceiveHead(task: HTTPClient.Task<Void>, _ head: HTTPResponseHead) -> EventLoopFuture<Void> {
        self.code.store(head.status.code, ordering: .releasing)
        return task.eventLoop.makeSucceededVoidFuture()
    }

    func didReceiveBodyPart(task: HTTPClient.Task<Void>, _ buffer: ByteBuffer) -> EventLoopFuture<Void> {
        guard self.bodyBytes.add(buffer.readableBytes, ordering: .relaxed).newValue <= Self.bodyBytesMax else {
            return task.eventLoop.makeFailedFuture(HTTPFailure.tooLong(limit: Self.bodyBytesMax))
        }
        return task.eventLoop.makeSucceededVoidFuture()
    }

    func didFinishRequest(task: HTTPClient.Task<Void>) {}
}

extension HTTPOrigin {
    /// Describes an error without the libraries' names of types; nil if it is not theirs.
    fileprivate func failure(of error: any Error) -> HTTPFailure? {
        switch error {
        case let error as NIOConnectionError:
            let cause = error.connectionErrors.first?.error as? IOError
            return .notConnected(self, cause?.plainText ?? "the host name is unknown")
        case let error as IOError:
            return error.errnoCode == ECONNREFUSED ? .notConnected(self, error.plainText) : .broken(error.plainText)
        case let error as HTTPClientError:
            return switch error {
            case .connectTimeout, .tlsHandshakeTimeout, .getConnectionFromPoolTimeout:
                .notConnected(self, "timed out connecting")
            case .readTimeout, .writeTimeout, .deadlineExceeded:
                .broken("timed out waiting for the server")
            case .remoteConnectionClosed: .closedEarly
            default: .broken(error.shortDescription)
            }
        case ChannelError.ioOnClosedChannel, ChannelError.alreadyClosed, ChannelError.eof:
            return .closedEarly
        case NIOSSLError.handshakeFailed, is NIOSSLExtraError: return .untrusted(self)
        case is HTTPParserError, NIOSSLError.uncleanShutdown:
            return .broken("the response is incomplete, or it is not HTTP")
        default: return nil
        }
    }
}

extension IOError {
    fileprivate var plainText: String {
        self.errnoCode == ECONNREFUSED
            ? "connection refused (is the server running?)" : unsafe String(cString: strerror(self.errnoCode))
    }
}

/// The body of a response, read part by part.
package struct HTTPResponseBody {
    /// The default bound of a body that is read as a whole, in bytes.
    package static let textBytesMax = 4 << 20

    fileprivate let origin: HTTPOrigin
    fileprivate var parts: HTTPClientResponse.Body.AsyncIterator

    /// The next part; nil at the end.
    ///
    /// Throws if the body ends early.
    package mutating func next() async throws -> ByteBuffer? {
        do { return try await self.parts.next(isolation: #isolation) } catch {
            if let refusal = error as? ResponseGuard.EarlyRefusal { return refusal.body }
            throw self.origin.failure(of: error) ?? error
        }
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
