import NIOCore
import NIOPosix
import Synchronization
import TestSupport
import Testing

@testable import AdminAPI

/// Requests of programs and of web pages on the node's machine, over real sockets.
@Suite(.sockets, .timeLimit(.minutes(1)))
struct BrowserRequestsTests {
    private static let token = "t0ken"
    private static let changes = [
        ("POST", "/v1/layout/change", #"{"remove":"n2"}"#), ("POST", "/v1/repairs/repair", ""),
        ("POST", "/v1/repairs/scrub", ""), ("POST", "/v1/keys", "{}"), ("PUT", "/v1/keys/TRIO1/grants/photos", "{}"),
        ("DELETE", "/v1/keys/TRIO1/grants/photos", ""), ("DELETE", "/v1/buckets/photos", ""),

    ]

    private static func settings() -> AdminServer.Settings {
        AdminServer.Settings(host: "127.0.0.1", port: 0, token: AdminToken(Self.token), hosts: ["Node1.example"])
    }

    private func withNode(
        _ settings: AdminServer.Settings = Self.settings(),
        _ body: (TestNode) async throws -> Void
    ) async throws {
        try await TestNode.run(settings, body)
    }

    private static func headers(_ changes: [String: String?] = [:]) -> [String: String] {
        var headers: [String: String] = [
            "Host": "127.0.0.1", "Authorization": "Bearer \(Self.token)", "Content-Type": "application/json",
        ]
        for (name, value) in changes { headers[name] = value }
        return headers
    }

    @Test("A change needs the token, a JSON body, a known Host and no foreign Origin")
    func changes() async throws {
        let wrong: [([String: String?], Int)] = [
            (["Authorization": nil], 401), (["Authorization": "Bearer other"], 401), (["Content-Type": nil], 415),
            (["Content-Type": "text/plain"], 415), (["Host": "evil.example"], 421),
            (["Host": "127.0.0.1.evil.example:7331"], 421), (["Origin": "http://evil.example"], 403),
            (["Origin": "null"], 403), (["Origin": "http://127.0.0.1:8080"], 403),
        ]
        try await self.withNode { node in
            for (method, target, body) in Self.changes {
                for (headers, expected) in wrong {
                    let headers = Self.headers(headers)
                    let status = try await node.status(method, target, headers, body: body)
                    #expect(status == expected, "\(method) \(target) \(headers)")
                }
            }
            #expect(node.source.changes.withLock { $0.isEmpty })
            for (method, target, body) in Self.changes {
                let headers = Self.headers(["Origin": "http://127.0.0.1"])
                let status = try await node.status(method, target, headers, body: body)
                #expect((200..<300).contains(status), "\(method) \(target)")
            }
            #expect(node.source.changes.withLock { $0.count } == Self.changes.count)
        }
    }

    @Test("Reports need a known Host; health checks accept any, as load balancers send it")
    func reads() async throws {
        try await self.withNode { node in
            for host in [
                "127.0.0.1", "127.0.0.1:7331", "localhost", "LOCALHOST:7331", "[::1]:7331", "[::1]", "node1.example",
                "node1.example:7331", "192.0.2.7",
            ] {
                let status = try await node.status("GET", "/v1/layout", ["Host": host])
                #expect(status == 200, "\(host)")
            }
            for host in ["evil.example", "evil.example:7331", "localhost.evil.example", "", "[::1"] {
                for target in ["/v1/layout", "/metrics", "/v1/keys"] {
                    #expect(try await node.status("GET", target, ["Host": host]) == 421, "\(host)")
                }
                #expect(try await node.status("GET", "/health/ready", ["Host": host]) == 200)
            }
            #expect(try await node.status("GET", "/health/live", [:]) == 200)
        }
    }

    @Test("Many idle connections do not block a health check")
    func silentConnections() async throws {
        var settings = Self.settings()
        settings.connectionsMax = 8
        settings.idleTimeout = .seconds(600)
        try await self.withNode(settings) { node in
            var silent: [any Channel] = []
            for _ in 0..<40 {
                silent.append(
                    try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).connect(
                        host: "127.0.0.1",
                        port: node.port
                    ).get()
                )
            }
            #expect(try await node.status("GET", "/health/ready", [:]) == 200)
            // All but those that are allowed are closed.
            for channel in silent[..<32] { try await channel.closeFuture.get() }
            for channel in silent[32...] { try? await channel.close() }
        }
    }
}
