/// A rename that has not finished, as the record of its source or its target stores it.
///
/// A rename is identified by the id of the version that it creates at the target. Source: docs/protocol/renaming.md.
package enum PendingRename: Hashable, Sendable, BinaryRecord {
    /// Write intent at the target: the source decides whether the version becomes current.
    case incoming(IncomingVersion)
    /// Committed at the source: its version is now this version of another key in the bucket.
    case moved(VersionID, to: ObjectKey)

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .incoming(try IncomingVersion(from: &reader))
        case 2:
            let version = try VersionID(from: &reader)
            self = .moved(version, to: try ObjectKey(from: &reader))
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .incoming(let incoming):
            writer.write(UInt8(1))
            incoming.encode(into: &writer)
        case .moved(let version, let target):
            writer.write(UInt8(2))
            version.encode(into: &writer)
            target.encode(into: &writer)
        }
    }
}

/// The version that a pending rename creates, as the target's record stores it.
package struct IncomingVersion: Hashable, Sendable, BinaryRecord {
    /// The future version: content and metadata of the source, with a new id.
    package var version: Version
    /// The source key, in the same bucket.
    package let source: ObjectKey
    /// The version id at the source.
    package let sourceVersion: VersionID
    /// The source's ``ObjectRecord/fence`` when it was read: the rename commits only if it is unchanged.
    package let fence: UInt64

    package init(_ version: Version, from source: ObjectKey, _ sourceVersion: VersionID, fence: UInt64) {
        self.version = version
        self.source = source
        self.sourceVersion = sourceVersion
        self.fence = fence
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.version = try Version(from: &reader)
        guard self.version.isNull, !self.version.isMarker else {
            throw .invalid("incoming version")
        }
        self.source = try ObjectKey(from: &reader)
        self.sourceVersion = try VersionID(from: &reader)
        self.fence = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        self.version.encode(into: &writer)
        self.source.encode(into: &writer)
        self.sourceVersion.encode(into: &writer)
        writer.write(self.fence)
    }
}

extension ObjectRecord {
    /// The version of a pending rename to this key.
    package var incoming: IncomingVersion? {
        guard case .incoming(let incoming)? = self.pending else { return nil }
        return incoming
    }

    /// All that references manifests: ``liveHolders``, and the versions that only snapshots show.
    package var holders: [Version] {
        let live = self.liveHolders
        guard !self.revisions.isEmpty else { return live }
        return live + self.revisions.ownedVersions.filter { old in !live.contains { $0.id == old.id } }
    }

    /// The record's versions, that of a pending rename, and its pages.
    package var liveHolders: [Version] {
        var holders = self.versions
        if let incoming = self.incoming { holders.append(incoming.version) }
        if let archive = self.archive { holders += archive.pages.map(\.holder) }
        return holders
    }

    /// The record after the pending rename to this key has been applied.
    package var arrived: ObjectRecord {
        guard let incoming = self.incoming else { return self }
        var record = self
        record.versions.removeAll { $0.isNull }
        record.insertNewest(incoming.version)
        record.pending = nil
        assert(record.versions.count(where: \.isNull) == 1, "A key has one null version.")
        return record
    }
}
