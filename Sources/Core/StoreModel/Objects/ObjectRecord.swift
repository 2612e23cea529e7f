/// A version or a multipart upload: what can reference a manifest from a register.
package enum Entry: Hashable, Sendable, BinaryRecord {
    case version(VersionID)
    case upload(UploadID)

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .version(try VersionID(from: &reader))
        case 2: self = .upload(try UploadID(from: &reader))
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .version(let version):
            writer.write(UInt8(1))
            version.encode(into: &writer)
        case .upload(let upload):
            writer.write(UInt8(2))
            upload.encode(into: &writer)
        }
    }

    /// The id of the upload; nil if the entry is a version.
    package var upload: UploadID? { if case .upload(let id) = self { id } else { nil } }

    /// The owner of the entry's reference, as the manifest stores it.
    package func owner(in key: RegisterKey) -> ReferenceOwner {
        let owner: ReferenceOwner =
            switch self {
            case .version(let version): .version(key, version)
            case .upload(let upload): .upload(key, upload)
            }
        assert(owner.entry.map { $0 == (key, self) } ?? false, "An owner identifies its entry.")
        return owner
    }
}

/// A dropped entry whose reference to its manifest is not released yet.
package struct Garbage: Hashable, Sendable, BinaryRecord {
    package let entry: Entry
    package let manifest: ManifestID
    /// The ballot of the change that dropped the entry: the proof that allows the release.
    package let fence: Ballot

    package init(entry: Entry, manifest: ManifestID, fence: Ballot) {
        self.entry = entry
        self.manifest = manifest
        self.fence = fence
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.entry = try Entry(from: &reader)
        self.manifest = try ManifestID(from: &reader)
        self.fence = try Ballot(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        self.entry.encode(into: &writer)
        self.manifest.encode(into: &writer)
        self.fence.encode(into: &writer)
    }
}

/// The record of one object key.
///
///     version u8 = 6 | flags u8 | if bit 0: fence u64, pending rename? | if bit 1: archive root
///     | if bit 2: since u64, revisions: bytes with a list | if bit 3: import state
///     | if bit 4: bytes with an outbox | if bit 5, or bit 6 after a failure: pending replication
///     | versions: u32 count, each | garbage: u32 count, each | last modified u64
///
/// In a record with an archive root each version follows its sequence number.
///
/// Versions are newest first and include delete markers; at most one is the null version, and a bucket that was never
/// versioned has no other. A record without versions exists only while it has garbage, revisions, an import state,
/// events, a pending replication or a pending rename.
package struct ObjectRecord: Hashable, Sendable, BinaryRecord {
    package var versions: [Version]
    /// At most ``Limit/garbage``, oldest first.
    package var garbage: [Garbage]
    /// Never decreases, whatever the clocks of the coordinators show.
    package var modified: HybridTime
    /// Incremented when a rename from this key is cancelled.
    package var fence: UInt64
    /// A rename from or to this key that has not finished.
    ///
    /// Not `?`, whose implicit nil makes initializers copy the struct.
    package var pending: Optional<PendingRename>
    /// The pages of older versions; nil if ``versions`` are all.
    package var archive: Optional<ArchiveRoot>
    /// The generation of the last change of the current version; 0 if its bucket had neither a snapshot nor a job then.
    package var since: UInt64 = 0
    /// Oldest first, at most ``Limit/revisions``; there are none while ``since`` is 0.
    package var revisions: [Revision] = []
    /// Set during a move from another store; the first change after the move removes it.
    package var importState: ImportState?
    package var outbox = KeyOutbox()
    /// An array keeps the large ``replication`` out of each record in memory.
    var pendingReplications: [PendingReplication] = []

    package init(
        versions: [Version],

        garbage: [Garbage],
        modified: HybridTime,
        fence: UInt64 = 0,
        pending: PendingRename? = nil,
        archive: ArchiveRoot? = nil
    ) {
        self.versions = versions

        self.garbage = garbage
        self.modified = modified
        self.fence = fence
        self.pending = pending
        self.archive = archive
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let head = try Head(from: &reader)
        let versions: [Version]
        if let root = head.archive {
            versions = try reader.readNumberedVersions(limit: Limit.versions)
            guard versions.first?.sequence ?? 0 <= root.last else {
                throw .invalid("last sequence number")
            }
        } else {
            versions = try reader.readList(limit: Limit.versions, Version.init(from:))
        }
        guard versions.count(where: \.isNull) <= 1 else { throw .invalid("null versions") }
        let garbage = try reader.readList(limit: Limit.garbage, Garbage.init(from:))
        self.init(
            versions: versions,
            garbage: garbage,
            modified: try HybridTime(from: &reader),
            fence: head.fence,
            pending: head.pending,
            archive: head.archive
        )
        self.since = head.since
        self.importState = head.importState
        self.pendingReplications = head.pendingReplications
        if let bytes = head.outbox { self.outbox = try KeyOutbox(decoding: bytes) }
        if let bytes = head.revisions { self.revisions = try [Revision](decoding: bytes) }
    }

    static let formatVersion: UInt8 = 6
    private static let renameFlag: UInt8 = 1
    private static let archiveFlag: UInt8 = 2
    static let snapshotFlag: UInt8 = 4
    static let importStateFlag: UInt8 = 8
    static let outboxFlag: UInt8 = 16
    /// The two flags of replication are the highest ones, and a record has at most one of them.
    private static let firstInvalidFlags = Self.replicationFlag(failed: false) | Self.replicationFlag(failed: true)

    /// The fields of an encoded record that precede its versions.
    struct Head {
        var fence: UInt64 = 0
        var pending: PendingRename?
        var archive: ArchiveRoot?
        var since: UInt64 = 0
        /// Encoded, since most readers of a head do not need them.
        var revisions: [UInt8]?
        var importState: ImportState?
        /// Encoded, like the revisions.
        var outbox: [UInt8]?
        var pendingReplications: [PendingReplication] = []

        init(from reader: inout ByteReader) throws(RecordError) {
            let version: UInt8 = try reader.read()
            guard version == ObjectRecord.formatVersion else { throw .unsupportedVersion(version) }
            let flags: UInt8 = try reader.read()
            guard flags < ObjectRecord.firstInvalidFlags else { throw .unknownTag(flags) }
            if flags & renameFlag != 0 {
                self.fence = try reader.read()
                self.pending = try reader.readOptional()
                guard self.fence > 0 || self.pending != nil else { throw .invalid("no rename") }
            }
            if flags & archiveFlag != 0 { self.archive = try ArchiveRoot(from: &reader) }
            if flags & snapshotFlag != 0 {
                self.since = try reader.read()
                guard self.since > 0 else { throw .invalid("generation of a record") }
                self.revisions = try reader.readBytes(limit: Limit.registerValueBytes)
            }
            if flags & importStateFlag != 0 { self.importState = try ImportState(from: &reader) }
            if flags & outboxFlag != 0 {
                self.outbox = try reader.readBytes(limit: Limit.registerValueBytes)
            }
            guard flags >= replicationFlag(failed: false) else { return }
            let replication = try PendingReplication(from: &reader)
            guard flags & replicationFlag(failed: replication.hasFailed) != 0 else {
                throw .invalid("problem of a replication")
            }
            self.pendingReplications = [replication]
        }
    }

    /// Whether ``since`` of an encoded record is above 0.
    package static func hasGeneration(in body: [UInt8]?) -> Bool {
        body.map { $0.count > 1 && $0[1] & Self.snapshotFlag != 0 } ?? false
    }

    /// Whether an encoded record has an ``importState``.
    package static func hasImportState(in body: [UInt8]?) -> Bool {
        body.map { $0.count > 1 && $0[1] & Self.importStateFlag != 0 } ?? false
    }

    /// Whether an encoded record has revisions, or may have some because it cannot be read.
    package static func hasRevisions(in body: [UInt8]?) -> Bool {
        guard let body, Self.hasGeneration(in: body) else { return false }
        var reader = ByteReader(body)
        // An empty list is its count alone.
        return (try? Head(from: &reader).revisions?.count) ?? .max > 4
    }

    /// The pending rename of an encoded record, without decoding its versions.
    package static func pending(in body: [UInt8]?) throws(RecordError) -> PendingRename? {
        guard let body, body.count > 1, body[1] & Self.renameFlag != 0 else { return nil }
        var reader = ByteReader(body)
        return try Head(from: &reader).pending
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.versions.count <= Limit.versions, "Versions are bounded.")
        let isRenaming = self.fence > 0 || self.pending != nil
        writer.write(Self.formatVersion)
        writer.write(
            (isRenaming ? Self.renameFlag : 0) | (self.archive == nil ? 0 : Self.archiveFlag)
                | (self.since == 0 ? 0 : Self.snapshotFlag) | (self.importState == nil ? 0 : Self.importStateFlag)
                | (self.outbox.isEmpty ? 0 : Self.outboxFlag) | self.replicationFlags
        )
        if isRenaming {
            writer.write(self.fence)
            writer.writeOptional(self.pending)
        }
        self.archive?.encode(into: &writer)
        assert(self.since > 0 || self.revisions.isEmpty, "A revision ends in a generation.")
        if self.since > 0 {
            writer.write(self.since)
            writer.writeBytes(self.revisions.encoded)
        }
        self.importState?.encode(into: &writer)
        if !self.outbox.isEmpty { writer.writeBytes(self.outbox.encoded) }
        for replication in self.pendingReplications { replication.encode(into: &writer) }
        if self.archive != nil {
            writer.writeNumbered(self.versions)
        } else {
            writer.writeList(self.versions)
        }
        writer.writeList(self.garbage)
        self.modified.encode(into: &writer)
    }

    /// Inserts a version as the newest one, with the next sequence number.
    package mutating func insertNewest(_ version: Version) {
        var version = version
        version.sequence = self.archive?.number(version) ?? 0
        self.archive?.totals.add(version)
        self.versions.insert(version, at: 0)
    }

    /// The newest version; it may be a delete marker.
    package var newest: Version? { self.versions.first }

    /// The version that a read without a version id returns; nil behind a delete marker.
    package var current: Version? {
        guard let newest = self.newest, !newest.isMarker else { return nil }
        return newest
    }
}
