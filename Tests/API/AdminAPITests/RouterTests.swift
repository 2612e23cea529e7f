import Synchronization
import TestSupport
import Testing

@testable import AdminAPI

/// Routing by method and path.
@Suite(.sockets, .timeLimit(.minutes(1)))
struct RouterTests {
    private static func request(_ line: String, _ headers: String = "") -> String {
        "\(line) HTTP/1.1\r\nHost: localhost\r\n\(headers)Connection: close\r\n\r\n"
    }

    @Test("HEAD has the headers of GET and no body")
    func head() async throws {
        try await TestNode.run { node in
            for target in ["/health/live", "/v1/layout", "/metrics"] {
                let whole = try await node.exchange(Self.request("GET \(target)"))
                let head = try await node.exchange(Self.request("HEAD \(target)"))
                #expect(head.hasPrefix("HTTP/1.1 200 OK\r\n") && head.hasSuffix("\r\n\r\n"))
                let length = try #require(head.split(separator: "\r\n").first { $0.hasPrefix("Content-Length: ") })
                #expect(whole.contains(length))
            }
        }
    }

    @Test(
        "A known path with another method gives 405 and lists the valid methods",
        arguments: [
            ("POST /health/live", "GET, HEAD"), ("PUT /v1/keys", "GET, HEAD, POST"), ("GET /v1/layout/change", "POST"),
            ("OPTIONS /v1/keys/a/grants/b", "DELETE, PUT"),
        ]
    )
    func methods(line: String, allowed: String) async throws {
        try await TestNode.run { node in
            let answer = try await node.exchange(Self.request(line, "Content-Length: 0\r\n"))
            #expect(answer.hasPrefix("HTTP/1.1 405 "))
            #expect(answer.contains("\r\nAllow: \(allowed)\r\n"))
        }
    }

    @Test("Paths are percent-decoded, empty segments are ignored, and unknown paths give 404")
    func paths() async throws {
        try await TestNode.run { node in
            for (target, status) in [
                ("/v1/buckets/ph%6ftos", 200), ("//v1/layout/", 200), ("/v1/layout?a=b", 200),
                ("http://localhost/v1/layout", 200), ("/", 404), ("/v1", 404),
                ("/v1/layout/x", 404),
                ("/v1/buckets/%zz", 400),
            ] {
                let answer = try await node.status("GET", target, TestNode.headers)
                #expect(answer == status, "\(target)")
            }
        }
    }

    @Test("A request with ambiguous framing or several Host headers is refused")
    func framing() async throws {
        try await TestNode.run { node in
            for headers in ["Host: localhost\r\n", "Transfer-Encoding: chunked\r\nTransfer-Encoding: x\r\n"] {
                let answer = try await node.exchange(Self.request("GET /v1/layout", headers))
                #expect(answer.hasPrefix("HTTP/1.1 400 "))
            }
            #expect(try await node.exchange("nonsense\r\n\r\n").hasPrefix("HTTP/1.1 400 "))
        }
    }

    @Test("A body of 2 MiB is accepted, a larger one gives 413")
    func bodies() async throws {
        try await TestNode.run { node in
            let headers = TestNode.headers
            let change = #"{"add":"n4"}"#
            for (bytes, status) in [(2 << 20, 200), ((2 << 20) + 1, 413)] {
                let body = change + String(repeating: " ", count: bytes - change.utf8.count)
                let answer = try await node.status("POST", "/v1/layout/change", headers, body: body)
                #expect(answer == status)
            }
            #expect(node.source.changes.withLock { $0.count } == 1)
        }
    }

    @Test("Every change is audited with its actor and its status, also if it is refused")
    func auditTrail() async throws {
        try await TestNode.run { node in
            let headers = TestNode.headers
            _ = try await node.status("GET", "/v1/keys", headers)
            _ = try await node.status("POST", "/v1/keys", headers, body: #"{"name":"hidden"}"#)
            _ = try await node.status("DELETE", "/v1/buckets/none", headers)
            _ = try await node.status("POST", "/v1/repairs/scrub", ["Host": "localhost"])
            let expected = [
                "admin token: POST /v1/keys 201",
                "admin token: DELETE /v1/buckets/none 404",
                "-: POST /v1/repairs/scrub 415",
            ]
            #expect(node.log.lines == expected)
        }
    }

    @Test("The error names the invalid or missing field")
    func fields() async throws {
        try await TestNode.run { node in
            for (body, message) in [
                (#"{"add":7}"#, #"invalid field \"add\""#),
                (#"{"replace":{"new":"a"}}"#, #"missing field \"replace.old\""#),
                (#"{"replace":{"old":null}}"#, #"invalid field \"replace.old\""#),
                ("nonsense", "invalid JSON in line 1"),
                (#"{"replace":{"old":"a","neu":null}}"#, #"unknown field \"replace.neu\" (valid: "#),
                (#"{"add":"a","add":"b"}"#, #"repeated field \"add\""#),
            ] {
                let headers = "Content-Type: application/json\r\nContent-Length: \(body.utf8.count)\r\n"
                let token = "Authorization: Bearer \(TestNode.token)\r\n"
                let head = Self.request("POST /v1/layout/change", token + headers)
                let answer = try await node.exchange(head + body)
                #expect(answer.hasPrefix("HTTP/1.1 400 "))
                #expect(answer.contains(#"{"error":{"message":"\#(message)"#))
            }
        }
    }
}
