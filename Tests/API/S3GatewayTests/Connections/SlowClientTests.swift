import HTTPServer
import NIOCore
import S3Gateway
import S3Protocol
import TestSupport
import Testing

/// Slow clients over real sockets, with short timeouts.
///
/// No test measures time: without a timeout each client would continue for ever, or very much longer.
@Suite(.sockets)
struct SlowClientTests {
    /// More bytes than a slow client can send before it is disconnected.
    private static let bytesMax = 10_000
    /// Sufficient for other requests while the machine is busy with other tests.
    private static let silence = Duration.seconds(4)

    private static func settings(_ change: (inout HTTPLimits) -> Void) -> S3Settings {
        var settings = S3Settings()
        settings.limits.lingerTimeout = .milliseconds(50)
        change(&settings.limits)
        return settings
    }

    /// Sends single bytes until the server has closed the connection.
    ///
    /// - Returns: the bytes sent by then; nil if the connection is open after very many.
    private static func drip(_ connection: RawConnection) async throws -> Int? {
        for count in 0..<Self.bytesMax {
            do {
                try await connection.send("a")
            } catch { return count }
            try await Task.sleep(for: .milliseconds(5))
        }
        return nil
    }

    @Test("A head that arrives byte by byte times out, while others are served")
    func slowHead() async throws {
        let settings = Self.settings {
            $0.headerTimeout = .milliseconds(150)
            // Only bytes of the head count here.
            $0.idleTimeout = .seconds(600)
        }
        try await TestServer.run(settings) { server in
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send("GET /src/o HTTP/1.1\r\nHost: h\r\nX-Slow: ")
                #expect(try await server.send("GET", "/src/o").body == TestServer.hello)
                let sent = try await Self.drip(connection)
                #expect(sent != nil)
            }
            // A client that stops in the middle gets the error.
            let response = try await server.exchange(Array("GET /src/o HTTP/1.1\r\nHost: h".utf8))
            #expect(response.status == 400 && response.code == "RequestTimeout")
        }
    }

    @Test("A pipelined head has the same timeout as any other")
    func earlyHead() async throws {
        var settings = Self.settings {
            $0.headerTimeout = .milliseconds(150)
            $0.idleTimeout = .seconds(30)
        }
        // The copy lasts for several of these intervals, and so longer than the timeout of a head.
        settings.keepAliveDelay = .milliseconds(100)
        settings.keepAliveInterval = .milliseconds(100)
        try await TestServer.run(settings) { server in
            await server.store.inject(MemoryStore.Faults(copyDelay: .untilReleased))
            let copy = try server.head("PUT", "/dst/c", ["x-amz-copy-source": "src/o"], length: 0)
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(copy)
                try await server.store.waitForCopies(1)
                try await connection.send("GET /src/o HTTP/1.1\r\nHost: h\r\nX-Slow: ")
                await server.store.inject(MemoryStore.Faults(copyDelay: .untilKeptAlive))
                let copied = try await connection.response()
                #expect(copied.status == 200 && copied.text.hasSuffix("CopyObjectResult>"))
                let response = try await connection.response()
                #expect(response.status == 400 && response.code == "RequestTimeout")
            }
        }
    }

    @Test("An idle connection is closed")
    func silence() async throws {
        let settings = Self.settings { $0.idleTimeout = Self.silence }
        try await TestServer.run(settings) { server in
            // It may be closed before the check.
            let isClosed = try? await RawConnection.with(port: server.port) { await $0.isClosed() }
            #expect(isClosed ?? true)
        }
    }

    @Test("A body below the minimum rate is rejected and leaves nothing, while others are served")
    func slowBody() async throws {
        let settings = Self.settings {
            $0.bodyWindow = .seconds(1)
            $0.bodyRate = 1 << 20
        }
        try await TestServer.run(settings) { server in
            let head = try server.head("PUT", "/dst/slow", payload: .unsigned, length: 1 << 30)
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(head)
                #expect(try await server.send("GET", "/src/o").body == TestServer.hello)
                let sent = try await Self.drip(connection)
                #expect(sent != nil)
            }
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(head + "a")
                let response = try await connection.response()
                #expect(response.status == 400 && response.code == "RequestTimeout")
                #expect(await connection.isClosed())
            }
            #expect(try await server.send("GET", "/dst/slow").status == 404)
        }
    }

    @Test("A client that does not read its response is disconnected, and no buffer remains", .timeLimit(.minutes(3)))
    func reader() async throws {
        let settings = Self.settings { $0.idleTimeout = Self.silence }
        try await TestServer.run(settings) { server in
            // Sockets of this machine buffer about 10 MiB for a reader.
            let size = 32 << 20
            let large = [UInt8](repeating: 7, count: size)
            #expect(try await server.send("PUT", "/src/large", body: large).status == 200)
            let head = try server.head("GET", "/src/large")
            await #expect(throws: (any Error).self) {
                try await RawConnection.with(port: server.port) { connection in
                    try await connection.send(head)
                    // The log line follows the end of the request.
                    while try await server.lines.lines(of: "GetObject").isEmpty {}
                    #expect(server.store.reads.bytes < size - (1 << 20))
                    _ = try await connection.response()
                }
            }
            #expect(server.store.reads.open == 0)
            #expect(try await server.send("GET", "/src/o").body == TestServer.hello)
        }
    }
}
