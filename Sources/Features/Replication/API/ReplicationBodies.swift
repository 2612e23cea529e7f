package import AdminAPI

/// The body of `PUT /v1/replication/{bucket}`.
package struct ReplicationRequest: Codable, Sendable {
    /// The target, as `REMOTE/BUCKET` or `REMOTE/BUCKET/PREFIX`.
    package var target: String
    /// Whether deletions are sent to the target.
    ///
    /// The field has no default, because either choice can lose data.
    package var deletions: Bool
    /// Whether the bucket's owner sets the rules, with PutBucketReplication.
    package var delegated: Bool?
    /// The time between two resyncs, in seconds; by default a day.
    package var resyncSeconds: Int?
    /// The bandwidth limit for sending content: 0 for none, or at least 64 KiB per second.
    ///
    /// If the field is absent, the limit is unchanged.
    package var bytesPerSecond: UInt64?
    /// Whether the target gets recovery points; by default it gets them if that is possible.
    package var points: Bool?
    /// The time between two recovery points, in seconds.
    ///
    /// If the field is set, the request fails unless the target can get recovery points. If it is absent, the current
    /// value is kept; a new replication starts with 60.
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
    /// The user as which the source cluster writes its replicated objects into this bucket.
    ///
    /// If the field is absent, the bucket keeps the user that it already has for this purpose; if it has none, a new
    /// user is created.
    package var user: String?
    /// Set to true to turn on versioning in the target bucket.
    package var versions: Bool?
    /// Whether object lock, and with it versioning, is turned on in the target bucket.
    package var objectLock: Bool?
    /// Whether a source that was restored from a backup, or set up again, may overwrite the target bucket's objects.
    package var again: Bool?
    /// How many of the newest recovery points are kept.
    ///
    /// If the field is absent the number is unchanged, and initially 10.
    package var keepLast: Int?
    /// For how many hours the first recovery point of the hour is kept; initially 24.
    package var keepHourly: Int?
    /// For how many days the first recovery point of each day is kept.
    ///
    /// If the field is absent, the setting is unchanged; its initial value is 30.
    package var keepDaily: Int?

    package init() {}
}

/// A bucket of this cluster that is the target of a replication.
package struct TargetReport: Codable, Sendable {
    package let bucket: String
    /// The name of the only user that may write remote copies; empty if there is no such user, or if the user has no
    /// key.
    package let user: String
    package let versions: Bool
    package let objectLock: Bool
    /// The bucket's recovery points; null unless a source has begun to send points.
    package let points: PointTargetReport?
}

package struct AcceptedTarget: Codable, Sendable {
    package let target: TargetReport
    /// The new access key for the source; null if the user already had a key.
    package let key: NewKey?
    /// The name of the snapshot that preserves the target bucket's current state before a restored source may overwrite
    /// it.
    ///
    /// Such a snapshot is taken only if the request has set ``AcceptRequest/again``.
    package let kept: String?
    /// Warnings about ways in which the target bucket could lose data, for example through replicated overwrites and
    /// deletions if it has no versioning.
    package let warnings: [String]
}

package struct StartedReplication: Codable, Sendable {
    package let replication: ReplicationReport
    /// Warnings for the operator about the ways in which data can be lost despite this replication.
    ///
    /// For example, a target with neither versioning nor snapshots keeps no earlier copy of an overwritten object.
    package let warnings: [String]
}

package struct ReplicationList: Codable, Sendable {
    package let replications: [ReplicationReport]
    /// The buckets of this cluster that take remote copies.
    package let targets: [TargetReport]
}

/// One page of the keys that cannot be sent, in order.
package struct FailedKeyList: Codable, Sendable {
    package struct Key: Codable, Sendable {
        package let key: String
        /// Why the key cannot be sent: `Conflict`, `NewerAtTarget`, `CustomerKey`, `UnsupportedKey`, `Refused` or
        /// `Skipped`.
        package let problem: String
        package let detail: String
    }

    package let keys: [Key]
    /// The parameter `after` of the next request; null after the last page.
    package let next: String?
}
