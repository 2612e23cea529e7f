package import Encryption
import Register
package import Runtime
package import StoreModel
import Wire

/// The one-time migration of a data directory from cluster format 7 to 8; only this file knows the records of 7.
///
/// Each node rewrites its own rows, and keeps their ballots. All replicas of a value thus get the same new value, and
/// every quorum chooses what it would have chosen before. That holds only if no node of format 7 takes part any more,
/// so a migrated node refuses those as peers. Source: docs/operate/upgrade.md, "From format 7".
package struct Format7Migration: Sendable {
    /// The secrets of a webhook have to be encrypted again, and their key is missing; nothing was changed.
    package struct MissingKey: Error {
        package let webhook: String
    }

    /// The node row 0x0F, which stays: `row key bytes?` of the first row that is not migrated yet.
    private struct Progress: BinaryRecord {
        static let key: [UInt8] = [0x0F]

        let next: [UInt8]?

        init(next: [UInt8]?) { self.next = next }

        init(from reader: inout ByteReader) throws(RecordError) {
            self.next = try reader.readBool() ? try reader.readBytes(limit: RegisterKey.longestRow + 1) : nil
        }

        func encode(into writer: inout ByteWriter) { writer.writeOptional(self.next) { $0.writeBytes($1) } }
    }

    /// Rows of one batch; each may take 4 MiB.
    private static let pageRows = 128

    private let keys: ClusterKeys
    /// Nil before the first batch.
    private let progress: Progress?

    /// Returns nil unless the directory has or had format 7; `created` is the number in its file `format`.
    package init?(of engine: any KeyValueEngine, created: ClusterFormat?, keys: ClusterKeys) async throws(EngineError) {
        let format = try await engine.get(.node, NodeRow.format).flatMap {
            try? ClusterFormat(sealed: $0, under: NodeRow.format)
        }
        self.progress = try await engine.get(.node, Progress.key).flatMap {
            try? Progress(sealed: $0, under: Progress.key)
        }
        self.keys = keys
        guard self.progress != nil || format ?? created == .interim else { return nil }
    }

    package var isDone: Bool { self.progress.map { $0.next == nil } ?? false }

    // MARK: A node

    /// Rewrites the rows that are left; a crash only interrupts it.
    ///
    /// - Throws: ``MissingKey`` or `EngineError`.
    package func run(on engine: any KeyValueEngine, random: any RandomSource) async throws {
        if self.progress == nil { try await self.begin(on: engine, random: random) }
        var next = self.progress.map(\.next) ?? []
        while let start = next {
            let page = try await engine.scan(.rows, from: start, to: nil, limit: Self.pageRows)
            var batch = RowBatch()
            // A damaged row stays as it is, and is repaired from other nodes.
            for (name, bytes) in page {
                guard let key = try? RegisterKey(row: name), let row = try? AcceptorRow(sealed: bytes, under: name),
                    let old = row.value?.body, let new = Self.record(old, of: key)
                else { continue }
                batch.put(.rows, name, row.with(body: new).sealed(under: name))
            }
            next = page.count == Self.pageRows ? page.last.map { $0.key + [0] } : nil
            batch.put(.node, Progress.key, Progress(next: next).sealed(under: Progress.key))
            // Batches keep their order, so the last sync covers all.
            try await engine.commit(batch, durable: next == nil)
        }
    }

    /// Locks the old program out, and moves the remotes and webhooks to their own register.
    private func begin(on engine: any KeyValueEngine, random: any RandomSource) async throws {
        var batch = RowBatch()
        batch.put(.node, NodeRow.format, ClusterFormat.second.sealed(under: NodeRow.format))
        batch.put(.node, Progress.key, Progress(next: []).sealed(under: Progress.key))
        batch.delete(.node, NodeRow.checkpoint)
        let name = RegisterKey.accessKeys.row
        if let row = try await engine.get(.rows, name).flatMap({ try? AcceptorRow(sealed: $0, under: name) }),
            let body = row.value?.body, let (accessKeys, servers) = try? self.split(body, encryptingWith: random)
        {
            if let locked = servers.webhooks.sortedByName.first(where: { $0.value.decrypted(with: self.keys) == nil }) {
                throw MissingKey(webhook: locked.key)
            }
            // Both registers are in one partition. An empty record is stored, too: it may supersede an older one.
            let other = RegisterKey.servers
            let index = PartitionRow.key(of: other.row, in: other.partition)
            batch.put(.rows, name, row.with(body: accessKeys.encoded).sealed(under: name))
            batch.put(.rows, other.row, row.with(body: servers.encoded).sealed(under: other.row))
            batch.put(.partitions, index, row.accepted.sealed(under: index))
        }
        try await engine.commit(batch, durable: true)
    }

    // MARK: A salvage

    /// The register in whose row the directory has the value of `key`.
    func holder(of key: RegisterKey) -> RegisterKey { key == .servers && self.progress == nil ? .accessKeys : key }

    /// What the value in the row of ``holder(of:)`` becomes for `key`.
    func value(_ stored: RegisterValue, of key: RegisterKey) -> RegisterValue {
        guard let body = stored.body, !self.isDone else { return stored }
        var value = stored
        if [.accessKeys, .servers].contains(key) {
            guard self.progress == nil, let (accessKeys, servers) = try? self.split(body, encryptingWith: nil) else {
                return stored
            }
            value.body = key == .servers ? servers.encoded : accessKeys.encoded
        } else if !key.row.lexicographicallyPrecedes(self.progress?.next ?? []) {
            value.body = Self.record(body, of: key) ?? body
        }
        return value
    }

    // MARK: Records

    /// The record in format 8; nil if it is the same, or cannot be decoded.
    private static func record(_ body: [UInt8], of key: RegisterKey) -> [UInt8]? {
        let rewrite: (inout Rewriter) throws -> Void
        switch key {
        // Only an outbox (16) and a pending replication (32, 64) differ.
        case .object where body.count > 1 && body[1] >= 16: rewrite = { try $0.object() }
        case .part where body.first != 5: rewrite = { try $0.part() }
        case .bucket: rewrite = { try $0.bucket() }
        case .jobs: rewrite = { try $0.jobs() }
        case .deadLetter: rewrite = { try $0.deadLetter() }
        default: return nil
        }
        guard let new = try? Rewriter.rewrite(body, by: rewrite), new != body, (try? key.checkRecord(new)) != nil else {
            return nil
        }
        return new
    }

    /// Divides the record of access keys; without `random` the secrets of webhooks stay in clear text.
    ///
    ///     version u8 = 1 to 4 | keys | from 2: expiry and policy of each | identities | from 3: remotes | 4: webhooks
    private func split(
        _ body: [UInt8],
        encryptingWith random: (any RandomSource)?
    ) throws -> (AccessKeysRecord, ServersRecord) {
        var old = Rewriter(body)
        let version: UInt8 = try old.reader.read()
        var record = AccessKeysRecord()
        var keys: [AccessKey] = try old.reader.readList(limit: Limit.accessKeys)
        for index in keys.indices where version >= 2 {
            keys[index].expiry = try old.reader.readOptional()
            keys[index].policy = try old.reader.readOptional()
        }
        record.keys = keys
        if version >= 2 {
            try old.identities()
            record.identities = try Identities(decoding: old.writer.bytes)
        }
        var servers = ServersRecord()
        for _ in 0..<(version >= 3 ? try old.reader.read(UInt32.self) : 0) {
            let name = try old.readText()
            servers.remotes[name] = try RemoteRecord(from: &old.reader)
            let imported = try ImportedNames(from: &old.reader)
            if !imported.names.isEmpty { record.imports[name] = imported }
        }
        for _ in 0..<(version == 4 ? try old.reader.read(UInt32.self) : 0) {
            let name = try old.readText()
            servers.webhooks[name] = try self.webhook(from: &old, encryptingWith: random)
        }
        try old.reader.finish()
        return (record, servers)
    }

    /// Reads a webhook, whose token and signing secret were one secret of two lines.
    private func webhook(from old: inout Rewriter, encryptingWith random: (any RandomSource)?) throws -> WebhookRecord {
        struct Joined: SecretHolder {
            var secrets: [StoredSecret]

            static func isSecret(_ text: String) -> Bool { text.utf8.contains(0x0A) }
        }
        let url = try old.readText()
        let caCertificates = try old.readText()
        let text = SecretText(try old.readText())
        let encrypted: EncryptedSecret? = try old.reader.readOptional()
        let plain = Joined(secrets: [StoredSecret(text, label: "webhook \(url)", encrypted: encrypted)])
            .decrypted(with: self.keys)?.secrets[0].text.revealed
        let lines = (plain ?? "").utf8.split(separator: 0x0A, maxSplits: 1, omittingEmptySubsequences: false)
        var webhook = WebhookRecord(
            url: url,
            buckets: try (0..<old.reader.read(UInt32.self)).map { _ in try old.readText() },
            token: String(decoding: lines[0], as: UTF8.self),
            signingSecret: String(decoding: lines.dropFirst().joined(), as: UTF8.self)
        )
        webhook.caCertificates = caCertificates
        webhook.retrySeconds = try old.reader.read()
        webhook.deadLettersMax = try old.reader.read()
        // Without the key it stays a webhook that cannot be decrypted.
        if plain == nil { webhook.secrets[0].encrypted = encrypted }
        guard let random, let key = encrypted?.key, let wrapper = self.keys.wrapper(key.keyID, as: key.kind) else {
            return webhook
        }
        return webhook.encrypted(by: wrapper, random)
    }
}

