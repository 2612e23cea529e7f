import Coordinator
package import Jobs
import Maintenance
import MetadataClient
package import ObjectStore
import Placement
import Register
import Runtime
package import StoreModel

/// Executes one page of the current phase of an import's run, and then stores a checkpoint.
///
///     count ─► listed keys ─► keys that the source did not list ─► omitted keys, or old versions
///           ─► lost content ─► close, for a finish
///
/// Unlike a ``JobStep`` it sends heartbeats all the time, since even a list of the source may take minutes, and it
/// waits for a source that is down. Source: docs/protocol/imports.md, "A run".
struct ImportStep: Sendable {
    /// The most pages of the source's list that are searched for the keys in one page of this cluster's list.
    private static let searchedPagesMax = 4

    private enum Ending: Sendable {
        case worked(Result<JobRecord, any Error>)
        case cancelled
        /// Another node has taken over the job, or this node is stopping.
        case abandoned
    }

    let job: JobRecord
    let run: ImportRun
    let imports: ImportRegistry
    let share: JobShare
    let tally: ImportTally
    private let began: HybridTime

    init(of job: JobRecord, imports: ImportRegistry, share: JobShare) {
        guard let run = job.run else { preconditionFailure("Job \(job.id) is no import.") }
        self.job = job
        self.run = run
        self.imports = imports
        self.share = share
        self.began = imports.jobs.metadata.ballots.now()
        self.tally = ImportTally(of: job, logger: imports.jobs.logger)
    }

    var metadata: MetadataClient { self.registry.metadata }
    var name: BucketName { self.job.definition.source.bucket }
    var registry: JobRegistry { self.imports.jobs }

    /// Processes the next page of the import while sending heartbeats, and then stores the resulting progress, failure
    /// or cancellation in the job's record.
    func advance() async throws(ClusterError) {
        let ending = await withTaskGroup(of: Ending.self) { group in
            guard !self.mustStop(self.job) else { return Ending.cancelled }
            group.addTask { await self.sendHeartbeats() }
            group.addTask {
                do { return .worked(.success(try await self.work())) } catch {
                    return .worked(.failure(error))
                }
            }
            defer { group.cancelAll() }
            return await group.next() ?? .abandoned
        }
        guard !Task.isCancelled else { return }
        var job = self.tally.job
        switch ending {
        case .abandoned: return
        case .cancelled: job.end(as: .cancelled)
        case .worked(.success(let advanced)): job = advanced
        case .worked(.failure(let error)): job = try self.job(after: error)
        }
        try await self.registry.update(job)
        if job.run?.waitingSince != nil {
            await self.metadata.environment.time.sleep(for: self.registry.settings.interval)
        }
    }

    /// Whether the job has to stop.
    ///
    /// A job that is closing its import ignores a cancellation, because the import cannot be opened again.
    private func mustStop(_ job: JobRecord) -> Bool {
        job.isCancelling && self.run.phase != .closing
    }

    /// Renews the job's heartbeat and progress until the step ends, so that no other node takes the job over.
    private func sendHeartbeats() async -> Ending {
        while true {
            await self.metadata.environment.time.sleep(for: self.registry.settings.interval)
            if Task.isCancelled { return .abandoned }
            var job = self.job
            job.run?.ofPage = self.tally.ofPage
            if job.run?.ofPage != KeyCount() { job.run?.endWaiting() }
            // If storing the heartbeat fails, the step goes on, so that a long download is not lost. Another node may
            // then take the job over, but it harms no data if two nodes run the same import.
            let result = await outcome { () throws(ClusterError) in
                try await self.registry.update(job)
            }
            guard case .success(let stored) = result else { continue }
            guard let stored else { return .abandoned }
            if self.mustStop(stored) { return .cancelled }
        }
    }

