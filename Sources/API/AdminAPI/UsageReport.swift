/// Logical sizes: a copy by reference counts in full, replicas and compression do not count.
package struct UsageReport: Hashable, Sendable, Codable {
    /// Current versions.
    package var objects: Int64 = 0
    package var bytes: Int64 = 0
    package var oldVersions: Int64 = 0
    package var oldBytes: Int64 = 0
    /// Open multipart uploads.
    package var uploads: Int64 = 0
    package var uploadBytes: Int64 = 0
    package var deleteMarkers: Int64 = 0

    package init() {}
}

/// The quota of a bucket or of a user: the body of `PUT /v1/quotas`.
package struct QuotaReport: Hashable, Sendable, Codable {
    /// Exactly one of the two is set; a user is named by name or canonical id.
    package var bucket: String?
    package var user: String?
    /// Null is no limit.
    package var bytes: UInt64?
    package var objects: UInt64?
    /// Of a user only; null is the default, and 0 denies CreateBucket.
    package var buckets: UInt64?

    package init(
        bucket: String? = nil,
        user: String? = nil,
        bytes: UInt64? = nil,
        objects: UInt64? = nil,
        buckets: UInt64? = nil
    ) {
        self.bucket = bucket
        self.user = user
        self.bytes = bytes
        self.objects = objects
        self.buckets = buckets
    }
}

/// Sizes and quotas of all buckets and of their owners: `GET /v1/usage`.
package struct AccountList: Hashable, Sendable, Codable {
    package struct Account: Hashable, Sendable, Codable {
        /// Names the bucket or the user, with or without limits.
        package var quota: QuotaReport
        package var usage: UsageReport

        package init(_ quota: QuotaReport, _ usage: UsageReport) {
            self.quota = quota
            self.usage = usage
        }
    }

    /// Buckets, then users.
    package var accounts: [Account]

    package init(accounts: [Account]) {
        self.accounts = accounts
    }
}
