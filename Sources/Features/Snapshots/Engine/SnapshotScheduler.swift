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

/// Follows the snapshot schedules of buckets, and cleans up after coordinators that have crashed.
///
/// It reads the node's own rows, and sends messages only for a bucket that needs something. Every step may run on
/// several nodes at once. Source: docs/protocol/snapshots.md, "Schedules".
struct SnapshotScheduler: Worker {
    /// Age at which a snapshot that is not sealed is deleted, in seconds.
    private static let unsealedSeconds: UInt64 = 60
    /// How many seconds each further replica of the bucket's record waits before it acts.
    ///
    /// The first replica acts at once, and the others step in only if the snapshot is still due after their wait.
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
            // Deciding writes needs all nodes, so only the first replica tries: if that replica is down, no other could
            // succeed.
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

    /// Cleans up after an interrupted job (rule JOB-8).
    ///
    /// That may take seconds for a bucket.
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
            if let ended = jobs.first(where: {
                $0.targetBucket == stored.id && $0.definition.operation == .fork
            }) {
                try await self.registry.buckets.finish(ended)
            } else {
                try await self.registry.buckets.advance(name, id: stored.id, by: .open)
            }
            return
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
            // A node whose clock is ahead takes no snapshot. Snapshot times only increase, so all later snapshots would
            // get times in the hour of the wrong one.
            guard
                try await self.metadata.confirmedTime().begunSecond + Self.skewSecondsMax
                    >= self.metadata.ballots.now().seconds
            else { throw ClusterError(.timeUnconfirmed) }
            let request = SnapshotRequest(of: name, name: SnapshotSchedule.name(dueAt: due), isProtected: true)
            snapshots.append(try await self.registry.create(request).snapshot)
        }
        for snapshot in schedule.expired(among: snapshots) {
            do throws(ClusterError) {
                try await self.registry.delete(snapshot.version, of: name, asAdministrator: true)
            } catch {
                // Skip a snapshot that a job still reads, or that another node has already deleted.
                guard error.code == .snapshotConflict || error.code == .snapshotNotFound else { throw error }
            }
        }
    }
}

extension SnapshotRegistry {
    /// The worker that follows the snapshot schedules of buckets; `interval` is the pause between two scans.
    package func scheduler(every interval: Duration) -> any Worker {
        SnapshotScheduler(registry: self, local: self.metadata.local, interval: interval)
    }
}
