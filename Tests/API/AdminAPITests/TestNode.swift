import CoreMetrics
import HTTPServer
import Logging
import NIOCore
import NIOPosix
import OutgoingHTTP
import Platform
import Synchronization
import Testing

@testable import AdminAPI

/// An admin server on a free local port, with routes that only record their requests.
struct TestNode {
    let port: Int
    let source: FixedSource
    let log: TestLog

    static let token = "t0ken"
    /// All that a change needs.
    static let headers = ["Host": "localhost", "Content-Type": "application/json", "Authorization": "Bearer t0ken"]

    /// Runs `body` against a server that stops afterwards.
    static func run(
        _ settings: AdminServer.Settings = .init(host: "127.0.0.1", port: 0, token: AdminToken(TestNode.token)),
        _ body: (TestNode) async throws -> Void
    ) async throws {
        let (source, log) = (FixedSource(), TestLog())
        let registry = MetricsRegistry()
        registry.makeCounter(label: "things_total", dimensions: []).increment(by: 2)
        let (ports, port) = AsyncStream.makeStream(of: Int.self)
        let server = AdminServer(
            settings: settings,
            routes: source.routes,
            readiness: { source.isReady.withLock { $0 } ? .ready : .notReady("no layout yet") },
            refreshMetrics: {},
            registry: registry,
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            audit: AuditLog(time: SystemTime()) {
                log.add("\($0.actor ?? "-"): \($0.action) \($0.target) \($0.status)")
            },
            listening: { port.yield($0) }
        )
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await server.run() }
            var iterator = ports.makeAsyncIterator()
            let port = try #require(await iterator.next())
            try await body(TestNode(port: port, source: source, log: log))
            group.cancelAll()
        }
    }

    var client: HTTPEndpoint { HTTPEndpoint(HTTPOrigin(host: "127.0.0.1", port: self.port)) }

    /// Sends a request with exactly these headers; returns the status.
    func status(_ method: String, _ target: String, _ headers: [String: String], body: String = "") async throws -> Int
    {
        let lines = headers.map { "\($0.key): \($0.value)\r\n" }.joined()
        let text = try await self.exchange(
            "\(method) \(target) HTTP/1.1\r\n\(lines)Content-Length: \(body.utf8.count)\r\n"
                + "Connection: close\r\n\r\n\(body)"
        )
        return Int(text.dropFirst("HTTP/1.1 ".count).prefix(3)) ?? 0
    }

    /// Sends raw bytes; returns everything received until the connection closes.
    func exchange(_ text: String) async throws -> String {
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).connect(
            host: "127.0.0.1",
            port: self.port
        ) { channel in
            channel.eventLoop.makeCompletedFuture {
                try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
            }
        }
        return try await channel.executeThenClose { inbound, outbound in
            try await outbound.write(ByteBuffer(string: text))
            var answer = ""
            for try await part in inbound { answer += String(buffer: part) }
            return answer
        }
    }
}

/// Collects the events of the audit log.
final class TestLog: Sendable {
    private let state = Mutex<[String]>([])

    var lines: [String] { self.state.withLock { $0 } }

    func add(_ line: String) { self.state.withLock { $0.append(line) } }
}
