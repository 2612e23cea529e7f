import NIOCore
import NIOHTTP1
import OutgoingHTTP
import S3Protocol

/// Sends signed requests to one server, follows no redirect, and bounds the time of each wait.
protocol S3Transport: Sendable {
    /// With `demandingProgress` the head of the response has a deadline, which grows with the request's body.
    func exchange(_ request: S3Request, demandingProgress: Bool) async throws -> S3Stream
}

extension HTTPEndpoint: S3Transport {
    /// The slowest upload that counts as progress, in bytes per second.
    private static let bytesPerSecondMin: UInt64 = 4 << 10

    // The class is `@unchecked Sendable`: `parts` needs no lock, because calls of `S3Stream.next` do not overlap.
    private final class Parts: @unchecked Sendable {
        var parts: HTTPResponseBody

        init(_ parts: HTTPResponseBody) { self.parts = parts }
    }

    func exchange(_ request: S3Request, demandingProgress: Bool) async throws -> S3Stream {
        var timeout = self.idleTimeout
        var sent: Body?
        switch request.body {
        case nil, .content(bytes: 0, _, _): break
        case .document(let bytes): sent = .whole(ByteBuffer(bytes: bytes))
        case .content(let bytes, _, let next):
            sent = .stream(bytes: bytes, next: next)
            timeout += .seconds(Int64(bytes / Self.bytesPerSecondMin))
        }
        let (head, parts) = try await self.open(
            HTTPMethod(rawValue: request.method.rawValue),
            request.target.text,
            headers: HTTPHeaders(request.headers.map { ($0.name, $0.value) }),
            body: sent,
            deadline: demandingProgress ? .now() + timeout : .distantFuture
        )
        let body = Parts(parts)
        // The empty body of a HEAD is read, because the connection returns to the pool only at the end of the response.
        let isHead = request.method == .head
        if isHead { _ = try await body.parts.next() }
        return S3Stream(status: Int(head.status.code), headers: head.headers.map { HeaderField($0.name, $0.value) }) {
            isHead ? nil : try await body.parts.next()
        }
    }
}
