import Coordinator
import MetadataClient
import ObjectStore
import Runtime
import StoreModel

/// One step of a job between two checkpoints: it either counts the keys of several pages, or processes one page.
struct JobStep: Sendable {
    /// The most pages of a listing that one step reads while the job is counting its keys, before it processes them.
    private static let countedPages = 10
    /// The limit on the total size of the objects in one page (1 GiB), for a job that sets a storage class.
    ///
    /// Such a job may have to transfer content, which is slow. Smaller pages make it store its progress more often.
    private static let movedBytesPerPage: UInt64 = 1 << 30
    /// The settings of the target bucket that a job reads only once for each page of keys.
    ///
    /// If one of them changes while a page is being processed, the page is abandoned and processed again.
    private static let documentsOfPage: [BucketDocument.Kind] = [.encryption, .ownershipControls, .publicAccessBlock]

    let type: any JobKind.Type
    let registry: JobRegistry
    let authority: any JobAuthority
    let share: JobShare

    var metadata: MetadataClient { self.registry.metadata }

    /// Executes one step of a job, and stores the job's record.
    func advance(_ job: JobRecord) async throws(ClusterError) {
        try await self.decideInterruptedPage(of: job)
        var job = job
        var room: QuotaReservation?
        if job.isCancelling {
            job.end(as: .cancelled)
        } else {
            switch try await self.basis(of: job) {
            case .failure(let problem): job.end(as: .failed, failure: problem)
            case .success(let basis):
                let control = JobControl(
                    of: job,
                    permissions: basis.permissions,
                    share: self.share,
                    metadata: self.metadata
                )
                let context = JobContext(
                    job: job,
                    buckets: basis.buckets,
                    control: control,
                    authority: self.authority,
                    operations: self.registry.operations
                )
                let kind = self.type.init(context)
                if job.state == .counting {
                    room = try await self.count(&job, as: kind)
                } else if try await !self.process(&job, as: kind, context: context) {
                    return
                }
            }
        }
        let stored = try await room.covering { () throws(ClusterError) in
            // Keep the reserved quota taken after this step ends. The update below stores the job's counted total in
            // its record, and later measurements of quota usage take the reserved amount from there.
            room?.markStored()
            return try await self.registry.update(job)
        }
        // The clean-up below runs only if the job has ended and this node has stored that end. If the clean-up of a
        // fork or a rollback fails, the snapshot scheduler later makes the bucket available to clients.
        guard stored != nil, !job.state.isActive else { return }
        try await self.type.finish(job, operations: self.registry.operations)
    }

    /// Lists one page of the job's keys after a position; a nil position begins at the first key.
    func page(of job: JobRecord, after position: [UInt8]?) async throws(ClusterError) -> JobPage {
        try await JobPage(of: job, after: position, limit: self.registry.settings.pageEntries) {
            page,
            request throws(ClusterError) in
            try await self.type.list(request, of: job, into: &page, lister: self.registry.operations.lister)
        }
    }

    /// Reads the job's buckets and the sender's permissions; if it returns a problem, the job ends.
    private func basis(of job: JobRecord) async throws(ClusterError) -> Result<JobBasis, JobProblem> {
        do throws(ClusterError) {
            return try await self.type.basis(of: job, operations: self.registry.operations, authority: self.authority)
        } catch {
            // Only a damaged bucket record ends the job. Another damaged record, such as that of the access keys, may
            // still be repaired.
            if case .bucket? = error.undecodable?.key { return .failure(.internalError) }
            guard error.code == .bucketNotFound else { throw error }
            return .failure(.noSuchBucket)
        }
    }

    /// Adds the keys of several pages to the job's total.
    ///
    /// After the last page the job begins to run, unless it is a dry run.
    ///
    /// - Returns: the room in the quotas that the job has reserved.
    private func count(_ job: inout JobRecord, as kind: any JobKind) async throws(ClusterError) -> QuotaReservation? {
        let time = self.metadata.environment.time
        // Stop counting after one heartbeat interval, so that the job's record is stored in time. Counting sends no
        // heartbeats, and another node would take the job over if the record stayed unchanged for too long.
        let end = time.now.advanced(by: self.registry.settings.interval)
        for _ in 0..<Self.countedPages where time.now < end {
            let start = time.now
            let page = try await self.page(of: job, after: job.position)
            job.progress.total += page.count
            job.formats.add(of: page.entries.lazy.map(\.key))
            job.position = page.next
            guard page.next != nil else { return try await self.begin(&job, as: kind) }
            guard self.registry.activity.areClientsActive() else { continue }
            await time.sleep(for: self.share.pause(after: time.now.elapsed(since: start)))
            break
        }
        return nil
    }

    /// Lets a job begin to run once its keys are counted, if the quotas have room for those keys.
    private func begin(_ job: inout JobRecord, as kind: any JobKind) async throws(ClusterError) -> QuotaReservation? {
        guard !job.definition.sparesTables || job.formats.isEmpty else {
            job.end(as: .failed, failure: .breaksTable)
            return nil
        }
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

    /// Processes the job's next page of keys, and updates the progress and the position in `job`.
    ///
    /// - Returns: false if this node has given up the page without a result, for example because the job's record is no
    ///   longer this node's to update.
    private func process(
        _ job: inout JobRecord,
        as kind: any JobKind,
        context: JobContext
    ) async throws(ClusterError) -> Bool {
        let control = context.control
        var page = try await self.page(of: job, after: job.position)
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
            share: self.share,
            hasNextPage: page.next != nil
        )
        job.progress = await withTaskGroup(of: Void.self) { group in
            group.addTask { await self.sendHeartbeats(of: begun, context: context) }
            defer { group.cancelAll() }
            return await run.run(page.entries)
        }
        if control.reasonToStop != .abandoned {
            try await self.decide(unknown: control.undecidedKeys, of: begun)
        }
        assert(page.next?.lexicographicallyPrecedes(job.position ?? []) != true, "No page begins again.")
        job.position = page.next
        job.page = nil
        if control.hasRenewedTimes { job.hasRenewedTimes = true }
        switch control.reasonToStop {
        case .abandoned?: return false
        case .cancelled?: job.end(as: .cancelled)
        case .failed(let problem)?: job.end(as: .failed, failure: problem)
        case nil: if page.next == nil { job.end(as: .done) }
        }
        return true
    }

    /// Sends heartbeats while a page takes long, so that the job stays on this node, and stops the page if the job has
    /// ended.
    ///
    /// The function returns when its task is cancelled.
    private func sendHeartbeats(of job: JobRecord, context: JobContext) async {
        let control = context.control
        while true {
            await self.metadata.environment.time.sleep(for: self.registry.settings.interval)
            if Task.isCancelled { return }
            do throws(ClusterError) {
                guard let stored = try await self.registry.update(job) else {
                    return control.stop(.abandoned)
                }
                if stored.isCancelling { control.stop(.cancelled) }
                switch try await self.basis(of: job) {
                case .success(let basis):
                    let old = context.buckets.target.settings
                    let new = basis.buckets.target.settings
                    guard Self.documentsOfPage.allSatisfy({ old[$0] == new[$0] }) else {
                        return control.stop(.abandoned)
                    }
                    control.permissions = basis.permissions
                case .failure(let problem): control.stop(.failed(problem))
                }
            } catch {
                // The heartbeat has failed, for example for lack of a quorum, so this node stops working on the current
                // page of keys. It can no longer tell whether another node has taken the job over, or whether the user
                // who started the job has lost its permissions.
                if !Task.isCancelled { control.stop(.abandoned) }
                return
            }
        }
    }
}
