/// The checksum type of a multipart upload.
///
///     algorithm u8 | composite u8
package struct ChecksumKind: Hashable, Sendable, BinaryRecord {
    package let algorithm: Checksum.Algorithm
    /// Composite: a checksum of the parts' checksums; otherwise of the whole content.
    package let isComposite: Bool

    package init(_ algorithm: Checksum.Algorithm, isComposite: Bool) {
        self.algorithm = algorithm
        self.isComposite = isComposite
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.algorithm = try Checksum.Algorithm(from: &reader)
        self.isComposite = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        self.algorithm.encode(into: &writer)
        writer.write(self.isComposite)
    }
}

/// A multipart upload, in a register of its own (``UploadRecord``) or in its object's record.
///
///     upload id | manifest id | ceiling ballot | storage class u8 | initiated u64
///     | flags u8 | checksum kind, if bit 0 | idempotency key, if bit 1
///     | version id?, if bit 2 | metadata
///     | tags: u32 count, each | access list
///
/// Its manifest is open, too, and owns the chunks of all parts until the upload is completed or
/// aborted. Source: docs/protocol/content.md, "Multipart uploads".
package struct Upload: Hashable, Sendable, BinaryRecord {
    package let id: UploadID
    package let manifest: ManifestID
    /// The ceiling of the upload's reference to the manifest.
    package var ceiling: Ballot
    /// Storage class of the future object.
    package let storageClass: StorageClass
    package let initiated: HybridTime
    package let checksum: ChecksumKind?
    /// Metadata of the future object.
    package let metadata: ObjectMetadata
    /// Tags of the future object.
    package let tags: [Tag]
    /// Access control list of the future object; its owner is the initiator of the upload.
    package let access: AccessList
    /// Names the request that has opened it.
    package let idempotencyKey: IdempotencyKey?
    /// The key's current version when the upload was opened, or that it had none.
    ///
    /// A conditional completion is refused if that has changed. Unknown before
    /// ``ClusterFormat/second``.
    package var base = Base.unknown

    package enum Base: Hashable, Sendable {
        case unknown
        /// The id of the current version; nil if the key had no object.
        case version(VersionID?)

        /// Whether the key has another current version by now.
        package func isOutdated(by record: ObjectRecord) -> Bool {
            self != .unknown && self != .version(record.current?.id)
        }
    }

    package init(
        id: UploadID,
        manifest: ManifestID,
        ceiling: Ballot,
        storageClass: StorageClass,
        initiated: HybridTime,
        checksum: ChecksumKind?,
        metadata: ObjectMetadata,
        tags: [Tag] = [],
        access: AccessList = AccessList(),
        idempotencyKey: IdempotencyKey? = nil
    ) {
        self.id = id
        self.manifest = manifest
        self.ceiling = ceiling
        self.storageClass = storageClass
        self.initiated = initiated
        self.checksum = checksum
        self.metadata = metadata
        self.tags = tags
        self.access = access
        self.idempotencyKey = idempotencyKey
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.id = try UploadID(from: &reader)
        self.manifest = try ManifestID(from: &reader)
        self.ceiling = try Ballot(from: &reader)
        self.storageClass = try StorageClass(from: &reader)
        self.initiated = try HybridTime(from: &reader)
        let flags: UInt8 = try reader.read()
        guard flags < 8 else { throw .unknownTag(flags) }
        self.checksum = flags & 1 != 0 ? try ChecksumKind(from: &reader) : nil
        self.idempotencyKey = flags & 2 != 0 ? try IdempotencyKey(from: &reader) : nil
        if flags & 4 != 0 { self.base = .version(try reader.readOptional(VersionID.init(from:))) }
        self.metadata = try ObjectMetadata(from: &reader)
        self.tags = try reader.readList(limit: Limit.objectTags, Tag.init(from:))
        self.access = try AccessList(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.tags.count <= Limit.objectTags, "Tags are bounded.")
        self.id.encode(into: &writer)
        self.manifest.encode(into: &writer)
        self.ceiling.encode(into: &writer)
        self.storageClass.encode(into: &writer)
        self.initiated.encode(into: &writer)
        let hasChecksum: UInt8 = self.checksum == nil ? 0 : 1
        writer.write(
            hasChecksum | (self.idempotencyKey == nil ? 0 : 2) | (self.base == .unknown ? 0 : 4)
        )
        self.checksum?.encode(into: &writer)
        self.idempotencyKey?.encode(into: &writer)
        if case .version(let id) = self.base { writer.writeOptional(id) { $1.encode(into: &$0) } }
        self.metadata.encode(into: &writer)
        writer.writeList(self.tags) { $1.encode(into: &$0) }
        self.access.encode(into: &writer)
    }

    package var withoutMetadata: Upload {
        Upload(
            id: self.id,
            manifest: self.manifest,
            ceiling: self.ceiling,
            storageClass: self.storageClass,
            initiated: self.initiated,
            checksum: self.checksum,
            metadata: ObjectMetadata(),
            access: AccessList(owner: self.access.owner),
            idempotencyKey: self.idempotencyKey
        )
    }
}
