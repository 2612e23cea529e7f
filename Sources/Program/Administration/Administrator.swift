package import AdminAPI
import Configuration
package import FoundationEssentials
import Logging
package import Runtime
import StorageNode

/// Everything that the handlers of ``Endpoints`` use.
package struct Administrator: Sendable {
    /// The node that answers.
    let local: NodeAdmin
    /// Keys, buckets and quotas.
    let access: NodeAccess
    /// Operations that involve other nodes.
    let cluster: ClusterOperations

    /// Also makes the node answer the requests of operators that other nodes relay.
    ///
    /// `certificateExpiry` returns when the TLS certificate expires; nil without TLS.
    package init(
        _ local: NodeAdmin,
        rootKey: String,
        secrets: [RotatingSecret],
        certificateExpiry: @escaping @Sendable () -> Date?
    ) {
        let relay = NodeRelay(
            monitor: NodeMonitor(local, secrets: secrets, certificateExpiry: certificateExpiry)
        )
        self.local = local
        self.access = NodeAccess(
            store: local.coordinator,
            settings: KeyRoster.Settings(
                rootKey: rootKey,
                users: local.startup.configuration.users.users
            )
        )
        self.cluster = ClusterOperations(relay: relay, access: self.access)
        local.node.serve { await relay.answer($0) }
    }

    /// The server of the admin port.
    package func server(_ settings: AdminServer.Settings, registry: MetricsRegistry) -> AdminServer
    {
        AdminServer(
            settings: settings,
            routes: Endpoints.all.map { $0.route(to: self) },
            readiness: { await self.local.readiness() },
            refreshMetrics: { await self.local.refreshMetrics() },
            registry: registry,
            logger: Logger(label: "triolet.admin")
        )
    }

    /// The job that keeps the metrics of the whole cluster up to date.
    package func gauges(in registry: MetricsRegistry) -> any Worker {
        ClusterGauges(relay: self.cluster.relay, access: self.access, registry: registry)
    }
}