    /// Returns the job's record after a failed step: the job either waits for the source, or ends.
    ///
    /// - Throws: an error of the cluster, after which the step is repeated.
    private func job(after error: any Error) throws(ClusterError) -> JobRecord {
        if let error = error as? ClusterError, error.code != .bucketNotFound { throw error }
        let problem = JobProblem(ofImport: error)
        let now = self.metadata.ballots.now()
        var since = self.run.waitingSince ?? now
        if self.tally.ofPage.keys > 0 {
            // Moves the start of the outage forward by the duration of this step. The step has processed keys, so the
            // source was working, and that time must not count towards `sourceOutageMax`.
            let worked = now.microseconds.elapsed(since: self.began.microseconds)
            since = min(now, HybridTime(microseconds: since.microseconds &+ worked))
        }
        let waited = Duration.microseconds(now.microseconds.elapsed(since: since.microseconds))
        let waits = problem == .sourceUnavailable && waited < self.imports.settings.sourceOutageMax
        // A job that waits for the source keeps its record from before this page. The page is repeated after the wait,
        // and its keys would otherwise be counted twice.
        var job = waits ? self.job : self.tally.job
        job.run?.sourceError = (error as? RemoteError)?.description ?? ""
        if waits { job.run?.waitingSince = since } else { job.end(as: .failed, failure: problem) }
        return job
    }

    /// Processes the next page, and returns the job's record after that page.
    private func work() async throws -> JobRecord {
        let bucket = try await self.metadata.writableBucket(self.name)
        guard bucket.id == self.job.targetBucket, let upstream = bucket.settings.upstream else {
            throw JobProblem.noSuchBucket
        }
        guard self.run.phase != .closing else { return try await self.close(upstream) }
        guard upstream.state == .open else { throw JobProblem.noSuchBucket }
        let page = ImportPage(
            of: self,
            into: bucket,
            from: try await self.metadata.source(
                of: upstream,
                for: ImportTarget(self.name, id: bucket.id),
                through: self.imports.connector
            ),
            accepting: AcceptedLosses(by: self.job, among: self.run.acceptsLoss ? try await self.registry.jobs() : [])
        )
        switch self.run.phase {
        case .listedKeys: return try await self.visitListedKeys(page)
        case .unlistedKeys: return try await self.visitUnlistedKeys(page)
        case .omittedKeys: return try await self.visitOmittedKeys(page)
        case .oldVersions: return try await self.visitOldVersions(page)
        case .lostContent: return try await self.visitLostContent(page)
        case .closing: preconditionFailure("The end of an import needs no source.")
        }
    }

    private func close(_ upstream: Upstream) async throws(ClusterError) -> JobRecord {
        var job = self.tally.job
        do throws(ClusterError) {
            job.position = try await self.imports.close(upstream, of: self.job.target, after: job.position)
            if job.position == nil { job.end(as: .done) }
        } catch {
            guard error.code == .snapshotUnavailable else { throw error }
            job.run?.waitingSince = self.run.waitingSince ?? self.began
            job.run?.sourceError = RemoteError(.unavailable, error.detail).description
        }
        return job
    }

    private func visitListedKeys(_ page: ImportPage) async throws -> JobRecord {
        let listed = try await page.source.list(page.query, from: self.run.cursor)
        if self.job.state == .running { try await page.process(listed.keys) }
        var job = self.tally.job
        job.run?.cursor = listed.next
        if job.state == .counting {
            job.progress.total += listed.count
            if listed.next == nil { job.state = .running }
        } else if listed.next == nil {
            job.run?.phase = .unlistedKeys
            if self.run.isFirst { return self.afterVisits(job) }
        }
        return job
    }

    /// Imports the keys that an administrator has named, and checks the imported keys that may have vanished from the
    /// source.
    private func visitUnlistedKeys(_ page: ImportPage) async throws -> JobRecord {
        let own = try await self.imports.importStates(
            in: self.name,
            bucket: page.bucket,
            after: self.job.position,
            limit: self.registry.settings.pageEntries
        )
        var unlisted = own.keys.filter { $0.state?.importState != .local }
        // Lists the source over the key range of `own`, and drops the keys found there from `unlisted`: the
        // `listedKeys` phase has already processed what the source lists. A key that the list lacks may still exist, so
        // the source is asked for each remaining key by name before it is deleted here (rule UP-9).
        var query = page.query
        query.after = self.job.position.flatMap { ObjectKey($0) }
        var cursor: [UInt8]?
        // A key in the state `.untouched` has only had its name recorded here, and has never been imported. If no key
        // has failed in this run, the previous phase, which imports the keys that the source lists, cannot have seen
        // that key. The key is therefore processed now, even if the source's list that is read below contains it.
        let hasFailures = self.job.progress.failed.keys > 0
        let overlooked = unlisted.filter { !hasFailures && $0.state?.importState == .untouched }
        unlisted.removeAll { !hasFailures && $0.state?.importState == .untouched }
        for _ in 0..<Self.searchedPagesMax {
            guard let last = unlisted.last?.key else { break }
            let listed = try await page.source.list(query, from: cursor)
            let keys = Set(listed.keys.map(\.key))
            unlisted.removeAll { keys.contains($0.key) }
            cursor = listed.next
            if cursor == nil || keys.contains(where: { $0 >= last }) { break }
        }
        try await page.process((overlooked + unlisted).map { RemoteKey($0.key) })

        var job = self.tally.job
        job.position = own.next
        return own.next == nil ? self.afterVisits(job) : job
    }

