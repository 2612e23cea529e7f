import AdminAPI
import Coordinator
import FoundationEssentials
import Logging
import MetadataClient
import MetadataStore
import Metrics
import NIOPosix
import PeerProtocol
import Peering
import Placement
import Platform
import Runtime
import S3Gateway
import S3Protocol
import ServiceLifecycle
import StorageNode
import StoreModel
import UnixSignals

/// Composition root of a node: what `triolet serve` runs.
///
///     data directory ─► engine, disk ─► StorageNode ◄── PeerServer ◄── other nodes
///                                            ▲
///     S3 clients ──► S3Gateway ──► Coordinator ──► LoopbackNetwork ──► PeerNetwork ──► other nodes
///                                            ▲
///     admin port ──► AdminServer ────────────┘
///
/// Opens all parts in this order and closes them in reverse.
enum NodeProcess {
    /// Longest time for requests in progress after SIGTERM or SIGINT.
    private static let drainTimeout = Duration.seconds(45)
    /// Longest time after that for background tasks of completed requests.
    private static let backgroundTimeout = Duration.seconds(5)

    /// Runs the node until SIGTERM or SIGINT; returns when all parts are closed.
    ///
    /// With `work` the node runs only until that has ended.
    static func run(
        _ configuration: NodeConfiguration,
        work: (@Sendable (NodeAdmin) async throws -> Void)? = nil
    ) async throws {
        let logger = Logger(label: "triolet.node")
        let registry = MetricsRegistry()
        MetricsSystem.bootstrap(registry)
        let group = MultiThreadedEventLoopGroup.singleton

        // Storage.
        let directory = try DataDirectory.open(
            configuration.node.data,
            reserveBytes: configuration.diskReserveBytes
        )
        let root =
            try configuration.root
            ?? RootKeyFile.readOrCreate(in: directory.path, print: configuration.printsNewRootKey)
        let background = TaskBackground()
        let environment = Environment.system(background: background)
        let engine = try await self.openEngine(directory, configuration)
        let node = try await self.openNode(directory, engine, environment, configuration)

        // Connections between nodes.
        let peering = try configuration.peering(of: node)
        let layouts = node.layouts
        let remote = PeerNetwork(peering, group: group, logger: Logger(label: "triolet.peering")) {
            layouts.layout?.address(of: $0)
        }
        let network = LoopbackNetwork(own: node.id, handler: node, remote: remote)
        node.attach(network)
        let server = AsyncPromise<PeerServer>()
        let clusterSecret = try configuration.clusterSecret(of: peering) {
            background.run { await server.value.reauthenticate() }
        }
        let peers = try await self.bound("peer", configuration.peer.listen) {
            try await PeerServer.start(
                peering,
                group: group,
                handler: node,
                logger: Logger(label: "triolet.peering"),
                met: { remote.met($0) }
            )
        }

        server.fulfil(peers)

        // Coordinator and client ports.
        let coordinator = Coordinator(
            network: network,
            local: node,
            layouts: layouts,
            environment: environment,
            ballots: BallotGenerator(incarnation: node.incarnation, clock: environment.time),
            settings: configuration.coordinator,
            inFlightOperations: node.inFlightOperations,
            makeLogger: { Logger(label: $0) }
        )
        node.serve(changes: coordinator.receiver)
        coordinator.metadata.quotaLedger.refuseUntilMeasured()
        let membership = MembershipService(
            coordinator: coordinator,
            own: node.description,
            seeds: configuration.peer.seeds,
            connector: remote,
            buckets: configuration.buckets,
            differences: { configuration.differences(from: $0, as: node.id) },
            isSecretRefused: { remote.isSecretRefused },
            logger: logger
        )
        let certificate = try configuration.tls.map { try CertificateFiles($0) }
        let keys = configuration.keys(root: root, store: coordinator, environment: environment)
        let gateway = configuration.gateway(
            store: coordinator,
            keys: keys,
            environment: environment,
            group: group,
            tls: certificate?.handlers,
            isReady: { await NodeAdmin.readiness(node, membership) == .ready }
        )
        // Administration.
        let monitor = NodeMonitor(
            NodeAdmin(
                node: node,
                coordinator: coordinator,
                caller: PeerCaller(network: network, layouts: layouts),
                directory: directory,
                membership: membership,
                connections: [gateway.connections, peers.handshakes]
            ),
            configuration,
            secrets: [clusterSecret, try configuration.rootSecret(root, of: keys, in: directory)]
                .compactMap(\.self),
            certificate: certificate
        )
        let access = NodeAccess(
            store: coordinator,
            settings: KeyRoster.Settings(rootKey: root.accessKey, users: configuration.users.users),
            clusterFormat: { node.clusterFormat }
        )
        let relay = NodeRelay(monitor: monitor)
        node.serve { await relay.answer($0) }
        let admin = AdminServer(
            settings: configuration.adminServer,
            source: monitor.admin,
            access: access,
            cluster: ClusterOperations(relay: relay, access: access),
            registry: registry,
            logger: Logger(label: "triolet.admin")
        )

        // Services stop in reverse order: client requests end while the node is still connected.
        var services = ServiceGroupConfiguration(
            services: [
                .init(service: MemoryService(engine: engine)),
                .init(service: WorkService { await node.heartbeats.run() }),
                .init(service: PeerService(server: peers)),
                .init(service: configuration.admin.service(admin)),
                .init(service: membership),
                .init(service: configuration.s3.service(gateway)),
                .init(
                    service: MonitorService(relay: relay, access: access, registry: registry)
                ),
                .init(service: RetirementService(node: node, path: directory.path)),
                .init(
                    service: NodeStateService(
                        node: node,
                        ballast: directory.ballast,
                        reserveBytes: configuration.diskReserveBytes,
                        logger: logger
                    )
                ),
            ],
            gracefulShutdownSignals: [.sigterm, .sigint],
            logger: Logger(label: "triolet.lifecycle")
        )
        if let address = configuration.statusPage {
            services.services.append(
                .init(
                    service: StatusPage(address: address, s3: configuration.s3.listen) {
                        await NodeAdmin.readiness(node, membership)
                    }
                )
            )
        }
        if let work {
            services.services.append(
                .init(
                    service: WorkService { try await work(monitor.admin) },
                    successTerminationBehavior: .gracefullyShutdownGroup,
                    failureTerminationBehavior: .gracefullyShutdownGroup
                )
            )
        }
        if let certificate {
            services.services.insert(.init(service: certificate), at: 0)
        }
        services.maximumGracefulShutdownDuration = self.drainTimeout
        logger.info("node started", metadata: configuration.summary(of: node.id))
        let outcome = await Result { try await ServiceGroup(configuration: services).run() }

        // The last heartbeat, so that the others remember the writes of the last second, too.
        await node.heartbeats.measureSpace()
        let abandoned = await background.finish(within: self.backgroundTimeout)
        node.detach()
        await remote.shutdown()
        await node.close()
        await engine.close()
        logger.info("node stopped", metadata: ["abandoned_tasks": "\(abandoned)"])
        try outcome.get()
    }

