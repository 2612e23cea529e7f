import NIOCore
import NIOHTTP1
import NodeSettings
import OutgoingHTTP
import S3Gateway
import S3Protocol

/// Sends the requests of imports to another store, over a pool of connections.
struct RemoteConnection: RemoteTransport {
    /// The longest time for the head of a response, and without a byte of its body.
    private static let timeout = TimeAmount.seconds(60)

    // The class is unchecked because `RemoteResponse.next` has one caller at a time.
    private final class Body: @unchecked Sendable {
        var parts: HTTPResponseBody

        init(_ parts: HTTPResponseBody) { self.parts = parts }
    }

    private var endpoint: HTTPEndpoint

    /// - Throws: if `authorities` is neither empty nor PEM.
    init(to url: ServerURL, authorities: String) throws {
        self.endpoint = HTTPEndpoint(HTTPOrigin(host: url.host, port: url.port))
        self.endpoint.idleTimeout = Self.timeout
        self.endpoint.reusesConnections = true
        if url.isSecure {
            try self.endpoint.useTLS(trusting: authorities.isEmpty ? nil : Array(authorities.utf8))
        }
    }

    func send(_ request: RemoteRequest) async throws -> RemoteResponse {
        var headers = HTTPHeaders(request.headers.map { ($0.name, $0.value) })
        headers.add(name: "User-Agent", value: "triolet/\(ProductVersion.text)")
        let (head, parts) = try await self.endpoint.open(
            request.method == .head ? .HEAD : .GET,
            request.target.text,
            headers: headers,
            deadline: .now() + Self.timeout
        )
        let body = Body(parts)
        // The connection returns to the pool only at the end of the response.
        if request.method == .head { _ = try await body.parts.next() }
        return RemoteResponse(
            status: Int(head.status.code),
            headers: head.headers.map { HeaderField($0.name, $0.value) }
        ) {
            request.method == .head ? nil : try await body.parts.next()
        }
    }
}
