/// The recovery points of a bucket, as its source or its target sees them.
package struct PointReport: Hashable, Sendable, Codable {
    /// The time between two recovery points while the bucket changes, in seconds.
    package var everySeconds: UInt32
    /// How old the bucket's state in the newest recovery point is, in seconds; null if there is no point.
    package var ageSeconds: UInt64?
    /// The seconds of changes that a failover would lose: the age of the newest point, or without a point the time
    /// since the replication began.
    package var exposedSeconds: UInt64
    /// Why there is no newer recovery point; only the source reports this.
    package var obstacle: String?
    /// When a resync has found and repaired differences at the target, in seconds since 1970.
    ///
    /// Recovery points from before that time may contain the differences. The field is null once a later resync has
    /// found none.
    package var differed: UInt64?
    /// True if the source takes no points any more; otherwise null.
    package var stopped: Bool?
    /// The number of the request for a recovery point to which this report belongs; null if no point was requested.
    package var request: UInt64?

    /// All times are in seconds since 1970.
    package init(everySeconds: UInt32, time: UInt64?, since: UInt64, now: UInt64) {
        self.everySeconds = everySeconds
        self.ageSeconds = time.map { now - min(now, $0) }
        self.exposedSeconds = self.ageSeconds ?? now - min(now, since)
    }
}

/// A target bucket that receives recovery points, or has received some.
package struct PointTargetReport: Hashable, Sendable, Codable {
    package enum State: String, Hashable, Sendable, Codable, CaseIterable {
        /// The bucket is read-only for clients, and only its source writes to it.
        case following
        /// The replication has ended, and the bucket refuses clients until it is rolled back to the recovery point.
        case promoting
        /// The bucket has been promoted and accepts client requests, but still keeps the recovery point to which it was
        /// rolled back.
        ///
        /// The state becomes `promoted` once all nodes have been up at the same time.
        case settling
        case promoted
    }

    package var bucket: String
    package var state: State
    /// The number of recovery points that the bucket has.
    package var count: Int
    /// The name of the newest recovery point.
    package var newest: String?
    package var points: PointReport

    package init(bucket: String, state: State, count: Int, newest: String?, points: PointReport) {
        self.bucket = bucket
        self.state = state
        self.count = count
        self.newest = newest
        self.points = points
    }
}
