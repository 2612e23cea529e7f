package import AdminAPI
package import AdminCore
import CommandSupport
import Coordinator
package import FoundationEssentials
import Logging
import Maintenance
import Membership
import NIOHTTP1
import NodeSettings
package import Runtime
import S3Gateway
import StorageNode
import StoreModel

/// Everything that the handlers of ``Endpoints`` use.
package struct Administrator: Sendable {
    /// The node that answers.
    let local: NodeAdmin
    /// Keys, buckets and quotas.
    let access: NodeAccess
    let features: FeatureAPIs
    /// Operations that involve other nodes.
    let cluster: ClusterOperations
    private let registry: MetricsRegistry

    /// Also makes the node answer the requests of operators that other nodes relay.
    ///
    /// `certificateExpiry` returns when the TLS certificate expires; nil without TLS.
    package init(
        _ local: NodeAdmin,
        access: NodeAccess,
        features: FeatureAPIs,
        secrets: [RotatingSecret],
        registry: MetricsRegistry,
        certificateExpiry: @escaping @Sendable () -> Date?
    ) {
        let relay = NodeRelay(
            monitor: NodeMonitor(
                local,
                features: features,
                secrets: secrets,
                traffic: TrafficHistory(registry: registry),
                certificateExpiry: certificateExpiry
            ),
            keys: access.keyDirectory
        )
        self.local = local
        self.registry = registry
        self.access = access
        self.features = features
        self.cluster = ClusterOperations(relay: relay, access: self.access)
        local.node.serve { await relay.answer($0) }
    }

    /// The server of the admin port.
    package func server(_ settings: AdminServer.Settings) -> AdminServer {
        AdminServer(
            settings: settings,
            routes: self.routes + self.healthRoutes,
            readiness: { await self.local.readiness() },
            refreshMetrics: {
                await self.local.refreshMetrics()
                self.recordStorage()
            },
            registry: self.registry,
            logger: Logger(label: "triolet.admin"),
            audit: self.access.auditLog
        )
    }

    /// Renews the gauges of disks and of redundancy, whose series come and go.
    private func recordStorage() {
        let disks = self.local.disks().filter { $0.state != .unused }
        func series(
            _ disks: [DiskReport],
            _ value: (DiskReport) -> Double
        ) -> [(labels: [(String, String)], value: Double)] {
            disks.map { ([("disk", "\($0.number ?? 0)")], value($0)) }
        }
        let measured = disks.filter { $0.sizeBytes > 0 }
        self.registry.replaceGauge("disk_free_bytes", by: series(measured) { Double($0.freeBytes) })
        self.registry.replaceGauge("disk_size_bytes", by: series(measured) { Double($0.sizeBytes) })
        self.registry.replaceGauge("disk_in_service", by: series(disks) { $0.state == .failed ? 0 : 1 })
        let serving = disks.filter { $0.state != .failed }
        self.registry.replaceGauge("disk_latency_seconds", by: series(serving, \.latencySeconds))
        self.registry.replaceGauge("disk_latency_max_seconds", by: series(serving, \.longestLatencySeconds))
        self.registry.replaceGauge("disk_slow", by: series(serving) { $0.speed == .normal ? 0 : 1 })
        self.registry.replaceGauge("disk_unscanned_bytes", by: series(serving) { Double($0.unscannedBytes ?? 0) })
        if let redundancy = self.local.redundancy.last {
            self.registry.record(redundancy, on: self.local.node.id)
        }
    }

    /// Whether this node may stop now; see `triolet may-stop`.
    package func mayStop() async -> Bool { await self.cluster.mayStop().mayStop }

    /// The health checks for rollouts, besides those that ``AdminServer`` has.
    private var healthRoutes: [AdminRoute] {
        [
            AdminRoute(.GET, "/health/serving", access: .open) { _ in
                await self.local.startup.serving().response
            },
            AdminRoute(.GET, "/health/may-stop", access: .open) { _ in
                let report = await self.cluster.mayStop()
                guard let reason = report.reason else { return .text(report.permission + "\n") }
                return .text("must not stop: \(reason)\n", .serviceUnavailable)
            },
        ]
    }

    /// The routes of all endpoints, and that of their OpenAPI document.
    package var routes: [AdminRoute] {
        let routes = Endpoints.all.map { $0.route(to: self) } + self.features.routes
        let document = OpenAPIDocument(title: "Triolet admin API", version: ProductVersion.text, routes: routes)
        let described = AdminRoute(.GET, "/v1/openapi.json", access: .localReads) { _ in
            try document.response()
        }
        return routes + [described]
    }

    /// The jobs of administration: the traffic, metrics of the whole cluster, and rollouts.
    package var workers: [any Worker] {
        let admission = self.local.coordinator.membership.automaticWorker(connector: self.local.connector) {
            self.local.introductions.addresses
        }
        return [
            ClusterGauges(relay: self.cluster.relay, access: self.access, registry: self.registry),
            self.cluster.relay.monitor.traffic,
            self.cluster.relay.monitor.publicObjects.worker,
            ReachabilityCheck(relay: self.cluster.relay),
            self.local.coordinator.maintenance.records,
            admission,
            self.local.startup.configuration.code.map {
                NodeAdmin.CodeWorker(admin: self.local, code: $0)
            },
        ].compactMap(\.self)
    }
}
