import HTTPServer
import NIOCore
import S3Gateway
import TestSupport
import Testing

/// Clients that open more connections than the limit, over real sockets.
///
/// No connection is closed by a timeout: idle ones could stay for ten minutes.
@Suite(.sockets, .timeLimit(.minutes(2)))
struct ManyConnectionsTests {
    private static let other = "127.0.0.2"

    private static func settings(_ change: (inout HTTPLimits) -> Void) -> S3Settings {
        var settings = S3Settings()
        settings.limits.idleTimeout = .seconds(600)
        settings.limits.firstByteTimeout = .seconds(600)
        settings.limits.connectionsMax = 16
        change(&settings.limits)
        return settings
    }

    /// Opens connections that send nothing.
    private static func openSilent(_ count: Int, _ server: TestServer) async throws -> [any Channel] {
        var silent: [any Channel] = []
        for _ in 0..<count { silent.append(try await RawConnection.silent(port: server.port)) }
        return silent
    }

    private static func close(_ silent: [any Channel]) async {
        // The server has closed some of them.
        for channel in silent { try? await channel.close() }
    }

    @Test("Many idle connections of one client block neither it nor others")
    func silent() async throws {
        try await TestServer.run(Self.settings { _ in }) { server in
            let get = try server.head("GET", "/src/o")
            try await RawConnection.with(port: server.port, from: Self.other) { connection in
                for _ in 0..<3 {
                    let silent = try await Self.openSilent(40, server)
                    // On the old connection, and on a new one.
                    try await connection.send(get)
                    #expect(try await connection.response().body == TestServer.hello)
                    #expect(try await server.send("GET", "/src/o").body == TestServer.hello)
                    await Self.close(silent)
                }
            }
        }
    }

    @Test("A connection with a request in progress is not closed for a new one")
    func active() async throws {
        var settings = Self.settings { $0.connectionsMax = 4 }
        settings.keepAliveDelay = .seconds(30)
        try await TestServer.run(settings) { server in
            await server.store.inject(MemoryStore.Faults(copyDelay: .untilReleased))
            async let copy = server.copy("src/o", "/dst/c")
            try await server.store.waitForCopies(1)
            let silent = try await Self.openSilent(20, server)
            #expect(try await eventually { silent.count(where: \.isActive) < 4 })
            await server.store.releaseCopies()
            #expect(try await copy.status == 200)
            await Self.close(silent)
        }
    }

    @Test("A new connection is rejected if all others have a request in progress")
    func refused() async throws {
        var settings = Self.settings { $0.connectionsMax = 2 }
        settings.keepAliveDelay = .seconds(30)
        try await TestServer.run(settings) { server in
            await server.store.inject(MemoryStore.Faults(copyDelay: .untilReleased))
            async let one = server.copy("src/o", "/dst/1")
            async let two = server.copy("src/o", "/dst/2")
            try await server.store.waitForCopies(2)
            await #expect(throws: (any Error).self) { try await server.send("GET", "/src/o") }
            await server.store.releaseCopies()
            let statuses = try await [one.status, two.status]
            #expect(statuses == [200, 200])
        }
    }

    @Test("Near the limit, a new connection has a short timeout for its first byte")
    func firstByte() async throws {
        let settings = Self.settings {
            $0.connectionsMax = 8
            $0.connectionsPerClient = 8
            $0.firstByteTimeout = .milliseconds(20)
        }
        try await TestServer.run(settings) { server in
            let silent = try await Self.openSilent(7, server)
            // The last ones accepted, which need not be the last ones opened; others have ten minutes.
            #expect(try await eventually { silent.count(where: \.isActive) <= 5 })
            #expect(silent.contains { $0.isActive })
            await Self.close(silent)
        }
    }
}
