package import NIOCore
package import NIOHTTP1

/// A response whose status is known before its first byte is sent.
package struct HTTPResponse: Sendable {
    package enum Body: Sendable {
        case none
        case bytes(ByteBuffer)
        /// Exactly `length` bytes; if the stream fails or has another length, the connection is reset.
        case stream(length: UInt64, any ResponseStream)
    }

    package var status: HTTPResponseStatus
    package var headers: ResponseHeaders
    package var body: Body

    package init(_ status: HTTPResponseStatus, headers: ResponseHeaders = ResponseHeaders(), body: Body = .none) {
        self.status = status
        self.headers = headers
        self.body = body
    }
}

/// Body of a response, read on demand.
package protocol ResponseStream: Sendable {
    /// The next bytes; nil at the end.
    func next() async throws -> ByteBuffer?
}
