import S3Gateway
import S3Protocol
import TestSupport
import Testing

/// Request framing: a body of ambiguous length is never read as the next request.
///
/// Each request has a signed DELETE as its body, and the object that it names must survive. Source: RFC 9112, sections
/// 6 and 11.2.
@Suite(.sockets)
struct FramingTests {
    /// A request for `target`, with its own headers after the signed ones.
    struct Sent: Sendable, CustomTestStringConvertible {
        var method = "PUT"
        var target = "/src/new"
        var version = "HTTP/1.1"
        /// Header lines; `#` is replaced by the length of the body.
        let lines: [String]
        let status: Int
        /// Whether the connection takes another request afterwards.
        var staysOpen = false

        var testDescription: String {
            "\(self.method) \(self.target) \(self.version) \(self.lines) \(self.status)"
        }
    }

    /// Requests of unambiguous length.
    private static let clear: [Sent] = [
        Sent(lines: ["Content-Length: #"], status: 200, staysOpen: true),
        Sent(lines: ["Content-Length:   #  "], status: 200, staysOpen: true),
        Sent(version: "HTTP/1.0", lines: ["Content-Length: #"], status: 200),
        Sent(lines: ["Content-Length: #", "Connection: close"], status: 200),
        // Rejected while the body is still arriving.
        Sent(target: "/none/k", lines: ["Content-Length: #"], status: 404, staysOpen: true),
        Sent(target: "/none/k", lines: ["Content-Length: #", "Expect: 100-continue"], status: 404),
        Sent(method: "GET", target: "/src/o", lines: ["Content-Length: #"], status: 200, staysOpen: true),
        Sent(method: "HEAD", target: "/src/none", lines: ["Content-Length: #"], status: 404, staysOpen: true),
        Sent(method: "DELETE", target: "/src/none", lines: ["Content-Length: #"], status: 204, staysOpen: true),
    ]

    /// Requests without a length, whose clients send a body nevertheless.
    private static let missing: [Sent] = [
        Sent(lines: [], status: 411),
        Sent(lines: ["Connection: close"], status: 411),
        Sent(lines: ["Connection: keep-alive"], status: 411),
        Sent(version: "HTTP/1.0", lines: ["Connection: keep-alive"], status: 411),
        Sent(lines: ["Expect: 100-continue"], status: 411),
        Sent(lines: ["Content_Length: #"], status: 411),
        // Chunked, although the hidden request is not.
        Sent(lines: ["Transfer-Encoding: chunked"], status: 411),
        Sent(version: "HTTP/1.0", lines: ["Transfer-Encoding: chunked"], status: 400),
        Sent(target: "/src/o?partNumber=1&uploadId=#", lines: [], status: 411),
        // Methods without a body.
        Sent(target: "/another", lines: [], status: 200),
        Sent(target: "/src/copy", lines: ["x-amz-copy-source: src/o"], status: 200),
        Sent(method: "POST", target: "/src/m?uploads", lines: [], status: 200),
        Sent(method: "PATCH", target: "/src/o", lines: [], status: 405),
        // No request follows an upgrade.
        Sent(method: "GET", target: "/src/o", lines: ["Connection: upgrade", "Upgrade: h2c"], status: 200),
    ]

    /// Length headers that two parsers could interpret differently.
    private static let unclear: [[String]] = [
        ["Content-Length: #", "Content-Length: #"], ["Content-Length: #", "Content-Length: 0"],
        ["Content-Length: #, #"], ["Content-Length: +#"], ["Content-Length: -#"], ["Content-Length: 0x#"],
        ["Content-Length: # 0"], ["Content-Length: #\u{B}"], ["Content-Length:"], ["Content-Length : #"],
        ["Content-Length:\r\n #"], ["Content-Length: 0\r\n #"], ["Content-Length: 18446744073709551616"],
        ["Content-Length: 18446744073709551615"], ["Content-Length: #", "Transfer-Encoding:"],
        ["Content-Length: #", "Transfer-Encoding: chunked"], ["Transfer-Encoding: chunked", "Content-Length: #"],
        ["Transfer-Encoding:"], ["Transfer-Encoding: chunked", "Transfer-Encoding: chunked"],
        ["Transfer-Encoding: chunked, identity"], ["Transfer-Encoding: chunked, chunked"],
        ["Transfer-Encoding: chunked;q=1"], ["Transfer-Encoding: chunked,"], ["Transfer-Encoding: identity, chunked"],
        ["Transfer-Encoding: gzip, chunked"], ["Transfer-Encoding: , chunked"], ["Transfer-Encoding: xchunked"],
        ["Transfer-Encoding: \u{B}chunked"], ["Transfer-Encoding: \"chunked\""], ["Transfer-Encoding: identity"],
        ["X-A: b\nContent-Length: #"], ["X-A: b\rContent-Length: #"], ["X-A: \0", "Content-Length: #"],
        ["X-\0: b", "Content-Length: #"],
    ]

    @Test("A body is never read as a request", arguments: clear + missing)
    func bodies(sent: Sent) async throws { try await Self.check(sent) }

    @Test("An ambiguous length is rejected", arguments: unclear)
    func lengths(lines: [String]) async throws {
        try await Self.check(Sent(lines: lines, status: 400))
    }

    private static func check(_ sent: Sent) async throws {
        try await TestServer.run { server in
            let upload = try await server.create("/src/o")
            let hidden = try server.head("DELETE", "/src/o")
            let head = try Self.head(sent, server, upload: upload, length: hidden.utf8.count)
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(head + hidden)
                let response = try await connection.response(toHead: sent.method == "HEAD")
                #expect(response.status == sent.status, "\(response.text)")
                #expect((response.header("connection") == "close") == !sent.staysOpen)
                if sent.staysOpen {
                    try await connection.send(server.head("GET", "/src/o"))
                    #expect(try await connection.response().body == TestServer.hello)
                } else {
                    #expect(await connection.isClosed())
                }
            }
            #expect(try await server.send("GET", "/src/o").body == TestServer.hello)
            let isStored = sent.status == 200 && sent.method == "PUT" && sent.target == "/src/new"
            let stored = try await server.send("GET", "/src/new")
            #expect(stored.status == (isStored ? 200 : 404))
            #expect(!isStored || stored.text == hidden)
        }
    }

    private static func head(_ sent: Sent, _ server: TestServer, upload: String, length: Int) throws -> String {
        let source = sent.lines.first { $0.hasPrefix("x-amz-copy-source: ") }
        let head = try server.head(
            sent.method,
            sent.target.replacing("#", with: upload),
            source.map { ["x-amz-copy-source": String($0.dropFirst(19))] } ?? [:],
            payload: .unsigned
        )
        let lines = sent.lines.filter { $0 != source }.map { $0.replacing("#", with: "\(length)") + "\r\n" }
        // Swift treats CRLF as one character.
        return head.replacing("HTTP/1.1", with: sent.version).dropLast() + lines.joined() + "\r\n"
    }
}
