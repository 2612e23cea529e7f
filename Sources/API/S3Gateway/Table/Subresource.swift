import NIOHTTP1
import S3Protocol

/// Subresources: query parameters that select the operation.
enum Subresource {
    /// All subresources of S3.
    ///
    /// Source: `uploadId`, and the paths of operations in botocore 1.45.6, `data/s3/2006-03-01/service-2.json`.
    static let all: Set<String> = [
        "abac", "accelerate", "acl", "analytics", "annotation", "attributes", "cors", "default-storage-class", "delete",
        "encryption", "intelligent-tiering", "inventory", "legal-hold", "lifecycle", "location", "logging",
        "metadataAnnotationTable", "metadataConfiguration", "metadataInventoryTable", "metadataJournalTable",
        "metadataTable", "metrics", "notification", "object-lock", "ownershipControls", "part", "policy",
        "policyStatus", "publicAccessBlock", "renameObject", "replication", "requestPayment", "restore", "retention",
        "select", "session", "tagging", "torrent", "uploadId", "uploads", "versioning", "versions", "website",
    ]

    /// The error for an operation that is not implemented, by the name that clients know.
    static func missing(_ method: HTTPMethod, resource: RequestResource, subresource: String?) -> S3Error {
        if let name = Self.name(method, resource: resource, subresource: subresource) {
            return .notImplemented(name)
        }
        if let subresource {
            return .notImplemented("\(method.rawValue) ?\(subresource)")
        }
        guard [.GET, .HEAD, .PUT, .POST, .DELETE, .OPTIONS].contains(method) else {
            return .methodNotAllowed(method.rawValue, resource.key == nil ? "BUCKET" : "OBJECT")
        }
        return .notImplemented("\(method.rawValue) of this resource")
    }

    private static func name(_ method: HTTPMethod, resource: RequestResource, subresource: String?) -> String? {
        guard let subresource else { return nil }
        switch resource {
        case .service: return nil
        case .bucket:
            if (method, subresource) == (.GET, "session") { return "CreateSession" }
            guard let setting = Self.bucketSettings[subresource] else { return nil }
            if method == .POST, setting.hasPrefix("BucketMetadata") { return "Create\(setting)" }
            if method == .PUT, setting.hasPrefix("BucketMetadata") { return "Update\(setting)" }
            return Self.verb(method).map { "\($0)\(setting)" }
        case .object:
            switch (method, subresource) {
            case (_, "annotation"): return Self.verb(method).map { "\($0)ObjectAnnotation" }
            case (.GET, "torrent"): return "GetObjectTorrent"
            case (.PUT, "encryption"): return "UpdateObjectEncryption"
            case (.POST, "restore"): return "RestoreObject"
            case (.POST, "select"): return "SelectObjectContent"
            default: return nil
            }
        }
    }

    private static func verb(_ method: HTTPMethod) -> String? {
        switch method {
        case .GET: "Get"
        case .PUT: "Put"
        case .DELETE: "Delete"
        default: nil
        }
    }

    /// Bucket settings of S3 that this server lacks, or that cannot be changed.
    private static let bucketSettings: [String: String] = [
        "abac": "BucketAbac", "accelerate": "BucketAccelerateConfiguration",
        "analytics": "BucketAnalyticsConfiguration", "default-storage-class": "BucketDefaultStorageClass",
        "encryption": "BucketEncryption", "intelligent-tiering": "BucketIntelligentTieringConfiguration",
        "inventory": "BucketInventoryConfiguration", "logging": "BucketLogging",
        "metadataAnnotationTable": "BucketMetadataAnnotationTableConfiguration",
        "metadataConfiguration": "BucketMetadataConfiguration",
        "metadataInventoryTable": "BucketMetadataInventoryTableConfiguration",
        "metadataJournalTable": "BucketMetadataJournalTableConfiguration",
        "metadataTable": "BucketMetadataTableConfiguration", "metrics": "BucketMetricsConfiguration",
        "notification": "BucketNotificationConfiguration", "object-lock": "ObjectLockConfiguration",
        "requestPayment": "BucketRequestPayment", "website": "BucketWebsite",
    ]
}
