/// S3 actions on buckets and objects, as policies name them.
///
/// Includes actions that this server does not implement: policies may have them, and they match no request. Source:
/// Service Authorization Reference, "Actions, resources, and condition keys for Amazon S3".
package struct PolicyAction: Hashable, Sendable {
    package enum Resource: Hashable, Sendable {
        case bucket, object
    }

    /// Our own action for reading the snapshots of a bucket; `s3:Get*` and `s3:List*` do not include it.
    package static let readSnapshot = "s3:ReadSnapshot"

    /// The action's name in lower case, without `s3:`.
    let name: String
    package let resource: Resource

    /// Returns the actions that a pattern matches.
    ///
    /// The pattern is in lower case, and begins with `s3:` or is `*`.
    package static func matching(_ pattern: String) -> [PolicyAction] {
        let elements = Wildcard.elements(pattern)
        return zip(Self.all, Self.texts).filter { Wildcard.matches(elements, $1) }.map(\.0)
    }

    private static let texts = Self.all.map { Wildcard.characters("s3:\($0.name)") }

    private static let all: [PolicyAction] =
        Self.ofBuckets.split(whereSeparator: \.isWhitespace).map {
            PolicyAction(name: $0.lowercased(), resource: .bucket)
        }
        + Self.ofObjects.split(whereSeparator: \.isWhitespace).map {
            PolicyAction(name: $0.lowercased(), resource: .object)
        }

    private static let ofBuckets = """
        AllowVendedLogDeliveryForResource CreateBucket CreateBucketMetadataTableConfiguration
        DeleteBucket DeleteBucketMetadataTableConfiguration DeleteBucketPolicy DeleteBucketWebsite
        GetAccelerateConfiguration GetAnalyticsConfiguration GetBucketAbac GetBucketAcl
        GetBucketCORS GetBucketLocation GetBucketLogging GetBucketMetadataTableConfiguration
        GetBucketNotification GetBucketObjectLockConfiguration GetBucketOwnershipControls
        GetBucketPolicy GetBucketPolicyStatus GetBucketPublicAccessBlock GetBucketRequestPayment
        GetBucketTagging GetBucketVersioning GetBucketWebsite GetEncryptionConfiguration
        GetIntelligentTieringConfiguration GetInventoryConfiguration GetLifecycleConfiguration
        GetMetricsConfiguration GetReplicationConfiguration ListBucket ListBucketMultipartUploads
        ListBucketVersions ListTagsForResource PutAccelerateConfiguration PutAnalyticsConfiguration
        PutBucketAbac PutBucketAcl PutBucketCORS PutBucketLogging PutBucketNotification
        PutBucketObjectLockConfiguration PutBucketOwnershipControls PutBucketPolicy
        PutBucketPublicAccessBlock PutBucketRequestPayment PutBucketTagging PutBucketVersioning
        PutBucketWebsite PutEncryptionConfiguration PutIntelligentTieringConfiguration
        PutInventoryConfiguration PutLifecycleConfiguration PutMetricsConfiguration
        PutReplicationConfiguration ReadSnapshot TagResource UntagResource
        UpdateBucketMetadataAnnotationTableConfiguration
        UpdateBucketMetadataInventoryTableConfiguration
        UpdateBucketMetadataJournalTableConfiguration
        """

    private static let ofObjects = """
        AbortMultipartUpload BypassGovernanceRetention DeleteObject DeleteObjectAnnotation
        DeleteObjectTagging DeleteObjectVersion DeleteObjectVersionAnnotation
        DeleteObjectVersionTagging GetIncompleteUpload GetObject GetObjectAcl GetObjectAnnotation
        GetObjectAttributes
        GetObjectLegalHold GetObjectRetention GetObjectTagging GetObjectTorrent GetObjectVersion
        GetObjectVersionAcl GetObjectVersionAnnotation GetObjectVersionAnnotationForReplication
        GetObjectVersionAttributes GetObjectVersionForReplication GetObjectVersionTagging
        GetObjectVersionTorrent InitiateReplication ListMultipartUploadParts ListObjectAnnotations
        ListObjectVersionAnnotations ObjectOwnerOverrideToBucketOwner PutObject PutObjectAcl
        PutObjectAnnotation PutObjectLegalHold PutObjectRetention PutObjectTagging
        PutObjectVersionAcl PutObjectVersionAnnotation PutObjectVersionTagging ReplicateDelete
        ReplicateObject ReplicateObjectAnnotation ReplicateTags RestoreObject
        UpdateObjectEncryption
        """
}