    /// Imports the keys that the source's list of objects has, and that are still missing or different here.
    ///
    /// This second list is needed because a list of versions can omit whole folders
    /// (findings/seaweedfs-version-pages.sh).
    private func visitOmittedKeys(_ page: ImportPage) async throws -> JobRecord {
        var query = page.query
        query.includesVersions = false
        let listed = try await page.source.list(query, from: self.run.cursor)
        let reported = Set(self.job.progress.report.map(\.key))
        let entries = listed.keys.filter { $0.problem == nil && !reported.contains($0.key) }
        let omitted = await self.metadata.inBatches(entries) { entry in
            await outcome { () throws(ClusterError) in
                let record = try await self.metadata.record(
                    ObjectLocation(name: ObjectName(self.name, entry.key), bucket: page.bucket)
                )
                let wanted = entry.versions.last
                let isHere = record.current.map {
                    $0.size == wanted?.size && $0.keptTime.map { $0.seconds == wanted?.modified.seconds } != false
                }
                return isHere != true && record.effectiveImportState != .local
            }
        }
        guard omitted.count == entries.count else { throw ClusterError(.cancelled) }
        try await page.process(
            omitted.compactMap { entry, isOmitted in
                try isOmitted.get() ? RemoteKey(entry.key) : nil
            }
        )
        var job = self.tally.job
        job.run?.cursor = listed.next
        return listed.next == nil ? self.afterVisits(job) : job
    }

    /// Counts each key that has old versions at the source as failed, since the import does not take those.
    private func visitOldVersions(_ page: ImportPage) async throws -> JobRecord {
        guard !page.accepted.coverUnknownVersions else {
            var job = self.afterVisits(self.tally.job)
            job.run?.seeksOldVersions = false
            return job
        }
        var query = page.query
        query.includesVersions = true
        let listed = try await page.source.list(query, from: self.run.cursor)
        for entry in listed.keys where entry.hasOldVersions {
            var result = KeyResult()
            result.note(.hasOldVersions)
            self.tally.record(result, of: RemoteKey(entry.key))
        }
        var job = self.tally.job
        job.run?.cursor = listed.next
        return listed.next == nil ? self.afterVisits(job) : job
    }

    /// Returns the job moved to its next phase: `omittedKeys`, `oldVersions` or `lostContent`.
    ///
    /// It is called after the run has processed all keys that the source lists, and all keys that this cluster knows.
    private func afterVisits(_ job: JobRecord) -> JobRecord {
        var job = job
        // If keys have failed and the run does not accept losses, the `omittedKeys` phase is skipped. Another run has
        // to follow anyway, and that phase would count the failed keys a second time.
        let mayEnd = job.progress.failed.keys == 0 || self.run.acceptsLoss
        let readsObjects = job.definition.includesVersions && mayEnd && self.run.phase != .omittedKeys
        let readsVersions = self.run.seeksOldVersions && self.run.phase != .oldVersions
        job.run?.phase = readsObjects ? .omittedKeys : readsVersions ? .oldVersions : .lostContent
        job.position = nil
        return job
    }

