/// Limits that all nodes share.
///
/// A limit is part of a format, not a setting: a change affects stored data and the peer protocol.
package enum Limit {
    /// Partitions of the ring: 2⁸.
    package static let partitions = 256
    /// Largest chunk, in bytes of content (4 MiB).
    ///
    /// At 1 Gbit/s one chunk occupies a link for 34 ms (4 × 2²⁰ × 8 bit ÷ 10⁹ bit/s).
    package static let chunkBytes = 4 << 20
    /// Size of a block, the unit of compression and checksums in a chunk, in bytes of content (128 KiB).
    package static let blockBytes = 128 << 10
    /// Maximum number of blocks in one chunk: ``chunkBytes`` ÷ ``blockBytes`` = 32.
    package static let chunkBlocks = chunkBytes / blockBytes
    /// Largest content stored inline in a version, in bytes (16 KiB).
    package static let inlineBytes = 16 << 10
    /// Longest object key, in bytes of UTF-8.
    ///
    /// Source: S3, "Object key naming guidelines".
    package static let keyBytes = 1_024
    /// Longest bucket name.
    ///
    /// Source: S3, "Bucket naming rules".
    package static let bucketNameBytes = 63
    /// Names and values of user metadata together, in bytes.
    ///
    /// Source: S3, "System-defined metadata".
    package static let userMetadataBytes = 2 << 10
    /// Largest object of one PUT and of one CopyObject, in bytes (5 GiB).
    ///
    /// Source: S3 PutObject.
    package static let objectBytes: UInt64 = 5 << 30
    /// Operation ids in a register's value.
    package static let recentOperations = 16

    /// Requests that a key remembers: as many as one proposal combines, which would otherwise forget its own.
    package static let recentRequests = 64

    /// Seconds for which a key remembers a request: boto3 waits for 60 before each of 4 retries.
    package static let recentRequestSeconds: UInt64 = 300
    /// References to one manifest.
    package static let references = 256
    /// References from versions; the rest is reserved for child manifests: 256 − 32.
    package static let versionReferences = 224
    /// Places of one manifest that are reserved for its children.
    package static let childReferences = references - versionReferences
    /// Owners of all references to one manifest, in bytes (64 KiB): each change sends them.
    package static let referenceBytes = 64 << 10
    /// The part of ``referenceBytes`` reserved for child manifests: 32 owners of 19 bytes.
    package static let childReferenceBytes = childReferences * (1 + ManifestID.byteCount)
    /// Segment runs of one manifest: 2.8 MB, which fit into a register's value beside the parts.
    ///
    /// Each uploaded part is one run, so only an object that is joined from others can have more.
    package static let segmentRuns = 70_000
    /// Segment runs stored in a version; longer lists are stored in its manifest only.
    package static let inlineRuns = 32
    /// Extents of one encrypted object: 1.3 MB.
    package static let extents = 20_000

    /// Segment runs of a manifest that lists extents, too: both fit into a register's value.
    package static let encryptedRuns = 30_000

    /// Versions of all cluster keys, in a file and in use.
    package static let clusterKeys = 256

    /// Manifests from which one manifest borrows chunks: one for each part.
    package static let borrows = parts
    /// Parts of one multipart upload.
    ///
    /// Source: S3, "Multipart upload limits".
    package static let parts = 10_000
    /// Smallest part, except for the last (5 MiB).
    ///
    /// Source: S3, "Multipart upload limits".
    package static let partBytesMin: UInt64 = 5 << 20
    /// Largest part (5 GiB).
    ///
    /// Source: S3, "Multipart upload limits".
    package static let partBytesMax: UInt64 = 5 << 30
    /// Largest object, in bytes: ``parts`` × ``partBytesMax`` (48.8 TiB).
    package static let assembledBytes = UInt64(parts) * partBytesMax
    /// Segment runs of one part.
    ///
    /// A range of ``partBytesMax`` touches 1,026 parts of its source at most. Each of these has up to three runs if it
    /// was copied, and the completion adds one at each end of the range.
    package static let partRuns = 3 * 1_026 + 2
    /// Runs of equal part sizes stored in a version.
    package static let partSizes = 32
    /// Manifests referenced for one part, over all its uploads.
    package static let partBorrows = 16
    /// Runs of replaced chunks from which a part is not replaced again until they are freed.
    package static let replacedRuns = 8

    /// Checksums of one version or part.
    package static let checksums = 8
    /// Versions in the record of a key, delete markers included; archived ones have no limit.
    package static let versions = 1_000
    /// Versions in a record up to which clients may add an object: the last place is reserved for a delete marker, so
    /// that every key can be deleted.
    package static let objectVersions = versions - 1
    /// Pages that a record names: 15 of each of six heights, for 400 million versions or more.
    package static let recordPages = 96

    /// Ranges of deleted versions in a record; further deletions wait for a compaction.
    package static let masks = 256

    /// Versions, or pages, that one archive page lists.
    package static let pageEntries = 256

    /// Bytes of versions with which an archive page is full (256 KiB).
    package static let pageBytes = 256 << 10

    /// Levels of index pages.
    package static let pageHeight: UInt8 = 32

    /// Tags of one object.
    ///
    /// Source: S3, "Categorizing your storage using tags".
    package static let objectTags = 10
    /// Grants of one access control list.
    ///
    /// Source: S3, "Access control list overview".
    package static let grants = 100
    /// Longest bucket document, in bytes (64 KiB).
    ///
    /// A bucket with a document of each kind fits into one value.
    package static let bucketDocumentBytes = 64 << 10
    /// Largest inline content in a versioned bucket, in bytes: 1,000 versions with their metadata fit into one value.
    package static let versionedInlineBytes = 2 << 10
    /// Lifecycle rules of one bucket.
    ///
    /// Source: S3, PutBucketLifecycleConfiguration. This many fit into a bucket document only if they are short.
    package static let lifecycleRules = 1_000
    /// Dropped entries of one key whose references are not released yet.
    ///
    /// A change that would add another one is refused until garbage collection has released some.
    package static let garbage = 1_000
    /// Largest value of a register, in bytes: 1,000 versions fit if few of them have inline content.
    package static let registerValueBytes = 4 << 20
    /// Size from which the segment list of a manifest is detached from its register's value (16 KiB, 410 runs): it is
    /// written once, and named from then on.
    ///
    /// A shorter list costs less than a second row.
    package static let detachedListBytes = 16 << 10
    /// Largest object record that may get another version or upload, in bytes: 256 KiB of ``registerValueBytes`` stay
    /// free for later tags and grants.
    ///
    /// Dropping an entry never makes a record longer.
    package static let objectRecordBytes = registerValueBytes - (256 << 10)
    /// Access keys created while the cluster runs.
    package static let accessKeys = 1_000
    /// Keys, users, groups, policies, issuers and roles together, in bytes: they are one value.
    package static let identityBytes = 2 << 20
    /// Remotes and webhooks together, with their CA certificates, in bytes: they are one value.
    package static let serverBytes = 2 << 20
    /// Policies that are attached to one user, group or role.
    package static let attachedPolicies = 32
    /// Longest validity of a temporary key, in seconds (12 hours).
    package static let sessionSeconds: Int64 = 12 * 3_600

    /// Buckets and users with a quota: one value of at most 90 KB, which each node reads every second.
    package static let quotas = 1_000
    /// Buckets of a user other than root, unless a quota allows another number.
    package static let userBuckets: UInt64 = 1_000

    /// Longest id and longest secret of an access key, in bytes.
    ///
    /// Source: AWS Identity and Access Management, AccessKey.
    package static let accessKeyBytes = 128
    /// Longest name of a user, a group or a policy, and longest label of an access key, in bytes.
    ///
    /// A user from MinIO has the id of its key as its name.
    package static let userNameBytes = accessKeyBytes
    /// Longest name of an issuer, a role, a remote or a webhook, and of a user in release 0.2.0, in bytes.
    ///
    /// Source: AWS Identity and Access Management, CreateUser.
    package static let plainNameBytes = 64
    /// Jobs that the cluster remembers, active ones included: 30 KB each at most, 3.9 MB in all.
    package static let jobs = 128

    /// Jobs that have not ended.
    package static let activeJobs = 32

    /// Active jobs of a user other than root; all such users together leave this many places free.
    package static let userJobs = 4

    /// Places for active jobs that the root key leaves to the admin API.
    package static let administratorJobs = 2

    /// Snapshots of one bucket of each ``Snapshot/Kind``.
    package static let snapshots = 100

    /// Revisions of one key: one for each snapshot.
    package static let revisions = 4 * snapshots

    /// Waiting events of one key at which its changes are refused.
    package static let outboxEntries = 256

    /// Webhooks of a cluster.
    package static let webhooks = 64

    /// Webhooks to which one bucket subscribes.
    package static let subscribers = 16

    /// Notification rules of one bucket.
    ///
    /// Source: S3, "Amazon S3 quotas".
    package static let notificationRules = 100

    /// Longest secret of any record, in bytes: the token of a webhook may be a JSON Web Token.
    package static let secretBytes = 8 << 10

    /// Nodes of one layout.
    package static let nodes = 1_024
    /// Replicas of metadata and of STANDARD chunks.
    package static let replicas = 3
    /// Replicas of REDUCED_REDUNDANCY chunks.
    package static let reducedReplicas = 2
    /// Replicas of the system partition.
    package static let systemReplicas = 5
    /// Entries of one page of a listing.
    ///
    /// Source: S3, ListObjectsV2 `max-keys`.
    package static let listEntries = 1_000
    /// Rows in one reply to a scan: a page, and one row to know whether another page follows.
    package static let scanRows = listEntries + 1
    /// Most chunk names in one message: 28 KB.
    package static let chunkNames = 1_000

    /// The memory for the pulls of relayed chunks, as a multiple of the relay buffer.
    package static let relayPullBuffers = 2
    /// The cost of one seek of a spinning disk, as the bytes that the disk transfers in that time.
    package static let seekBytes = 3 << 19
}
