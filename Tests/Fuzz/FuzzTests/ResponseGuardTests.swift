import NIOCore
import NIOHTTP1
import OutgoingHTTP
import TestSupport
import Testing

/// Each of these requests ends regularly in async-http-client, also without the guard.
@Suite(.sockets)
struct ResponseGuardTests {
    private static let plain = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
    private static let hint = "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"

    private static func fetch(_ response: String) async throws -> (status: Int, text: String) {
        try await ScriptedServer.answering([Array(response.utf8)]) { try await $0.fetch($1) }
    }

    @Test(
        "Harmless deviations keep working",
        arguments: [
            plain, "HTTP/1.0 200 OK\r\n\r\nok", "HTTP/1.1 200 \r\ncontent-length:2\r\n\r\nok",
            "HTTP/1.1 100 Continue\r\n\r\n" + plain, String(repeating: hint, count: 16) + plain,
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\nok\r\n0\r\nX: y\r\n\r\n", plain + plain,
        ]
    )
    func deviations(response: String) async throws {
        #expect(try await Self.fetch(response) == (200, "ok"))
    }

    @Test("A status that no standard defines reaches the caller")
    func unknownStatus() async throws {
        #expect(try await Self.fetch("HTTP/1.1 999 Denied\r\n\r\n").status == 999)
    }

    @Test(
        "A head that is neither final nor one of a few interim ones fails the request",
        arguments: ["HTTP/1.1 101 Switching Protocols\r\n\r\n", String(repeating: hint, count: 17) + plain]
    )
    func unexpectedHead(response: String) async {
        await #expect(throws: HTTPFailure.broken("the response has an unexpected status")) {
            try await Self.fetch(response)
        }
    }

    @Test("The bytes of a head are bounded, and those of a body are not")
    func longHead() async throws {
        let long = String(repeating: "a", count: 2 << 20)
        await #expect(throws: HTTPFailure.broken("the headers of the response are too long")) {
            try await Self.fetch("HTTP/1.1 200 \(long)\r\n\r\n")
        }
        #expect(try await Self.fetch("HTTP/1.1 200 OK\r\n\r\n" + long).text.utf8.count == 2 << 20)
    }

    @Test("A request with too long a head is not sent")
    func longRequest() async {
        await #expect(throws: HTTPFailure.broken("the head of the request has more than 61440 bytes")) {
            try await ScriptedServer.answering([Array(Self.plain.utf8)]) {
                try await $0.fetch($1, headers: ["X": String(repeating: "a", count: 60 << 10)])
            }
        }
    }

    @Test("A success that precedes the content of an upload is a failure")
    func earlySuccess() async {
        let (release, releasing) = AsyncStream.makeStream(of: Void.self)
        defer { releasing.finish() }
        let content = HTTPEndpoint.Body.stream(bytes: 1) {
            for await _ in release {}
            throw CancellationError()
        }
        await #expect(throws: HTTPFailure.broken("the server reported a success before it had the content")) {
            try await ScriptedServer.answering([Array(Self.plain.utf8)]) {
                try await $0.send(.PUT, $1, body: content) { head, _ in head.status }
            }
        }
    }

    @Test("An upload that is refused early has the text of the refusal, and releases its body")
    func earlyRefusal() async throws {
        // A response in single bytes gives the upload time to fill the socket.
        let refusal = "HTTP/1.1 403 Forbidden\r\nContent-Length: 2\r\n\r\nno".utf8.map { [$0] }
        for _ in 0..<20 {
            weak var released: StreamedBody?
            let answer = try await ScriptedServer.answering(refusal) { endpoint, path in
                let upload = StreamedBody(parts: 256)
                released = upload
                return try await endpoint.send(.PUT, path, body: upload.body) {
                    ($0.status.code, try await $1.text())
                }
            }
            #expect(answer == (403, "no"))
            for _ in 0..<3_000 where released != nil {
                try await Task.sleep(for: .milliseconds(10))
            }
            try #require(released == nil)
        }
    }
}
