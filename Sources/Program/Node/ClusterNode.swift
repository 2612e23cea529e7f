package import Coordinator
package import Jobs
package import Logging
import Maintenance
import Membership
import MetadataClient
package import ObjectStore
package import PeerProtocol
import Placement
package import Runtime
package import StorageNode
package import StoreModel

/// A node of the cluster: a storage node, the coordinator beside it, the features, and their background jobs.
///
///     clients ──► Coordinator ──► LoopbackNetwork ──► other nodes
///                                        │
///     other nodes ──────────────────► StorageNode
///
/// `triolet serve`, the simulation and tests compose a node with this type. They differ in the disk, the network and
/// the environment that they pass.
package struct ClusterNode: Sendable {
    /// Replacements by which tests count requests, and the simulation injects bugs.
    package struct Overrides: Sendable {
        /// Answers the requests that the node sends to itself.
        package var handler: (any PeerHandler)?
        /// The coordinator's direct access to the local rows.
        package var local: (any LocalStorage)?
        /// The coordinator's network, if it is not that of the storage node.
        package var coordinatorNetwork: LoopbackNetwork?
        /// The incarnation in the coordinator's ballots.
        package var incarnation: UInt32?

        package init() {}
    }

    package let storage: StorageNode
    package let coordinator: Coordinator
    package let features: NodeFeatures
    package let runner: WorkerRunner
    private let logger: Logger

    /// Connects an open storage node to the other nodes, which `remote` reaches.
    ///
    /// `makeLogger` creates the logger of each part from its label; nothing is logged by default. The caller ends with
    /// `storage.detach()`, which breaks a reference cycle.
    package init(
        storage: StorageNode,
        remote: any Network,
        environment: Environment,
        settings: CoordinatorSettings,
        features: FeatureConfiguration,
        overrides: Overrides = Overrides(),
        makeLogger: (String) -> Logger = { .disabled($0) }
    ) {
        let network = LoopbackNetwork(own: storage.id, handler: overrides.handler ?? storage, remote: remote)
        storage.attach(network)
        self.storage = storage
        self.coordinator = Coordinator(
            network: overrides.coordinatorNetwork ?? network,
            local: overrides.local ?? storage,
            layouts: storage.layouts,
            environment: environment,
            ballots: BallotGenerator(
                incarnation: overrides.incarnation ?? storage.incarnation,
                clock: environment.time
            ),
            settings: settings,
            inFlightOperations: storage.inFlightOperations,
            makeUpstream: {
                NodeFeatures.upstream(writingThrough: $0, configuration: features, makeLogger: makeLogger)
            },
            makeLogger: makeLogger
        )
        storage.serve(changes: self.coordinator.receiver)
        self.logger = makeLogger("triolet.node")
        self.runner = WorkerRunner(time: environment.time, logger: self.logger) {
            storage.heartbeats.isAnyMemberDownOrFull || storage.layouts.layout?.isJoint != false
        }
        self.features = NodeFeatures(
            store: self.coordinator,
            configuration: features,
            runner: self.runner,
            makeLogger: makeLogger
        )
    }

    /// The background jobs that run while the node is a member.
    package var workers: [any Worker] {
        self.coordinator.membership.workers + self.coordinator.maintenance.workers
            + [QuotaWorker(self.coordinator.metadata)] + self.features.workers
    }

    /// Forms or joins the cluster, and then runs all ``workers`` until the task is cancelled.
    ///
    /// - Parameters:
    ///   - seeds: the peer addresses of the other nodes.
    ///   - connector: opens connections to these addresses.
    ///   - jobPermissions: finds the permissions of jobs; without it the node runs none.
    ///   - plan: computes the first layout, if this node is the one that forms the cluster.
    ///   - didJoin: runs beside the workers once the node is a member.
    /// - Throws: `notReady` if the task is cancelled before the node is a member, or if the node is out of service.
    package func run(
        seeds: [String],
        connector: any SeedConnector,
        jobPermissions: (any JobAuthority)?,
        plan: @escaping @Sendable ([LayoutNode]) throws -> LayoutRecord,
        didJoin: @escaping @Sendable () async -> Void
    ) async throws {
        defer { self.features.stop() }
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { await self.runner.run(self.storage.heartbeats.worker) }
            let disks = self.storage.disks.workers
            if !disks.isEmpty { group.addTask { await self.runner.run(disks) } }
            try await self.join(seeds: seeds, connector: connector, plan: plan)
            let jobs = jobPermissions.map { [self.features.jobWorker(authority: $0)] } ?? []
            group.addTask { await self.runner.run(self.workers + jobs) }
            await didJoin()
        }
    }

    /// Forms the cluster or learns its layout, and returns once the layout includes this node.
    ///
    /// Parameters and errors are those of ``run(seeds:connector:jobPermissions:plan:didJoin:)``.
    package func join(
        seeds: [String],
        connector: any SeedConnector,
        plan: @escaping @Sendable ([LayoutNode]) throws -> LayoutRecord
    ) async throws(ClusterError) {
        let membership = self.coordinator.membership
        let own = self.storage.description
        if self.coordinator.layout == nil {
            self.logger.info(
                "waiting for all seeds to form the cluster",
                metadata: ["seeds": "\(seeds.joined(separator: ","))"]
            )
        }
        try await membership.formCluster(seeds: seeds, own: own, connector: connector, plan: plan)
        if !membership.isMember { self.logNotMember() }
        try await membership.waitForMembership()
        self.logger.info(
            "this node is a member of the cluster",
            metadata: ["node.name": "\(own.name)", "epoch": "\(self.coordinator.layout?.epoch ?? 0)"]
        )
    }

    /// Logs why the node waits, and the command that makes it a member.
    private func logNotMember() {
        let own = self.storage.description
        let member = self.coordinator.layout?.nodes.first { $0.address == own.address }
        var metadata: Logger.Metadata = [
            "node.id": "\(own.id)",
            "node.address": "\(own.address)",
        ]
        guard let member else {
            metadata["hint"] = "run: triolet layout add \(own.address)"
            return self.logger.warning("not a member of the cluster", metadata: metadata)
        }
        metadata["member.id"] = "\(member.id)"
        metadata["member.name"] = "\(member.name)"
        metadata["hint"] = "run: triolet layout replace \(member.name)"
        self.logger.warning(
            "not a member of the cluster: the member at this address has another data directory",
            metadata: metadata
        )
    }
}
