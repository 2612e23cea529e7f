package import StoreModel

package struct PutRequest: Sendable {
    package let name: ObjectName
    package var metadata: ObjectMetadata
    package var storageClass: StorageClass
    package var condition: WriteCondition
    /// The client's Content-Length; nil if it has sent none.
    package var announcedBytes: UInt64?
    /// Checksums that the body source will have verified when it ends.
    ///
    /// Others follow the body: ``BodySource/checksumsAtEnd()``.
    package var checksums: [Checksum]
    package var tags: [Tag]
    package var access: AccessList
    package var token: ClientToken?

    package init(
        name: ObjectName,
        metadata: ObjectMetadata,
        storageClass: StorageClass = .standard,
        condition: WriteCondition = .none,
        announcedBytes: UInt64?,
        checksums: [Checksum] = [],
        tags: [Tag] = [],
        access: AccessList = AccessList()
    ) {
        self.name = name
        self.metadata = metadata
        self.storageClass = storageClass
        self.condition = condition
        self.announcedBytes = announcedBytes
        self.checksums = checksums
        self.tags = tags
        self.access = access
    }
}