    private static func openNode(
        _ directory: DataDirectory,
        _ engine: RocksEngine,
        _ environment: Environment,
        _ configuration: NodeConfiguration
    ) async throws -> StorageNode {
        do {
            return try await StorageNode.open(
                disk: try FileDirectory.open(directory.chunks),
                engine: engine,
                environment: environment,
                settings: try configuration.storageNode(in: directory),
                logger: Logger(label: "triolet.storage")
            )
        } catch let error as StorageNodeError { throw Failure(unusable: directory.path, error) }
    }

    private static func openEngine(
        _ directory: DataDirectory,
        _ configuration: NodeConfiguration
    ) async throws -> RocksEngine {
        let path = directory.rows
        let syncs = SyncInstruments(.rows)
        var settings = RocksSettings(blockCacheBytes: configuration.rowCacheBytes)
        settings.fit(reserveBytes: configuration.diskReserveBytes)
        let ballast = directory.ballast
        // Opening replays the write-ahead log, which must not block an event loop.
        let opened = await WorkerThreads.shared.run { [settings] in
            defer { ballast.restore() }
            return Result { () throws(EngineError) in
                try RocksEngine(
                    path: path,
                    settings: settings,
                    makeRoom: { ballast.makeRoom(for: $0) },
                    onSync: { syncs.synced(writes: $0) }
                )
            }
        }
        switch opened {
        case .success(let engine): return engine
        case .failure(let error): throw Failure(unusable: path, error)
        }
    }

    /// Adds the setting and the address to errors of `start`.
    private static func bound<Server>(
        _ name: String,
        _ address: SocketName,
        _ start: () async throws -> Server
    ) async throws -> Server {
        do { return try await start() } catch {
            throw Failure("cannot listen on \(name).listen, \(address): \(PlainError.text(error))")
        }
    }
}

extension Result where Failure == any Error {
    /// What `body` returns or throws.
    init(_ body: () async throws -> Success) async {
        do { self = .success(try await body()) } catch { self = .failure(error) }
    }
}

extension Layout {
    /// The address of a node's peer port; nil if the node is not in the layout.
    func address(of node: NodeID) -> String? {
        self.record.nodes.first { $0.id == node }?.address
    }
}
