import HTTPServer
package import Logging
import NIOHTTP1
package import Runtime
import StoreModel
import Synchronization

/// Health checks on the S3 port, for load balancers that know no other: status 200 or 503.
///
/// Their paths are those of other stores, as in `/minio/health/live`, and are names of objects as well: a signed
/// request is for the object.
///
/// Any client may send them, so that the cluster is checked at most once per ``ageMax``.
package final class HealthChecks: Sendable {
    /// Time for which a result is used.
    static let ageMax = Duration.seconds(1)

    private struct Check {
        let begun: MonotonicInstant
        let result = AsyncPromise<Bool>()
    }

    package enum Kind: Hashable, Sendable {
        /// The process serves.
        case live
        /// A quorum of nodes answers.
        case ready
    }

    private let kinds: [String: Kind]
    private let environment: Environment
    private let logger: Logger
    private let isReady: @Sendable () async -> Bool
    private let last = Mutex<Check?>(nil)
    private let isLogged = Atomic(false)

    /// `kinds` has the paths; `isReady` returns whether a quorum answers this node.
    package init(
        _ kinds: [String: Kind],
        environment: Environment,
        logger: Logger,
        isReady: @escaping @Sendable () async -> Bool
    ) {
        self.kinds = kinds
        self.environment = environment
        self.logger = logger
        self.isReady = isReady
    }

    /// The response to a health check; nil for any other request.
    func response(to head: HTTPRequestHead) async -> HTTPResponse? {
        guard head.method.isRead, head.uri.isASCII, !head.headers.contains(name: "authorization"),
            let kind = self.kinds[String(head.uri.prefix { $0 != "?" })], !head.uri.contains("X-Amz-")
        else { return nil }
        let isUp = kind == .live ? true : await self.readiness()
        if !self.isLogged.exchange(true, ordering: .relaxed) {
            self.logger.info(
                "health check on the S3 port; the admin port has /health/live and /health/ready",
                metadata: ["path": "\(head.uri)"]
            )
        }
        return HTTPResponse(isUp ? .ok : .serviceUnavailable)
    }

    private func readiness() async -> Bool {
        let now = self.environment.time.now
        let (check, isNew) = self.last.withLock { last in
            if let last, now < last.begun.advanced(by: Self.ageMax) { return (last, false) }
            let check = Check(begun: now)
            last = check
            return (check, true)
        }
        // In the background, since the request that begins it may be cancelled.
        if isNew {
            self.environment.background.run { check.result.fulfil(await self.isReady()) }
        }
        return await check.result.value
    }
}

/// Answers health checks, and passes all other requests to the S3 service.
struct HealthResponder: HTTPResponder {
    let checks: HealthChecks
    let service: S3Service

    func answer(_ exchange: HTTPExchange) async {
        if let head = exchange.head, let response = await self.checks.response(to: head) {
            // Fails only if the client has closed the connection.
            _ = try? await exchange.send(response)
        } else {
            await self.service.answer(exchange)
        }
    }

    func refusal(of error: HTTPConnectionError, from client: ClientAddress) -> HTTPResponse? {
        self.service.refusal(of: error, from: client)
    }
}
