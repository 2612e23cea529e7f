import CommandSupport
import NIOCore
import NIOHTTP1
import ObjectStore
package import OutgoingHTTP
import S3Client
import S3Gateway
import S3Protocol

/// Sends the requests of imports and of replication to another store, over a pool of connections.
package struct RemoteConnection: RemoteTransport {
    /// The longest wait for the head of a response, and the longest wait for the next byte of its body.
    private static let timeout = TimeAmount.seconds(60)

    /// The slowest upload rate that is tolerated, in bytes per second.
    ///
    /// For a streamed request body, the timeout for the response is extended by the time that the body takes at this
    /// rate.
    private static let bytesPerSecondMin: UInt64 = 4 << 10

    // The class is `@unchecked Sendable`: `parts` needs no lock, because only one task at a time reads the response
    // body through `RemoteResponse.next`.
    private final class Body: @unchecked Sendable {
        var parts: HTTPResponseBody

        init(_ parts: HTTPResponseBody) { self.parts = parts }
    }

    private let endpoint: HTTPEndpoint

    /// - Throws: if `caCertificates` is neither empty nor PEM.
    package init(to url: ServerURL, caCertificates: String) throws {
        self.endpoint = try HTTPEndpoint(pooledTo: url, caCertificates: caCertificates, idleTimeout: Self.timeout)
    }

    func send(_ request: RemoteRequest) async throws -> RemoteResponse {
        var headers = HTTPHeaders(request.headers.map { ($0.name, $0.value) })
        headers.add(name: "User-Agent", value: "triolet/\(ProductVersion.text)")
        var timeout = Self.timeout
        var sent: HTTPEndpoint.Body?
        switch request.body {
        case nil, .content(_, bytes: 0): break
        case .document(let bytes): sent = .whole(ByteBuffer(bytes: bytes))
        case .content(let reader, let bytes):
            sent = .stream(bytes: bytes) { try await reader.next() }
            timeout += .seconds(Int64(bytes / Self.bytesPerSecondMin))
        }
        let (head, parts) = try await self.endpoint.open(
            HTTPMethod(rawValue: request.method.rawValue),
            request.target.text,
            headers: headers,
            body: sent,
            deadline: .now() + timeout
        )
        let body = Body(parts)
        // The empty body of a HEAD is read, because the connection returns to the pool only at the end of the response.
        if request.method == .head { _ = try await body.parts.next() }
        return RemoteResponse(
            status: Int(head.status.code),
            headers: head.headers.map { HeaderField($0.name, $0.value) }
        ) {
            request.method == .head ? nil : try await body.parts.next()
        }
    }
}
