import HTTPServer
package import Logging
import NIOHTTP1
package import Runtime
import StoreModel
import Synchronization

/// Health checks on the S3 port, for load balancers that know no other: status 200, 412 or 503.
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
        /// A quorum answers, and everything stays available without this node.
        ///
        /// As in MinIO, the parameter `maintenance=true` turns a check of readiness into this one.
        case mayStop
    }

    private let kinds: [String: Kind]
    private let environment: Environment
    private let logger: Logger
    private let holds: @Sendable (Kind) async -> Bool
    private let last = Mutex<[Kind: Check]>([:])
    private let isLogged = Atomic(false)

    /// `kinds` has the paths; `holds` evaluates a check other than `live`.
    package init(
        _ kinds: [String: Kind],
        environment: Environment,
        logger: Logger,
        holds: @escaping @Sendable (Kind) async -> Bool
    ) {
        self.kinds = kinds
        self.environment = environment
        self.logger = logger
        self.holds = holds
    }

    /// The response to a health check; nil for any other request.
    func response(to head: HTTPRequestHead) async -> HTTPResponse? {
        guard head.method.isRead, head.uri.isASCII, !head.headers.contains(name: "authorization"),
            let kind = self.kinds[String(head.uri.prefix { $0 != "?" })], !head.uri.contains("X-Amz-")
        else { return nil }
        let isUp = kind == .live ? true : await self.result(of: .ready)
        if !self.isLogged.exchange(true, ordering: .relaxed) {
            self.logger.info(
                "health check on the S3 port; the admin port has /health/live and /health/ready",
                metadata: ["path": "\(head.uri)"]
            )
        }
        guard isUp else { return HTTPResponse(.serviceUnavailable) }
        let asksToStop = kind != .live && head.uri.split { "?&".contains($0) }.contains("maintenance=true")
        let mustStay = asksToStop ? await !self.result(of: .mayStop) : false
        return HTTPResponse(mustStay ? .preconditionFailed : .ok)
    }

    private func result(of kind: Kind) async -> Bool {
        let now = self.environment.time.now
        let (check, isNew) = self.last.withLock { last in
            if let last = last[kind], now < last.begun.advanced(by: Self.ageMax) { return (last, false) }
            let check = Check(begun: now)
            last[kind] = check
            return (check, true)
        }
        // In the background, since the request that begins it may be cancelled.
        if isNew {
            self.environment.background.run { check.result.fulfil(await self.holds(kind)) }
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
