import ChunkClient
package import ChunkStore
import Content
package import Encryption
package import MetadataStore
import NIOCore
package import ObjectStore
import Placement
package import Runtime
package import StoreModel
import Wire

/// The data directory or a data disk of a node that is not running, or a copy of it.
package struct SalvageSource: Sendable {
    /// For reports: its path.
    package let name: String
    /// Nil for a data disk, and if its database cannot be opened; its chunks still count.
    package let rows: OfflineRows?
    package let volumes: OfflineVolumes

    package init(name: String, rows: OfflineRows?, disk: any Disk) async {
        self.name = name
        self.rows = rows
        self.volumes = await OfflineVolumes(disk)
    }
}

/// Reads what is left of a cluster from any of its data directories, without a quorum.
///
/// Problem: after the loss of most nodes no register has a quorum, although the remaining directories hold most of the
/// data. They may be of different times, incomplete or damaged. Idea: a register has the value with the highest ballot
/// in any directory, as a Paxos proposer would choose it, and a chunk comes from any directory with an intact copy.
///
/// Invariant: no directory is changed; they are opened only for reading.
///
/// Source: docs/operate/backup.md.
package struct Salvage: Sendable {
    package let sources: [SalvageSource]
    /// The cluster keys that the operator has given.
    let keys: ClusterKeys
    /// The newest layout in any directory.
    package let layout: LayoutRecord?
    package let coverage: SalvageCoverage
    /// Sorted by name.
    package private(set) var buckets: [(name: BucketName, record: BucketRecord)] = []
    /// Forks that were not complete, and so never had clients; they are left out.
    package private(set) var incompleteForks: [BucketID: BucketName] = [:]
    /// With secrets in clear text; an issuer whose client secret cannot be decrypted has none.
    package private(set) var accessKeys = AccessKeysRecord()
    /// The remotes and webhooks whose secrets could be decrypted, and the domains of the buckets that exist.
    package private(set) var servers = ServersRecord()
    package private(set) var quotas: [Quota] = []
    /// Settings whose newest record cannot be decoded, and which are therefore missing.
    package private(set) var undecodable: [String] = []
    /// Cluster keys that were in use, and are not among those given.
    package private(set) var missingKeys: [KeyVersion] = []
    /// Access keys whose secrets need such a key.
    package private(set) var encryptedAccessKeys = 0
    /// The number of remotes and webhooks whose secrets need such a key.
    package private(set) var encryptedServers = 0
    private var names: [BucketID: BucketName] = [:]
    /// The buckets that are taken from a snapshot, each with the generation that it closes.
    package private(set) var snapshots: [BucketID: UInt64] = [:]

    package init(_ sources: [SalvageSource], keys clusterKeys: ClusterKeys = ClusterKeys()) async {
        self.sources = sources
        self.keys = clusterKeys
        self.layout = sources.compactMap { $0.rows?.layout }.max { $0.epoch < $1.epoch }
        self.coverage = SalvageCoverage(of: sources, by: self.layout)
        var registers = MergedRegisters(sources, from: [0x40], to: [0x41])
        while let (key, rows) = await registers.next() {
            let values = rows.drop { $0.value.body == nil && self.isAfterCutoff($0.time) }.map(\.value)
            guard case .bucket(let name) = key,
                let record: BucketRecord = self.decode(values, of: "the settings of bucket \(name)")
            else { continue }
            guard record.state != .filling else {
                self.incompleteForks[record.id] = name
                continue
            }
            self.buckets.append((name, record))
            self.names[record.id] = name
        }
        let keys: AccessKeysRecord? = self.decode(await self.values(of: .accessKeys), of: "the access keys")
        let quotas: QuotasRecord? = self.decode(await self.values(of: .quotas), of: "the quotas")
        self.quotas = quotas?.quotas ?? []
        self.accessKeys.keys = keys?.keys.compactMap { $0.decrypted(with: clusterKeys) } ?? []
        self.encryptedAccessKeys = (keys?.keys.count ?? 0) - self.accessKeys.keys.count
        self.accessKeys.identities = keys?.identities ?? Identities()
        for (name, var issuer) in self.accessKeys.identities.issuers {
            issuer = issuer.decrypted(with: clusterKeys) ?? issuer
            issuer.encryptedSecret = nil
            self.accessKeys.identities.issuers[name] = issuer
        }
        self.accessKeys.imports = keys?.imports ?? [:]
        let servers: ServersRecord? = self.decode(await self.values(of: .servers), of: "the remotes and webhooks")
        self.servers.remotes = servers?.remotes.compactMapValues { $0.decrypted(with: clusterKeys) } ?? [:]
        self.servers.webhooks = servers?.webhooks.compactMapValues { $0.decrypted(with: clusterKeys) } ?? [:]
        self.servers.domains = servers?.domains.filter { self.names[$0.bucketID] == $0.bucket } ?? []
        self.encryptedServers =
            (servers.map { $0.remotes.count + $0.webhooks.count } ?? 0) - self.servers.remotes.count
            - self.servers.webhooks.count
        let used = await self.values(of: .clusterKeys).first?.record(ClusterKeysRecord.self)
        self.missingKeys = used?.active.filter { clusterKeys.version($0.id) == nil } ?? []
    }

    /// Takes a bucket from one of its snapshots, in place of its versions.
    ///
    /// - Returns: false if the directories know no such snapshot.
    package mutating func select(snapshot label: String, of name: String) -> Bool {
        guard let bucket = self.buckets.first(where: { $0.name.text == name })?.record,
            let snapshot = bucket.snapshot(labelled: label)
        else { return false }
        self.snapshots[bucket.id] = snapshot.generation
        return true
    }

    /// The record of the newest value; nil if there is none, or it is noted as ``undecodable``.
    private mutating func decode<Record: BinaryRecord>(_ values: [RegisterValue], of name: String) -> Record? {
        let record = values.first?.record(Record.self)
        if record == nil, values.first?.body != nil { self.undecodable.append(name) }
        return record
    }

    /// Directories of nodes that the newest layout does not know: those of another cluster.
    package var strangers: [String] {
        let known = Set(self.layout?.nodes.map(\.id) ?? [])
        return self.sources.filter { source in
            source.rows?.layout != nil && source.rows?.node.map(known.contains) == false
        }.map(\.name)
    }

    /// The name of a bucket; `lost-` and its id if no directory has its record.
    func name(of bucket: BucketID) -> BucketName {
        guard let name = self.names[bucket] ?? BucketName("lost-\(bucket)") else {
            preconditionFailure("Hexadecimal digits are valid in the name of a bucket.")
        }
        return name
    }

    /// The values of a register in all directories, newest first.
    func values(of key: RegisterKey) async -> [RegisterValue] {
        var rows: [OfflineRows.Row] = []
        for source in self.sources {
            if let row = await source.rows?.row(of: key) { rows.append(row) }
        }
        return rows.newestFirst.map(\.value)
    }

    // MARK: Content

    /// The content of a version; it throws ``MissingContent`` at a chunk without an intact copy.
    package func body(of version: SalvagedVersion) -> any BodySource {
        let encryption = version.version.encryption
        let key = encryption.flatMap { self.keys.unwrap($0.key) }
        guard encryption == nil || key != nil else { return SalvagedBody(inline: nil, in: self) }
        guard case .inline(let bytes) = version.version.content else {
            let encrypted = key.map { EncryptedContent(version.extents, key: $0) }
            return SalvagedBody(version.segments, encrypted, bytes: version.version.size, in: self)
        }
        guard let key, let encryption else { return SalvagedBody(inline: bytes, in: self) }
        return SalvagedBody(inline: key.content(inline: bytes, encryption), in: self)
    }

    /// The records of a manifest in all directories, newest first.
    func records(of manifest: ManifestID) async -> [ManifestRecord] {
        await self.values(of: .manifest(manifest)).compactMap { $0.record(ManifestRecord.self) }
    }

    /// Whether each chunk is in a directory, or enough others of its stripe are (rule E38).
    func hasChunks(of runs: [SegmentRun]) async -> Bool {
        for run in runs {
            for name in (0..<run.count).lazy.map(run.chunk) where !self.has(name) {
                guard let stripe = name.coded?.stripe else { return false }
                var rebuild = self.rebuild(stripe)
                guard let table = await rebuild.table(), stripe.chunks.count(where: self.has) >= table.headers.count
                else { return false }
            }
        }
        return true
    }

    private func has(_ name: ChunkName) -> Bool {
        self.sources.contains { $0.volumes.contains(name) }
    }

    /// What `decode` makes of a chunk, from the first directory with a copy that it accepts.
    ///
    /// A coded chunk without such a copy is reconstructed.
    func read<Value>(_ name: ChunkName, _ decode: (StoredChunk) -> Value?) async -> Value? {
        if let value = await self.readCopy(name, decode) { return value }
        guard let (stripe, place) = name.coded else { return nil }
        var rebuild = self.rebuild(stripe)
        return await rebuild.chunks(at: [place], dataChunks: nil)?[place].flatMap(decode)
    }

    private func readCopy<Value>(_ name: ChunkName, _ decode: (StoredChunk) -> Value?) async -> Value? {
        for source in self.sources {
            if let value = await source.volumes.chunk(name).flatMap(decode) { return value }
        }
        return nil
    }

    private func rebuild(_ stripe: Stripe) -> StripeRebuild {
        StripeRebuild(stripe, sources: stripe.chunks.indices.filter { self.has(stripe.chunk(at: $0)) }) {
            place,
            blocks in
            await self.readCopy(stripe.chunk(at: place)) {
                try? $0.slice(ofBlocks: blocks ?? $0.table.indices)
            }
        }
    }
}