extension AcceptorRow {
    fileprivate func with(body: [UInt8]) -> AcceptorRow {
        guard var value = self.value else { return self }
        value.body = body
        return self.with(value)
    }
}

/// Copies the fields of a record, so that new ones can be written between them.
private struct Rewriter {
    private let source: [UInt8]
    var reader: ByteReader
    var writer = ByteWriter()

    init(_ source: [UInt8]) {
        self.source = source
        self.reader = ByteReader(source)
    }

    /// Runs `body` on the beginning of a record, and copies the rest.
    static func rewrite(_ source: [UInt8], by body: (inout Rewriter) throws -> Void) throws -> [UInt8] {
        var rewriter = Rewriter(source)
        try body(&rewriter)
        try rewriter.raw(rewriter.reader.left)
        return rewriter.writer.bytes
    }

    mutating func readText() throws -> String { try self.reader.readString(limit: Limit.registerValueBytes) }

    @discardableResult
    private mutating func copied<Value>(_ read: (inout ByteReader) throws -> Value) throws -> Value {
        let start = self.source.count - self.reader.left
        let value = try read(&self.reader)
        self.writer.writeRaw(self.source[start..<self.source.count - self.reader.left])
        return value
    }

    /// Copies records that are the same in both formats.
    private mutating func copy(_ types: any BinaryRecord.Type...) throws {
        for type in types { try self.copied { try type.init(from: &$0) } }
    }

