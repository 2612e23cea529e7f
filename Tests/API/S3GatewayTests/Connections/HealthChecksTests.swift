import HTTPServer
import Logging
import NIOHTTP1
import Runtime
import Synchronization
import Testing

@testable import EnvironmentSupport
@testable import S3Gateway

struct HealthChecksTests {
    /// Runs background tasks, since a health check is one.
    private struct RunningBackground: Background {
        func run(_ work: @escaping @Sendable () async -> Void) -> Task<Void, Never>? {
            Task { await work() }
        }
    }

    private final class Counter: Sendable {
        private let count = Mutex(0)

        var value: Int { self.count.withLock { $0 } }

        func increment() { self.count.withLock { $0 += 1 } }
    }

    private let time = TestTime(seconds: TestServer.start)
    private let lines = LogLines()

    private func checks(mayStop: Bool = true, _ isReady: @escaping @Sendable () async -> Bool) -> HealthChecks {
        let lines = self.lines
        return HealthChecks(
            [
                "/minio/health/live": .live, "/minio/health/ready": .ready, "/minio/health/cluster": .ready,
                "/minio/health/cluster/read": .ready,
            ],
            environment: Environment(
                time: self.time,
                random: TestRandom(),
                background: RunningBackground(),
                threads: InlineThreadPool()
            ),
            logger: Logger(label: "test") { _ in lines },
            holds: { $0 == .mayStop ? mayStop : await isReady() }
        )
    }

    private static func head(
        _ uri: String,
        _ method: HTTPMethod = .GET,
        _ headers: HTTPHeaders = [:]
    ) -> HTTPRequestHead {
        HTTPRequestHead(version: .http1_1, method: method, uri: uri, headers: headers)
    }

    @Test("A node without a quorum is alive but not ready")
    func notReady() async {
        let checks = self.checks { false }
        let live = await checks.response(to: Self.head("/minio/health/live"))
        #expect(live?.status == .ok)
        for path in ["ready", "cluster", "cluster/read", "cluster?maintenance=true"] {
            let response = await checks.response(to: Self.head("/minio/health/\(path)", .HEAD))
            #expect(response?.status == .serviceUnavailable, "\(path)")
        }
    }

    @Test("A check for maintenance gets 412 while the node must not stop", arguments: [false, true])
    func maintenance(mayStop: Bool) async {
        let checks = self.checks(mayStop: mayStop) { true }
        let asked = await checks.response(to: Self.head("/minio/health/cluster?a=b&maintenance=true"))
        #expect(asked?.status == (mayStop ? .ok : .preconditionFailed))
        for path in ["cluster", "cluster?maintenance=false", "live?maintenance=true"] {
            #expect(await checks.response(to: Self.head("/minio/health/\(path)"))?.status == .ok, "\(path)")
        }
    }

    @Test("However many clients ask, the cluster is checked at most once a second")
    func onceASecond() async {
        let count = Counter()
        let checks = self.checks {
            count.increment()
            return true
        }
        for step in 0..<6 {
            let response = await checks.response(to: Self.head("/minio/health/ready"))
            #expect(response?.status == .ok)
            #expect(count.value == step / 2 + 1)
            self.time.advance(milliseconds: 500)
        }
    }

    @Test("Signed requests, other methods and other paths are for the bucket minio")
    func otherRequests() async {
        let checks = self.checks { true }
        for head in [
            Self.head("/minio/health/live", .PUT), Self.head("/minio/health/other"), Self.head("/minio/health"),
            Self.head("/photos/minio/health/live"),
            Self.head("/minio/health/live", .GET, ["Authorization": "AWS4-HMAC-SHA256 ..."]),
            Self.head("/minio/health/live?X-Amz-Signature=0"),
        ] {
            #expect(await checks.response(to: head) == nil, "\(head)")
        }
    }
}
