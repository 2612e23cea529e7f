import S3Protocol
import StoreModel

extension S3Operation {
    /// The ACL, or the set of users, that allows an operation where no policy decides.
    enum Authority: Hashable, Sendable {
        case allUsers
        /// All users with a valid signature.
        case authenticatedUsers
        /// Users with this permission in the bucket's ACL.
        case bucket(Permission)
        /// The bucket's owner.
        case bucketOwner
        /// Users with this permission in the object's ACL.
        case object(Permission)
    }

    /// The operation's action in policies, and who may perform it where no policy decides.
    ///
    /// Source: S3 User Guide, "Actions, resources, and condition keys" and "Mapping of ACL
    /// permissions and access policy permissions".
    func access(
        _ request: GatewayRequest,
        hasVersion: Bool
    ) -> (action: String, authority: Authority) {
        switch self {
        case .listBuckets: ("s3:ListAllMyBuckets", .authenticatedUsers)
        case .createBucket: ("s3:CreateBucket", .authenticatedUsers)
        case .headBucket, .listObjects, .listObjectsV2: ("s3:ListBucket", .bucket(.read))
        case .deleteBucket: ("s3:DeleteBucket", .bucketOwner)
        case .getBucketLocation: ("s3:GetBucketLocation", .bucket(.read))
        case .getBucketAcl: ("s3:GetBucketAcl", .bucket(.readAccess))
        case .putBucketAcl: ("s3:PutBucketAcl", .bucket(.writeAccess))
        case .getBucketVersioning: ("s3:GetBucketVersioning", .bucketOwner)
        case .putBucketVersioning: ("s3:PutBucketVersioning", .bucketOwner)
        case .listObjectVersions: ("s3:ListBucketVersions", .bucket(.read))
        case .getBucketConfiguration: ("s3:Get\(Self.setting(request))", .bucketOwner)
        case .setBucketConfiguration: ("s3:Put\(Self.setting(request))", .bucketOwner)
        case .deleteBucketConfiguration:
            request.bucketDocument == .policy
                ? ("s3:DeleteBucketPolicy", .bucketOwner)
                : ("s3:Put\(Self.setting(request))", .bucketOwner)
        case .putBucketEncryption, .deleteBucketEncryption:
            ("s3:PutEncryptionConfiguration", .bucketOwner)
        case .preflight: ("s3:Preflight", .allUsers)
        // The sender is in the form's fields: authorized later, as the PutObject that the form
        // becomes.
        case .postObject: ("s3:PutObject", .allUsers)
        case .deleteObjects, .deleteObject:
            (hasVersion ? "s3:DeleteObjectVersion" : "s3:DeleteObject", .bucket(.write))
        case .putObject, .copyObject, .renameObject, .createMultipartUpload, .uploadPart,
            .uploadPartCopy,
            .completeMultipartUpload:
            ("s3:PutObject", .bucket(.write))
        case .abortMultipartUpload: ("s3:AbortMultipartUpload", .bucket(.write))
        case .listParts: ("s3:ListMultipartUploadParts", .bucket(.write))
        case .listMultipartUploads: ("s3:ListBucketMultipartUploads", .bucket(.read))
        case .getObject, .headObject, .getPart:
            (hasVersion ? "s3:GetObjectVersion" : "s3:GetObject", .object(.read))
        case .getObjectAcl:
            (hasVersion ? "s3:GetObjectVersionAcl" : "s3:GetObjectAcl", .object(.readAccess))
        case .putObjectAcl:
            (hasVersion ? "s3:PutObjectVersionAcl" : "s3:PutObjectAcl", .object(.writeAccess))
        case .getObjectAttributes:
            (
                hasVersion ? "s3:GetObjectVersionAttributes" : "s3:GetObjectAttributes",
                .object(.read)
            )
        case .getObjectTagging:
            (hasVersion ? "s3:GetObjectVersionTagging" : "s3:GetObjectTagging", .object(.read))
        case .putObjectTagging:
            (hasVersion ? "s3:PutObjectVersionTagging" : "s3:PutObjectTagging", .object(.write))
        case .deleteObjectTagging:
            (
                hasVersion ? "s3:DeleteObjectVersionTagging" : "s3:DeleteObjectTagging",
                .object(.write)
            )
        }
    }

    /// Further actions that the request includes, and for which a policy may deny it.
    ///
    /// S3 also requires some of them to be allowed, which its own example policies do not. Source:
    /// S3 API Reference, "PutObject" and "GetObjectAttributes": "Permissions".
    func furtherActions(_ request: GatewayRequest, hasVersion: Bool) -> [String] {
        switch self {
        case .getObjectAttributes: return [hasVersion ? "s3:GetObjectVersion" : "s3:GetObject"]
        case .putObject, .copyObject, .createMultipartUpload:
            let names = request.headers.map(\.name)
            let hasACL = names.contains { $0 == "x-amz-acl" || $0.hasPrefix("x-amz-grant-") }
            let hasTags = names.contains("x-amz-tagging") && request.inheritance(of: self).isEmpty
            return (hasACL ? ["s3:PutObjectAcl"] : [])
                + (hasTags ? ["s3:PutObjectTagging"] : [])
        default: return []
        }
    }

    private static let settings: [String: String] = [
        "accelerate": "AccelerateConfiguration", "cors": "BucketCORS",
        "encryption": "EncryptionConfiguration", "lifecycle": "LifecycleConfiguration",
        "logging": "BucketLogging", "notification": "BucketNotification",
        "object-lock": "BucketObjectLockConfiguration",
        "ownershipControls": "BucketOwnershipControls", "policy": "BucketPolicy",
        "policyStatus": "BucketPolicyStatus", "publicAccessBlock": "BucketPublicAccessBlock",
        "replication": "ReplicationConfiguration", "requestPayment": "BucketRequestPayment",
        "tagging": "BucketTagging",
        "website": "BucketWebsite",
    ]

    private static func setting(_ request: GatewayRequest) -> String {
        request.target.query.lazy.compactMap { Self.settings[$0.name] }.first
            ?? "BucketConfiguration"
    }
}