extension RegisterValue {
    /// Nil for a tombstone, and for a record that cannot be decoded.
    func record<Record: BinaryRecord>(_: Record.Type) -> Record? {
        self.body.flatMap { try? Record(decoding: $0) }
    }
}

/// No directory has an intact copy of a chunk.
package struct MissingContent: Error {
    package init() {}
}

private actor SalvagedBody: BodySource {
    private let salvage: Salvage
    /// What is left of inline content; nil if the content cannot be decrypted.
    private var inline: [UInt8]? = []
    private var plan: ReadPlan?

    init(inline: [UInt8]?, in salvage: Salvage) {
        self.salvage = salvage
        self.inline = inline
    }

    init(_ runs: [SegmentRun], _ encrypted: EncryptedContent?, bytes: UInt64, in salvage: Salvage) {
        self.salvage = salvage
        self.plan = ReadPlan(runs, encrypted, range: 0..<bytes, blocks: Limit.chunkBlocks)
    }

    func next() async throws -> ByteBuffer? {
        guard let step = self.plan?.next() else {
            guard let inline = self.inline else { throw MissingContent() }
            self.inline = []
            return inline.isEmpty ? nil : ByteBuffer(bytes: inline)
        }
        let bytes = await self.salvage.read(step.chunk) { @Sendable chunk in
            (try? chunk.slice(ofBlocks: step.blocks)).flatMap(step.bytes(in:))
        }
        guard let bytes else { throw MissingContent() }
        return bytes
    }
}