    private mutating func raw(_ count: Int) throws { try self.copied { try $0.readRaw(count) } }
    private mutating func byte() throws -> UInt8 { try self.copied { try $0.read() } }
    private mutating func texts() throws { try self.list { try $0.text() } }

    private mutating func text(count: Int = 1) throws {
        for _ in 0..<count { try self.copied { try $0.readBytes(limit: Limit.registerValueBytes) } }
    }

    private mutating func optional(_ body: (inout Rewriter) throws -> Void) throws {
        if try self.copied({ try $0.readBool() }) { try body(&self) }
    }

    private mutating func list(_ element: (inout Rewriter) throws -> Void) throws {
        for _ in 0..<(try self.copied { try $0.read(UInt32.self) }) { try element(&self) }
    }

    /// New fields that are zero, false, absent or empty.
    private mutating func addZeros(_ count: Int) { self.writer.writeRaw(repeatElement(0, count: count)) }
}

/// The records of format 7; each comment names the fields that format 8 adds. Source: docs/format/records.md.
extension Rewriter {
    mutating func object() throws {
        try self.raw(1)
        let flags = try self.byte()
        if flags & 1 != 0 {
            try self.raw(8)
            try self.optional { try $0.copy(PendingRename.self) }
        }
        if flags & 2 != 0 { try self.copy(ArchiveRoot.self) }
        if flags & 4 != 0 {
            try self.raw(8)
            try self.text()
        }
        if flags & 8 != 0 { try self.copy(ImportState.self) }
        if flags & 16 != 0 {
            let outbox = try Self.rewrite(try self.reader.readBytes(limit: Limit.registerValueBytes)) { outbox in
                try outbox.list { try $0.pendingChange() }
                try outbox.optional { try $0.pendingChange() }
            }
            self.writer.writeBytes(outbox)
        }
        if flags >= 32 { try self.pendingReplication() }
    }

