package import Encryption
package import StoreModel

package struct PutRequest: Sendable {
    package let name: ObjectName
    package var attributes: ObjectAttributes
    package var condition: WriteCondition
    /// The client's Content-Length; nil if it has sent none.
    package var announcedBytes: UInt64?
    /// Checksums that the body source will have verified when it ends.
    ///
    /// Others follow the body: ``BodySource/checksumsAtEnd()``.
    package var checksums: [Checksum]

    package var token: ClientToken?
    /// Set if replication sends the request; ``condition`` is then its condition.
    package var replica: RemoteCopyAttributes?
    /// Nil takes the default of the bucket, or that of the cluster.
    package var encryption: EncryptionRequest?

    package init(
        name: ObjectName,
        attributes: ObjectAttributes,
        condition: WriteCondition = .none,
        announcedBytes: UInt64?,
        checksums: [Checksum] = []
    ) {
        self.name = name
        self.attributes = attributes
        self.condition = condition
        self.announcedBytes = announcedBytes
        self.checksums = checksums
    }

    /// A request for a private object without tags and lock.
    package init(
        name: ObjectName,
        metadata: ObjectMetadata,
        storageClass: StorageClass = .standard,
        condition: WriteCondition = .none,
        announcedBytes: UInt64?,
        checksums: [Checksum] = []
    ) {
        self.init(
            name: name,
            attributes: ObjectAttributes(metadata: metadata, storageClass: storageClass),
            condition: condition,
            announcedBytes: announcedBytes,
            checksums: checksums
        )
    }
}
