/// An entry of an object record that can reference a manifest.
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

    /// The id of an upload that has a register of its own; nil for other entries.
    package var registeredUpload: UploadID? {
        if case .upload(let id) = self, id.hasRegister { id } else { nil }
    }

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
///     version u8 = 1 | versions: u32 count, each | uploads: u32 count, each
///     | garbage: u32 count, each | last modified u64
///
/// or, if a rename concerns it, `version u8 = 2`, the same, and `fence u64 | pending?`. With
/// archive pages: `version u8 = 5 | fence u64 | pending? | archive root`, and then the fields of
/// version 1, each version after its sequence number.
///
/// Versions are newest first and include delete markers; at most one is the null version, and a
/// bucket that was never versioned has no other. A record without versions and uploads exists only
/// while it has garbage or a pending rename; then the register becomes a tombstone.
package struct ObjectRecord: Hashable, Sendable, BinaryRecord {
    package var versions: [Version]
    /// Open uploads, sorted by id, at most ``Limit/uploads``.
    package var uploads: [Upload]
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

    package init(
        versions: [Version],
        uploads: [Upload] = [],
        garbage: [Garbage],
        modified: HybridTime,
        fence: UInt64 = 0,
        pending: PendingRename? = nil,
        archive: ArchiveRoot? = nil
    ) {
        self.versions = versions
        self.uploads = uploads
        self.garbage = garbage
        self.modified = modified
        self.fence = fence
        self.pending = pending
        self.archive = archive
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        let versions: [Version]
        var rename: (fence: UInt64, pending: PendingRename?) = (0, nil)
        var archive: ArchiveRoot?
        switch version {
        case 1, Self.renamingVersion:
            versions = try reader.readList(limit: Limit.versions) {
                reader throws(RecordError) in try Version(from: &reader)
            }
        case Self.archiveVersion:
            rename = try Self.rename(from: &reader)
            let root = try ArchiveRoot(from: &reader)
            versions = try reader.readNumberedVersions(limit: Limit.versions)
            guard versions.first?.sequence ?? 0 <= root.last else {
                throw .invalid("last sequence number")
            }
            archive = root
        default: throw .unsupportedVersion(version)
        }
        guard versions.count(where: \.isNull) <= 1 else { throw .invalid("null versions") }
        let uploads = try reader.readList(limit: Limit.uploads) {
            reader throws(RecordError) in try Upload(from: &reader)
        }
        let garbage = try reader.readList(limit: Limit.garbage) {
            reader throws(RecordError) in try Garbage(from: &reader)
        }
        let modified = try HybridTime(from: &reader)
        if version == Self.renamingVersion {
            rename = try Self.rename(from: &reader)
            guard rename.fence > 0 || rename.pending != nil else { throw .invalid("no rename") }
        }
        self.init(
            versions: versions,
            uploads: uploads,
            garbage: garbage,
            modified: modified,
            fence: rename.fence,
            pending: rename.pending,
            archive: archive
        )
    }

    /// The format version of a record with a rename.
    private static let renamingVersion: UInt8 = 2
    /// The format version of a record with archive pages.
    static let archiveVersion: UInt8 = 5

    static func rename(from reader: inout ByteReader) throws(RecordError) -> (
        fence: UInt64, pending: PendingRename?
    ) {
        (try reader.read(), try reader.readOptional(PendingRename.init(from:)))
    }

    private var isRenaming: Bool { self.fence > 0 || self.pending != nil }

    /// The pending rename of an encoded record; decodes only records of the rename format.
    package static func pending(in body: [UInt8]?) throws(RecordError) -> PendingRename? {
        if let body, body.first == Self.archiveVersion {
            var reader = ByteReader(body.dropFirst())
            return try Self.rename(from: &reader).pending
        }
        guard let body, body.first == Self.renamingVersion else {
            assert(
                body.flatMap { try? Self(decoding: $0) }?.pending == nil,
                "The first byte shows whether there is a rename."
            )
            return nil
        }
        return try Self(decoding: body).pending
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.versions.count <= Limit.versions, "Versions are bounded.")
        assert(self.uploads.count <= Limit.uploads, "Open uploads are bounded.")
        if let archive = self.archive {
            writer.write(Self.archiveVersion)
            self.encodeRename(into: &writer)
            archive.encode(into: &writer)
            writer.writeNumbered(self.versions)
        } else {
            writer.write(self.isRenaming ? Self.renamingVersion : UInt8(1))
            writer.writeList(self.versions) { $1.encode(into: &$0) }
        }
        writer.writeList(self.uploads) { $1.encode(into: &$0) }
        writer.writeList(self.garbage) { $1.encode(into: &$0) }
        self.modified.encode(into: &writer)
        if self.isRenaming, self.archive == nil { self.encodeRename(into: &writer) }
    }

    private func encodeRename(into writer: inout ByteWriter) {
        writer.write(self.fence)
        writer.writeOptional(self.pending) { $1.encode(into: &$0) }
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
