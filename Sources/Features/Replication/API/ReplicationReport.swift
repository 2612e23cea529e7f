/// The replication of one bucket, and what its target lacks.
package struct ReplicationReport: Hashable, Sendable, Codable {
    package enum State: String, Hashable, Sendable, Codable, CaseIterable {
        /// Nothing is replicated yet: the administrator lets the bucket's owner set the replication rules, and the
        /// owner has not set any.
        case unused
        case paused
        /// The target has been promoted, and accepts no more remote copies.
        case promoted
        /// The initial sync has not found all keys yet, so the counts are incomplete.
        case starting
        case comparing
        case active
    }

    package var bucket: String
    /// The target: the name of the remote, its bucket, and the prefix.
    package var target: String
    package var state: State
    package var deletions = false
    package var delegated = false
    /// Whether the objects that this bucket has itself received as remote copies are not sent on.
    package var omitsReplicas = false
    /// The state of the recovery points; null if the replication has none.
    package var points: PointReport?
    /// The bandwidth limit for sending content, in bytes per second.
    package var bytesPerSecond: UInt64?
    /// Whether the counts below are known; if not, they are 0, which then does not mean that nothing waits.
    package var counted = false
    /// The number of keys that wait to be sent, by the sender's last count.
    package var waiting = 0
    /// The number of waiting keys whose deletion is held back by an earlier write that has failed.
    package var held = 0
    /// The number of waiting keys whose deletion is held back until a copy of the object in another bucket has been
    /// sent.
    package var awaitingCopies = 0
    /// The number of waiting keys whose deletion is held back although writes made more than a minute after it have
    /// reached the target.
    ///
    /// A deletion is sent only after all earlier writes. If one of those was overwritten before it was sent, the
    /// deletion waits for the newer write instead, which can repeat while objects keep changing.
    package var awaitingGaps = 0
    /// The bytes of the versions that wait or were refused; server-side copies count in full, although they may need no
    /// transfer.
    package var lagBytes: UInt64 = 0
    /// The age of the oldest change that the target lacks, in seconds.
    package var lagSeconds = 0
    /// The number of keys that cannot be sent.
    package var failed = 0
    /// The number of keys with versions that an operator has chosen to skip.
    package var skipped = 0
    /// When the last resync has ended, in seconds since 1970.
    package var compared: UInt64?
    /// When the target last passed a probe, in seconds since 1970.
    package var contact: UInt64?
    /// Since when the target may have lost objects, in seconds since 1970; null once a later resync has ended.
    package var doubted: UInt64?
    /// When an operator has last released the held deletions, in seconds since 1970.
    package var released: UInt64?
    /// Whether a request to verify the replication has confirmed that the target is up to date.
    ///
    /// Without recovery points this means that no key waits to be sent, and that the target is still the store that
    /// received the earlier objects.
    ///
    /// With recovery points, the first call asks for a new point and returns a number in `points.request`, with which
    /// the caller polls. The field is true once the target has a point with every write made before that first call,
    /// unless the target is suspected of having lost objects.
    package var verified = false
    /// The name of the node that sends this bucket.
    package var sender: String?
    /// Why nothing is sent, or why the resync makes no progress.
    package var error: String?

    package init(bucket: String, target: String, state: State) {
        self.bucket = bucket
        self.target = target
        self.state = state
    }
}
