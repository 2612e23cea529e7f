/// Says that replication has written an object, and of which version it is the remote copy.
///
///     hash of the source's bucket id and key u64 | version id | time u64
package struct RemoteCopyMark: Hashable, Sendable, BinaryRecord {
    /// See ``source(_:in:)``.
    package let source: UInt64
    package let version: VersionID
    /// The ``Version/modified`` at the source.
    package let time: HybridTime

    package init(source: UInt64, version: VersionID, time: HybridTime) {
        self.source = source
        self.version = version
        self.time = time
    }

    /// Binds a mark to one key of one bucket, so that it does not count on a client's copy.
    ///
    /// A new bucket with the same name has another id; a recovery from disks keeps the id.
    package static func source(_ key: ObjectKey, in bucket: BucketID) -> UInt64 {
        StableHash.value(ofWords: bucket.encoded + key.bytes)
    }

    /// The value of ``source`` in the marks that a cluster of format 7 has left at its targets.
    package static func interimSource(_ key: ObjectKey, in bucket: BucketName) -> UInt64 {
        StableHash.value(ofWords: bucket.encoded + key.bytes)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.source = try reader.read()
        self.version = try VersionID(from: &reader)
        self.time = try HybridTime(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.source)
        self.version.encode(into: &writer)
        self.time.encode(into: &writer)
    }
}

/// What a Triolet keeps of a remote copy's source, beyond what an S3 request can say.
///
///     version u8 = 1 | mark | Last-Modified u64 | lists milliseconds u8 | ETag text
///     | checksums: u32 count, each | replaced version id?
package struct RemoteCopyAttributes: Hashable, Sendable, BinaryRecord {
    package let mark: RemoteCopyMark
    private let lastModified: HybridTime
    private let listsMilliseconds: Bool
    /// Empty for a deletion.
    package let etag: String
    package let checksums: [Checksum]
    /// The ``RemoteCopyMark/version`` of the key's object; nil if the key must have no object.
    private let replaced: VersionID?

    /// `source` is the ``RemoteCopyMark/source``.
    package init(of version: Version, source: UInt64, replacing replaced: RemoteCopyMark?) {
        self.mark = RemoteCopyMark(source: source, version: version.id, time: version.modified)
        self.lastModified = version.lastModified
        self.listsMilliseconds = version.listsMilliseconds
        self.etag = version.etag
        self.checksums = version.checksums
        self.replaced = replaced?.version
    }

    /// No remote copy replaces an object without a mark, whatever its request says (rule REPL-5).
    package var condition: WriteCondition { self.replaced.map { .replica(of: $0) } ?? .absent }

    /// Turns a new version into the remote copy.
    ///
    /// It shows only checksums that this cluster has computed. If its bucket `isLocked`, the same holds for an ETag
    /// that clients would take for an MD5 (rule REPL-9).
    ///
    /// - Returns: false, with nothing changed, if its content has another checksum.
    package func apply(to version: inout Version, isLocked: Bool) -> Bool {
        let isRefuted = self.checksums.contains { claimed in
            claimed.parts == 0 && version.checksums[ofContent: claimed.algorithm] ?? claimed != claimed
        }
        guard !isRefuted else { return false }
        version.replica = self.mark
        if !isLocked || self.lastModified <= version.modified {
            version.keep(self.lastModified, listingMilliseconds: self.listsMilliseconds)
        }
        guard !version.isMarker else { return true }
        if let shown = self.checksums.first, version.checksums.contains(shown) {
            version.checksums = [shown] + version.checksums.filter { $0 != shown }
        }
        guard !isLocked || Hexadecimal.bytes(self.etag) == nil else { return true }
        // Only the dash in its ETag says that the manifest of a version has a list of parts.
        guard !version.isMultipart || self.etag.utf8.contains(UInt8(ascii: "-")) else { return true }
        if self.etag != version.etag { version.hasOpaqueETag = true }
        version.etag = self.etag
        return true
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.mark = try RemoteCopyMark(from: &reader)
        self.lastModified = try HybridTime(from: &reader)
        self.listsMilliseconds = try reader.readBool()
        self.etag = try reader.readString(limit: Version.etagBytes)
        self.checksums = try reader.readList(limit: Limit.checksums)
        self.replaced = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        self.mark.encode(into: &writer)
        self.lastModified.encode(into: &writer)
        writer.write(self.listsMilliseconds)
        writer.writeString(self.etag)
        writer.writeList(self.checksums)
        writer.writeOptional(self.replaced)
    }
}

/// What the target of a replication has at a key.
package enum TargetState: Hashable, Sendable {
    case empty
    /// The newest version is a delete marker.
    case deleted
    case replica(RemoteCopyMark)
    /// An object that the replication of this key has not written.
    case unmarked
}

/// The object of which a version is a copy, and what shows that a target has its content.
///
///     bucket name | key | ETag text | size u64 | checksum? | Last-Modified u64
package struct CopiedObject: Hashable, Sendable, BinaryRecord {
    package let bucket: BucketName
    package let key: ObjectKey
    package let etag: String
    package let size: UInt64
    /// The one that clients see; without one nothing shows the content, as an MD5 can be forged.
    package let checksum: Checksum?
    package let lastModified: HybridTime

    package init(_ version: Version, at key: ObjectKey, in bucket: BucketName) {
        self.bucket = bucket
        self.key = key
        self.etag = version.etag
        self.size = version.size
        self.checksum = version.checksums.first
        self.lastModified = version.lastModified
    }

    /// Nil unless the parts are, in this order, all ranges of one object.
    package init?(ofParts parts: [PartRecord]) {
        guard let copySource = parts.first?.copySource else { return nil }
        var offset: UInt64 = 0
        for part in parts {
            guard part.copySource == copySource, part.copySourceOffset == offset else { return nil }
            offset += part.size
        }
        guard offset == copySource.size else { return nil }
        self = copySource
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.bucket = try BucketName(from: &reader)
        self.key = try ObjectKey(from: &reader)
        self.etag = try reader.readString(limit: Version.etagBytes)
        self.size = try reader.read()
        self.checksum = try reader.readOptional()
        self.lastModified = try HybridTime(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        self.bucket.encode(into: &writer)
        self.key.encode(into: &writer)
        writer.writeString(self.etag)
        writer.write(self.size)
        writer.writeOptional(self.checksum)
        self.lastModified.encode(into: &writer)
    }
}