    /// Searches one page of the bucket's keys for imported versions whose content this cluster has lost, and fetches
    /// that content from the source again.
    ///
    /// The search is skipped if the cluster is known to have lost no content, or while a disk is being scanned.
    private func visitLostContent(_ page: ImportPage) async throws -> JobRecord {
        guard let redundancy = await self.registry.operations.redundancy.check() else { throw ClusterError(.notReady) }
        // While a disk is being scanned the search is skipped, because it would report chunks as lost that the scan has
        // yet to find.
        guard !redundancy.isScanning else {
            return self.afterSearch(self.tally.job, isComplete: false, accepted: page.accepted)
        }
        if redundancy.knowsAllLosses, redundancy.deficit.lostChunks == 0, !self.imports.settings.refetchesAllContent {
            return self.afterSearch(self.tally.job, isComplete: true, accepted: page.accepted)
        }
        let own = try await self.imports.importStates(
            in: self.name,
            bucket: page.bucket,
            after: self.job.position,
            limit: self.registry.settings.pageEntries
        )
        let nodes = redundancy.up.sorted()
        func search(_ keys: [ObjectKey]) async throws {
            try await page.process(keys.map { RemoteKey($0) }) {
                ContentRefetcher(of: $0.key, on: nodes, page: page)
            }
        }
        try await search(own.keys.map(\.key))
        // After the last page, and if no key has failed, also search the keys that now refer to lost content. A client
        // may have renamed or copied such an object to a key that the search had already passed.
        if own.next == nil, self.tally.job.progress.failed.keys == 0 {
            try await search(self.owners(of: redundancy.deficit.lostManifests))
        }
        var job = self.tally.job
        if self.job.position == nil { job.run?.losses = redundancy.losses }
        job.position = own.next
        guard own.next == nil else { return job }
        let last = await self.registry.operations.redundancy.check()
        return self.afterSearch(job, isComplete: last?.losses == job.run?.losses, accepted: page.accepted)
    }

    /// The keys of the bucket that have references to these manifests, in order.
    private func owners(of manifests: Set<ManifestID>) async throws(ClusterError) -> [ObjectKey] {
        let bodies = await self.metadata.inBatches(manifests.sorted()) { manifest in
            await outcome { () throws(ClusterError) in
                try await self.metadata.read(.manifest(manifest)).body
            }
        }
        guard bodies.count == manifests.count else { throw ClusterError(.cancelled) }
        var keys: Set<ObjectKey> = []
        for (_, body) in bodies {
            let record = try body.get().flatMap { try? ManifestRecord(decoding: $0) }
            for case .version(.object(self.job.targetBucket, let key), _) in record?.references.map(\.owner) ?? [] {
                keys.insert(key)
            }
        }
        return keys.sorted()
    }

    /// Ends the run after the search for lost content or, in a `finish` run, moves the job on to closing the import.
    ///
    /// `isComplete` is false if the search may have missed a loss: either the cluster may have lost content at keys
    /// that were already searched, or the search was skipped because a disk is being scanned.
    private func afterSearch(_ job: JobRecord, isComplete: Bool, accepted: AcceptedLosses) -> JobRecord {
        var job = job
        job.position = nil
        let isFinish = self.run.mode == .finish
        var obstacle: JobProblem?
        if isFinish, !self.run.acceptsOpaqueETags, !accepted.coverOpaqueETags(of: job) {
            obstacle = .opaqueETagsFound
        }
        if !isComplete, self.run.mode != .copy, !accepted.coverUnknownLosses { obstacle = .lossUnknown }
        if isFinish, !accepted.coverFailures(of: job) { obstacle = .keysFailed }

        if let obstacle {
            job.end(as: .failed, failure: obstacle)
        } else if isFinish {
            job.run?.phase = .closing
        } else {
            job.end(as: .done)
        }
        return job
    }
}

extension Redundancy {
    /// A hash of the responding nodes and of the disk losses and damage that they report.
    ///
    /// It changes whenever the cluster may have lost content. An import compares its values at the beginning and the
    /// end of a search for lost content; see `ImportRun.losses`.
    fileprivate var losses: UInt64 {
        Idempotency.hash { writer in
            for (node, report) in self.reports.sorted(by: { $0.key < $1.key }) {
                node.encode(into: &writer)
                writer.write(report.events.diskLoss)
                writer.write(report.events.damage)
            }
        }
    }
}

extension RemoteError {
    /// Extracts the source's error from any error of an import; nil if the source has not caused the error.
    init?(behind error: any Error) {
        guard let cause = ((error as? ClusterError)?.cause ?? error) as? RemoteError else { return nil }
        self = cause
    }
}

extension ImportRun {
    mutating func endWaiting() {
        self.waitingSince = nil
        self.sourceError = ""
    }
}

extension JobProblem {
    /// Classifies any error of an import as a problem of its job.
    init(ofImport error: any Error) {
        switch RemoteError(behind: error)?.problem ?? error {
        case let problem as JobProblem: self = problem
        case let error as ClusterError: self = JobProblem(error)
        default: self = .internalError
        }
    }
}

extension ImportRegistry: JobRunner {
    package func advance(_ job: JobRecord, share: JobShare) async throws(ClusterError) {
        try await ImportStep(of: job, imports: self, share: share).advance()
    }
}
