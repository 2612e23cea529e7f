import NIOCore
import NIOHTTP1
import Testing

@testable import HTTPServer

struct ResponseEncoderTests {
    /// The lines of a head, and whether chunks follow it.
    private static func head(
        _ status: HTTPResponseStatus,
        _ headers: ResponseHeaders,
        version: HTTPVersion = .http1_1,
        length: UInt64? = nil,
        connection: String? = nil
    ) -> String {
        var encoder = ResponseEncoder()
        let head = encoder.head(status, headers, version: version, length: length, connection: connection)
        return String(buffer: head) + (encoder.isChunked ? "chunks" : "")
    }

    @Test("A response has one length: that among its headers, otherwise that of its body")
    func length() {
        #expect(Self.head(.ok, ["ETag": "a"], length: 5) == "HTTP/1.1 200 OK\r\nETag: a\r\nContent-Length: 5\r\n\r\n")
        var headers = ResponseHeaders()
        headers.contentLength = 9
        #expect(Self.head(.ok, headers, length: 0) == "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n")
    }

    @Test("A value cannot add a line, and a replaced field occurs once")
    func fields() {
        var headers: ResponseHeaders = ["Expires": "1", "A": "b\r\nC: d", "expires": "2", "E": ""]
        headers.replaceOrAdd(name: "EXPIRES", value: "3")
        #expect(Self.head(.noContent, headers) == "HTTP/1.1 204 No Content\r\nA: b  C: d\r\nE: \r\nEXPIRES: 3\r\n\r\n")
    }

    @Test("A body without a length is chunked, except in HTTP/1.0")
    func chunks() {
        #expect(Self.head(.ok, [:]) == "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\nchunks")
        #expect(Self.head(.ok, [:], version: .http1_0) == "HTTP/1.0 200 OK\r\n\r\n")
        #expect(String(buffer: ResponseEncoder.chunkHead(bytes: 255)) == "ff\r\n")
    }

    @Test("A status without a body has neither a length nor chunks")
    func withoutBody() {
        #expect(Self.head(.notModified, [:], length: 9) == "HTTP/1.1 304 Not Modified\r\n\r\n")
        #expect(Self.head(.noContent, [:]) == "HTTP/1.1 204 No Content\r\n\r\n")
    }

    @Test("The state of the connection is in the Connection header")
    func connection() {
        #expect(
            Self.head(.noContent, [:], connection: "close") == "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n"
        )
    }

    @Test("A head that has not been sent yet is not changed by the next one")
    func reuse() {
        var encoder = ResponseEncoder()
        let heads = [HTTPResponseStatus.noContent, .notModified].map {
            encoder.head($0, [:], version: .http1_1, length: nil, connection: nil)
        }
        #expect(
            heads.map { String(buffer: $0) } == [
                "HTTP/1.1 204 No Content\r\n\r\n", "HTTP/1.1 304 Not Modified\r\n\r\n",
            ]
        )
    }
}
