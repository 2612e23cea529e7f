import NIOCore
import NIOHTTP1
import S3Client
import Synchronization
import Testing

@testable import AdminAPI

/// A cluster of one node whose readiness the test sets.
final class FixedSource: AdminSource {
    let isReady = Mutex(true)
    let started = Mutex<[RepairWork]>([])
    let changes = Mutex<[LayoutChangeRequest]>([])

    func readiness() async -> NodeReadiness {
        self.isReady.withLock { $0 } ? .ready : .notReady("no layout yet")
    }

    func cluster() async -> ClusterReport {
        ClusterReport(
            version: "1",
            node: "n1",
            epoch: 4,
            nodes: [
                NodeReport(
                    id: "00",
                    name: "n1",
                    zone: "z",
                    address: "a:1",
                    capacityBytes: 9,
                    up: true
                )
            ]
        )
    }

    func layout() async -> LayoutReport {
        LayoutReport(epoch: 4, state: .stable, nodes: [], partitions: [[0], [0]], system: [0])
    }

    func change(_ change: LayoutChangeRequest) async throws(AdminError) -> LayoutChangeOutcome {
        self.changes.withLock { $0.append(change) }
        switch change.add {
        case "slow": return LayoutChangeOutcome(isDone: false, report: await self.layout())
        case "strange": throw AdminError(.unknown, "no waiting node is strange")
        case "second": throw AdminError(.conflict, "a layout change is in progress")
        case "alone": throw AdminError(.unavailable, "no majority")
        case nil where change.remove == nil && change.replace == nil:
            throw AdminError(.invalid, "name one")
        default: return LayoutChangeOutcome(isDone: true, report: await self.layout())
        }
    }

    func refreshMetrics() async {}

    func copies() async -> CopiesReport {
        var copies = ["00a1", "00b2", "f0c3"].map {
            CopiesReport.Copy(id: $0, source: "src/o", target: "dst/\($0)", state: .running)
        }
        copies[1].chunks = 8
        copies[1].chunksDone = 3
        copies[1].nodes = [.init(id: "00", name: "n1", chunks: 3, bytesMoved: 12)]
        return CopiesReport(copies: copies)
    }

    func repairs() async -> RepairReport {
        var report = RepairReport()
        report.repair.copiesMissing = 7
        report.scrub.bytesTotal = 4_096
        report.scrub.running = self.started.withLock { $0.contains(.scrub) }
        return report
    }

    func start(_ work: RepairWork) async { self.started.withLock { $0.append(work) } }
}

struct AdminServerTests {
    /// Runs a server on a free port while `body` runs.
    private func withServer(
        _ body: (HTTPClient, FixedSource) async throws -> Void
    ) async throws {
        try await TestNode.run { node in try await body(node.client, node.source) }
    }

    @Test("Readiness gives 200, or 503 with the reason; liveness always gives 200")
    func health() async throws {
        try await self.withServer { client, source in
            #expect(try await client.get("/health/live").status == 200)
            #expect(try await client.get("/health/ready").status == 200)
            source.isReady.withLock { $0 = false }
            let answer = try await client.get("/health/ready")
            #expect(answer.status == 503)
            #expect(answer.text == "not ready: no layout yet\n")
            #expect(try await client.get("/health/live").status == 200)
        }
    }

    @Test("POST starts a repair round or a scrub pass, and GET returns their progress")
    func repairs() async throws {
        try await self.withServer { client, source in
            let before = try await client.get("/v1/repairs").text
            for part in ["\"copies_missing\":7", "\"bytes_total\":4096", "\"running\":false"] {
                #expect(before.contains(part))
            }
            for work in RepairWork.allCases {
                let head = HTTPRequestHead(
                    version: .http1_1,
                    method: .POST,
                    uri: "/v1/repairs/\(work)",
                    headers: ["Content-Length": "0", "Content-Type": "application/json"]
                )
                let status = try await client.send(head) { head, _ in Int(head.status.code) }
                #expect(status == 202)
            }
            #expect(source.started.withLock { $0 } == [.repair, .scrub])
            #expect(try await client.get("/v1/repairs/scrub").text.contains("\"running\":true"))
            #expect(try await client.get("/v1/repairs/repair").status == 200)
            #expect(try await client.get("/v1/repairs/other").status == 404)
        }
    }

