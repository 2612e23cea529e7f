import AdminAPI
import Administration
import ChunkStore
import CommandSupport
import Console
import Coordinator
import Events
import EventsAPI
import FoundationEssentials
import HTTPServer
import IdentityAPI
import Logging
import MetadataClient
import NIOCore
import Node
import NodeSettings
import ObjectStore
import PeerCertificates
import Peering
import Runtime
import S3Client
import S3Gateway
import S3Protocol
import StorageNode
import StoreModel

/// Settings of the parts of a node.
extension NodeConfiguration {
    func storageNode(in directory: DataDirectory) throws -> StorageNodeSettings {
        let sizes = DataDirectory.sizeBytes(ofFileSystemsAt: self.node.disks)
        var settings = StorageNodeSettings(
            name: self.node.name,
            zone: self.node.zone,
            capacityBytes: try self.node.capacityBytes ?? (sizes > 0 ? sizes : directory.space().sizeBytes),
            address: self.peer.advertise.description
        )
        settings.chunks.reserveBytes = self.diskReserveBytes
        settings.chunks.diskWait = self.node.diskWait
        settings.codec = self.codec
        settings.addsDisks = self.node.addsDisks
        if let bytes = self.memory?.relayBytes { settings.relayBytesMax = bytes }
        if let bytes = self.memory?.repairBytes {
            let share = bytes / (1 + self.node.disks.count)
            settings.repairBytesPerDisk = min(settings.repairBytesPerDisk, share)
        }
        return settings
    }

    func peering(of node: StorageNode, isMigrated: Bool) throws -> PeeringSettings {
        // Without a cluster secret no peer can authenticate.
        let secret = self.peer.secret ?? SecretFile.random(43)
        guard let secret = ClusterSecret(secret.text) else {
            throw Failure("the cluster secret needs at least 16 characters", .usage)
        }
        let listen = PeerAddress(host: self.peer.listen.host, port: self.peer.listen.port)
        var settings = PeeringSettings(secret: secret, own: node.id, listen: listen)
        settings.detector = node
        if isMigrated { settings.refuseOlderReleases() }
        let encryption = self.peerEncryption(under: node.clusterFormat)
        let final = self.peerEncryption(under: .second)
        if encryption != .off {
            settings.tls = try PeerTLS(isRequired: (node.clusterFormat >= .second ? final : encryption) == .required)
        }
        if let bytes = self.memory?.peerBytes {
            settings.requestBytes = bytes
            settings.replyBytes = bytes
        }
        return settings
    }

    func adminServer(token: AdminToken) -> AdminServer.Settings {
        let own = [ProcessInfo.processInfo.hostName, self.admin.listen.host, self.peer.advertise.host]
        return AdminServer.Settings(
            host: self.admin.listen.host,
            port: self.admin.listen.port,
            token: token,
            hosts: self.admin.hosts.isEmpty ? own : self.admin.hosts
        )
    }

    /// Metadata of the log line "node started".
    func summary(of node: StorageNode) -> Logger.Metadata {
        [
            "version": "\(ProductVersion.text)",
            "node.id": "\(node.id)",
            "s3.listen": "\(self.s3.listen)",
            "admin.listen": "\(self.admin.listen)",
            "peer.listen": "\(self.peer.listen)",
            "peer.seeds": "\(self.peer.seeds.joined(separator: ","))",
            "peer.tls": "\(self.peerEncryption(under: node.clusterFormat).rawValue)",
            "node.data": "\(self.node.data)",
            "s3.requests": "\(self.s3.requestsMax)",
        ]
    }
}

extension NodeConfiguration {
    /// The service of temporary keys, with all permanent ones and the audit log.
    func tokenService(
        root: RootKey,
        sessionSecrets: @escaping @Sendable () -> [SecretKey],
        store: Coordinator,
        environment: Environment
    ) throws(Failure) -> SecurityTokenService {
        SecurityTokenService(
            keys: KeyDirectory(
                fixed: self.credentials(root),
                environment: environment,
                clusterSecrets: sessionSecrets,
                readKeys: { () async throws(ClusterError) in try await store.accessKeys() }
            ),
            transport: IssuerClient(),
            audit: try AuditLog(file: self.log.auditFile, node: self.node.name, time: environment.time)
        )
    }

