import HTTPServer
package import Logging
import NIOHTTP1
import Runtime
import ServiceLifecycle

/// HTTP server of the admin port: health checks, Prometheus metrics, reports and administration.
package struct AdminServer: Service {
    package struct Settings: Sendable {
        package var host: String
        /// 0 binds any free port.
        package var port: Int
        /// Required for every change and for clients of other machines; nil refuses the latter.
        package var token: AdminToken?
        /// Valid values of `Host`, besides IP addresses and `localhost`.
        package var hosts: [String]
        /// Most open connections; a further one replaces the one that has been idle longest.
        package var connectionsMax = 256
        /// Longest time without a byte on a connection.
        package var idleTimeout: Duration = .seconds(60)

        package init(host: String, port: Int, token: String? = nil, hosts: [String] = []) {
            self.host = host
            self.port = port
            self.token = token.map(AdminToken.init)
            self.hosts = hosts
        }
    }

    private let settings: Settings
    private let connections: ConnectionLimiter
    private let source: any AdminSource
    private let access: (any AccessAdmin)?
    private let cluster: (any ClusterAdmin)?
    private let registry: MetricsRegistry
    private let logger: Logger
    private let listening: @Sendable (_ port: Int) async -> Void

    /// Without `access` and `cluster` their routes do not exist; `listening` runs with the bound
    /// port once connections are accepted.
    package init(
        settings: Settings,
        source: any AdminSource,
        access: (any AccessAdmin)? = nil,
        cluster: (any ClusterAdmin)? = nil,
        registry: MetricsRegistry,
        logger: Logger,
        listening: @escaping @Sendable (_ port: Int) async -> Void = { _ in }
    ) {
        self.settings = settings
        self.connections = ConnectionLimiter(
            port: "admin",
            connectionsMax: settings.connectionsMax
        )
        self.source = source
        self.access = access
        self.cluster = cluster
        self.registry = registry
        self.logger = logger
        self.listening = listening
    }

    /// Serves until graceful shutdown; returns when the requests in progress have their responses.
    package func run() async throws {
        var limits = HTTPLimits()
        limits.connectionsMax = self.settings.connectionsMax
        limits.idleTimeout = self.settings.idleTimeout
        let channel = HTTPChannel(
            limits: limits,
            responder: self.router(),
            connections: self.connections
        )
        let listener = HTTPListener(
            host: self.settings.host,
            port: self.settings.port,
            logger: self.logger
        )
        try await listener.run(channel, listening: self.listening)
    }

    private func router() -> AdminRouter {
        let hosts = Set(self.settings.hosts.map { $0.lowercased() })
        var router = AdminRouter(browsers: BrowserRequests(hosts: hosts), logger: self.logger)
        self.addHealth(to: &router)
        let authentication = BearerAuthentication(token: self.settings.token)
        self.addReports(to: &router, authentication)
        self.addLayout(to: &router, authentication)
        self.addCopies(to: &router, authentication)
        self.addRepairs(to: &router, authentication)
        let strict = BearerAuthentication(token: self.settings.token, guardsReads: true)
        if let admin = self.cluster {
            self.addStatus(admin, to: &router, authentication)
            self.addSettings(admin, to: &router, strict)
        }
        if let admin = self.access {
            self.addKeys(admin, to: &router, strict)
            self.addBuckets(admin, to: &router, strict)
        }
        return router
    }

    /// Health checks need no authentication and accept any `Host`, as load balancers send it.
    private func addHealth(to router: inout AdminRouter) {
        let source = self.source
        router.on(.GET, "/health/live", nil) { _ in .text("alive\n") }
        router.on(.GET, "/health/ready", nil) { _ in
            switch await source.readiness() {
            case .ready: .text("ready\n")
            case .notReady(let reason): .text("not ready: \(reason)\n", .serviceUnavailable)
            }
        }
    }

    private func addReports(to router: inout AdminRouter, _ authentication: BearerAuthentication) {
        let (source, registry, connections) = (self.source, self.registry, self.connections)
        router.on(.GET, "/metrics", authentication) { _ in
            await source.refreshMetrics()
            connections.recordMetrics()
            return .text(registry.text(), type: PrometheusText.contentType)
        }
        router.on(.GET, "/v1/cluster", authentication) { _ in
            try .json(ClusterBody(await source.cluster(), await source.readiness()))
        }
        router.on(.GET, "/v1/nodes", authentication) { _ in
            try .json(NodesBody(nodes: await source.cluster().nodes))
        }
    }

    /// The layout: `GET` returns it, `POST` changes it (202 if the change is still in progress).
    private func addLayout(to router: inout AdminRouter, _ authentication: BearerAuthentication) {
        let source = self.source
        router.on(.GET, "/v1/layout", authentication) { _ in try .json(await source.layout()) }
        router.on(.POST, "/v1/layout/change", authentication) { request in
            let outcome = try await source.change(request.decode(LayoutChangeRequest.self))
            return try .json(outcome.report, outcome.isDone ? .ok : .accepted)
        }
    }

    /// The node's copies: all, or one by a unique prefix of its id.
    private func addCopies(to router: inout AdminRouter, _ authentication: BearerAuthentication) {
        let source = self.source
        router.on(.GET, "/v1/copies", authentication) { _ in try .json(await source.copies()) }
        router.on(.GET, "/v1/copies/*", authentication) { request in
            let id = request.parameters[0]
            let found = await source.copies().copies(id)
            guard found.count == 1 else {
                throw AdminError(
                    .unknown,
                    found.isEmpty
                        ? "no such copy on this node: \(id)"
                        : "ambiguous id \(id): \(found.count) copies (valid: a longer prefix)"
                )
            }
            return try .json(found[0])
        }
    }

    /// Background repair and scrub: `GET` returns their progress, `POST` starts a round or a pass.
    private func addRepairs(to router: inout AdminRouter, _ authentication: BearerAuthentication) {
        let source = self.source
        router.on(.GET, "/v1/repairs", authentication) { _ in try .json(await source.repairs()) }
        router.on(.GET, "/v1/repairs/repair", authentication) { _ in
            try .json(await source.repairs().repair)
        }
        router.on(.GET, "/v1/repairs/scrub", authentication) { _ in
            try .json(await source.repairs().scrub)
        }
        for work in RepairWork.allCases {
            router.on(.POST, "/v1/repairs/\(work.rawValue)", authentication) { _ in
                await source.start(work)
                return try .json(await source.repairs(), .accepted)
            }
        }
    }
}
