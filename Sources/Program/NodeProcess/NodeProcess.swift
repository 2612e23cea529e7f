import AdminAPI
package import Administration
import ChunkStore
import CommandSupport
import Coordinator
import FoundationEssentials
import IdentityAPI
import JobsAPI
import Logging
import MetadataClient
import MetadataStore
import Metrics
import NIOPosix
import Node
package import NodeSettings
import PeerProtocol
import Peering
import Placement
import Platform
import RemotesAPI
import Runtime
import S3Client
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
package enum NodeProcess {
    /// Longest time for the other ports to close, once the S3 port has.
    private static let closingTimeout = Duration.seconds(15)
    /// Longest time after that for background tasks of completed requests.
    private static let backgroundTimeout = Duration.seconds(5)

    /// Runs the node until SIGTERM or SIGINT; returns when all parts are closed.
    ///
    /// With `work` the node runs only until that has ended.
    package static func run(
        _ configuration: NodeConfiguration,
        work: (@Sendable (NodeStartup) async throws -> Void)? = nil
    ) async throws {
        let logger = Logger(label: "triolet.node")
        let registry = MetricsRegistry()
        MetricsSystem.bootstrap(registry)
        let group = MultiThreadedEventLoopGroup.singleton

        // Storage.
        let directory = try DataDirectory.open(configuration.node.data, reserveBytes: configuration.diskReserveBytes)
        let root =
            try configuration.root
            ?? RootKeyFile.readOrCreate(in: directory.path, print: configuration.printsNewRootKey)
        let background = TaskBackground()
        let environment = Environment.system(background: background)
        let engine = try await self.openEngine(directory, configuration: configuration)
        let node = try await self.openNode(
            directory,
            engine: engine,
            environment: environment,
            configuration: configuration
        )

        // Connections between nodes.
        let peering = try configuration.peering(of: node)
        let layouts = node.layouts
        let remote = PeerNetwork(peering, group: group, logger: Logger(label: "triolet.peering")) {
            layouts.layout?.address(of: $0)
        }
        let otherStores = S3Connector(time: environment.time, dial: RemoteConnection.init)
        let clusterNode = ClusterNode(
            storage: node,
            remote: remote,
            environment: environment,
            settings: configuration.coordinator,
            features: configuration.features(reaching: otherStores, time: environment.time),
            makeLogger: { Logger(label: $0) }
        )
        let startup = NodeStartup(
            clusterNode,
            configuration: configuration,
            connector: remote,
            isSecretRefused: { remote.isSecretRefused }
        )
        let server = AsyncPromise<PeerServer>()
        let clusterSecret = try configuration.clusterSecret(of: peering) {
            background.run { await server.value.reauthenticate() }
        }
        let peers = try await self.bound("peer", address: configuration.peer.listen) {
            try await PeerServer.start(
                peering,
                group: group,
                handler: node,
                logger: Logger(label: "triolet.peering"),
                met: { remote.met($0) }
            )
        }

        server.fulfil(peers)

        // The S3 port.
        let coordinator = clusterNode.coordinator
        let certificate = try configuration.tls.map { try CertificateFiles($0) }
        let tokens = try configuration.tokenService(
            root: root,
            sessionSecrets: configuration.sessionSecrets(cluster: clusterSecret, root: root, in: directory),
            store: coordinator,
            environment: environment
        )
        let access = clusterNode.access(keys: tokens.keys, users: configuration.users, audit: tokens.audit)
        let features = FeatureAPIs(startup, access: access, tokens: tokens, connector: otherStores)
        let gateway = configuration.gateway(
            store: coordinator,
            operations: features.operations,
            keys: tokens.keys,
            environment: environment,
            group: group,
            tls: certificate?.handlers,
            isReady: { await startup.readiness() == .ready }
        )
        // Administration.
        let administrator = Administrator(
            NodeAdmin(
                startup,
                connections: [gateway.connections, peers.handshakes],
                diskSpace: { try? directory.space() }
            ),
            access: access,
            features: features,
            secrets: [clusterSecret, try configuration.rootSecret(root, of: tokens.keys, in: directory)].compactMap(
                \.self
            ),
            registry: registry,
            certificateExpiry: { certificate?.expires }
        )
        let admin = administrator.server(configuration.adminServer)
        let console = configuration.consoleService(
            gateway: gateway,
            tokens: tokens,
            administrator: administrator,
            tls: certificate?.handlers,
            time: environment.time
        )

        // The jobs that only a real process has; those of every node are in `ClusterNode.workers`.
        let workers: [(any Worker)?] = [
            tokens.worker,
            MemoryTrimmer(engine: engine),
            DiskWatcher(
                node: node,
                ballast: directory.ballast,
                log: DiskSpaceLog(reserveBytes: configuration.diskReserveBytes),
                logger: logger
            ),

            certificate?.worker,
            configuration.keyFile.map {
                KeyFileWatcher(path: $0, keyring: coordinator.metadata.keyring, logger: logger)
            },
        ]
        let retirement = WorkService {
            await clusterNode.runner.run(RetirementWatcher(node: node))
            guard Task.isCancelled else { throw Failure(retired: directory.path) }
            logger.info("node stopping")
        }

        // Services stop in reverse order: client requests end while the node is still connected.
        var parts: [any Service] = [
            PeerService(server: peers),
            PortService(service: admin, setting: "admin.listen", address: configuration.admin.listen),
            WorkService {
                await startup.run(jobRights: JobAccessControl(of: gateway.service))
            },
            WorkService {
                await clusterNode.runner.run(workers.compactMap(\.self) + administrator.workers)
            },
            PortService(service: gateway, setting: "s3.listen", address: configuration.s3.listen),
            retirement,
        ]
        if let console { parts.append(console) }
        parts.append(
            DrainService(delay: configuration.s3.drainDelay, startup: startup, connections: gateway.connections)
        )
        var services = ServiceGroupConfiguration(
            services: parts,
            gracefulShutdownSignals: [.sigterm, .sigint],
            logger: Logger(label: "triolet.lifecycle")
        )
        if let work {
            services.services.append(
                .init(
                    service: WorkService { try await work(startup) },
                    successTerminationBehavior: .gracefullyShutdownGroup,
                    failureTerminationBehavior: .gracefullyShutdownGroup
                )
            )
        }
        services.maximumGracefulShutdownDuration =
            configuration.s3.drainDelay + configuration.s3.stopTimeout + self.closingTimeout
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
        engine: RocksEngine,
        environment: Environment,
        configuration: NodeConfiguration
    ) async throws -> StorageNode {
        do {
            return try await StorageNode.open(
                disk: try FileDirectory.open(directory.chunks),
                further: configuration.node.disks.map { DiskLocation(directory: $0) },
                engine: engine,
                environment: environment,
                settings: try configuration.storageNode(in: directory),
                logger: Logger(label: "triolet.storage")
            )
        } catch let error as StorageNodeError { throw Failure(unusable: directory.path, error) }
    }

    private static func openEngine(
        _ directory: DataDirectory,
        configuration: NodeConfiguration
    ) async throws -> RocksEngine {
        let path = directory.rows
        let syncs = SyncInstruments(.rows)
        var settings = RocksSettings(blockCacheBytes: configuration.rowCacheBytes)
        settings.fit(reserveBytes: configuration.diskReserveBytes)
        if let bytes = configuration.memory?.memtableBytes {
            settings.writeBufferBytes = min(settings.writeBufferBytes, bytes)
        }
        let ballast = directory.ballast
        // Opening replays the write-ahead log, which must not block an event loop.
        let opened = await WorkerThreads.shared.run { [settings] in
            defer { ballast.restore() }
            return Result { () throws(EngineError) in
                try RocksEngine(
                    path: path,
                    settings: settings,
                    time: SystemTime(),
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
        address: SocketName,
        _ start: () async throws -> Server
    ) async throws -> Server {
        do { return try await start() } catch {
            throw Failure("cannot listen on \(name).listen, \(address): \(PlainError.text(error))")
        }
    }
}

extension Result where Failure == any Error {
    /// What `body` returns or throws.
    package init(_ body: () async throws -> Success) async {
        do { self = .success(try await body()) } catch { self = .failure(error) }
    }
}

extension Layout {
    /// The address of a node's peer port; nil if the node is not in the layout.
    func address(of node: NodeID) -> String? {
        self.record.nodes.first { $0.id == node }?.address
    }
}
