import Content
import Coordinator
import Jobs
package import Logging
import MetadataClient
package import ObjectStore
import PeerProtocol
import Placement
import Register
package import Runtime
package import Snapshots
package import StoreModel
import Synchronization

/// Settings of replication, with defaults for production.
package struct ReplicatorSettings: Sendable {
    /// The sender interval: the pause between two lists of a bucket's waiting keys.
    ///
    /// Other pauses are multiples of this interval.
    package var interval = Duration.milliseconds(500)
    /// The longest pause before failed keys are tried again.
    package var retryPauseMax = Duration.seconds(300)
    package var pageEntries = Limit.listEntries

    package init() {}
}

/// Asynchronous replication of buckets to other stores.
///
/// Problem: a second site must get every change, although it may be away for weeks, and although its own clients may
/// write there after a failover. Idea: each write leaves a pending replication in its key's record. One node lists the
/// pending replications of a bucket, and sends the state of those keys.
///
///     write ─► pending ─► BucketReplicator ─► KeyReplicator ─► target ─► acknowledgement
///                 ▲
///                 └── BucketResync
///
/// Invariant: a pending replication is removed only after the target has the change that it records. No rule depends on
/// there being one sender. Source: docs/protocol/replication.md.
package final class Replicator: Sendable {
    let operations: ClientOperations
    package let snapshots: SnapshotRegistry
    let connector: (any TargetConnector)?
    let settings: ReplicatorSettings
    let runner: WorkerRunner
    let logger: Logger
    let unsentCopies = UnsentCopies()
    private let senders = Mutex<[BucketReplicator]>([])
    private let buckets = Mutex<[ReplicatedBucket]>([])
    private let targets = Mutex<[BucketSummary]>([])

    /// Creates the replicator of a node.
    ///
    /// `connector` reaches the targets; without a connector the node sends nothing. `runner` runs the workers of each
    /// bucket.
    package init(
        snapshots: SnapshotRegistry,
        connector: (any TargetConnector)?,
        settings: ReplicatorSettings,
        runner: WorkerRunner,
        logger: Logger
    ) {
        self.operations = snapshots.jobs.operations
        self.snapshots = snapshots
        self.connector = connector
        self.settings = settings
        self.runner = runner
        self.logger = logger
    }

    var metadata: MetadataClient { self.operations.versions.metadata }

    package var workers: [any Worker] {
        guard self.connector != nil else { return [] }
        let cleaner = PeriodicWorker("discard-pending-replications", every: self.settings.interval * 20) {
            try await self.discardPending(failed: false)
            try await self.discardPending(failed: true)
        }
        return [Election(replicator: self), cleaner]
    }

    /// What the targets lack, for each bucket that this node sends.
    package var backlogs: [ReplicationBacklog] { self.senders.withLock { $0 }.map(\.backlog) }

    /// All buckets that have replication rules; empty unless this node stores the records of buckets.
    var replicatedBuckets: [ReplicatedBucket] { self.buckets.withLock { $0 } }

    /// The buckets whose replication rules this node found at least 20 times `settings.interval` ago, so that some node
    /// should have started to replicate them by now.
    package var bucketsNeedingSender: [BucketName] {
        let now = self.metadata.environment.time.now
        return self.replicatedBuckets.filter {
            now.elapsed(since: $0.found) >= self.settings.interval * 20
        }.map(\.name)
    }

    /// The buckets of this cluster that are replication targets with recovery points, according to the bucket records
    /// stored on this node.
    package var pointTargets: [BucketSummary] { self.targets.withLock { $0 } }

    package func stop() {
        for sender in self.senders.withLock({ exchange(&$0, with: []) }) { sender.stop() }
    }

    /// Connects to a target with the access key that its remote has now, and probes the target.
    ///
    /// - Throws: `RemoteError`, or a `ClusterError`.
    package func open(_ target: ReplicationTarget, throttle: UploadThrottle? = nil) async throws -> any TargetStore {
        guard let connector = self.connector else { throw ClusterError(.notReady) }
        let remote = try await self.metadata.remote(target.remote)
        do { return try await connector.open(target, at: remote, throttle: throttle) } catch {
            guard error.problem == .sourceDenied, !error.description.contains(PointTarget.promotedMessage) else {
                throw error
            }
            let cure = "a Triolet needs: triolet replication accept \(target.bucket), for this key's user"
            throw RemoteError(.sourceDenied, "\(error) (\(cure))")
        }
    }

    /// Lists one page of a bucket's pending replications: either those that have never failed, or with `failed` those
    /// that have.
    package func entries(
        in name: BucketName,
        bucket: BucketRecord,
        failed: Bool,
        after position: [UInt8]?,
        skipsDamage: Bool = true
    ) async throws(ClusterError) -> PendingPage {
        let listing = self.operations.lister.listing(of: bucket, name: name) { record in
            record.replication.flatMap { $0.hasFailed == failed ? $0.encoded : nil }
        }
        let page = try await self.rows(
            of: .unreplicated(bucket.id, failed: failed),
            in: listing,
            after: position,
            skipsDamage: skipsDamage
        )
        return PendingPage(
            entries: try decoding {
                try page.rows.map { ($0.key, try PendingReplication(decoding: $0.body)) }
            },
            next: page.next,
            unreadable: page.unreadable
        )
    }

    /// Calls `visit` for the pending replications of a bucket: for those that have failed if `failed` is true, and
    /// otherwise for those that have never failed.
    ///
    /// The closure `bucket` is called before each page of the list to get the bucket's record.
    ///
    /// - Returns: the first key that was skipped because its record cannot be read; nil if none was skipped.
    func forEachPending(
        in name: BucketName,
        failed: Bool,
        bucket: () async throws -> BucketRecord,
        visit: (ObjectKey, PendingReplication) async throws -> Void
    ) async throws -> ObjectKey? {
        var unreadable: ObjectKey?
        try await self.forEachPage(in: name, failed: failed, bucket: bucket) { page in
            unreadable = unreadable ?? page.unreadable
            for (key, pending) in page.entries { try await visit(key, pending) }
            return true
        }
        return unreadable
    }

    /// Visits a bucket's pending replications page by page, until `visit` returns false.
    ///
    /// - Returns: whether `visit` has always returned true.
    @discardableResult
    func forEachPage(
        in name: BucketName,
        failed: Bool,
        skipsDamage: Bool = true,
        bucket: () async throws -> BucketRecord,
        visit: (PendingPage) async throws -> Bool
    ) async throws -> Bool {
        var position: [UInt8]?
        repeat {
            let page = try await self.entries(
                in: name,
                bucket: try await bucket(),
                failed: failed,
                after: position,
                skipsDamage: skipsDamage
            )
            assert(skipsDamage || page.unreadable == nil, "A list that must be complete skips no key.")
            guard try await visit(page) else { return false }
            position = page.next
        } while position != nil
        return true
    }

    /// Reads one page of a listing.
    ///
    /// By default it skips a record that cannot be read, and returns that key as `unreadable`.
    func rows(
        of subject: ScanRequest.Subject,
        in listing: Listing,
        after position: [UInt8]?,
        limit: Int = .max,
        skipsDamage: Bool = true
    ) async throws(ClusterError) -> (rows: [(key: ObjectKey, body: [UInt8])], next: [UInt8]?, unreadable: ObjectKey?) {
        do throws(ClusterError) {
            let page = try await listing.entries(subject, after: position, limit: min(limit, self.settings.pageEntries))
            var rows: [(key: ObjectKey, body: [UInt8])] = []
            for case .row(.object(_, let key), let body) in page.entries {
                rows.append((key, body))
            }
            return (rows, page.next, nil)
        } catch {
            guard skipsDamage, let record = error.undecodable, record.endsListing, case .object(_, let key) = record.key
            else { throw error }
            return ([], key.bytes, key)
        }
    }

    /// Decides which buckets this node sends, and starts and stops their senders.
    ///
    /// The nodes that store the bucket records divide the buckets among themselves by bucket id; if one is down, the
    /// next one takes over. Each node finds the buckets in its local copy of the records, so this worker sends no
    /// messages in a cluster without replication. A node whose disks are full may lack the newest records, so it is
    /// chosen only if all of these nodes that are up are full.
    private struct Election: Worker {
        let name = "replicate-buckets"
        let replicator: Replicator

        func step() async throws -> NextStep {
            let metadata = self.replicator.metadata
            var buckets: [(name: BucketName, id: BucketID)] = []
            var targets: [BucketSummary] = []
            var rows = 0
            for try await (name, record) in metadata.local.buckets() {
                if record.settings.isReplicating { buckets.append((name, record.id)) }
                if record.settings.takesOnlyRemoteCopies { targets.append(BucketSummary(name, record)) }
                rows += 1
            }
            self.replicator.remember(buckets)
            self.replicator.targets.withLock { [targets] in $0 = targets }
            let up = buckets.isEmpty ? [] : await metadata.nodesUp()
            let replicas = metadata.layouts.layout?.replicaSet(of: .system) ?? []
            let able = replicas.filter { up.contains($0) && metadata.local.hasRoom(on: [$0]) }
            let own = buckets.filter { _, id in
                let first = Int(id.number % UInt64(max(1, replicas.count)))
                return (replicas[first...] + replicas[..<first]).first {
                    able.isEmpty ? up.contains($0) : able.contains($0)
                } == metadata.caller.own
            }
            await self.replicator.send(own.map(\.name))
            return .after(self.replicator.settings.interval * (2 + rows / 100))
        }
    }

    private func remember(_ found: [(name: BucketName, id: BucketID)]) {
        let now = self.metadata.environment.time.now
        self.buckets.withLock { buckets in
            let times = Dictionary(buckets.map { ($0.id, $0.found) }) { first, _ in first }
            buckets = found.map { ReplicatedBucket(name: $0, id: $1, found: times[$1] ?? now) }
        }
    }

    /// Starts a sender on this node for each of these buckets that has none running, and stops the senders of all other
    /// buckets.
    ///
    /// A sender that has stopped because the bucket's replication rules have changed is removed only after the attempt
    /// to start its replacement, so that the bucket does not vanish from the node's status in between.
    private func send(_ names: [BucketName]) async {
        let wanted = Set(names)
        for sender in self.senders.withLock({ $0 }) where !wanted.contains(sender.link.name) {
            sender.stop()
        }
        let stopped = self.senders.withLock { $0 }.filter(\.link.isStopped)
        defer { self.senders.withLock { $0.removeAll { old in stopped.contains { $0 === old } } } }
        let running = Set(self.senders.withLock { $0 }.map(\.link.name)).subtracting(stopped.map(\.link.name))
        for name in names where !running.contains(name) {
            // The bucket is read from a quorum, because the local row may be outdated.
            guard let bucket = try? await self.metadata.bucketRecord(name), bucket.settings.isReplicating,
                let rules = bucket.settings.replication, !Task.isCancelled
            else { continue }
            let link = TargetLink(of: name, id: bucket.id, by: rules, replicator: self)
            let sender = self.senders.withLock { senders in
                let other = senders.first {
                    $0.link.rules.target.remote == rules.target.remote && $0.link.rules.bytesPerSecond == 0
                        && rules.bytesPerSecond == 0
                }
                let sender = BucketReplicator(link, slots: other?.slots ?? .init())
                senders.removeAll { $0.link.name == name }
                senders.append(sender)
                assert(Set(senders.map(\.link.name)).count == senders.count, "A node has one sender for each bucket.")
                return sender
            }
            sender.start()
        }
    }

    /// Discards the pending replications of buckets that have been deleted or are no longer replicated, as far as this
    /// node's local metadata lists them.
    ///
    /// `failed` selects the pending replications that have failed before (true), or all others (false).
    private func discardPending(failed: Bool) async throws {
        let local = self.metadata.local
        for id in try await local.bucketIDs(withRowsOf: .replicating(failed: failed)) {
            let bucket = try await self.metadata.bucket(withID: id)
            guard bucket?.settings.isReplicating != true else { continue }
            let pages = local.pages(of: .unreplicated(id, failed: failed), pageRows: RequestBatcher.requestsMax)
            for try await page in pages {
                // Errors are ignored: a pending replication that cannot be removed stays in the index, and the worker's
                // next run tries again.
                _ = await self.metadata.inBatches(page.rows.map(\.key)) {
                    try? await self.discardPending(at: $0, in: bucket)
                }
                // The loop stops if replication has been turned on again meanwhile, so that the pending replications of
                // the new rules are not discarded.
                guard try await self.metadata.bucket(withID: id)?.settings.isReplicating != true else { break }
            }
        }
    }

    private func discardPending(at key: RegisterKey, in bucket: BucketRecord?) async throws {
        let state =
            if let generation = bucket?.generation {
                try await self.metadata.writer.change(
                    key,
                    generation: generation,
                    ReplicationChange.discard(through: generation)
                ).state
            } else {
                try await self.metadata.writer.change(key, generation: .max, PurgeKeyChange()).state
            }
        try await self.metadata.updateOwnReplica(key, to: state)
    }
}

/// A bucket that has replication rules, according to the copy of the bucket's record that this node stores locally.
struct ReplicatedBucket: Sendable {
    let name: BucketName
    let id: BucketID
    /// When this node has first seen that the bucket has rules.
    let found: MonotonicInstant
}

/// Keys with their pending replications, in order.
package struct PendingPage: Sendable {
    package let entries: [(key: ObjectKey, pending: PendingReplication)]
    /// The position of the next page; nil after the last one.
    package let next: [UInt8]?
    /// A key that the page has skipped, because its record cannot be read.
    package let unreadable: ObjectKey?
}

extension BucketSettings {
    var isReplicating: Bool { self.replication?.rules.isEmpty == false }
}