    @Test("Copies are listed with their progress, and found by a unique prefix of their id")
    func copies() async throws {
        try await self.withServer { client, _ in
            let all = try await client.get("/v1/copies")
            #expect(all.status == 200)
            for part in [
                #""source":"src\/o""#, #""target":"dst\/f0c3""#, "\"state\":\"running\"",
                "\"chunks_done\":3", "\"bytes_moved\":12", "\"name\":\"n1\"",
            ] { #expect(all.text.contains(part)) }
            for (id, status) in [
                ("00b2", 200), ("00B", 200), ("f", 200), ("00", 404), ("1", 404),
            ] {
                #expect(try await client.get("/v1/copies/\(id)").status == status)
            }
            let one = try await client.get("/v1/copies/00b").text
            #expect(one.contains("\"chunks\":8") && !one.contains("f0c3"))
        }
    }

    @Test("A layout change gives 200 when complete, 202 when in progress, or an error")
    func layoutChanges() async throws {
        try await self.withServer { client, source in
            let cases: [(body: String, status: Int, part: String)] = [
                (#"{"add":"n4"}"#, 200, "\"state\":\"stable\""),
                (#"{"replace":{"old":"n2"}}"#, 200, "\"epoch\":4"),
                (#"{"replace":{"old":"n2","new":"n5"}}"#, 200, "\"epoch\":4"),
                (#"{"add":"slow"}"#, 202, "\"epoch\":4"),
                (#"{"add":"strange"}"#, 404, "no waiting node is strange"),
                (#"{"add":"second"}"#, 409, "in progress"),
                (#"{"add":"alone"}"#, 503, "no majority"),
                ("{}", 400, "name one"),
                ("nonsense", 400, ""),
            ]
            for (text, status, part) in cases {
                let head = HTTPRequestHead(
                    version: .http1_1,
                    method: .POST,
                    uri: "/v1/layout/change",
                    headers: [
                        "Content-Length": "\(text.utf8.count)", "Content-Type": "application/json",
                    ]
                )
                var parts = [ByteBuffer(string: text)]
                let answer = try await client.send(head) {
                    parts.popLast()
                } receive: { head, body in
                    (status: Int(head.status.code), text: try await body.text())
                }
                #expect(answer.status == status)
                #expect(part.isEmpty || answer.text.contains(part))
            }
            let replaced = source.changes.withLock { $0.compactMap(\.replace) }
            #expect(replaced == [.init(old: "n2", new: nil), .init(old: "n2", new: "n5")])
        }
    }

    @Test("Metrics and reports are served to clients of this machine")
    func reports() async throws {
        try await self.withServer { client, _ in
            let metrics = try await client.get("/metrics")
            #expect(metrics.status == 200)
            #expect(metrics.text.contains("triolet_things_total 2\n"))
            let cluster = try await client.get("/v1/cluster").text
            for part in ["\"epoch\":4", "\"nodes_up\":1", "\"ready\":true"] {
                #expect(cluster.contains(part))
            }
            #expect(try await client.get("/v1/nodes").text.contains("\"capacity_bytes\":9"))
            #expect(try await client.get("/v1/layout").text.contains("\"partitions\":[[0],[0]]"))
            #expect(try await client.get("/v1/unknown").status == 404)
        }
    }
}

struct BearerAuthenticationTests {
    @Test("The token is redacted in descriptions, mirrors and dumps of the server's settings")
    func hidden() {
        let settings = AdminServer.Settings(host: "127.0.0.1", port: 0, token: "t0ken")
        var text = "\(settings) \(String(reflecting: settings)) \(settings.token as Any)"
        dump(settings, to: &text)
        #expect(!text.contains("t0ken"))
        #expect(settings.token?.text == "t0ken")
    }

    @Test("Remote clients need the token; local ones do not")
    func access() {
        func isAuthorized(_ header: String?, isLocal: Bool, token: String?) -> Bool {
            var headers = HTTPHeaders()
            if let header { headers.add(name: "Authorization", value: header) }
            return BearerAuthentication.isAuthorized(headers, isLocal: isLocal, token: token)
        }
        #expect(isAuthorized(nil, isLocal: true, token: nil))
        #expect(isAuthorized(nil, isLocal: true, token: "secret"))
        #expect(isAuthorized("Bearer secret", isLocal: false, token: "secret"))
        for wrong in [nil, "", "secret", "Bearer ", "Bearer secreT", "Bearer secret2"] {
            #expect(!isAuthorized(wrong, isLocal: false, token: "secret"))
        }
        #expect(!isAuthorized("Bearer ", isLocal: false, token: ""))
        #expect(!isAuthorized("Bearer x", isLocal: false, token: nil))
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
