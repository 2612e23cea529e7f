import NIOCore
import NIOHTTP1
import StoreModel

/// Encodes the responses of one connection as HTTP/1 bytes.
///
/// All heads are written into one buffer, which the socket has usually released before the next response; NIO's encoder
/// allocates for each part.
/// Source: RFC 9112, sections 4, 6 and 7.1.
struct ResponseEncoder {
    /// Largest head whose buffers are kept for the next one, in bytes.
    private static let keptBytesMax = 4_096

    static let continueHead = ByteBuffer(staticString: "HTTP/1.1 100 Continue\r\n\r\n")
    static let chunkEnd = ByteBuffer(staticString: "\r\n")
    static let lastChunk = ByteBuffer(staticString: "0\r\n\r\n")

    /// Whether the body of the current response is sent in chunks.
    private(set) var isChunked = false
    /// The head being written: appending to a `ByteBuffer` costs several times as much.
    private var text: [UInt8] = []
    private var buffer = ByteBuffer()

    /// The status line and the headers, with those that frame the body.
    ///
    /// `length` is that of the body; ``ResponseHeaders/contentLength`` takes precedence. Without both, a body is
    /// chunked in HTTP/1.1. `connection` is the value of `Connection`.
    mutating func head(
        _ status: HTTPResponseStatus,
        _ headers: ResponseHeaders,
        version: HTTPVersion,
        length: UInt64?,
        connection: String?
    ) -> ByteBuffer {
        self.text.removeAll(keepingCapacity: true)
        self.text.append(literal: version == .http1_0 ? "HTTP/1.0 " : "HTTP/1.1 ")
        if case .ok = status {
            self.text.append(literal: "200 OK")
        } else {
            self.text.append(text: "\(status.code) \(status.reasonPhrase)")
        }
        self.text.append(literal: "\r\n")
        self.text += headers.lines
        let length = headers.contentLength ?? length
        if let length, status.mayHaveResponseBody {
            self.text.append(literal: "Content-Length: ")
            self.text.append(number: length)
            self.text.append(literal: "\r\n")
        }
        if let connection { self.text.append(text: "Connection: \(connection)\r\n") }
        self.isChunked = length == nil && status.mayHaveResponseBody && version != .http1_0
        if self.isChunked { self.text.append(literal: "transfer-encoding: chunked\r\n") }
        self.text.append(literal: "\r\n")
        self.buffer.clear(minimumCapacity: self.text.count)
        self.buffer.writeBytes(self.text)
        let head = self.buffer
        if self.text.count > Self.keptBytesMax {
            self.text = []
            self.buffer = ByteBuffer()
        }
        return head
    }

    /// The line before a chunk.
    static func chunkHead(bytes: Int) -> ByteBuffer {
        ByteBuffer(string: "\(String(bytes, radix: 16))\r\n")
    }
}