    /// The settings of the features, with the connectors through which they reach real servers.
    func features(reaching otherStores: S3Connector, time: any TimeSource) -> FeatureConfiguration {
        var features = FeatureConfiguration()
        features.importSources = otherStores
        features.replicationTargets = otherStores
        features.events.fixedWebhooks = self.fixedWebhooks
        features.webhooks = { [region = self.s3.region] in try WebhookConnection(to: $0, region: region, time: time) }
        return features
    }

    /// The S3 port.
    func gateway(
        store: any ObjectStore,
        operations: OperationTable,
        keys: KeyDirectory,
        environment: Environment,
        group: any EventLoopGroup,
        tls: TLSHandlerFactory?,
        health: @escaping @Sendable (HealthChecks.Kind) async -> Bool
    ) -> S3Server {
        var settings = S3Settings()
        settings.region = self.s3.region
        settings.domains = self.s3.domains
        settings.copyBytesMax = self.s3.copyBytesMax
        settings.encryptsAll = self.coordinator.metadata.encryptsAll
        settings.acceptsCustomerKeysWithoutTLS = self.s3.acceptsCustomerKeysWithoutTLS
        settings.recognizesRetries = self.s3.recognizesRetries
        settings.acceptsSignatureV2 = self.s3.acceptsSignatureV2
        settings.ignoresACLs = self.s3.ignoresACLs
        settings.hasTLS = tls != nil
        settings.corsOrigins = self.s3.corsOrigins
        settings.limits.connectionsMax = self.s3.connectionsMax
        settings.limits.connectionsPerClient = self.s3.connectionsPerClient
        settings.proxies = self.s3.proxies
        settings.requestsMax = self.s3.requestsMax
        settings.limits.stopTimeout = self.s3.stopTimeout
        let logger = Logger(label: "triolet.s3")
        return S3Server(
            settings: .init(host: self.s3.listen.host, port: self.s3.listen.port, tls: tls),
            service: S3Service(
                store: store,
                operations: operations,
                credentials: keys,
                settings: settings,
                environment: environment,
                logger: logger,
                requestLog: self.log.requestLog(node: self.node.name)
            ),
            health: HealthChecks(Self.healthChecks, environment: environment, logger: logger, holds: health),
            group: group,
            logger: logger
        )
    }

    /// The port of the web console; nil if it is turned off.
    func consoleService(
        gateway: S3Server,
        tokens: SecurityTokenService,
        administrator: Administrator,
        adminToken: AdminToken,
        tls: TLSHandlerFactory?,
        time: any TimeSource
    ) -> PortService? {
        guard let console else { return nil }
        var settings = ConsoleSettings()
        settings.host = console.listen.host
        settings.port = console.listen.port
        settings.tls = tls
        settings.proxies = self.s3.proxies
        settings.adminToken = SecretKey(console.token?.text ?? adminToken.text)
        settings.sessionLifetime = console.sessionLifetime
        settings.s3URL = console.s3URL
        settings.s3Port = self.s3.listen.port
        settings.region = self.s3.region
        settings.version = ProductVersion.text
        let server = ConsoleServer(
            settings: settings,
            s3: gateway.service,
            keys: tokens.keys,
            providers: tokens,
            audit: tokens.audit,
            adminRoutes: administrator.routes,
            cluster: administrator,
            time: time,
            logger: Logger(label: "triolet.console")
        )
        return PortService(
            service: server,
            setting: "console.listen",
            address: console.listen,
            isOptional: console.isOptional
        )
    }

    /// Credentials from the settings; the root key takes precedence over a user's equal one.
    private func credentials(_ root: RootKey) -> FixedCredentials {
        var credentials: [String: Credential] = [:]
        var emails: [String: String] = [:]
        for user in self.users.users {
            for key in user.keys {
                credentials[key.accessKey] = Credential(secret: SecretKey(key.secretKey.text), owner: user.owner)
            }
            emails[user.id] = user.email
        }
        let owner = S3User(id: root.accessKey, displayName: "root", isRoot: true)
        credentials[root.accessKey] = Credential(secret: SecretKey(root.secretKey.text), owner: owner)
        return FixedCredentials(root: owner, credentials, emails: emails)
    }
}

extension NodeConfiguration {
    /// Paths of health checks on the S3 port: our own, and those of MinIO.
    private static let healthChecks: [String: HealthChecks.Kind] = [
        "/triolet/health/live": .live, "/triolet/health/ready": .ready, "/minio/health/live": .live,
        "/minio/health/ready": .ready, "/minio/health/cluster": .ready, "/minio/health/cluster/read": .ready,
    ]
}
