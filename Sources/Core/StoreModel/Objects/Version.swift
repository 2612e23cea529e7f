/// The content of a version: inline, or in a manifest.
package enum VersionContent: Hashable, Sendable, BinaryRecord {
    /// At most ``Limit/inlineBytes``.
    case inline([UInt8])
    /// `digest` is that of the segments (``ManifestRecord/digest(of:)``).
    ///
    /// `ceiling` is that of the version's reference to the manifest.
    ///
    /// A list of more than ``Limit/inlineRuns`` segments is stored in the manifest only, and is empty here: content in
    /// a manifest is never empty.
    case manifest(ManifestID, segments: [SegmentRun], digest: UInt64, ceiling: Ballot)

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1:
            self = .inline(try reader.readBytes(limit: Limit.inlineBytes))
        case 2:
            let manifest = try ManifestID(from: &reader)
            let segments = try reader.readList(limit: Limit.inlineRuns, SegmentRun.init(from:))
            self = .manifest(
                manifest,
                segments: segments,
                digest: try reader.read(),
                ceiling: try Ballot(from: &reader)
            )
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .inline(let bytes):
            writer.write(UInt8(1))
            writer.writeBytes(bytes)
        case .manifest(let manifest, let segments, let digest, let ceiling):
            writer.write(UInt8(2))
            assert(segments.count <= Limit.inlineRuns, "A longer list is stored in the manifest only.")
            manifest.encode(into: &writer)
            writer.writeList(segments)
            writer.write(digest)
            ceiling.encode(into: &writer)
        }
    }
}

