import AdminAPI
package import Administration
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
        let storage = try await NodeStorage(configuration)
        let cluster = try await self.connect(storage, configuration: configuration, group: group)
        let ports = try self.makePorts(
            on: cluster,
            storage,
            configuration: configuration,
            registry: registry,
            group: group
        )
        var services = ServiceGroupConfiguration(
            services: self.services(of: ports, cluster, storage, configuration: configuration, logger: logger),
            gracefulShutdownSignals: [.sigterm, .sigint],
            logger: Logger(label: "triolet.lifecycle")
        )
        if let work {
            services.services.append(
                .init(
                    service: WorkService { try await work(cluster.startup) },
                    successTerminationBehavior: .gracefullyShutdownGroup,
                    failureTerminationBehavior: .gracefullyShutdownGroup
                )
            )
        }
        services.maximumGracefulShutdownDuration =
            configuration.s3.drainDelay + configuration.s3.stopTimeout + self.closingTimeout
        logger.info("node started", metadata: configuration.summary(of: storage.node))
        let outcome = await Result { try await ServiceGroup(configuration: services).run() }

        // The last heartbeat, so that the others remember the writes of the last second, too.
        await storage.node.heartbeats.measureSpace()
        let abandoned = await storage.background.finish(within: self.backgroundTimeout)
        storage.node.detach()
        await cluster.remote.shutdown()
        await storage.node.close()
        await storage.engine.close()
        logger.info("node stopped", metadata: ["abandoned_tasks": "\(abandoned)"])
        try outcome.get()
    }

    /// The node as a member of its cluster, with its connections to the other nodes and to other stores.
    private struct Cluster {
        let node: ClusterNode
        let startup: NodeStartup
        let remote: PeerNetwork
        let peers: PeerServer
        let secret: RotatingSecret?
        let otherStores: S3Connector
    }

    private static func connect(
        _ storage: NodeStorage,
        configuration: NodeConfiguration,
        group: MultiThreadedEventLoopGroup
    ) async throws -> Cluster {
        let node = storage.node
        let environment = storage.environment
        let peering = try configuration.peering(of: node, isMigrated: storage.isMigrated)
        let layouts = node.layouts
        let remote = PeerNetwork(peering, group: group, logger: Logger(label: "triolet.peering")) {
            layouts.layout?.address(of: $0)
        }
        let otherStores = S3Connector(time: environment.time, userAgent: ProductVersion.userAgent)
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
            storage.background.run { await server.value.reauthenticate() }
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

        return Cluster(
            node: clusterNode,
            startup: startup,
            remote: remote,
            peers: peers,
            secret: clusterSecret,
            otherStores: otherStores
        )
    }

    /// The servers that clients and administrators reach; none listens before its service runs.
    private struct Ports {
        let gateway: S3Server
        let admin: AdminServer
        let console: (any Service)?
        let website: PortService?
        /// The background jobs of these servers.
        let workers: [any Worker]
    }

    private static func makePorts(
        on cluster: Cluster,
        _ storage: NodeStorage,
        configuration: NodeConfiguration,
        registry: MetricsRegistry,
        group: MultiThreadedEventLoopGroup
    ) throws -> Ports {
        let startup = cluster.startup
        let directory = storage.directory
        let environment = storage.environment
        let coordinator = cluster.node.coordinator
        let certificate = try configuration.tls.map { try CertificateFiles($0) }
        let tokens = try configuration.tokenService(
            root: storage.root,
            sessionSecrets: configuration.sessionSecrets(cluster: cluster.secret, root: storage.root, in: directory),
            store: coordinator,
            environment: environment
        )
        let access = cluster.node.access(keys: tokens.keys, configuration: configuration, audit: tokens.audit)
        let features = FeatureAPIs(startup, access: access, tokens: tokens, connector: cluster.otherStores)
        // The administrator needs the gateway, whose health checks need the administrator.
        let administration = AsyncPromise<Administrator>()
        let gateway = configuration.gateway(
            store: coordinator,
            operations: features.operations,
            keys: tokens.keys,
            environment: environment,
            group: group,
            tls: certificate?.handlers,
            health: { $0 == .mayStop ? await administration.value.mayStop() : await startup.readiness() == .ready }
        )
        let administrator = Administrator(
            NodeAdmin(
                startup,
                connections: [gateway.connections, cluster.peers.handshakes],
                diskSpace: { try? directory.space() }
            ),
            access: access,
            features: features,
            secrets: [cluster.secret, try configuration.rootSecret(storage.root, of: tokens.keys, in: directory)]
                .compactMap(
                    \.self
                ),
            registry: registry,
            certificateExpiry: { certificate?.expires }
        )
        administration.fulfil(administrator)
        let adminToken = configuration.adminToken(in: directory)
        let admin = administrator.server(configuration.adminServer(token: adminToken))
        let console = configuration.consoleService(
            gateway: gateway,
            tokens: tokens,
            administrator: administrator,
            adminToken: adminToken,
            tls: certificate?.handlers,
            time: environment.time
        )
        let website = configuration.website.listen.map { address in
            let server = gateway.sibling(host: address.host, port: address.port, answering: features.websitePort)
            return PortService(service: server, setting: "website.listen", address: address)
        }

        let workers: [(any Worker)?] = [tokens.worker, certificate?.worker]
        return Ports(
            gateway: gateway,
            admin: admin,
            console: console,
            website: website,
            workers: workers.compactMap(\.self) + administrator.workers
        )
    }

    /// The background jobs that only a real process has; those of every node are in `ClusterNode.workers`.
    private static func workers(
        of storage: NodeStorage,
        _ cluster: Cluster,
        configuration: NodeConfiguration,
        logger: Logger
    ) -> [any Worker] {
        let keyring = cluster.node.coordinator.metadata.keyring
        let workers: [(any Worker)?] = [
            MemoryTrimmer(engine: storage.engine),
            storage.addresses.worker,
            DiskWatcher(
                node: storage.node,
                ballast: storage.directory.ballast,
                log: DiskSpaceLog(reserveBytes: configuration.diskReserveBytes),
                logger: logger
            ),
            configuration.keyFile.map { KeyFileWatcher(path: $0, keyring: keyring, logger: logger) },
        ]
        return workers.compactMap(\.self)
    }

    /// The services in the order of their start.
    ///
    /// They stop in reverse, so client requests end while the node is connected.
    private static func services(
        of ports: Ports,
        _ cluster: Cluster,
        _ storage: NodeStorage,
        configuration: NodeConfiguration,
        logger: Logger
    ) -> [any Service] {
        let gateway = ports.gateway
        let s3 = PortService(service: gateway, setting: "s3.listen", address: configuration.s3.listen)
        let workers = ports.workers + self.workers(of: storage, cluster, configuration: configuration, logger: logger)
        var services: [any Service] = [
            PeerService(server: cluster.peers),
            PortService(service: ports.admin, setting: "admin.listen", address: configuration.admin.listen),
            WorkService { await cluster.startup.run(jobPermissions: JobAccessControl(of: gateway.service)) },
            WorkService { await cluster.node.runner.run(workers) },
            ParallelPorts(ports: [s3, ports.website].compactMap(\.self)),
            WorkService {
                await cluster.node.runner.run(RetirementWatcher(node: storage.node))
                guard Task.isCancelled else { throw Failure(retired: storage.directory.path) }
                logger.info("node stopping")
            },
        ]
        if let console = ports.console { services.append(console) }
        services.append(
            DrainService(delay: configuration.s3.drainDelay, startup: cluster.startup, connections: gateway.connections)
        )
        return services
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
