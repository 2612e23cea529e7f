import Content
package import Coordinator
package import Jobs
package import MetadataClient
import Metrics
package import ObjectStore
import Placement
import Runtime
package import StoreModel

/// Creates and deletes snapshots, and starts rollbacks and forks.
///
/// Source: docs/protocol/snapshots.md.
package final class SnapshotRegistry: Sendable {
    /// The minimum time between two snapshots of a bucket (rule B7).
    ///
    /// Taking a snapshot pauses the bucket's writes, so a request that comes sooner normally waits, and writes can
    /// proceed meanwhile.
    private static let spacing = Duration.milliseconds(100)
    private static let protectedAttemptsMax = 100
    /// For how many seconds after a fork has ended the same request counts as a retry, and succeeds.
    private static let retrySeconds = Limit.recentRequestSeconds

    package let buckets: BucketRegistry
    package let jobs: JobRegistry
    private let idempotency: Idempotency
    /// Lets this node process only one fork request of each requesting user at a time.
    ///
    /// So at most one request per user waits for the lock that a fork takes on the bucket's owner; that user's other
    /// requests wait here.
    private let forks = KeyedMutex<JobSender.Party>()

    package init(jobs: JobRegistry) {
        self.jobs = jobs
        self.buckets = jobs.operations.buckets
        self.idempotency = jobs.operations.versions.idempotency
    }

    package var metadata: MetadataClient { self.buckets.metadata }

    // MARK: - Creating and deleting

    /// Creates a snapshot that has all writes which were acknowledged before the call.
    ///
    /// - Throws: `snapshotUnavailable`, `snapshotConflict`, `olderRelease`.
    package func create(_ request: SnapshotRequest) async throws(ClusterError) -> CreatedSnapshot {
        func count(_ result: String) {
            Counter(label: "snapshots_total", dimensions: [("result", result)]).increment()
        }
        do throws(ClusterError) {
            let created = try await self.execute(request)
            count("created")
            return created
        } catch {
            if error.code == .snapshotUnavailable { count("unavailable") }
            throw error
        }
    }

    private func execute(_ request: SnapshotRequest) async throws(ClusterError) -> CreatedSnapshot {
        try await self.buckets.checkFormat()
        let attempt = ObjectKey("snapshot").flatMap { key in
            self.idempotency.attempt(request.token, operation: .createSnapshot, name: ObjectName(request.bucket, key)) {
                $0.writeString(request.name?.text ?? "")
            }
        }
        for number in 0..<(request.isProtected ? Self.protectedAttemptsMax : BucketRegistry.attemptsMax) {
            // When a protected snapshot is retried, it skips the minimum pause between snapshots and the preliminary
            // checks that need other nodes, so that it wins the race against ordinary snapshots. Otherwise someone with
            // a stolen access key could block protected snapshots by creating snapshots continuously.
            let hurries = request.isProtected && number > 0
            let bucket = try await self.metadata.writableBucket(request.bucket)
            try await request.bucket.confirmPermissions()
            if let key = attempt?.retriedKey, let first = bucket.snapshots.last(where: { $0.request == key }) {
                if first.isSealed { return CreatedSnapshot(first, pause: .zero) }
                try await self.buckets.change(.delete(first), of: request.bucket.name, id: bucket.id)
                continue
            }
            try await self.check(request, in: bucket, readsAlias: !hurries)
            let last = bucket.snapshots.last?.created.microseconds ?? 0
            let elapsed = Duration.microseconds(self.metadata.ballots.now().microseconds.elapsed(since: last))
            if elapsed < Self.spacing, !hurries {
                await self.metadata.environment.time.sleep(for: Self.spacing - elapsed)
            }
            let barrier = try SnapshotBarrier(of: bucket, name: request.bucket.name, registry: self.buckets)
            // Ask all nodes for the digests of their rows of the bucket before writes are paused, and discard the
            // result. This fails early if a node is down, and lets the nodes compute the digests while no writer has to
            // wait for them.
            if !hurries { _ = try await barrier.digests(of: nil, on: barrier.layout.members) }
            if let created = try await barrier.run(request, key: attempt?.key) { return created }
        }
        throw ClusterError(.busy, "other snapshots of the bucket are being created")
    }

    /// Throws if the bucket has reached its limit of snapshots, or if the new snapshot's name is taken.
    private func check(_ request: SnapshotRequest, in bucket: BucketRecord, readsAlias: Bool) async throws(ClusterError)
    {
        try bucket.checkHasAllKeys()
        if request.freeze != nil || request.isRound || request.isOfSite { try bucket.checkHasNoRollback() }
        try bucket.checkAdmitsRole(of: request)
        try bucket.checkHasRoom(for: request, under: self.metadata.clusterFormat)
        if !request.isProtected { try self.metadata.checkRoom(in: .system) }
        guard let name = request.name else { return }
        if let other = bucket.snapshots.first(where: { $0.name == name }) {
            guard other.isSealed else {
                throw ClusterError(.snapshotUnavailable, "an earlier try to create \(name) has yet to end")
            }
            throw ClusterError(.snapshotConflict, "the bucket has a snapshot \(name) already")
        }
        guard readsAlias, !name.isReserved, let alias = BucketName("\(request.bucket)--\(name)"),
            try await self.buckets.existingBucket(alias) != nil
        else { return }
        throw ClusterError(.snapshotConflict, "a bucket has the name \(alias)")
    }

    /// Deletes a snapshot, given its name or version.
    ///
    /// A protected snapshot is deleted only if `asAdministrator` is set.
    ///
    /// - Throws: `snapshotNotFound`, `snapshotProtected`; `snapshotConflict` while a job or the web site reads it.
    package func delete(
        _ label: String,
        of selector: some BucketSelector,
        asAdministrator: Bool
    ) async throws(ClusterError) {
        let name = selector.reference.name
        for _ in 0..<BucketRegistry.attemptsMax {
            let bucket = try await self.metadata.bucketRecord(selector)
            let snapshot = try bucket.sealedSnapshot(label)
            guard asAdministrator || !snapshot.isProtected else {
                throw ClusterError(.snapshotProtected)
            }
            guard bucket.settings.pointTarget?.heldPoint != snapshot.generation else {
                throw ClusterError(
                    .snapshotConflict,
                    "the promotion needs the point, until it has ended with all nodes up"
                )
            }
            guard bucket.settings.publication?.generation != snapshot.generation else {
                throw ClusterError(.snapshotConflict, "the web site serves the snapshot: publish another, or unpublish")
            }
            // Refuse to delete a snapshot that an active job reads. A job that starts after this check is safe, too: it
            // changes the snapshot's entry in the bucket's record before its first write, so the conditional deletion
            // below fails and the loop checks again.
            let reader = try await self.jobs.jobs().first {
                $0.state.isActive && $0.sourceBucket == bucket.id
                    && $0.definition.snapshot?.generation == snapshot.generation
            }
            if let reader {
                throw ClusterError(.snapshotConflict, "the job \(reader.id) reads the snapshot")
            }
            try await selector.reference.confirmPermissions()
            if try await self.buckets.change(.delete(snapshot), of: name, id: bucket.id) != nil {
                return
            }
        }
        throw ClusterError(.busy, "jobs keep starting on the snapshot")
    }

    /// Deletes a snapshot that has expired, unless a job or the web site still reads it, or it is gone already.
    func deleteUnlessRead(_ snapshot: Snapshot, of bucket: some BucketSelector) async throws(ClusterError) {
        do throws(ClusterError) { try await self.delete(snapshot.version, of: bucket, asAdministrator: true) } catch {
            guard error.code == .snapshotConflict || error.code == .snapshotNotFound else { throw error }
        }
    }

    // MARK: - Forks

    /// Creates a bucket, and starts the job that fills the bucket from a snapshot.
    ///
    /// If `label` is nil, a new snapshot is taken for the job. `policy` is as in ``JobAuthority``.
    ///
    /// - Returns: the new job. If the job of an earlier request is filling this bucket or has just filled it, that job
    ///   is returned.
    /// - Throws: `bucketAlreadyOwned`, `quotaExceeded`, `tooManyBuckets`, and as ``create(_:)``.
    package func fork(
        _ source: some BucketSelector,
        at label: String?,
        as target: BucketName,
        for sender: JobSender,
        policy: (BucketName, BucketSettings) -> [UInt8]?
    ) async throws(ClusterError) -> JobRecord {
        try await self.forks.run(for: sender.party) { () throws(ClusterError) in
            try await self.startFork(source.reference, at: label, as: target, for: sender, policy: policy)
        }
    }

    private func startFork(
        _ bucket: BucketReference,
        at label: String?,
        as target: BucketName,
        for sender: JobSender,
        policy: (BucketName, BucketSettings) -> [UInt8]?
    ) async throws(ClusterError) -> JobRecord {
        let name = bucket.name
        let source = try await self.metadata.writableBucket(bucket)
        let named = try label.map(source.sealedSnapshot)
        if let existing = try await self.buckets.existingBucket(target) {
            let now = self.metadata.ballots.now().seconds
            let first = try await self.jobs.jobs().first { job in
                job.targetBucket == existing.id && job.sourceBucket == source.id && job.definition.operation == .fork
                    && named?.generation == job.definition.snapshot.flatMap { $0.isTemporary ? nil : $0.generation }
                    && (job.state.isActive || sender != .administrator && now < job.updated.seconds + Self.retrySeconds)
            }
            // Clients take `bucketAlreadyOwned` for a success, so a failed fork is refused until it is gone.
            guard let first else {
                throw ClusterError(existing.state == .filling ? .forkInProgress : .bucketAlreadyOwned, bucket: target)
            }
            return first
        }
        try self.metadata.checkRoom(in: .system)
        guard let from = KeyPrefix("", in: name) else {
            preconditionFailure("The prefix is short.")
        }
        return try await self.buckets.withRoom(for: target, of: source.settings.access.owner) {
            () throws(ClusterError) in
            try await self.checkQuotas(ofFork: target, source, isPresent: named == nil)
            try await bucket.confirmPermissions()
            let snapshot =
                if let named { named } else {
                    try await self.create(
                        SnapshotName.forkPrefix,
                        of: BucketReference(name, id: source.id),
                        isProtected: sender == .administrator
                    )
                }
            var definition = JobDefinition(.fork, from, to: KeyPrefix("", in: target))
            let read = JobSnapshot(snapshot, isTemporary: named == nil)
            definition.snapshot = read
            let id = BucketID(self.metadata.environment.random.next())
            do throws(ClusterError) {
                let job = try await self.start(definition, for: sender, buckets: (source.id, id))
                // An error can be ignored here: the job's first step prepares the buckets again, and reports what goes
                // wrong.
                _ = try? await self.buckets.buckets(of: job, read, policy: policy)
                return job
            } catch {
                if named == nil, error.code != .outcomeUnknown {
                    _ = try? await self.buckets.change(.delete(snapshot), of: name, id: source.id)
                }
                throw error
            }
        }
    }

    /// Creates a snapshot that a job needs, with a name made of `prefix`, the current time and a random four-digit
    /// number.
    package func create(
        _ prefix: String,
        of bucket: BucketReference,
        isProtected: Bool,
        freeze: WriteFreeze? = nil
    ) async throws(ClusterError) -> Snapshot {
        let number = String(self.metadata.environment.random.next() % 9_000 + 1_000)
        let label = SnapshotName(prefix, at: self.metadata.ballots.now().seconds, suffix: "-" + number)
        var request = SnapshotRequest(of: bucket, name: label, isProtected: isProtected)
        request.freeze = freeze
        return try await self.create(request).snapshot
    }

    func start(
        _ definition: JobDefinition,
        as id: JobID? = nil,
        for sender: JobSender,
        buckets: (source: BucketID, target: BucketID)
    ) async throws(ClusterError) -> JobRecord {
        switch try await self.jobs.create(definition, as: id, for: sender, buckets: buckets) {
        case .success(let job): return job
        case .failure(.conflict):
            throw ClusterError(.snapshotConflict, "another job rolls the bucket back")
        case .failure: throw ClusterError(.snapshotUnavailable, "too many jobs are active")
        }
    }

    /// Refuses a fork that might exceed the quota of the new bucket or of its owner, before anything is created for the
    /// fork.
    ///
    /// The size of a snapshot is not known, so the size of the source bucket including its old versions serves as an
    /// upper bound. The fork's job later counts the exact size, and reserves that much of the quotas (rule RESTORE-5).
    private func checkQuotas(
        ofFork name: BucketName,
        _ source: BucketRecord,
        isPresent: Bool
    ) async throws(ClusterError) {
        let owner = source.settings.access.owner
        for quota in try await self.metadata.quotas()
        where [.bucket(name), .user(owner)].contains(quota.subject) && quota.limitsSizes {
            let owned =
                quota.subject == .user(owner)
                ? try await self.metadata.listing().readableBuckets().buckets.map(\.1).filter {
                    $0.settings.access.owner == owner
                } : []
            // A user with a quota may run only one fork at a time. Otherwise forks started through different nodes
            // would each reserve the same room.
            let jobs = try await self.jobs.jobs().filter { $0.definition.operation == .fork }
            guard
                !jobs.contains(where: { job in
                    job.state.isActive && owned.contains { $0.id == job.sourceBucket }
                })
            else { throw ClusterError(.snapshotUnavailable, "a user with a quota has one fork at a time") }
            let sizes = try await self.metadata.usage(of: [source.id] + owned.map(\.id)).buckets
            var used = sizes.dropFirst().reduce(Usage.zero, +)
            if !isPresent {
                used.oldBytes &+= sizes[0].oldBytes
                used.oldVersions &+= sizes[0].oldVersions
            }
            guard
                UInt64(clamping: sizes[0].bytes &+ used.bytes &+ used.oldBytes &+ used.uploadBytes) <= quota.bytes
                    ?? .max,
                UInt64(clamping: sizes[0].objects &+ used.objects &+ used.oldVersions) <= quota.objects ?? .max
            else { throw ClusterError(.quotaExceeded, "the source of the fork does not fit into a quota") }
        }
    }
}

