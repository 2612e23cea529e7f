/// What a request says about the object that it creates, apart from name and content.
package struct ObjectAttributes: Hashable, Sendable {
    package var metadata: ObjectMetadata
    package var storageClass: StorageClass
    /// At most ``Limit/objectTags``.
    package var tags: [Tag]
    package var access: ACL
    /// Without a retention the new version gets the default of its bucket.
    package var lock: ObjectLock

    package init(
        metadata: ObjectMetadata,
        storageClass: StorageClass = .standard,
        tags: [Tag] = [],
        access: ACL = ACL(),
        lock: ObjectLock = ObjectLock()
    ) {
        self.metadata = metadata
        self.storageClass = storageClass
        self.tags = tags
        self.access = access
        self.lock = lock
    }
}

extension Version {
    /// A new version with the attributes of its request.
    package init(
        id: VersionID,
        etag: String,
        size: UInt64,
        modified: HybridTime,
        checksums: [Checksum],
        content: VersionContent,
        upload: UploadID? = nil,
        parts: [PartRun] = [],
        attributes: ObjectAttributes
    ) {
        self.init(
            id: id,
            etag: etag,
            size: size,
            storageClass: attributes.storageClass,
            modified: modified,
            metadata: attributes.metadata,
            checksums: checksums,
            content: content,
            upload: upload,
            parts: parts,
            tags: attributes.tags,
            access: attributes.access
        )
        self.lock = attributes.lock
    }
}