/// One version of an object: metadata and content, or a delete marker.
package struct Version: Hashable, Sendable, BinaryRecord {
    /// Longest ETag: 32 digits, a dash and a part count.
    package static let etagBytes = 64
    /// The flag of the binary form that announces ``keptTime``.
    static let keptTimeFlag: UInt8 = 16
    static let opaqueETagFlag: UInt8 = 32
    static let millisecondsFlag: UInt8 = 64
    static let replicaFlag: UInt8 = 128
    /// How far a kept time may be ahead, in seconds: signatures allow clocks to differ so much.
    private static let skewSecondsMax: UInt64 = 900

    package var id: VersionID
    /// Whether clients know it by the id `null`; a key has at most one such version.
    ///
    /// It was created while the bucket's versioning was not enabled.
    package var isNull: Bool
    /// A delete marker: it has no content, and hides older versions.
    package var isMarker: Bool
    /// Without quotes.
    package var etag: String
    /// Whether another store has chosen the ETag, which does not follow from the content's MD5.
    package var hasOpaqueETag = false
    /// Bytes of content, at most ``Limit/assembledBytes``.
    package var size: UInt64
    package var storageClass: StorageClass
    /// When the version arrived at its key; every rule of the store uses this time.
    package var modified: HybridTime
    /// The ``lastModified`` of the version that a job has copied; nil if the copy has a new time.
    ///
    /// It is not after ``modified``. Source: docs/protocol/jobs.md, rule JOB-5.
    package var keptTime: HybridTime?
    /// Whether lists show the milliseconds of ``lastModified``, as those of another store did.
    package var listsMilliseconds = false
    /// Not part of the binary form: the read of a client takes it from the key's record.
    package var replicationStatus: ReplicationStatus?
    /// Nil unless the replication of another bucket has written the version.
    package var replica: RemoteCopyMark?
    package var metadata: ObjectMetadata
    /// The checksum that clients see, and after it the CRC64NVME of the content if that is another.
    package var checksums: [Checksum]
    package var content: VersionContent
    /// The multipart upload that created the version.
    ///
    /// So the completion of an upload can be repeated while its object exists.
    package var upload: UploadID?
    /// The sizes of its parts; empty if it was written at once, or has too many sizes.
    package var parts: [PartRun]
    /// At most ``Limit/objectTags``.
    package var tags: [Tag]
    package var access: ACL
    package var lock = ObjectLock()
    /// Nil if the content is unencrypted.
    package var encryption: VersionEncryption?
    /// Sequence number: the position among the versions of a key with archive pages; otherwise 0.
    ///
    /// Not part of the binary form: records and pages store it before the version.
    package var sequence: UInt64 = 0

    package init(
        id: VersionID,
        etag: String,
        size: UInt64,
        storageClass: StorageClass,
        modified: HybridTime,
        metadata: ObjectMetadata,
        checksums: [Checksum],
        content: VersionContent,
        upload: UploadID? = nil,
        parts: [PartRun] = [],
        tags: [Tag] = [],
        access: ACL = ACL(),
        isNull: Bool = true
    ) {
        self.id = id
        self.isNull = isNull
        self.isMarker = false
        self.etag = etag
        self.size = size
        self.storageClass = storageClass
        self.modified = modified
        self.metadata = metadata
        self.checksums = checksums
        self.content = content
        self.upload = upload
        self.parts = parts
        self.tags = tags
        self.access = access
    }

    /// A delete marker.
    package init(marker id: VersionID, isNull: Bool, modified: HybridTime, access: ACL) {
        self.init(
            id: id,
            etag: "",
            size: 0,
            storageClass: .standard,
            modified: modified,
            metadata: ObjectMetadata(),
            checksums: [],
            content: .inline([]),
            access: access,
            isNull: isNull
        )
        self.isMarker = true
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let id = try VersionID(from: &reader)
        let flags: UInt8 = try reader.read()
        let etag = try reader.readString(limit: Self.etagBytes)
        let size: UInt64 = try reader.read()
        guard size <= Limit.assembledBytes else { throw .invalid("size of a version") }
        let storageClass = try StorageClass(from: &reader)
        let modified = try HybridTime(from: &reader)
        let keptTime = flags & Self.keptTimeFlag == 0 ? nil : try HybridTime(from: &reader)
        let replica = flags & Self.replicaFlag == 0 ? nil : try RemoteCopyMark(from: &reader)
        let metadata = try ObjectMetadata(from: &reader)
        let checksums = try reader.readList(limit: Limit.checksums, Checksum.init(from:))
        let content = try VersionContent(from: &reader)
        let upload = try reader.readOptional(UploadID.init(from:))
        let parts = try reader.readList(limit: Limit.partSizes, PartRun.init(from:))
        guard parts.isEmpty || parts.bytes == size else { throw .invalid("sizes of parts") }
        let tags = try reader.readList(limit: Limit.objectTags, Tag.init(from:))
        let access = try ACL(from: &reader)
        let isMarker = flags & 2 != 0
        guard !isMarker || content == .inline([]) else {
            throw .invalid("delete marker with content")
        }
        self.init(
            id: id,
            etag: etag,
            size: size,
            storageClass: storageClass,
            modified: modified,
            metadata: metadata,
            checksums: checksums,
            content: content,
            upload: upload,
            parts: parts,
            tags: tags,
            access: access,
            isNull: flags & 1 != 0
        )
        self.isMarker = isMarker
        self.keptTime = keptTime
        self.replica = replica
        self.hasOpaqueETag = flags & Self.opaqueETagFlag != 0
        self.listsMilliseconds = flags & Self.millisecondsFlag != 0
        if flags & 4 != 0 { self.lock = try ObjectLock(from: &reader) }
        if flags & 8 != 0 { self.encryption = try VersionEncryption(from: &reader) }
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.etag.utf8.count <= Self.etagBytes, "An ETag is bounded.")
        assert(self.checksums.count <= Limit.checksums, "Checksums are bounded.")
        assert(self.parts.count <= Limit.partSizes, "Sizes of parts are bounded.")
        assert(self.tags.count <= Limit.objectTags, "Tags are bounded.")
        assert(!self.isMarker || self.content == .inline([]), "A delete marker has no content.")
        self.id.encode(into: &writer)
        var additions: UInt8 = (self.lock.isEmpty ? 0 : 4) | (self.encryption == nil ? 0 : 8)
        if self.keptTime != nil { additions |= Self.keptTimeFlag }
        if self.hasOpaqueETag { additions |= Self.opaqueETagFlag }
        if self.listsMilliseconds { additions |= Self.millisecondsFlag }
        if self.replica != nil { additions |= Self.replicaFlag }
        writer.write(UInt8(self.isNull ? 1 : 0) | UInt8(self.isMarker ? 2 : 0) | additions)
        writer.writeString(self.etag)
        writer.write(self.size)
        self.storageClass.encode(into: &writer)
        self.modified.encode(into: &writer)
        self.keptTime?.encode(into: &writer)
        self.replica?.encode(into: &writer)
        self.metadata.encode(into: &writer)
        writer.writeList(self.checksums)
        self.content.encode(into: &writer)
        writer.writeOptional(self.upload)
        writer.writeList(self.parts)
        writer.writeList(self.tags)
        self.access.encode(into: &writer)
        if !self.lock.isEmpty { self.lock.encode(into: &writer) }
        self.encryption?.encode(into: &writer)
    }

    /// The time in responses and in the conditions of clients: `Last-Modified`.
    package var lastModified: HybridTime { self.keptTime ?? self.modified }

    /// Shows the time that a new version has at another store, unless that is far ahead.
    package mutating func keep(_ time: HybridTime, listingMilliseconds: Bool) {
        guard time.seconds <= self.modified.seconds + Self.skewSecondsMax else { return }
        self.keptTime = time
        self.listsMilliseconds = listingMilliseconds
        self.modified = max(self.modified, time)
    }

    /// The fraction of ``lastModified`` in lists, 0 to 999; `aws s3 sync` and Delta compare it.
    package var listedMilliseconds: UInt16 {
        self.listsMilliseconds ? UInt16(self.lastModified.milliseconds % 1_000) : 0
    }

    /// The checksum that clients see; empty if there is none.
    package var shownChecksums: [Checksum] {
        self.checksums.count > 1 ? [self.checksums[0]] : self.checksums
    }

    /// Whether the ETag is that of an object of parts, which ends with their number.
    package var isMultipart: Bool { self.etag.utf8.contains(0x2D) }

    /// The version without its content, keys and sequence number, for comparisons.
    ///
    /// The content of a version id never changes, but its tags, grants and lock do.
    package var comparable: Version {
        var version = self
        version.content = .inline([])
        version.sequence = 0
        version.replicationStatus = nil
        version.encryption = nil
        return version
    }

    /// The version in a listing: without content, tags and grants.
    package var withoutContent: Version {
        var version = self
        version.content = .inline([])
        version.tags = []
        version.encryption?.extent = nil
        version.encryption?.tag = nil
        version.access = ACL(owner: self.access.owner)
        return version
    }
}
