import ChunkClient
import ChunkStore
package import CommandSupport
import Content
package import Coordinator
import FoundationEssentials
package import HTTPServer
import Logging
import Maintenance
import Membership
import MetadataClient
import MetadataStore
import Platform
package import StoreModel
package import Wire

/// The validated configuration of a node.
///
/// Built once, before any file or port is opened; the parts of the node receive values from it.
package struct NodeConfiguration: Sendable {
    package struct Identity: Hashable, Sendable {
        package var name: String
        package var data: String
        package var zone: String
        /// nil: the size of the file system.
        package var capacityBytes: UInt64?
        /// The directories of data disks.
        package var disks: [String]
        /// Whether a start adds those that are empty.
        package var addsDisks: Bool
        /// How long a start waits for their mounts.
        package var diskWait: Duration
    }

    package struct S3: Hashable, Sendable {
        package var listen: SocketName
        package var region: String
        package var domains: [String]
        package var connectionsMax: Int
        /// nil: a share of ``connectionsMax``.
        package var connectionsPerClient: Int?
        package var proxies: TrustedProxies
        package var requestsMax: Int
        /// Largest source of a copy, in bytes.
        package var copyBytesMax: UInt64
        package var acceptsCustomerKeysWithoutTLS: Bool
        package var recognizesRetries: Bool
        package var acceptsSignatureV2: Bool
        package var answersMinIOAdmin: Bool
        package var ignoresACLs: Bool
        package var corsOrigins: [String]
        package var drainDelay: Duration
        package var stopTimeout: Duration
    }

    package struct TLS: Hashable, Sendable {
        package var certificate: String
        package var key: String
        /// Interval at which the files are read again.
        package var reload: Duration
    }

    package struct Admin: Hashable, Sendable {
        package var listen: SocketName
        /// Nil: read from the data directory, generated at the first start.
        package var token: Secret?
        /// The file that has ``token``.
        package var tokenFile: String?
        /// Valid names in `Host`; empty: the node's own names.
        package var hosts: [String]
    }

    package struct Peer: Hashable, Sendable {
        package var listen: SocketName
        /// The address at which other nodes reach ``listen``.
        package var advertise: SocketName
        /// Addresses of all other nodes, sorted.
        package var seeds: [String]
        /// nil: generated, for a cluster of one node.
        package var secret: Secret?
        /// nil: see ``NodeConfiguration/peerEncryption(under:)``.
        var tls: PeerEncryption?
    }

    package struct RootKey: Hashable, Sendable {
        package var accessKey: String
        package var secretKey: Secret

        package init(accessKey: String, secretKey: Secret) {
            self.accessKey = accessKey
            self.secretKey = secretKey
        }
    }

    package struct Log: Hashable, Sendable {
        package var level: String
        package var format: String
        package var auditFile: String?
    }

    package var node: Identity
    package var s3: S3
    /// nil: plain HTTP.
    package var tls: TLS?
    package var admin: Admin
    /// nil: no web console.
    package var console: Console?
    package var website: Website
    /// The webhooks that the environment of `triolet server` defines, by name.
    package var fixedWebhooks: [String: WebhookRecord] = [:]
    package var peer: Peer
    /// nil: read from the data directory, generated at the first start.
    package var root: RootKey?
    /// The files of the cluster secret and of the root user's; nil for one that is not read from a file.
    package var secretFiles: (cluster: String?, root: String?)
    package var users: UsersFile
    /// The file of the cluster keys, which are in the settings of ``coordinator``; nil without one.
    package var keyFile: String?
    package var buckets: [BucketName]
    package var coordinator: CoordinatorSettings
    /// The codec of new blocks.
    package var codec: BlockCodec
    /// The code that the node enables as the default of the cluster.
    package var code: ErasureCode?
    /// Free disk space that chunks leave for metadata, in bytes.
    package var diskReserveBytes = ChunkStoreSettings().reserveBytes
    /// Block cache of the metadata store, in bytes.
    package var rowCacheBytes = RocksSettings().blockCacheBytes
    /// Nil without a limit of memory.
    package var memory: MemoryBudget?
    package var log: Log
    /// Whether a generated root key is printed to standard output, if that is a terminal.
    package var printsNewRootKey = false
    /// Lines for the log about how the node was started.
    package var startupLog: [LogEntry] = []

    /// Reads and validates all settings; `memoryLimit` is the default of `node.memory`, in bytes.
    ///
    /// - Throws: all errors together.
    package static func load(
        flags: [String] = [],
        environment: [String: String],
        file: String? = nil,
        memoryLimit: UInt64? = nil
    ) throws(ConfigurationError) -> NodeConfiguration {
        let sources = SettingSources(flags: flags, environment: environment, file: file)
        var reader = SettingReader(sources)
        var configuration = NodeConfiguration(&reader)
        configuration?.readEncryption(&reader)
        configuration?.warnOfShortDays()
        configuration?.startupLog += reader.changedSecrets.map(ChangedSecrets.warning)
        if let limit = reader.size("node.memory") ?? memoryLimit {
            configuration?.fit(MemoryBudget(limitBytes: limit), except: reader.isGiven)
        }
        guard reader.errors.isEmpty, let configuration else {
            throw ConfigurationError(errors: reader.errors)
        }
        return configuration
    }

    /// nil only after errors.
    private init?(_ reader: inout SettingReader) {
        let s3 = Self.s3(&reader)
        let tls = Self.tls(&reader)
        let admin = Self.admin(&reader)
        let console = Self.console(&reader)
        let website = Self.website(&reader)
        let peer = Self.peer(&reader)
        let root = Self.root(&reader, isAlone: peer?.seeds.isEmpty ?? true)
        let users = Self.users(&reader)
        let buckets = Self.buckets(&reader)
        let coordinator = Self.coordinator(&reader)
        let diskReserve = reader.size("tuning.disk_reserve")
        let rowCache = reader.size("tuning.row_cache")
        let compression = reader.choice("node.compression")
        let identity = Identity(
            name: reader.given("node.name") ?? ProcessInfo.processInfo.hostName,
            data: reader.text("node.data"),
            zone: reader.text("node.zone"),
            capacityBytes: reader.size("node.capacity"),
            disks: Self.disks(&reader),
            addsDisks: reader.choice("node.add_disks") == "automatic",
            diskWait: reader.duration("node.disk_wait") ?? .zero
        )
        let code = reader.choice("code")
        for (key, text) in [("node.name", identity.name), ("node.zone", identity.zone)]
        where text.isEmpty || text.utf8.count > 255 {
            reader.addError("invalid \(key): \(text.utf8.count) bytes (expected 1 to 255)")
        }
        if identity.data.isEmpty { reader.addError("node.data is empty (expected a directory)") }
        let level = reader.choice("log.level")
        let format = reader.choice("log.format")
        guard let s3, let admin, let peer, let level, let format else { return nil }
        self.node = identity
        self.s3 = s3
        self.tls = tls
        self.admin = admin
        self.console = console
        self.website = website
        self.peer = peer
        self.root = root
        self.secretFiles = (
            reader.secretFile("peer.secret", file: "peer.secret_file"),
            reader.secretFile("root.secret_key", file: "root.secret_key_file")
        )
        self.users = users
        self.buckets = buckets
        self.coordinator = coordinator
        self.codec = compression == "none" ? .raw : compression == "deflate" ? .deflate : .planes
        self.code = code == "\(ErasureCode.standard)" ? .standard : nil
        if let diskReserve { self.diskReserveBytes = diskReserve }
        if let rowCache { self.rowCacheBytes = Int(rowCache) }
        self.log = Log(level: level, format: format, auditFile: reader.given("log.audit_file"))
    }

    /// Lowers the defaults to a budget; a setting that is given stays.
    private mutating func fit(_ budget: MemoryBudget, except isGiven: (String) -> Bool) {
        func lower(_ key: String, _ path: WritableKeyPath<Self, Int>, to value: Int) {
            if !isGiven(key) { self[keyPath: path] = min(self[keyPath: path], value) }
        }
        lower("s3.requests", \.s3.requestsMax, to: budget.requests)
        lower("s3.connections", \.s3.connectionsMax, to: budget.connections)
        lower("tuning.row_cache", \.rowCacheBytes, to: budget.rowCacheBytes)
        lower("tuning.upload_memory", \.coordinator.chunks.uploadBytes, to: budget.uploadBytes)
        lower("tuning.parity_memory", \.coordinator.chunks.parityBytes, to: budget.parityBytes)
        self.coordinator.chunks.readAheadBytes = budget.readAheadBytes
        self.memory = budget
        guard budget.limitBytes < MemoryBudget.limitMin else { return }
        self.startupLog.append(
            .warning(
                "the memory limit is too low: under load the kernel may kill this node",
                ["hint": "allow at least \(ByteSize.setting(bytes: MemoryBudget.limitMin))"]
            )
        )
    }

    // MARK: Sections

    private static func s3(_ reader: inout SettingReader) -> S3? {
        let listen = reader.address("s3.listen")
        let connections = reader.count("s3.connections")
        let connectionsPerClient = reader.count("s3.connections_per_client")
        let proxies = Self.proxies(&reader)
        let requests = reader.count("s3.requests")
        let copyLimit = reader.limit("s3.copy_limit")
        let customerKeys = reader.choice("encryption.customer_keys_without_tls")
        let retries = reader.choice("s3.recognize_retries")
        let signatureV2 = reader.choice("s3.signature_v2")
        let minIOAdmin = reader.choice("s3.minio_admin")
        let drainDelay = reader.duration("s3.drain_delay")
        let stopTimeout = reader.duration("s3.stop_timeout")
        for domain in reader.list("s3.domains") where domain.contains(where: ":/* ".contains) {
            reader.refuse(domain, of: "s3.domains", expected: "for example s3.example.com, without a scheme or a port")
        }
        guard let listen, let drainDelay, let stopTimeout, let connections, let requests, let copyLimit,
            let customerKeys, let retries
        else { return nil }
        return S3(
            listen: listen,
            region: reader.text("s3.region"),
            domains: reader.list("s3.domains").map { $0.lowercased() },
            connectionsMax: connections,
            connectionsPerClient: connectionsPerClient,
            proxies: proxies,
            requestsMax: requests,
            copyBytesMax: copyLimit,
            acceptsCustomerKeysWithoutTLS: customerKeys == "true",
            recognizesRetries: retries == "true",
            acceptsSignatureV2: signatureV2 == "true",
            answersMinIOAdmin: minIOAdmin == "true",
            ignoresACLs: reader.choice("s3.ignore_acls") == "true",
            corsOrigins: reader.list("s3.cors_origins"),
            drainDelay: drainDelay,
            stopTimeout: stopTimeout
        )
    }

    private static func proxies(_ reader: inout SettingReader) -> TrustedProxies {
        let texts = reader.list("s3.trusted_proxies")
        for text in texts {
            // `10.0.0.9/8` is how `ip address` prints one host; clients could be in that range.
            if let range = AddressRange(text), range.isNetwork, range.bits > 0 { continue }
            reader.refuse(
                text,
                of: "s3.trusted_proxies",
                expected: "an address such as 10.0.0.9, or a range without clients such as 10.0.0.8/29"
            )
        }
        let header = reader.choice("s3.proxy_header").flatMap(TrustedProxies.Header.init) ?? .xForwardedFor
        if texts.isEmpty, header != .xForwardedFor {
            reader.addError("s3.proxy_header needs s3.trusted_proxies")
        }
        return TrustedProxies(texts.compactMap(AddressRange.init), header: header)
    }

    private static func tls(_ reader: inout SettingReader) -> TLS? {
        let reload = reader.duration("tls.reload")
        let certificate = reader.given("tls.cert")
        let key = reader.given("tls.key")
        guard (certificate == nil) == (key == nil) else {
            reader.addError(certificate == nil ? "tls.key needs tls.cert" : "tls.cert needs tls.key")
            return nil
        }
        guard let certificate, let key, let reload else { return nil }
        do throws(SecretFile.Refused) { _ = try SecretFile.wholeText(key) } catch {
            reader.addError("tls.key: \(error)")
        }
        return TLS(certificate: certificate, key: key, reload: reload)
    }

    private static func admin(_ reader: inout SettingReader) -> Admin? {
        let token = reader.secret("admin.token", file: "admin.token_file")
        if token?.text.contains(where: \.isNewline) == true { reader.addError("admin.token has several lines") }
        let hosts = reader.list("admin.hosts")
        for host in hosts where host.contains(where: { ":/".contains($0) }) {
            reader.refuse(host, of: "admin.hosts", expected: "names without a port")
        }
        let file = reader.secretFile("admin.token", file: "admin.token_file")
        return reader.address("admin.listen").map { Admin(listen: $0, token: token, tokenFile: file, hosts: hosts) }
    }

    private static func peer(_ reader: inout SettingReader) -> Peer? {
        let given = reader.address("peer.advertise")
        let secret = reader.secret("peer.secret", file: "peer.secret_file")
        if let secret, secret.text.utf8.count < 16 {
            reader.addError("the cluster secret (peer.secret) needs at least 16 characters")
        }
        var seeds = Set<String>()
        for seed in reader.list("peer.seeds") {
            if let name = SocketName(seed), !name.isWildcard, name.port > 0 {
                seeds.insert(name.description)
            } else {
                reader.refuse(seed, of: "peer.seeds", expected: "host:port, for example 10.0.0.2:7332")
            }
        }
        let isAlone = seeds.isEmpty
        let expectsPeers = !isAlone || secret != nil && given != nil
        let standard = SocketName(host: expectsPeers ? "0.0.0.0" : "127.0.0.1", port: 7_332)
        guard let listen = reader.isGiven("peer.listen") ? reader.address("peer.listen") : standard else { return nil }
        if given == nil, listen.isWildcard, !isAlone {
            reader.addError("peer.advertise is missing: other nodes cannot connect to \(listen)")
        }
        let advertise = given ?? (listen.isWildcard ? SocketName(host: "127.0.0.1", port: listen.port) : listen)
        seeds.remove(advertise.description)
        if !isAlone, secret == nil {
            reader.addError("a cluster of several nodes needs peer.secret_file or peer.secret")
        }
        return Peer(
            listen: listen,
            advertise: advertise,
            seeds: seeds.sorted(),
            secret: secret,
            tls: reader.choice("peer.tls").flatMap(PeerEncryption.init)
        )
    }

    private static func root(_ reader: inout SettingReader, isAlone: Bool) -> RootKey? {
        let secretKey = reader.secret("root.secret_key", file: "root.secret_key_file")
        let accessKey = reader.given("root.access_key")
        switch (accessKey, secretKey) {
        case (let accessKey?, let secretKey?):
            guard (3...128).contains(accessKey.utf8.count), secretKey.text.utf8.count >= 8 else {
                reader.addError("root.access_key needs 3 to 128 characters and root.secret_key at least 8")
                return nil
            }
            return RootKey(accessKey: accessKey, secretKey: secretKey)
        case (_?, nil):
            if !reader.isGiven("root.secret_key_file") {
                reader.addError("root.access_key needs root.secret_key or root.secret_key_file")
            }
        case (nil, _?): reader.addError("root.secret_key needs root.access_key")
        case (nil, nil):
            // Each node would generate its own and refuse requests signed with another.
            if !isAlone {
                reader.addError("a cluster of several nodes needs root.access_key, the same on each")
            }
        }
        return nil
    }

    private static func users(_ reader: inout SettingReader) -> UsersFile {
        guard let path = reader.given("users.file") else { return UsersFile() }
        do throws(SecretFile.Refused) {
            return try UsersFile(reading: path)
        } catch {
            reader.addError("users.file: \(error)")
            return UsersFile()
        }
    }

    private static func buckets(_ reader: inout SettingReader) -> [BucketName] {
        var buckets: [BucketName] = []
        for text in reader.list("buckets") {
            if let name = BucketName(text) {
                if !buckets.contains(name) { buckets.append(name) }
            } else {
                reader.refuse(
                    text,
                    of: "buckets",
                    expected: "names of 3 to 63 lowercase letters, digits, dots and hyphens"
                )
            }
        }
        return buckets
    }

    /// A value of `lifecycle.day` that is left over from a test deletes objects long before their time.
    private mutating func warnOfShortDays() {
        guard self.coordinator.maintenance.lifecycleDay < CoordinatorSettings().maintenance.lifecycleDay else { return }
        self.startupLog.append(
            .warning(
                "lifecycle.day is shorter than a day: lifecycle rules delete objects early",
                ["hint": "set it only for tests"]
            )
        )
    }

    private static func coordinator(_ reader: inout SettingReader) -> CoordinatorSettings {
        var settings = CoordinatorSettings()
        func set<Value>(_ value: Value?, _ path: WritableKeyPath<CoordinatorSettings, Value>) {
            if let value { settings[keyPath: path] = value }
        }
        set(reader.size("tuning.upload_memory").map { Int($0) }, \.chunks.uploadBytes)
        set(reader.size("tuning.parity_memory").map { Int($0) }, \.chunks.parityBytes)
        set(reader.count("tuning.record_versions"), \.maintenance.compaction.versions)
        set(reader.count("tuning.parallel_chunks"), \.chunks.parallelChunks)
        set(reader.count("tuning.parallel_pulls"), \.chunks.parallelPulls)
        set(reader.duration("tuning.register_timeout"), \.metadata.registerTimeout)
        set(reader.duration("tuning.chunk_timeout"), \.chunks.chunkTimeout)
        set(reader.duration("tuning.change_deadline"), \.metadata.changeDeadline)
        set(reader.duration("tuning.release_grace"), \.maintenance.releaseGrace)
        set(reader.duration("tuning.collection_interval"), \.maintenance.collectionInterval)
        set(reader.duration("tuning.orphan_interval"), \.maintenance.orphanSearchInterval)
        set(reader.count("tuning.orphan_rows"), \.maintenance.orphanSearchRows)
        set(reader.duration("tuning.orphan_age"), \.maintenance.orphanAge)
        set(reader.duration("tuning.repair_interval"), \.maintenance.repairInterval)
        set(reader.duration("tuning.scrub_period"), \.maintenance.chunkScrubPeriod)
        set(reader.duration("lifecycle.day"), \.maintenance.lifecycleDay)
        settings.membership.isAutomatic = reader.choice("membership.automatic") == "true"
        return settings
    }
}
