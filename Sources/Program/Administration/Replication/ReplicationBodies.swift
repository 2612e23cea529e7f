package import AdminAPI

/// The body of `PUT /v1/replication/{bucket}`.
package struct ReplicationRequest: Codable, Sendable {
    /// `REMOTE/BUCKET`, or `REMOTE/BUCKET/PREFIX`.
    package var target: String
    /// Whether deletions may be passed on; by default they are not.
    package var deletions: Bool?
    /// Whether the bucket's owner writes the rules, by PutBucketReplication.
    package var delegated: Bool?
    /// The pause between two comparisons; by default a day.
    package var comparisonSeconds: Int?

    package init(target: String) { self.target = target }
}

package struct StartedReplication: Codable, Sendable {
    package let replication: ReplicationReport
    /// What this target does not protect against.
    package let warnings: [String]
}

package struct ReplicationList: Codable, Sendable {
    package let replications: [ReplicationReport]
}

/// One page of the keys that cannot be sent, in order.
package struct FailedKeyList: Codable, Sendable {
    package struct Key: Codable, Sendable {
        package let key: String
        /// `Conflict`, `NewerAtTarget`, `CustomerKey`, `UnsupportedKey` or `Refused`.
        package let problem: String
        package let detail: String
    }

    package let keys: [Key]
    /// The parameter `after` of the next request; null after the last page.
    package let next: String?
}
