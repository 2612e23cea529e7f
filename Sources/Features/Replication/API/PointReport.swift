/// The recovery points of a bucket, as its source or its target sees them.
package struct PointReport: Hashable, Sendable, Codable {
    /// The pause between two points while the bucket changes.
    package var everySeconds: UInt32
    /// The age of the state that the newest point has; null without a point.
    package var ageSeconds: UInt64?
    /// That age; without a point the time since the replication has begun.
    package var exposedSeconds: UInt64
    /// Why there is no newer point; only the source knows that.
    package var obstacle: String?
    /// When a comparison has found and repaired differences, in seconds since 1970.
    ///
    /// Earlier points may have them. It is null once a later comparison has found none.
    package var differed: UInt64?
    /// The number of the request for a point that this report answers, if it answers one.
    package var request: UInt64?

    /// All times are in seconds since 1970.
    package init(everySeconds: UInt32, time: UInt64?, since: UInt64, now: UInt64) {
        self.everySeconds = everySeconds
        self.ageSeconds = time.map { now - min(now, $0) }
        self.exposedSeconds = self.ageSeconds ?? now - min(now, since)
    }
}

/// A bucket that gets recovery points, or has got them.
package struct PointTargetReport: Hashable, Sendable, Codable {
    package enum State: String, Hashable, Sendable, Codable, CaseIterable {
        /// Only its source writes.
        case following
        /// The replication has ended, and the bucket is closed until its rollback is complete.
        case promoting
        /// The bucket is open, and keeps its point until all nodes have been up.
        case settling
        case promoted
    }

    package var bucket: String
    package var state: State
    /// The number of points.
    package var count: Int
    /// The name of the newest one.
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
