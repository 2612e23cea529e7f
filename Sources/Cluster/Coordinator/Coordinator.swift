import ChunkClient
package import Logging
package import Maintenance
import Manifests
package import Membership
package import MetadataClient
package import ObjectStore
package import PeerProtocol
package import Placement
package import Runtime
package import StoreModel

/// Coordinates client requests: reads, writes and copies over the replicas of the whole cluster.
///
///     Coordinator ─► Maintenance, Membership ─► Manifests ─► MetadataClient, ChunkClient ─► nodes
///          └─► ClientOperations ─────────────────────┘
///
/// Every node has one, and each can execute every request: it has no durable state, and none that another coordinator
/// must know. A class, since copying its parts into each task would retain them one by one.
package final class Coordinator: Sendable {
    package let settings: CoordinatorSettings
    package let metadata: MetadataClient
    let chunks: ChunkReplicas
    let manifests: ManifestStore
    package let maintenance: Maintenance
    package let membership: Membership
    /// Executes the changes that other nodes forward to this one.
    package let receiver: ChangeReceiver
    package let operations: ClientOperations
    package let inFlightOperations: InFlightOperations

    /// Composes a coordinator for the local node of `network`.
    ///
    /// `local` is that node, whose rows are accessed directly. `inFlightOperations` is where it answers from when
    /// another one requests what is in flight here. `makeUpstream` creates the source of the keys that a live import
    /// has not brought yet. `makeLogger` creates the logger of each part from its label; nothing is logged by default.
    package init(
        network: LoopbackNetwork,
        local: any LocalStorage,
        layouts: LayoutHolder,
        environment: Environment,
        ballots: BallotGenerator,
        settings: CoordinatorSettings,
        inFlightOperations: InFlightOperations = InFlightOperations(),
        makeUpstream: (VersionWriter) -> any UpstreamSource,
        makeLogger: (String) -> Logger = { .disabled($0) }
    ) {
        let batcher = RequestBatcher(network: network, background: environment.background)
        let caller = PeerCaller(network: network, layouts: layouts, batcher: batcher)
        let health = NodeHealth(time: environment.time, suspicion: settings.suspicion, hedgeDelay: settings.hedgeDelay)
        self.settings = settings
        self.inFlightOperations = inFlightOperations
        self.metadata = MetadataClient(
            caller: caller,
            local: local,
            layouts: layouts,
            environment: environment,
            ballots: ballots,
            health: health,
            settings: settings.metadata,
            logger: makeLogger("triolet.metadata")
        )
        self.chunks = ChunkReplicas(
            caller: caller,
            layouts: layouts,
            environment: environment,
            health: health,
            local: local,
            settings: settings.chunks,
            logger: makeLogger("triolet.chunks")
        )
        self.manifests = ManifestStore(
            metadata: self.metadata,
            chunks: self.chunks,
            inFlightOperations: inFlightOperations,
            settings: settings.manifests,
            logger: makeLogger("triolet.manifests")
        )
        self.maintenance = Maintenance(
            manifests: self.manifests,
            local: local,
            settings: settings.maintenance,
            logger: makeLogger("triolet.maintenance")
        )
        self.membership = Membership(
            manifests: self.manifests,
            local: local,
            maintenance: self.maintenance,
            settings: settings.membership,
            logger: makeLogger("triolet.membership")
        )
        self.receiver = ChangeReceiver(
            metadata: self.metadata,
            manifests: self.manifests,
            repair: self.maintenance.repair
        )
        self.operations = ClientOperations(
            manifests: self.manifests,
            maintenance: self.maintenance,
            membership: self.membership,
            local: local,
            settings: settings,
            makeUpstream: makeUpstream
        )
        // After a restart requests may arrive before the node has joined the cluster again.
        if let index = layouts.layout?.index(of: network.own) { ballots.become(node: index) }
    }

    /// Records that a client is active on this node; background work yields to clients.
    func recordRequest() { self.inFlightOperations.recordRequest(at: self.metadata.environment.time.now) }

    /// The layout in force; nil before the first.
    package var layout: LayoutRecord? { self.metadata.layouts.layout?.record }

    /// Copies in progress on this node, and those that have lately moved content.
    package var copyReports: [CopyReport] { self.operations.copies.reports }

    /// How registers were changed since the start.
    package var writeCounts: WriteCounts { self.metadata.writeCounts }
}