    mutating func deadLetter() throws {
        try self.raw(1)
        try self.copy(ObjectKey.self)
        try self.event()
    }

    private mutating func pendingChange() throws {
        try self.event()
        try self.raw(8)
        try self.list { try $0.copy(SubscriberID.self) }
    }

    private mutating func event() throws {
        try self.copy(Sequencer.self, EventType.self)
        try self.optional { try $0.copy(VersionID.self) }
        try self.raw(8)
        try self.text()
        self.addZeros(1)  // metadata
        try self.copy(HybridTime.self, EventSender.self)
    }

    private mutating func pendingReplication() throws {
        try self.copy(Ballot.self)
        try self.raw(4)
        let generation = try self.copied { try $0.read(UInt64.self) }
        self.writer.write(generation)  // first
        let time = try self.copied { try HybridTime(from: &$0) }
        time.encode(into: &self.writer)  // changed
        try self.raw(8)
        for bytes in [8, 16, 8] { try self.optional { try $0.raw(bytes) } }
        self.addZeros(2)  // gap, skipped
        try self.raw(1)
        self.addZeros(1)  // confirms
        try self.optional {
            try $0.copy(VersionID.self)
            try $0.copySource()
        }
        let problem: ReplicationProblem? = try self.reader.readOptional()
        self.writer.writeOptional(problem == nil ? nil : time)  // failed
        self.writer.writeOptional(problem)
    }

    private mutating func copySource() throws {
        try self.copy(BucketName.self, ObjectKey.self)
        try self.text()
        try self.raw(8)
        self.writer.write(true)  // has a checksum
        try self.copy(Checksum.self, HybridTime.self)
    }

    /// The versions 6 and 8 have extents, and 7 and 8 a copy source.
    mutating func part() throws {
        let version: UInt8 = try self.reader.read()
        self.writer.write(UInt8(9))
        try self.copy(ManifestID.self)
        try self.text()
        try self.raw(16)
        try self.list { try $0.copy(Checksum.self) }
        try self.list { try $0.copy(SegmentRun.self) }
        try self.optional { try $0.copy(ManifestID.self) }
        try self.list { try $0.copy(ManifestID.self) }
        try self.optional { try $0.copy(SourceRange.self) }
        try self.list { try $0.copy(SegmentRun.self) }
        try self.raw(8)
        self.writer.write(version >= 7)
        if version >= 7 {
            try self.copySource()
            try self.raw(8)
        }
        if version == 7 { self.addZeros(4) }  // extents
    }

