import Content
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Runs the jobs of this node in turn, one page a step, and takes over those that stand still.
///
/// Problem: a copy, move or deletion of millions of keys outlasts its client, and any node. Idea:
/// the job's record has a position, which the runner stores after each page. Another node takes
/// over when the record stands still. The work on each key (``JobKind``) consists of conditional
/// writes that can be repeated, so safety never depends on there being one runner.
///
/// Invariant: once a job has counted its keys and runs, its position only moves forward, and only
/// behind keys that have had their turn.
///
/// Source: docs/protocol/jobs.md.
struct JobWorker: Worker {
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
        var room: QuotaReservation?
        if job.isCancelling {
            job.end(as: .cancelled)
        } else {
            switch try await self.basis(of: job) {
            case .failure(let problem): job.end(as: .failed, failure: problem)
            case .success(let basis):
                let control = JobControl(rights: basis.rights)
                let context = JobContext(
                    job: job,
                    buckets: basis.buckets,
                    control: control,
                    authority: self.authority,
                    operations: self.registry.operations
                )
                let kind = job.definition.operation.kind.init(context)
                if job.state == .counting {
                    room = try await self.count(&job, as: kind)
                } else if try await !self.process(&job, as: kind, control: control) {
                    return
                }
            }
        }
        let stored = try await room.covering { () throws(ClusterError) in
            // Each measurement that begins after this update finds the room in the job's record.
            room?.markStored()
            return try await self.registry.update(job)
        }
        // If this fails after a fork has ended, the scheduler of snapshots opens its bucket.
        guard stored != nil, !job.state.isActive else { return }
        try await job.definition.operation.kind.finish(job, operations: self.registry.operations)
    }

    /// Reads the job's buckets and the sender's rights; a problem ends the job.
    private func basis(of job: JobRecord) async throws(ClusterError) -> Result<JobBasis, JobProblem>
    {
        do throws(ClusterError) {
            return try await job.definition.operation.kind.basis(
                of: job,
                operations: self.registry.operations,
                authority: self.authority
            )
        } catch {
            // A damaged record of another sort, such as that of the access keys, may be repaired.
            if case .bucket? = error.undecodable?.key { return .failure(.internalError) }
            guard error.code == .bucketNotFound else { throw error }
            return .failure(.noSuchBucket)
        }
    }

    /// Adds some pages to the total; after the last one the job runs, unless it is a dry run.
    ///
    /// - Returns: the room that the job has reserved in order to run.
    private func count(_ job: inout JobRecord, as kind: any JobKind) async throws(ClusterError)
        -> QuotaReservation?
    {
        let time = self.metadata.environment.time
        for _ in 0..<Self.countedPages {
            let start = time.now
            let page = try await kind.nextPage(
                after: job.position,
                limit: self.registry.settings.pageEntries
            )
            job.progress.total += page.count
            job.position = page.next
            guard page.next != nil else { return try await self.begin(&job, as: kind) }
            guard self.registry.activity.areClientsActive() else { continue }
            await time.sleep(for: PageRun.pause(after: time.now.elapsed(since: start)))
            break
        }
        return nil
    }

    /// Lets a job run whose keys are counted, if the quotas have room for it.
    private func begin(_ job: inout JobRecord, as kind: any JobKind) async throws(ClusterError)
        -> QuotaReservation?
    {
        guard !job.definition.isDryRun else {
            job.end(as: .done)
            return nil
        }
        job.state = .running
        do throws(ClusterError) { return try await kind.reserve(job.progress.total) } catch {
            guard error.code == .quotaExceeded else { throw error }
            job.end(as: .failed, failure: .quotaExceeded)
            return nil
        }
    }

    /// Processes the next page.
    ///
    /// - Returns: false if this node does not run the job any more.
    private func process(_ job: inout JobRecord, as kind: any JobKind, control: JobControl)
        async throws(ClusterError) -> Bool
    {
        var page = try await kind.nextPage(
            after: job.position,
            limit: self.registry.settings.pageEntries
        )
        if let earlier = job.page, kind.consumesKeys {
            job.progress.done += page.missing(of: earlier)
        }
        if job.definition.storageClass != nil { page.cut(atBytes: Self.movedBytesPerPage) }
        job.page = page.entries.last.map { JobRecord.Page(last: $0.key, count: page.count) }
        guard let begun = try await self.registry.update(job) else { return false }

        if begun.isCancelling { control.stop(.cancelled) }
        let run = PageRun(
            registry: self.registry,
            job: begun,
            control: control,
            kind: kind,
            hasNextPage: page.next != nil
        )
        job.progress = await withTaskGroup(of: Void.self) { group in
            group.addTask { await self.sendHeartbeats(of: begun, control: control) }
            defer { group.cancelAll() }
            return await run.run(page.entries)
        }
        assert(
            page.next?.lexicographicallyPrecedes(job.position ?? []) != true,
            "No page begins again."
        )
        job.position = page.next
        job.page = nil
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
