import Content
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Runs the jobs of this node in turn, one page a step, and takes over those that stand still.
///
/// Safety never depends on there being one runner. Source: docs/protocol/jobs.md.
struct JobWorker: Worker {
    /// The present state of a job's buckets, and of its sender's rights.
    private struct Basis {
        let buckets: (source: BucketRecord, target: BucketRecord)
        let rights: any JobRights
    }

    /// Pages that one step counts.
    private static let countedPages = 10
    /// Size of a page whose content may move, in bytes, so that its progress shows (1 GiB).
    private static let movedBytesPerPage: UInt64 = 1 << 30

    let name = "run-jobs"
    let registry: JobRegistry
    let authority: any JobAuthority
    /// The revision of each active job of another node, and since when this node sees it.
    private var seen: [JobID: (revision: UInt64, since: MonotonicInstant)] = [:]
    private var turn = 0
    /// The last failure of a job, until that job has a successful turn or has left this node.
    private var stuck: (job: JobID, failure: WorkFailure)?

    init(registry: JobRegistry, authority: any JobAuthority) {
        self.registry = registry
        self.authority = authority
    }

    var retryPauseMax: Duration { self.registry.settings.interval }
    private var metadata: MetadataClient { self.registry.metadata }

    mutating func step() async throws -> NextStep {
        let active = try await self.registry.jobs().filter(\.state.isActive)
        var own = active.filter { $0.runner == self.metadata.caller.own }
        if let stalled = self.stalled(among: active),
            let job = try await self.registry.change(
                .claim(stalled.id, revision: stalled.revision, by: self.metadata.caller.own)
            )
        {
            own = [job]
        }
        if !own.contains(where: { $0.id == self.stuck?.job }) { self.stuck = nil }
        if own.isEmpty {
            await self.registry.pause()
        } else {
            self.turn += 1
            // Users take turns, so that the number of its jobs gives none an advantage.
            let users = Set(own.map(\.sender.user)).sorted()
            let jobs = own.filter { $0.sender.user == users[self.turn % users.count] }
            let job = jobs[self.turn / users.count % jobs.count]
            do throws(ClusterError) { try await self.advance(job) } catch {
                let failure = WorkFailure(at: "job \(job.id)", reason: "\(error)")
                self.stuck = (job.id, failure)
                throw failure
            }
            if job.id == self.stuck?.job { self.stuck = nil }
        }
        return NextStep(after: .zero, failure: self.stuck?.failure)
    }

    /// The first job of another node whose record has not changed for the takeover delay.
    private mutating func stalled(among active: [JobRecord]) -> JobRecord? {
        let now = self.metadata.environment.time.now
        let others = active.filter { $0.runner != self.metadata.caller.own }
        let before = self.seen
        self.seen = [:]
        for job in others {
            self.seen[job.id] =
                before[job.id]?.revision == job.revision ? before[job.id] : (job.revision, now)
        }
        return others.first {
            now.elapsed(since: self.seen[$0.id]?.since ?? now)
                >= self.registry.settings.takeoverDelay
        }
    }

    /// Does one step of a job, and stores its record.
    private func advance(_ job: JobRecord) async throws(ClusterError) {
        var job = job
        if job.isCancelling {
            job.end(as: .cancelled)
        } else {
            switch try await self.basis(of: job) {
            case .failure(let problem): job.end(as: .failed, failure: problem)
            case .success where job.state == .counting: try await self.count(&job)
            case .success(let basis): guard try await self.process(&job, on: basis) else { return }
            }
        }
        // If this fails after a fork has ended, the scheduler of snapshots opens its bucket.
        guard try await self.registry.update(job) != nil, !job.state.isActive else { return }
        try await self.registry.operations.buckets.finish(job)
    }

