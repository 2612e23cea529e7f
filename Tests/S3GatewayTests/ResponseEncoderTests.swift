import NIOCore
import NIOHTTP1
import Testing

@testable import HTTPServer

struct ResponseEncoderTests {
    /// The lines of a head, and whether chunks follow it.
    private static func head(
        _ status: HTTPResponseStatus,
        _ headers: HTTPHeaders,
        version: HTTPVersion = .http1_1,
        length: UInt64? = nil,
        connection: String? = nil
    ) -> String {
        var encoder = ResponseEncoder()
        let head = encoder.head(
            status,
            headers,
            version: version,
            length: length,
            connection: connection
        )
        return String(buffer: head) + (encoder.isChunked ? "chunks" : "")
    }

    @Test("A response has one length: that among its headers, otherwise that of its body")
    func length() {
        #expect(
            Self.head(.ok, ["ETag": "a"], length: 5)
                == "HTTP/1.1 200 OK\r\nETag: a\r\nContent-Length: 5\r\n\r\n"
        )
        #expect(
            Self.head(.ok, ["content-LENGTH": "9", "Transfer-Encoding": "chunked"], length: 0)
                == "HTTP/1.1 200 OK\r\ncontent-LENGTH: 9\r\n\r\n"
        )
    }

    @Test("A body without a length is chunked, except in HTTP/1.0")
    func chunks() {
        #expect(
            Self.head(.ok, [:]) == "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\nchunks"
        )
        #expect(Self.head(.ok, [:], version: .http1_0) == "HTTP/1.0 200 OK\r\n\r\n")
        #expect(String(buffer: ResponseEncoder.chunkHead(bytes: 255)) == "ff\r\n")
    }

    @Test("A status without a body has neither a length nor chunks")
    func withoutBody() {
        #expect(
            Self.head(.notModified, ["Content-Length": "9"], length: 0)
                == "HTTP/1.1 304 Not Modified\r\n\r\n"
        )
        #expect(Self.head(.noContent, [:]) == "HTTP/1.1 204 No Content\r\n\r\n")
    }

    @Test("The state of the connection replaces the Connection header")
    func connection() {
        #expect(
            Self.head(.noContent, ["connection": "keep-alive"], connection: "close")
                == "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n"
        )
    }

    @Test("A head that has not been sent yet is not changed by the next one")
    func reuse() {
        var encoder = ResponseEncoder()
        let heads = [HTTPResponseStatus.noContent, .notModified].map {
            encoder.head($0, [:], version: .http1_1, length: nil, connection: nil)
        }
        #expect(
            heads.map { String(buffer: $0) }
                == ["HTTP/1.1 204 No Content\r\n\r\n", "HTTP/1.1 304 Not Modified\r\n\r\n"]
        )
    }
}
