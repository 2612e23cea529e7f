import NIOCore
import NIOHTTP1

/// Encodes the responses of one connection as HTTP/1 bytes.
///
/// All heads are written into one buffer, which the socket has usually released before the next
/// response; NIO's encoder allocates for each part.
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
    /// `length` is that of the body; a `Content-Length` among the headers takes precedence. Without
    /// both, a body is chunked in HTTP/1.1. `connection` replaces the `Connection` header.
    mutating func head(
        _ status: HTTPResponseStatus,
        _ headers: HTTPHeaders,
        version: HTTPVersion,
        length: UInt64?,
        connection: String?
    ) -> ByteBuffer {
        self.text.removeAll(keepingCapacity: true)
        self.write(version == .http1_0 ? "HTTP/1.0 " : "HTTP/1.1 ")
        self.write(status == .ok ? "200 OK" : "\(status.code) \(status.reasonPhrase)")
        self.write("\r\n")
        let mayHaveBody = status.mayHaveResponseBody
        var isDelimited = !mayHaveBody
        for (name, value) in headers {
            switch FramingHeader(name) {
            case .contentLength:
                guard mayHaveBody else { continue }
                isDelimited = true
            case .transferEncoding: continue
            case .connection where connection != nil: continue
            default: break
            }
            self.write(name, value)
        }
        if let length, !isDelimited {
            self.write("Content-Length", String(length))
            isDelimited = true
        }
        if let connection { self.write("Connection", connection) }
        self.isChunked = !isDelimited && version != .http1_0
        if self.isChunked { self.write("transfer-encoding", "chunked") }
        self.write("\r\n")
        self.buffer.clear(minimumCapacity: self.text.count)
        self.buffer.writeBytes(self.text)
        let head = self.buffer
        if self.text.count > Self.keptBytesMax { (self.text, self.buffer) = ([], ByteBuffer()) }
        return head
    }

    /// The line before a chunk.
    static func chunkHead(bytes: Int) -> ByteBuffer {
        ByteBuffer(string: "\(String(bytes, radix: 16))\r\n")
    }

    private mutating func write(_ name: String, _ value: String) {
        self.write(name)
        self.write(": ")
        self.write(value)
        self.write("\r\n")
    }

    @inline(__always)
    private mutating func write(_ text: String) {
        var text = text
        text.withUTF8 { unsafe self.text.append(contentsOf: $0) }
    }
}
