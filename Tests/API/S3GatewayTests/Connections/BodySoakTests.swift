import HTTPServer
import NIOCore
import S3Gateway
import S3Protocol
import Synchronization
import TestSupport
import Testing

@Suite(.sockets, .soak)
struct BodySoakTests {
    @Test("A body at the minimum rate is accepted")
    func patientBody() async throws {
        var settings = S3Settings()
        settings.limits.bodyWindow = .seconds(1)
        settings.limits.bodyRate = 1
        try await TestServer.run(settings) { server in
            let head = try server.head("PUT", "/dst/slow", payload: .unsigned, length: 300)
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(head)
                // Longer than one window.
                for _ in 0..<300 {
                    try await connection.send("a")
                    try await Task.sleep(for: .milliseconds(5))
                }
                #expect(try await connection.response().status == 200)
            }
        }
    }

    @Test("Input that arrives during a response is not read without limit", arguments: ["keep-alive", "upgrade"])
    func earlyRequests(option: String) async throws {
        var settings = S3Settings()
        settings.limits.lingerTimeout = .milliseconds(50)
        settings.keepAliveDelay = .seconds(600)
        try await TestServer.run(settings) { server in
            // It ends with the connection.
            await server.store.inject(MemoryStore.Faults(copyDelay: .untilReleased))
            let copy = try server.head(
                "PUT",
                "/dst/c",
                ["x-amz-copy-source": "src/o"],
                length: 0,
                // After an upgrade the decoder reads no request.
                unsigned: ["Connection": option, "Upgrade": "other"]
            )
            let more = [UInt8](repeating: 0, count: 1 << 20)
            let sent = try await RawConnection.with(port: server.port) { connection in
                try await connection.send(copy)
                try await server.store.waitForCopies(1)
                try await connection.send("PUT /dst/p HTTP/1.1\r\nHost: h\r\nContent-Length: \(128 << 20)\r\n\r\n")
                let (sender, sent) = (connection.sender, SentBytes())
                let sending = Task {
                    for _ in 0..<128 {
                        try await sender.write(ByteBuffer(bytes: more))
                        sent.add(more.count)
                    }
                }
                // Until no more bytes are accepted, or far too many were.
                var before = -1
                while sent.count < 64 << 20, sent.count > before {
                    before = sent.count
                    try await Task.sleep(for: .milliseconds(500))
                }
                sending.cancel()
                return sent.count
            }
            // The sockets of both ends buffer up to 36 MiB, by Linux's defaults.
            #expect(sent < 64 << 20)
        }
    }
}

private final class SentBytes: Sendable {
    private let state = Mutex(0)

    var count: Int { self.state.withLock { $0 } }

    func add(_ bytes: Int) { self.state.withLock { $0 += bytes } }
}