    /// Version 2 has snapshots, and 3 also a freeze.
    mutating func bucket() throws {
        let version: UInt8 = try self.reader.read()
        self.writer.write(UInt8(version == 1 ? 1 : 5))
        try self.raw(1 + 3 * 8 + 1)
        try self.copy(ACL.self)
        var documents: [(kind: UInt8, bytes: [UInt8])] = []
        for _ in 0..<(try self.reader.read(UInt32.self)) {
            let kind: UInt8 = try self.reader.read()
            let bytes = try self.reader.readBytes(limit: Limit.bucketDocumentBytes)
            switch BucketDocument.Kind(rawValue: kind) {
            case .upstream: documents.append((kind, bytes + [0]))  // is internal
            case .replication: documents.append((kind, try Self.rewrite(bytes) { try $0.replication() }))
            // The comparison with the target begins again.
            case .resync: break
            default: documents.append((kind, bytes))
            }
        }
        self.writer.writeList(documents) {
            $0.write($1.kind)
            $0.writeBytes($1.bytes)
        }
        guard version >= 2 else { return }
        try self.optional { try $0.copy(ForkSource.self) }
        try self.raw(8)
        try self.list { try $0.copy(Snapshot.self) }
        self.writer.write(version == 3)
        if version == 3 { try self.copy(WriteFreeze.self) }
        self.addZeros(1)  // undecided below
    }

    /// Format 7 sent locked objects to any target, and passed no remote copy on.
    private mutating func replication() throws {
        try self.copy(ReplicationTarget.self)
        try self.raw(3 + 4)
        self.writer.write(true)  // drops locks
        self.addZeros(16)  // bandwidth, released
        ReplicationScope.originals.encode(into: &self.writer)
        self.writer.write(UInt32(60))  // seconds between points
    }

    mutating func jobs() throws {
        try self.raw(1)
        try self.list { job in
            try job.raw(8)
            let definition = try job.copied { try JobDefinition(from: &$0) }
            try job.copy(JobSender.self)
            try job.raw(4 * 8 + 1)
            try job.optional { try $0.raw(1) }
            let flags = try job.byte()
            try job.copy(NodeID.self)
            try job.raw(8)
            try job.optional { try $0.text() }
            try job.optional { try $0.copy(ObjectKey.self, KeyCount.self) }
            try job.copy(JobProgress.self)
            if definition.operation == .import { try job.importRun() }
            if flags & 2 != 0 { try job.list { try $0.copy(PathBoundFormat.self) } }
        }
    }

    private mutating func importRun() throws {
        try self.raw(3)
        self.addZeros(2)  // accepts opaque ETags, seeks old versions
        try self.raw(1 + 8 + 1)
        try self.optional { try $0.text() }
        self.addZeros(8)  // losses
        try self.raw(9 * 8)
        self.addZeros(3 * 8)  // three further counts
        try self.copy(KeyCount.self)
        try self.optional { try $0.raw(8) }
        try self.text()
    }

    /// Five tables by name: policies, users, groups, issuers and roles.
    mutating func identities() throws {
        try self.table { try $0.copy(StoredPolicy.self) }
        try self.table { user in
            try user.copy(KeyUser.self)
            try user.texts()
            try user.raw(2)
            user.addZeros(1)  // is of MinIO
            try user.raw(8)
        }
        try self.table { group in
            try group.texts()
            try group.texts()
            group.addZeros(1)  // is disabled
        }
        try self.table { issuer in
            try issuer.text()
            issuer.addZeros(4)  // discovery URL
            try issuer.text(count: 2)
            try issuer.texts()
            try issuer.text()
            try issuer.optional { try $0.copy(EncryptedSecret.self) }
        }
        try self.table { role in
            try role.text(count: 2)
            try role.texts()
            try role.text()
            role.addZeros(4)  // passed claims
            try role.texts()
            try role.raw(4 + 1 + 1 + 8)
        }
    }

    private mutating func table(_ entry: (inout Rewriter) throws -> Void) throws {
        try self.list {
            try $0.text()
            try entry(&$0)
        }
    }
}
