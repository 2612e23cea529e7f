import HTTPServer
import NIOCore
import NIOHTTP1
import OutgoingHTTP
import Synchronization
import TestSupport
import Testing

@testable import AdminAPI

/// What the routes of a ``TestNode`` read and record.
final class FixedSource: Sendable {
    let isReady = Mutex(true)
    /// The method and the target of each change that has reached its handler.
    let changes = Mutex<[String]>([])

    /// Routes with the paths of real ones, which only record that they ran.
    var routes: [AdminRoute] {
        let routes: [(HTTPMethod, String, HTTPResponseStatus)] = [
            (.GET, "/v1/layout", .ok), (.POST, "/v1/layout/change", .ok), (.POST, "/v1/repairs/{name}", .accepted),
            (.GET, "/v1/keys", .ok), (.POST, "/v1/keys", .created), (.PUT, "/v1/keys/{name}/grants/{name}", .ok),
            (.DELETE, "/v1/keys/{name}/grants/{name}", .ok), (.GET, "/v1/buckets/{name}", .ok),
            (.DELETE, "/v1/buckets/{name}", .noContent),
        ]
        return routes.map { method, path, status in
            let isGuarded = path.hasPrefix("/v1/keys") || path.hasPrefix("/v1/buckets")
            return AdminRoute(method, path, access: isGuarded ? .token : .localReads) { request in
                if path == "/v1/layout/change" {
                    _ = try await request.decode(LayoutChangeRequest.self)
                }
                if path == "/v1/buckets/{name}", request.parameters != ["photos"] {
                    throw AdminError(.unknown, "no such bucket")
                }
                if method != .GET { self.changes.withLock { $0.append("\(method) \(path)") } }
                return status == .noContent ? HTTPResponse(status) : try .json(request.parameters, status)
            }
        }
    }
}

@Suite(.sockets)
struct AdminServerTests {
    /// Runs a server on a free port while `body` runs.
    private func withServer(_ body: (HTTPEndpoint, FixedSource) async throws -> Void) async throws {
        try await TestNode.run { node in try await body(node.client, node.source) }
    }

    @Test("Readiness gives 200, or 503 with the reason; liveness always gives 200")
    func health() async throws {
        try await self.withServer { client, source in
            #expect(try await client.fetch("/health/live").status == 200)
            #expect(try await client.fetch("/health/ready").status == 200)
            source.isReady.withLock { $0 = false }
            let answer = try await client.fetch("/health/ready")
            #expect(answer.status == 503)
            #expect(answer.text == "not ready: no layout yet\n")
            #expect(try await client.fetch("/health/live").status == 200)
        }
    }

    @Test("With a token configured, local clients need it to read guarded routes, and no others")
    func token() async throws {
        try await TestNode.run(.init(host: "127.0.0.1", port: 0, token: AdminToken("t0ken"))) { node in
            let (plain, entitled) = (["Host": "localhost"], ["Host": "localhost", "Authorization": "Bearer t0ken"])
            let report = try await node.status("GET", "/v1/layout", plain)
            #expect(report == 200)
            for target in ["/v1/keys", "/v1/buckets/photos"] {
                #expect(try await node.status("GET", target, plain) == 401)
                #expect(try await node.status("GET", target, entitled) == 200)
            }
        }
    }

    @Test("Metrics are served to clients of this machine")
    func reports() async throws {
        try await self.withServer { client, _ in
            let metrics = try await client.fetch("/metrics")
            #expect(metrics.status == 200)
            #expect(metrics.text.contains("triolet_things_total 2\n"))
            #expect(try await client.fetch("/v1/unknown").status == 404)
        }
    }
}

@Suite(.sockets)
struct BearerAuthenticationTests {
    @Test("The token is redacted in descriptions, mirrors and dumps of the server's settings")
    func hidden() {
        let settings = AdminServer.Settings(host: "127.0.0.1", port: 0, token: AdminToken("t0ken"))
        var text = "\(settings) \(String(reflecting: settings)) \(settings.token)"
        dump(settings, to: &text)
        #expect(!text.contains("t0ken"))
        #expect(settings.token.text == "t0ken")
    }

    @Test("Only the whole token is accepted")
    func access() {
        func accepts(_ header: String?, token: String = "secret") -> Bool {
            var headers = HTTPHeaders()
            if let header { headers.add(name: "Authorization", value: header) }
            return BearerAuthentication(token: AdminToken(token)).accepts(headers)
        }
        #expect(accepts("Bearer secret"))
        for wrong in [nil, "", "secret", "Bearer ", "Bearer secreT", "Bearer secret2"] { #expect(!accepts(wrong)) }
        #expect(!accepts("Bearer ", token: ""))
    }

    @Test("Only a generated token has a location, whose proof depends on token, challenge and port")
    func location() throws {
        let token = AdminToken("secret", file: "/data/admin_token")
        let location = try #require(token.location(challenge: "a", port: 7_331))
        #expect(location.directory == "/data" && location.proof == token.proof(challenge: "a", port: 7_331))
        let others = [
            token.proof(challenge: "b", port: 7_331), token.proof(challenge: "a", port: 7_341),
            AdminToken("other").proof(challenge: "a", port: 7_331),
        ]
        #expect(!others.contains(location.proof))
        #expect(AdminToken("secret", file: "/etc/triolet/admin.token").location(challenge: "a", port: 1) == nil)
        #expect(AdminToken("secret").location(challenge: "a", port: 1) == nil)
    }

    @Test("Memory sizes in /proc/self/status are converted to bytes")
    func statusLines() {
        let status = "Name:\ttriolet\nVmHWM:\t   43400 kB\nVmRSS:\t   33124 kB\n"
        #expect(ProcessMetrics.bytes("VmRSS", in: status) == 33_124 << 10)
        #expect(ProcessMetrics.bytes("VmHWM", in: status) == 43_400 << 10)
        #expect(ProcessMetrics.bytes("VmSwap", in: status) == nil)
        #expect(ProcessMetrics.bytes("Name", in: status) == nil)
    }
}
