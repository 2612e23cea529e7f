/// The replication of one bucket, and what its target lacks.
package struct ReplicationReport: Hashable, Sendable, Codable {
    package enum State: String, Hashable, Sendable, Codable, CaseIterable {
        /// The rules are left to the bucket's owner, who has put none.
        case unused
        case paused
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
    /// Keys that wait, as the sender has last counted them.
    package var waiting = 0
    /// The size of the versions that wait or are refused; copies count, although they may be free.
    package var lagBytes: UInt64 = 0
    /// The age of the oldest of these changes.
    package var lagSeconds = 0
    /// Keys that cannot be sent.
    package var failed = 0
    /// When the last comparison has ended, in seconds since 1970.
    package var compared: UInt64?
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