    /// Reads the job's buckets and the sender's rights; a problem ends the job.
    private func basis(of job: JobRecord) async throws(ClusterError) -> Result<Basis, JobProblem> {
        let (definition, sourceName) = (job.definition, job.definition.source.bucket)
        let targetName = definition.target?.bucket ?? sourceName
        let (source, target): (BucketRecord, BucketRecord)
        do throws(ClusterError) {
            if let snapshot = definition.snapshot {
                // Rollbacks and forks keep the owners of objects, so they need no rights.
                return try await self.registry.operations.buckets.buckets(of: job, snapshot).map {
                    Basis(buckets: $0, rights: AllRights())
                }
            }
            source = try await self.metadata.writableBucket(sourceName)
            target =
                targetName == sourceName
                ? source : try await self.metadata.writableBucket(targetName)
        } catch {
            if error.undecodable != nil { return .failure(.internalError) }
            guard error.code == .bucketNotFound else { throw error }
            return .failure(.noSuchBucket)
        }
        guard source.id == job.sourceBucket, target.id == job.targetBucket else {
            return .failure(.noSuchBucket)
        }
        if definition.includesVersions, definition.target != nil, !target.keepsVersions {
            return .failure(.targetNotVersioned)
        }
        return try await self.authority.rights(
            of: job,
            source: BucketSummary(
                name: sourceName,
                created: source.created,
                settings: source.settings
            ),
            target: BucketSummary(
                name: targetName,
                created: target.created,
                settings: target.settings
            )
        ).map { Basis(buckets: (source, target), rights: $0) }
    }

    private func page(of job: JobRecord) async throws(ClusterError) -> JobPage {
        try await JobPage(
            of: job,
            limit: self.registry.settings.pageEntries,
            lister: self.registry.operations.lister
        )
    }

    /// Adds some pages to the total; after the last one the job runs, unless it is a dry run.
    private func count(_ job: inout JobRecord) async throws(ClusterError) {
        let time = self.metadata.environment.time
        for _ in 0..<Self.countedPages {
            let start = time.now
            let page = try await self.page(of: job)
            job.progress.total += page.count
            job.position = page.next
            guard page.next != nil else {
                if job.definition.isDryRun { job.end(as: .done) } else { job.state = .running }
                return
            }
            guard self.registry.activity.areClientsActive() else { continue }
            return await time.sleep(for: PageRun.pause(after: time.now.elapsed(since: start)))
        }
    }

    /// Processes the next page.
    ///
    /// - Returns: false if this node does not run the job any more.
    private func process(_ job: inout JobRecord, on basis: Basis) async throws(ClusterError) -> Bool
    {
        var page = try await self.page(of: job)
        if let earlier = job.page, ![.copy, .fork].contains(job.definition.operation) {
            job.progress.done += page.missing(of: earlier)
        }
        if job.definition.storageClass != nil { page.cut(atBytes: Self.movedBytesPerPage) }
        job.page = page.entries.last.map { JobRecord.Page(last: $0.key, count: page.count) }
        guard let begun = try await self.registry.update(job) else { return false }

        let control = JobControl(rights: basis.rights)
        if begun.isCancelling { control.stop(.cancelled) }
        let keys = KeyOperations(
            job: begun,
            control: control,
            buckets: basis.buckets,
            operations: self.registry.operations
        )
        let run = PageRun(
            registry: self.registry,
            job: begun,
            control: control,
            keys: keys,
            hasNextPage: page.next != nil
        )
        job.progress = await withTaskGroup(of: Void.self) { group in
            group.addTask { await self.sendHeartbeats(of: begun, control: control) }
            defer { group.cancelAll() }
            return await run.run(page.entries)
        }
        (job.position, job.page) = (page.next, nil)
        switch control.reasonToStop {
        case .abandoned?: return false
        case .cancelled?: job.end(as: .cancelled)
        case .failed(let problem)?: job.end(as: .failed, failure: problem)
        case nil: if page.next == nil { job.end(as: .done) }
        }
        return true
    }

    /// Keeps the job on this node while a page takes long, and stops the page if the job is over.
    ///
    /// Returns when the task is cancelled.
    private func sendHeartbeats(of job: JobRecord, control: JobControl) async {
        while true {
            await self.metadata.environment.time.sleep(for: self.registry.settings.interval)
            if Task.isCancelled { return }
            do throws(ClusterError) {
                guard let stored = try await self.registry.update(job) else {
                    return control.stop(.abandoned)
                }
                if stored.isCancelling { control.stop(.cancelled) }
                switch try await self.basis(of: job) {
                case .success(let basis): control.rights = basis.rights
                case .failure(let problem): control.stop(.failed(problem))
                }
            } catch {
                // Without a quorum the job may belong to another node by now, or lack its rights.
                if !Task.isCancelled { control.stop(.abandoned) }
                return
            }
        }
    }
}
