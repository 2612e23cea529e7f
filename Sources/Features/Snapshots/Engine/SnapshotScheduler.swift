import Content
import Coordinator
import Jobs
import Logging
import Maintenance
import MetadataClient
import Metrics
import ObjectStore
import PeerProtocol
package import Runtime
import StoreModel

/// Creates and deletes snapshots according to the buckets' schedules, and cleans up snapshots, rollbacks and forks that
/// a crashed node has left unfinished.
///
/// The scheduler scans the bucket records that are stored on this node, and contacts other nodes only for a bucket that
/// needs work. Every step may run on several nodes at once. Source: docs/protocol/snapshots.md, "Schedules".
struct SnapshotScheduler: Worker {
    /// The age, in seconds, beyond which a snapshot that is still not sealed counts as abandoned and is deleted.
    ///
    /// A snapshot is sealed, and visible to clients, once the outcome of every write that may belong to it is decided.
    private static let unsealedSeconds: UInt64 = 60
    /// The delay, in seconds, between the turns of the nodes that store a bucket's record when a scheduled snapshot is
    /// due.
    ///
    /// The first of these nodes takes the snapshot at once. The second waits this long, the third twice as long, and
    /// each acts only if the snapshot is still due after its wait.
    private static let turnSeconds: UInt64 = 10
    /// How far the clock of a node that follows a schedule may be from a majority's, in seconds.
    private static let skewSecondsMax: UInt64 = 60

    let name = "schedule-snapshots"
    let registry: SnapshotRegistry
    let local: any LocalStorage
    let interval: Duration
    private let overdue = Gauge(label: "snapshot_overdue_seconds")

    init(registry: SnapshotRegistry, local: any LocalStorage, interval: Duration) {
        self.registry = registry
        self.local = local
        self.interval = interval
    }

    var firstPause: Duration { self.interval }
    var retryPauseMax: Duration { self.interval }
    private var metadata: MetadataClient { self.registry.metadata }

    /// Does the work that is due for each bucket.
    ///
    /// - Throws: the last error, after all other buckets have had their turn.
    func step() async throws -> NextStep {
        var overdue: UInt64 = 0
        var failure: (any Error)?
        var marked: [BucketName] = []
        for try await (name, own) in self.local.buckets() {
            // Collect the buckets in which an interrupted job may have left writes with an unknown outcome. Only the
            // first replica of the bucket's record settles such writes. No other node needs to step in, because the
            // work needs all nodes and so cannot succeed while that replica is down.
            if own.undecidedBelow != nil, self.metadata.turn(of: .bucket(name)) == 0 { marked.append(name) }
            guard self.hasWork(own, name) else { continue }
            do throws(ClusterError) { try await self.maintain(name) } catch {
                overdue = max(overdue, self.overdueSeconds(of: own))
                if error.code != .bucketNotFound { failure = self.metadata.records.failure(at: .bucket(name), error) }
            }
        }
        self.overdue.record(overdue)
        try await self.decideWrites(inOneOf: marked)
        if let failure { throw failure }
        return .after(self.interval)
    }

    /// Settles the writes with an unknown outcome that an interrupted job has left in one of the `marked` buckets (rule
    /// JOB-8).
    ///
    /// Each call handles only one bucket, chosen at random, because a bucket may take seconds.
    private func decideWrites(inOneOf marked: [BucketName]) async throws(ClusterError) {
        guard !marked.isEmpty else { return }
        let name = marked[Int(self.metadata.environment.random.next() % UInt64(marked.count))]
        do throws(ClusterError) {
            try await self.registry.buckets.decideWrites(in: name)
        } catch {
            guard error.code == .snapshotUnavailable else { throw error }
        }
    }

    private func hasWork(_ bucket: BucketRecord, _ name: BucketName) -> Bool {
        if bucket.state == .paused || bucket.state == .filling || bucket.freeze != nil
            || !self.abandoned(in: bucket).isEmpty
        {
            return true
        }
        guard let schedule = bucket.settings.snapshotSchedule, !bucket.settings.readsThrough else { return false }
        let turn = UInt64(self.metadata.turn(of: .bucket(name)))
        let isDue = schedule.dueTime(among: bucket.snapshots, at: self.metadata.ballots.now()) != nil
        return isDue && self.overdueSeconds(of: bucket) >= turn * Self.turnSeconds
            || turn == 0 && !schedule.expired(among: bucket.snapshots).isEmpty
    }

    /// For how many seconds the bucket's next scheduled snapshot has been due; 0 if none is due.
    private func overdueSeconds(of bucket: BucketRecord) -> UInt64 {
        let now = self.metadata.ballots.now()
        guard let schedule = bucket.settings.snapshotSchedule,
            let due = schedule.dueTime(among: bucket.snapshots, at: now)
        else { return 0 }
        let seconds = UInt64(schedule.seconds)
        let missed = SnapshotSchedule.own(bucket.snapshots).last.map {
            ($0.created.seconds / seconds + 1) * seconds
        }
        return now.seconds - min(due, missed ?? due)
    }

    private func abandoned(in bucket: BucketRecord) -> [Snapshot] {
        let now = self.metadata.ballots.now().seconds
        return bucket.snapshots.filter {
            !$0.isSealed && max(now, $0.created.seconds) - min(now, $0.created.seconds) > Self.unsealedSeconds
        }
    }

    private func maintain(_ name: BucketName) async throws(ClusterError) {
        let stored = try await self.metadata.storedBucket(name)
        if stored.state == .filling {
            let jobs = try await self.registry.jobs.jobs()
            guard jobs.restoring(stored.id) == nil else { return }
            let ended = jobs.first { $0.targetBucket == stored.id && $0.definition.operation == .fork }
            // Only the record of its job shows that a fork is complete.
            guard let ended else { return try await self.registry.jobs.operations.discardFork(name, id: stored.id) }
            return try await ForkJob.finish(ended, operations: self.registry.jobs.operations)
        }
        if stored.freeze != nil { try await self.registry.thawIfOver(name) }
        let bucket = try await self.metadata.writableBucket(name)
        for snapshot in self.abandoned(in: bucket) {
            try await self.registry.buckets.change(.delete(snapshot), of: name, id: bucket.id)
        }
        // No snapshot is taken during a rollback: it would show a half-restored bucket, and could make the schedule
        // delete a good snapshot.
        guard let schedule = bucket.settings.snapshotSchedule, bucket.freeze == nil else { return }
        var snapshots = bucket.snapshots
        if let due = schedule.dueTime(among: snapshots, at: self.metadata.ballots.now()) {
            // Take no snapshot if this node's clock is too far ahead of the majority's. The times of a bucket's
            // snapshots only increase, so after one snapshot with a time in the future, all later snapshots would get
            // wrong times, too, until the real time caught up.
            guard
                try await self.metadata.confirmedTime().begunSecond + Self.skewSecondsMax
                    >= self.metadata.ballots.now().seconds
            else { throw ClusterError(.timeUnconfirmed) }
            let request = SnapshotRequest(of: name, name: SnapshotSchedule.name(dueAt: due), isProtected: true)
            snapshots.append(try await self.registry.create(request).snapshot)
        }
        for snapshot in schedule.expired(among: snapshots) {
            try await self.registry.deleteUnlessRead(snapshot, of: name)
        }
    }
}

extension SnapshotRegistry {
    /// The worker that follows the snapshot schedules of buckets; `interval` is the pause between two scans.
    package func scheduler(every interval: Duration) -> any Worker {
        SnapshotScheduler(registry: self, local: self.metadata.local, interval: interval)
    }
}
