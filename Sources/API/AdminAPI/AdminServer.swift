package import HTTPServer
package import Logging
import NIOHTTP1
import Runtime
import S3Protocol
import ServiceLifecycle

/// HTTP server of the admin port: health checks, Prometheus metrics, reports and administration.
package struct AdminServer: Service {
    package struct Settings: Sendable {
        package var host: String
        /// 0 binds any free port.
        package var port: Int
        /// Required for every change, for what reveals users and buckets, and for clients of other machines.
        package var token: AdminToken
        /// Valid values of `Host`, besides IP addresses and `localhost`.
        package var hosts: [String]
        /// Maximum number of open connections; a further one replaces the one that has been idle longest.
        package var connectionsMax = 256
        /// Longest time without a byte on a connection.
        package var idleTimeout: Duration = .seconds(60)

        package init(host: String, port: Int, token: AdminToken, hosts: [String] = []) {
            self.host = host
            self.port = port
            self.token = token
            self.hosts = hosts
        }
    }

    private let settings: Settings
    private let connections: ConnectionLimiter
    private let routes: [AdminRoute]
    private let readiness: @Sendable () async -> NodeReadiness
    private let refreshMetrics: @Sendable () async -> Void
    private let registry: MetricsRegistry
    private let logger: Logger
    private let audit: AuditLog?
    private let listening: @Sendable (_ port: Int) async -> Void

    /// Serves `routes`, besides health checks and metrics.
    ///
    /// `refreshMetrics` updates the gauges that are sampled for each scrape. `listening` runs with the bound port once
    /// connections are accepted.
    package init(
        settings: Settings,
        routes: [AdminRoute],
        readiness: @escaping @Sendable () async -> NodeReadiness,
        refreshMetrics: @escaping @Sendable () async -> Void,
        registry: MetricsRegistry,
        logger: Logger,
        audit: AuditLog? = nil,
        listening: @escaping @Sendable (_ port: Int) async -> Void = { _ in }
    ) {
        self.settings = settings
        self.connections = ConnectionLimiter(port: "admin", connectionsMax: settings.connectionsMax)
        self.routes = routes
        self.readiness = readiness
        self.refreshMetrics = refreshMetrics
        self.registry = registry
        self.logger = logger
        self.audit = audit
        self.listening = listening
    }

    /// Serves until graceful shutdown; returns when the requests in progress have their responses.
    package func run() async throws {
        var limits = HTTPLimits()
        limits.connectionsMax = self.settings.connectionsMax
        limits.idleTimeout = self.settings.idleTimeout
        let channel = HTTPChannel(limits: limits, responder: self.router(), connections: self.connections)
        let listener = HTTPListener(host: self.settings.host, port: self.settings.port, logger: self.logger)
        try await listener.run(channel, listening: self.listening)
    }

    private func router() -> AdminRouter {
        let builtIn = [
            AdminRoute(.GET, "/health/live", access: .open) { _ in .text("alive\n") },
            AdminRoute(.GET, "/health/ready", access: .open) { _ in
                await self.readiness().response
            },
            AdminRoute(.GET, "/metrics", access: .localReads) { _ in
                await self.refreshMetrics()
                self.connections.recordMetrics()
                return .text(self.registry.text(), type: PrometheusText.contentType)
            },
            AdminRoute(.GET, TokenLocation.path, access: .localReads) { request in
                let challenge = request.target["challenge"] ?? ""
                guard let location = self.settings.token.location(challenge: challenge, port: self.settings.port) else {
                    throw AdminError(.unknown, "the admin token is one of the settings")
                }
                return try .json(location)
            },
        ]
        let browsers = BrowserRequests(hosts: Set(self.settings.hosts.map { $0.lowercased() }))
        return AdminRouter(routes: builtIn + self.routes, logger: self.logger, audit: self.audit) { request, access in
            try browsers.check(request)
            try BearerAuthentication(token: self.settings.token, guardsReads: access == .token).check(request)
            request.audit.event.actor = "admin token"
        }
    }
}
