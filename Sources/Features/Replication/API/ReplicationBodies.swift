package import AdminAPI

/// The body of `PUT /v1/replication/{bucket}`.
package struct ReplicationRequest: Codable, Sendable {
    /// `REMOTE/BUCKET`, or `REMOTE/BUCKET/PREFIX`.
    package var target: String
    /// Whether deletions are passed on; it has no default, since each choice has its danger.
    package var deletions: Bool
    /// Whether the bucket's owner writes the rules, by PutBucketReplication.
    package var delegated: Bool?
    /// The pause between two comparisons; by default a day.
    package var comparisonSeconds: Int?
    /// The limit of the content that is sent: 0 for none, or at least 64 KiB; by default it stays.
    package var bytesPerSecond: UInt64?
    /// Whether the target gets recovery points; by default it does if it can.
    package var points: Bool?
    /// The pause between two points, which it also requires; by default it stays, at first 60.
    package var pointSeconds: Int?

    package init(target: String, deletions: Bool) {
        self.target = target
        self.deletions = deletions
    }
}

/// The body of `POST /v1/replication/{bucket}/skip`.
package struct SkipRequest: Codable, Sendable {
    package let key: String

    package init(key: String) { self.key = key }
}

/// The body of `PUT /v1/replication/{bucket}/source`.
package struct AcceptRequest: Codable, Sendable {
    /// The user that writes the replicas; by default the present one, or else a new one.
    package var user: String?
    /// Whether versioning is enabled.
    package var versions: Bool?
    /// Whether object lock is enabled, and with it versioning.
    package var objectLock: Bool?
    /// Whether a source that was recovered, or set up again, may replace what the bucket has.
    package var again: Bool?
    /// The number of newest recovery points that stay; by default it stays, at first 10.
    package var keepLast: Int?
    /// The same for the first points of hours; at first 24.
    package var keepHourly: Int?
    /// The same for the first points of days; at first 30.
    package var keepDaily: Int?

    package init() {}
}

/// A bucket that takes replicas.
package struct TargetReport: Codable, Sendable {
    package let bucket: String
    /// The name of the only user that writes them; empty if there is none, or if it has no key.
    package let user: String
    package let versions: Bool
    package let objectLock: Bool
    /// Null unless a source has begun to send recovery points.
    package let points: PointTargetReport?
}

package struct AcceptedTarget: Codable, Sendable {
    package let target: TargetReport
    /// Null if the user has had a key.
    package let key: NewKey?
    /// With `again`: the snapshot that keeps the present state.
    package let kept: String?
    /// What this bucket does not protect against.
    package let warnings: [String]
}

package struct StartedReplication: Codable, Sendable {
    package let replication: ReplicationReport
    /// What this target does not protect against.
    package let warnings: [String]
}

package struct ReplicationList: Codable, Sendable {
    package let replications: [ReplicationReport]
    /// The buckets of this cluster that take replicas.
    package let targets: [TargetReport]
}

/// One page of the keys that cannot be sent, in order.
package struct FailedKeyList: Codable, Sendable {
    package struct Key: Codable, Sendable {
        package let key: String
        /// `Conflict`, `NewerAtTarget`, `CustomerKey`, `UnsupportedKey`, `Refused` or `Skipped`.
        package let problem: String
        package let detail: String
    }

    package let keys: [Key]
    /// The parameter `after` of the next request; null after the last page.
    package let next: String?
}