extension BucketRecord {
    /// Throws if the bucket has too many snapshots of the requested kind.
    fileprivate func checkHasRoom(for request: SnapshotRequest, under format: ClusterFormat) throws(ClusterError) {
        let kind = Snapshot.Kind(
            name: request.name,
            isProtected: request.isProtected,
            isRound: request.isRound,
            isPoint: request.point != nil
        )
        guard self.snapshots.count(where: { $0.kind == kind }) < Limit.snapshots,
            self.snapshots.count < format.bucketSnapshots
        else {
            throw ClusterError(
                .snapshotConflict,
                "the bucket has \(Limit.snapshots) snapshots of this kind: delete one first"
            )
        }
    }

    /// Returns the complete snapshot with this name or version.
    ///
    /// - Throws: `snapshotNotFound`.
    package func sealedSnapshot(_ label: String) throws(ClusterError) -> Snapshot {
        guard let snapshot = self.snapshot(labelled: label) else {
            throw ClusterError(.snapshotNotFound, facts: ["snapshot": label])
        }
        return snapshot
    }
}

extension BucketRecord {
    /// Throws if the request is for a replication round or a recovery point that the bucket's current state does not
    /// allow.
    ///
    /// A round is refused if another round is in progress, or if the bucket's replication has no recovery points. A
    /// recovery point is refused if the bucket no longer follows its source in the epoch that the request names, or
    /// already has a snapshot for that epoch.
    func checkAdmitsRole(of request: SnapshotRequest) throws(ClusterError) {
        if request.isRound, self.round != nil || self.settings.replication?.hasPoints != true {
            throw ClusterError(.snapshotConflict, "another round has begun")
        }
        guard let ticket = request.point?.ticket else { return }
        let target = self.settings.pointTarget
        guard target?.state == .following, target?.epoch.ticket == ticket else {
            throw ClusterError(.snapshotConflict, "the epoch has ended")
        }
        guard !self.snapshots.contains(where: { $0.point?.ticket == ticket }) else {
            throw ClusterError(.snapshotUnavailable, "another request takes the point")
        }
    }
}
