import Glibc
import Logging
import NIOCore
import NIOHTTP1
import Runtime
import ServiceLifecycle
import TestSupport
import Testing

@testable import HTTPServer

/// Connections during listening errors and shutdown.
@Suite(.sockets, .timeLimit(.minutes(1)))
struct ListenerTests {
    private static let request = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"
    private static let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    private static let listener = HTTPListener(host: "localhost", port: 0, logger: logger)

    /// Responds with 204, then runs `after` before the next request is read.
    private struct Responder: HTTPResponder {
        var after: @Sendable () async -> Void = {}

        func answer(_ exchange: HTTPExchange) async {
            _ = try? await exchange.send(HTTPResponse(.noContent))
            await self.after()
        }

        func refusal(of end: HTTPConnectionError, from _: ClientAddress) -> HTTPResponse? { nil }
    }

    private static func channel(
        _ responder: Responder = Responder(),
        connections: ConnectionLimiter = ConnectionLimiter(port: "test", connectionsMax: 16)
    ) -> HTTPChannel {
        var limits = HTTPLimits()
        // Longer than the test: nothing ends by a timeout.
        limits.idleTimeout = .seconds(3_600)
        limits.stopTimeout = .seconds(3_600)
        return HTTPChannel(limits: limits, responder: responder, connections: connections)
    }

    /// Runs a listener that `body` shuts down.
    private func withService(_ channel: HTTPChannel, _ body: (Int, ServiceGroup) async throws -> Void) async throws {
        struct Server: Service {
            let channel: HTTPChannel
            let listening: @Sendable (Int) async -> Void

            func run() async throws {
                try await ListenerTests.listener.run(self.channel, listening: self.listening)
            }
        }
        let (ports, port) = AsyncStream.makeStream(of: Int.self)
        let server = Server(channel: channel) { port.yield($0) }
        let services = ServiceGroup(configuration: .init(services: [server], logger: Self.logger))
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await services.run() }
            var iterator = ports.makeAsyncIterator()
            let port = try #require(await iterator.next())
            try await body(port, services)
            // Returns when no connection is left.
            try await group.next()
        }
    }

    @Test("Shutdown closes an idle connection")
    func idle() async throws {
        try await self.withService(Self.channel()) { port, services in
            try await RawConnection.with(port: port) { connection in
                try await connection.send(Self.request)
                #expect(try await connection.response().status == 204)
                await services.triggerGracefulShutdown()
                #expect(await connection.isClosed())
            }
        }
    }

    @Test("Shutdown between two requests, while no read is pending, closes the connection, too")
    func betweenRequests() async throws {
        let responder = Responder { try? await gracefulShutdown() }
        try await self.withService(Self.channel(responder)) { port, services in
            try await RawConnection.with(port: port) { connection in
                try await connection.send(Self.request)
                let response = try await connection.response()
                #expect(response.status == 204 && response.header("connection") == nil)
                await services.triggerGracefulShutdown()
                #expect(await connection.isClosed())
            }
        }
    }

    @Test("A connection that was accepted but not served is closed with the listening socket")
    func unserved() async throws {
        let limiter = ConnectionLimiter(port: "test", connectionsMax: 16)
        let channel = Self.channel(connections: limiter)
        let socket = try await Self.listener.bind(channel)
        let port = try #require(socket.channel.localAddress?.port)
        try await RawConnection.with(port: port) { connection in
            let isAccepted = try await eventually { limiter.counts.values.contains(1) }
            #expect(isAccepted)
            await withTaskGroup(of: Void.self) { group in
                group.cancelAll()
                group.addTask { try? await Self.listener.serve(channel, from: socket) }
            }
            try #require(try await eventually { limiter.counts.values.allSatisfy { $0 == 0 } })
            #expect(await connection.isClosed())
        }
    }

    @Test("A process out of file descriptors accepts connections again later", arguments: [EMFILE, ENFILE])
    func noDescriptors(code: Int32) async throws {
        let channel = Self.channel()
        let socket = try await Self.listener.bind(channel)
        let port = try #require(socket.channel.localAddress?.port)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await Self.listener.serve(channel, from: socket) }
            socket.channel.pipeline.fireErrorCaught(IOError(errnoCode: code, reason: "accept"))
            for _ in 0..<2 {
                let status = try await RawConnection.with(port: port) { connection in
                    try await connection.send(Self.request)
                    return try await connection.response().status
                }
                #expect(status == 204)
            }
            group.cancelAll()
        }
    }
}
