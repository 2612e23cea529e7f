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
///     | tags: u32 count, each | ACL | object lock, if bit 3
///     | wrapped key, if bit 4; bit 5 says that all parts are encrypted
///
/// Its manifest is open, too, and owns the chunks of all parts until the upload is completed or aborted. Source:
/// docs/protocol/content.md, "Multipart uploads".
package struct Upload: Hashable, Sendable, BinaryRecord {
    package let id: UploadID
    package let manifest: ManifestID
    /// The ceiling of the upload's reference to the manifest.
    package var ceiling: Ballot
    package let initiated: HybridTime
    package let checksum: ChecksumKind?
    /// Those of the future object, whose owner is the initiator of the upload.
    package let attributes: ObjectAttributes
    /// Names the request that has opened it.
    package let idempotencyKey: IdempotencyKey?
    /// The key's current version when the upload was opened, or that it had none.
    ///
    /// A conditional completion is refused if that has changed. Unknown before ``ClusterFormat/second``.
    package var base = Base.unknown
    /// The content key of the future object.
    ///
    /// In a cluster with keys an unencrypted upload has one, too, for part copies of encrypted objects.
    package var key: WrappedKey?
    /// Whether every part is encrypted; only with a ``key``.
    package var isEncrypted = false

    package enum Base: Hashable, Sendable {
        case unknown
        /// The id of the current version; nil if the key had no object.
        case version(VersionID?)

        /// Whether the key has another current version by now.
        package func isOutdated(by record: ObjectRecord) -> Bool {
            // An import is no write of a client; in a live import its object was visible before.
            if self == .version(nil), record.isAsImported { return false }
            return self != .unknown && self != .version(record.current?.id)
        }
    }

    package init(
        id: UploadID,
        manifest: ManifestID,
        ceiling: Ballot,
        initiated: HybridTime,
        checksum: ChecksumKind?,
        attributes: ObjectAttributes,
        idempotencyKey: IdempotencyKey? = nil
    ) {
        self.id = id
        self.manifest = manifest
        self.ceiling = ceiling
        self.initiated = initiated
        self.checksum = checksum
        self.attributes = attributes
        self.idempotencyKey = idempotencyKey
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.id = try UploadID(from: &reader)
        self.manifest = try ManifestID(from: &reader)
        self.ceiling = try Ballot(from: &reader)
        let storageClass = try StorageClass(from: &reader)
        self.initiated = try HybridTime(from: &reader)
        let flags: UInt8 = try reader.read()
        guard flags < 32 || flags >> 4 == 3 else { throw .unknownTag(flags) }
        self.checksum = flags & 1 != 0 ? try ChecksumKind(from: &reader) : nil
        self.idempotencyKey = flags & 2 != 0 ? try IdempotencyKey(from: &reader) : nil
        if flags & 4 != 0 { self.base = .version(try reader.readOptional(VersionID.init(from:))) }
        self.attributes = ObjectAttributes(
            metadata: try ObjectMetadata(from: &reader),
            storageClass: storageClass,
            tags: try reader.readList(limit: Limit.objectTags, Tag.init(from:)),
            access: try ACL(from: &reader),
            lock: flags & 8 != 0 ? try ObjectLock(from: &reader) : ObjectLock()
        )
        self.key = flags & 16 != 0 ? try WrappedKey(from: &reader) : nil
        self.isEncrypted = flags & 32 != 0
    }

    package var storageClass: StorageClass { self.attributes.storageClass }

    package func encode(into writer: inout ByteWriter) {
        assert(self.attributes.tags.count <= Limit.objectTags, "Tags are bounded.")
        self.id.encode(into: &writer)
        self.manifest.encode(into: &writer)
        self.ceiling.encode(into: &writer)
        self.storageClass.encode(into: &writer)
        self.initiated.encode(into: &writer)
        let lock = self.attributes.lock
        let keyFlags: UInt8 = self.key == nil ? 0 : self.isEncrypted ? 48 : 16
        let flags: UInt8 = (self.checksum == nil ? 0 : 1) | (lock.isEmpty ? 0 : 8) | keyFlags
        writer.write(flags | (self.idempotencyKey == nil ? 0 : 2) | (self.base == .unknown ? 0 : 4))
        self.checksum?.encode(into: &writer)
        self.idempotencyKey?.encode(into: &writer)
        if case .version(let id) = self.base { writer.writeOptional(id) }
        self.attributes.metadata.encode(into: &writer)
        writer.writeList(self.attributes.tags)
        self.attributes.access.encode(into: &writer)
        if !lock.isEmpty { lock.encode(into: &writer) }
        self.key?.encode(into: &writer)
    }

    package var withoutMetadata: Upload {
        Upload(
            id: self.id,
            manifest: self.manifest,
            ceiling: self.ceiling,
            initiated: self.initiated,
            checksum: self.checksum,
            attributes: ObjectAttributes(
                metadata: ObjectMetadata(),
                storageClass: self.storageClass,
                access: ACL(owner: self.attributes.access.owner)
            ),
            idempotencyKey: self.idempotencyKey
        )
    }
}
