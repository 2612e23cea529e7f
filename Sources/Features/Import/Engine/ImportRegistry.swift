import Content
import Coordinator
import Encryption
package import Jobs
import MetadataClient
package import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel

/// Begins and ends imports from other stores, and starts their runs.
///
/// Problem: a bucket is copied from another store, in several runs that crash and overlap, while clients may already
/// use it here. Idea: the bucket names its ``Upstream``, and each key's record says in its ``ImportState`` whether a
/// client has changed it. A run is a job (``ImportStep``) that compares each key with the source (``KeyImporter``), and
/// so needs no memory of earlier runs.
///
/// Invariant: the import never replaces or revives what a client has written or deleted here.
///
/// Source: docs/protocol/imports.md.
package struct ImportRegistry: Sendable {
    package enum Refusal: Error, Hashable, Sendable {
        /// No import has begun for the bucket.
        case notBegun
        /// The import has ended, or is being ended.
        case finished
        /// Another run of this import is active.
        case running
        case tooManyJobs
    }

    package let jobs: JobRegistry
    let connector: (any RemoteConnector)?
    let settings: ImportSettings

    /// `connector` reaches the sources of imports; without a connector their jobs fail.
    package init(jobs: JobRegistry, connector: (any RemoteConnector)?, settings: ImportSettings) {
        self.jobs = jobs
        self.connector = connector
        self.settings = settings
    }

    private var metadata: MetadataClient { self.jobs.metadata }
    private var buckets: BucketRegistry { self.jobs.operations.buckets }

    /// Creates the target bucket with these settings, or applies them to an existing bucket that the caller has found
    /// empty.
    ///
    /// - Precondition: the settings name a source, and include the settings that the bucket is to keep.
    /// - Throws: `bucketAlreadyOwned` if the bucket has another owner or another import.
    package func begin(_ name: BucketName, settings: BucketSettings) async throws(ClusterError) {
        precondition(settings.upstreamState == .open, "An import begins open.")
        guard let existing = try await self.buckets.existingBucket(name) else {
            return try await self.buckets.createBucket(name, settings: settings)
        }
        let present = existing.settings
        let bucket = BucketReference(name, id: existing.id)
        let taken = ClusterError(.bucketAlreadyOwned, bucket: name)
        guard present.access.owner == settings.access.owner, present.upstream ?? settings.upstream == settings.upstream
        else { throw taken }
        if settings.versioning != present.versioning, settings.versioning != .never {
            try await self.buckets.set(.versioning(settings.versioning), of: bucket)
        }
        // The setting `.upstream`, which names the import's source, is stored last. The import counts as begun once the
        // bucket has that setting, so all other settings must be in place before it.
        for kind in BucketDocument.Kind.restored + [.upstream]
        where settings[kind] != present[kind] || kind == .upstream {
            let old = kind == .upstream ? nil : present[kind]
            try await self.buckets.set(.replacement(kind, of: old, by: settings[kind]), of: bucket)
        }
        let stored = try await self.metadata.bucketRecord(bucket).settings
        guard stored.upstream == settings.upstream, stored.access.owner == settings.access.owner else { throw taken }
    }

    /// Records keys that all later runs import, even if the source's lists omit them.
    ///
    /// - Throws: ``Refusal``; `storageFull`, or another `ClusterError`.
    package func name(_ keys: [ObjectKey], in name: BucketName) async throws {
        let bucket = try await self.metadata.writableBucket(name)
        guard let state = bucket.settings.upstreamState else { throw Refusal.notBegun }
        guard state == .open else { throw Refusal.finished }
        // Keys cannot be named during a run, because a running finish may already have passed their position.
        guard try await self.jobs.jobs().importing(bucket.id)?.state.isActive != true else { throw Refusal.running }
        try await self.change(keys, by: .name, in: name, bucket: bucket)
    }

    /// Starts a run.
    ///
    /// The run first counts the source's keys, unless `total` gives their number.
    ///
    /// - Throws: ``Refusal``, or a `ClusterError`.
    package func start(_ run: ImportRun, into name: BucketName, total: KeyCount? = nil) async throws -> JobRecord {
        let bucket = try await self.metadata.writableBucket(name)
        guard let upstream = bucket.settings.upstream, let keys = KeyPrefix("", in: name) else {
            throw Refusal.notBegun
        }
        let ends = run.mode == .finish || run.mode == .abandon
        guard upstream.state == .open || ends && upstream.state != .finished else { throw Refusal.finished }
        var run = run
        if self.metadata.clusterFormat >= .fourth { run.failuresHash = 0 }
        if run.mode == .abandon || upstream.state != .open { run.phase = .closing }
        if run.mode == .copy {
            let known = try await self.importStates(in: name, bucket: bucket, after: nil, limit: 1)
            run.isFirst = known.keys.isEmpty && known.next == nil
        }
        var definition = JobDefinition(.import, keys)
        definition.includesVersions = upstream.includesVersions
        var job = JobRecord(
            id: JobID(value: self.metadata.environment.random.next()),
            definition: definition,
            sender: .administrator,
            buckets: (bucket.id, bucket.id),
            created: self.metadata.ballots.now(),
            runner: self.metadata.caller.own
        )
        job.run = run
        job.progress.total = total ?? KeyCount()
        if total != nil || run.phase == .closing { job.state = .running }
        return try await self.jobs.create(job).mapError {
            $0 == .conflict ? Refusal.running : .tooManyJobs
        }.get()
    }

    /// Lists one page of the keys that have an import state, in key order.
    ///
    /// The import state is the part of a key's record that says whether only the import has changed the key, or a
    /// client has changed or deleted it.
    func importStates(
        in name: BucketName,
        bucket: BucketRecord,
        after position: [UInt8]?,
        limit: Int
    ) async throws(ClusterError) -> (keys: [(key: ObjectKey, state: ListedImportState?)], next: [UInt8]?) {
        let listing = self.jobs.operations.lister.listing(of: bucket, name: name) {
            ListedImportState(of: $0)?.encoded
        }
        do throws(ClusterError) {
            let page = try await listing.entries(.importStates(bucket.id), after: position, limit: limit)
            var keys: [(key: ObjectKey, state: ListedImportState?)] = []
            for case .row(.object(_, let key), let body) in page.entries {
                keys.append((key, try? ListedImportState(decoding: body)))
            }
            return (keys, page.next)
        } catch {
            // A key whose record is damaged is returned without a state; the job reports that key, and continues after
            // it.
            guard let record = error.undecodable, record.endsListing, case .object(_, let key) = record.key else {
                throw error
            }
            return ([(key, nil)], key.bytes)
        }
    }

    /// Executes one step of closing an import; every step can safely be repeated (rule UP-7).
    ///
    /// - Returns: the position of the next step; nil once the import is finished.
    /// - Throws: `snapshotUnavailable` while the import waits for all nodes.
    func close(
        _ upstream: Upstream,
        of target: BucketReference,
        after position: [UInt8]?
    ) async throws(ClusterError) -> [UInt8]? {
        let name = target.name
        // Moves the import from one state to the next. It is called even if the state has already changed, because
        // storing the setting also fences the nodes (makes them refuse writes based on the older bucket record). A node
        // that ran this job earlier may have stopped between the change and the fence.
        func advance(from old: Upstream.State, to new: Upstream.State) async throws(ClusterError) {
            var before = upstream
            var after = upstream
            before.state = old
            after.state = new
            try await self.buckets.set(.replacement(.upstream, of: before.encoded, by: after.encoded), of: target)
        }
        if position == nil {
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.deletionsForgottenEarly) {
                _ = try await self.forgetDeletions(in: name, bucket: self.metadata.writableBucket(name), after: nil)
                await self.metadata.environment.failpoint(.job)
            }
            #endif
            try await advance(from: .open, to: .closed)
            try await self.seal(target)
            try await advance(from: .closed, to: .clearing)
        }
        let bucket = try await self.metadata.writableBucket(target)
        guard !bucket.settings.isImporting else { throw ClusterError(.bucketNotFound) }
        let next = try await self.forgetDeletions(in: name, bucket: bucket, after: position)
        if next == nil { try await advance(from: .clearing, to: .finished) }
        return next
    }

    /// Waits until every node refuses writes that are based on a bucket record from before the import was closed.
    ///
    /// The next step removes the records that remember clients' deletions. Without this wait, a delayed write of the
    /// import could then bring a deleted key back.
    private func seal(_ target: BucketReference) async throws(ClusterError) {
        let closed = try await self.metadata.writableBucket(target)
        let barrier = try SnapshotBarrier(of: closed, name: target.name, registry: self.buckets)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.finishWithoutAllNodes) {
            try? await barrier.sealEarlierGenerations()
            return
        }
        #endif
        try await barrier.sealEarlierGenerations()
    }

    /// Removes the records that only remember a client's deletion, for one page of keys, and returns the position of
    /// the next page.
    private func forgetDeletions(
        in name: BucketName,
        bucket: BucketRecord,
        after position: [UInt8]?
    ) async throws(ClusterError) -> [UInt8]? {
        let page = try await self.importStates(
            in: name,
            bucket: bucket,
            after: position,
            limit: self.jobs.settings.pageEntries
        )
        try await self.change(
            page.keys.filter { $0.state?.isEmpty == true }.map(\.key),
            by: .forget,
            in: name,
            bucket: bucket
        )
        return page.next
    }

    private func change(
        _ keys: [ObjectKey],
        by change: ImportStateChange,
        in name: BucketName,
        bucket: BucketRecord
    ) async throws(ClusterError) {
        let outcomes = await self.metadata.inBatches(keys) { key in
            await outcome { () throws(ClusterError) in
                let target = ObjectLocation(name: ObjectName(name, key), bucket: bucket)
                try await self.metadata.changeImportState(of: target, by: change)
            }
        }
        guard outcomes.count == keys.count else { throw ClusterError(.cancelled) }
        for (_, outcome) in outcomes { try outcome.get() }
    }
}

extension MetadataClient {
    /// Connects to the source of an import, with the access key that its remote has now.
    ///
    /// - Throws: `RemoteError`, or a `ClusterError`.
    func source(
        of upstream: Upstream,
        for target: ImportTarget,
        through connector: (any RemoteConnector)?
    ) async throws -> any RemoteStore {
        guard let connector else { throw RemoteError(.sourceDenied, "this node has no remotes") }
        return try connector.store(upstream.bucket, at: try await self.remote(upstream.remote), for: target)
    }

    func changeImportState(of target: ObjectLocation, by change: ImportStateChange) async throws(ClusterError) {
        if change == .name {
            guard try await self.record(target).importState == nil else { return }
            try self.checkRoom(in: target.key.partition)
        }
        try await self.change(target, WriteTerms(ignoresFreeze: true, keepsImportState: true)) { bucket in
            if change == .name { try bucket.checkAcceptsImports() }
            return change
        }
    }
}
