package import StoreModel

/// A bucket and a key.
package struct ObjectName: Hashable, Sendable, CustomStringConvertible {
    package let bucket: BucketReference
    package let key: ObjectKey
    /// For reads and sources of copies: the ``Snapshot/generation`` of the snapshot that is read.
    package let snapshot: UInt64?
    /// For the same: whether an object that only the source of a live import has counts as absent.
    package var skipsUpstream = false

    package init(_ bucket: some BucketSelector, _ key: ObjectKey, snapshot: UInt64? = nil) {
        self.bucket = bucket.reference
        self.key = key
        self.snapshot = snapshot
    }

    package var description: String { "\(self.bucket)/\(self.key)" }
}

package struct BucketSummary: Hashable, Sendable {
    package let name: BucketName
    package let id: BucketID
    package let created: HybridTime
    package let settings: BucketSettings
    /// The visible ones, oldest first.
    package private(set) var snapshots: [Snapshot] = []
    package private(set) var forkSource: ForkSource?
    /// Whether it is a fork that does not have all its objects yet.
    package private(set) var isFilling = false

    package init(
        name: BucketName,
        id: BucketID = .unstored,
        created: HybridTime,
        settings: BucketSettings = BucketSettings()
    ) {
        self.name = name
        self.id = id
        self.created = created
        self.settings = settings
    }

    package init(_ name: BucketName, _ record: BucketRecord) {
        self.init(name: name, id: record.id, created: record.created, settings: record.settings)
        self.snapshots = record.snapshots.filter(\.isVisible)
        self.forkSource = record.forkSource
        self.isFilling = record.state == .filling
    }
}

/// The metadata of a version, as clients see it.
package struct ObjectSummary: Hashable, Sendable {
    package let version: VersionID
    /// The version's id in the S3 API; nil in a bucket that never kept versions.
    package let name: VersionName?
    /// Without quotes.
    package let etag: String
    package let size: UInt64
    package let storageClass: StorageClass
    /// See ``Version/lastModified``.
    package let modified: HybridTime
    /// See `Version.listedMilliseconds`.
    package var listedMilliseconds: UInt16 = 0
    /// Nil in listings, and if replication does not concern the version.
    package var replicationStatus: ReplicationStatus?
    package var replica: RemoteCopyMark?
    package let metadata: ObjectMetadata
    package let checksums: [Checksum]
    /// The parts that it was uploaded in; empty if they are not known.
    package let parts: [PartRun]
    /// Empty in listings.
    package let tags: [Tag]
    /// Only the owner in listings.
    package let access: ACL
    /// When the rules of the bucket remove it if it stays the current version; nil in listings.
    package let expiry: LifecycleExpiry?
    package let lock: ObjectLock
    /// The key that encrypts all of the content; nil if any of it is unencrypted.
    package let encryption: WrappedKey?

    package init(
        version: VersionID,
        name: VersionName? = nil,
        etag: String,
        size: UInt64,
        storageClass: StorageClass,
        modified: HybridTime,
        metadata: ObjectMetadata,
        checksums: [Checksum],
        parts: [PartRun] = [],
        tags: [Tag] = [],
        access: ACL = ACL(),
        expiry: LifecycleExpiry? = nil,
        lock: ObjectLock = ObjectLock(),
        encryption: WrappedKey? = nil
    ) {
        self.version = version
        self.name = name
        self.etag = etag
        self.size = size
        self.storageClass = storageClass
        self.modified = modified
        self.metadata = metadata
        self.checksums = checksums
        self.parts = parts
        self.tags = tags
        self.access = access
        self.expiry = expiry
        self.lock = lock
        self.encryption = encryption
    }
}
