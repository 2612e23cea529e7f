package import Encryption
package import StoreModel

package struct CopyRequest: Sendable {
    package enum Mode: String, Hashable, Sendable {
        /// By reference whenever the storage class stays the same.
        case automatic
        case reference
        case independent
    }

    package let source: ObjectName
    /// The version that is copied; nil for the current one.
    package var sourceVersion: VersionName?
    package let target: ObjectName
    package var mode: Mode
    /// The target's storage class; never inherited.
    package var storageClass: StorageClass
    /// Nil keeps the source's metadata except its website redirect, which is never inherited.
    package var metadata: ObjectMetadata?
    /// The target's website redirect where ``metadata`` is nil.
    package var websiteRedirect: String?
    /// Nil keeps the source's tags.
    package var tags: [Tag]?
    /// The target's ACL; never inherited.
    package var access = ACL()
    /// The target's lock; never inherited.
    package var lock = ObjectLock()
    /// The target's encryption; nil takes the default of the bucket, or that of the cluster.
    ///
    /// Without any of them a source under a cluster key stays encrypted.
    package var encryption: EncryptionRequest?
    /// The key of a source under SSE-C.
    package var sourceKey: CustomerKey?
    /// Whether a source under SSE-C is copied without its key, and stays under that key.
    package var keepsCustomerKey = false
    /// Whether the target is encrypted exactly as the source is, whatever the defaults say.
    package var keepsEncryption = false
    /// The ``Version/keptTime`` of the target, which only jobs set.
    package var keptTime: HybridTime?
    package var condition: WriteCondition
    package var token: ClientToken?
    /// Set if replication sends the request; ``condition`` is then its condition.
    package var replica: RemoteCopyAttributes?
    /// Largest source that is copied, in bytes.
    package var sizeMax: UInt64
    /// Checks the source version before anything is written; its errors fail the copy.
    package var sourceCheck: @Sendable (ObjectSummary) throws(ClusterError) -> Void
    /// The target keeps the checksums of the source, unless these require another one.
    package var checksums = CopyChecksums()

    package init(
        source: ObjectName,
        target: ObjectName,
        mode: Mode = .automatic,
        storageClass: StorageClass = .standard,
        metadata: ObjectMetadata? = nil,
        condition: WriteCondition = .none,
        sizeMax: UInt64 = Limit.objectBytes,
        sourceCheck: @escaping @Sendable (ObjectSummary) throws(ClusterError) -> Void = { _ in }
    ) {
        self.source = source
        self.target = target
        self.mode = mode
        self.storageClass = storageClass
        self.metadata = metadata
        self.condition = condition
        self.sizeMax = sizeMax
        self.sourceCheck = sourceCheck
    }
}

package struct CopyResult: Sendable {
    package let summary: ObjectSummary
    /// The S3 version id of the source; nil in a bucket that never kept versions.
    package var source: VersionName?
    /// Never `automatic`.
    package let mode: CopyRequest.Mode
    /// Chunks that were pulled.
    package let chunksPulled: Int
    /// Content bytes sent between nodes for the copy, as stored.
    package let bytesMoved: UInt64

    package init(summary: ObjectSummary, mode: CopyRequest.Mode, chunksPulled: Int, bytesMoved: UInt64) {
        self.summary = summary
        self.mode = mode
        self.chunksPulled = chunksPulled
        self.bytesMoved = bytesMoved
    }
}
