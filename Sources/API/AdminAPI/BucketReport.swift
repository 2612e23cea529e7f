/// A bucket: `GET /v1/buckets/NAME`.
package struct BucketReport: Hashable, Sendable, Codable {
    package var name: String
    /// In seconds since 1970.
    package var created: Double
    package var owner: KeyReport.User
    /// `never`, `enabled` or `suspended`.
    package var versioning: String
    /// Kinds of the settings that exist: `policy`, `cors`, `lifecycle`, ...
    package var settings: [String]
    /// The default retention, such as `COMPLIANCE for 30 days`; null if there is none.
    package var defaultRetention: String?
    /// How new content is stored, `4+2` or `replicas`; null in lists.
    package var code: String?
    /// Grants made by administrators; null in lists.
    package var grants: [GrantReport]?
    /// Null while it is not available.
    package var usage: UsageReport?

    package init(
        name: String,
        created: Double,
        owner: KeyReport.User,
        versioning: String,
        settings: [String],
        grants: [GrantReport]? = nil
    ) {
        self.name = name
        self.created = created
        self.owner = owner
        self.versioning = versioning
        self.settings = settings
        self.grants = grants
    }
}

/// `GET /v1/buckets`.
package struct BucketList: Hashable, Sendable, Codable {
    package var buckets: [BucketReport]

    package init(buckets: [BucketReport]) { self.buckets = buckets }
}

/// Body of `POST /v1/buckets`.
package struct BucketRequest: Hashable, Sendable, Codable {
    package var name: String
    /// An access key of the future owner; nil for the root user.
    package var owner: String?
    /// Whether the bucket gets object lock, and with it versioning.
    package var objectLock: Bool?
    /// Whether the bucket encrypts new objects by default, with SSE-S3.
    package var encrypt: Bool?

    package init(name: String, owner: String? = nil, objectLock: Bool? = nil) {
        self.objectLock = objectLock
        self.name = name
        self.owner = owner
    }
}
