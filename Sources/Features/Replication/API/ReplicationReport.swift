/// The replication of one bucket, and what its target lacks.
package struct ReplicationReport: Hashable, Sendable, Codable {
    package enum State: String, Hashable, Sendable, Codable, CaseIterable {
        /// The rules are left to the bucket's owner, who has put none.
        case unused
        case paused
        /// The target has been promoted, and takes nothing any more.
        case promoted
        /// The first copy has not found all keys yet, so the counts are incomplete.
        case starting
        case comparing
        case active
    }

    package var bucket: String
    /// The remote, its bucket, and the prefix.
    package var target: String
    package var state: State
    package var deletions = false
    package var delegated = false
    /// Whether replicas from the bucket's own source are left out.
    package var omitsReplicas = false
    /// Null without recovery points.
    package var points: PointReport?
    /// The limit of the content that is sent.
    package var bytesPerSecond: UInt64?
    /// Whether the counts are known; otherwise they are 0, which then means nothing.
    package var counted = false
    /// Keys that wait, as the sender has last counted them.
    package var waiting = 0
    /// Those of them whose deletion waits for a write that has failed.
    package var held = 0
    /// Those of them whose deletion waits for a copy of its object in another bucket.
    package var awaitingCopies = 0
    /// Those whose deletion has long waited, since objects keep changing before they are sent.
    package var awaitingGaps = 0
    /// The size of the versions that wait or are refused; copies count, although they may be free.
    package var lagBytes: UInt64 = 0
    /// The age of the oldest of these changes.
    package var lagSeconds = 0
    /// Keys that cannot be sent.
    package var failed = 0
    /// Keys with versions that an operator has given up.
    package var skipped = 0
    /// When the last comparison has ended, in seconds since 1970 like the following times.
    package var compared: UInt64?
    /// When the target has last passed a probe.
    package var contact: UInt64?
    /// Since when the target may have lost objects; null once a comparison has ended after that.
    package var doubted: UInt64?
    /// When an operator has last released the deletions.
    package var released: UInt64?
    /// Whether nothing waits, and the target has just shown that it has not been replaced.
    ///
    /// With recovery points: whether one has every write from before ``PointReport/request``.
    package var verified = false
    /// The name of the node that sends.
    package var sender: String?
    /// Why nothing is sent, or why the comparison stands still.
    package var error: String?

    package init(bucket: String, target: String, state: State) {
        self.bucket = bucket
        self.target = target
        self.state = state
    }
}
