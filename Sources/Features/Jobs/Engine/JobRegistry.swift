import Content
package import Coordinator
package import Logging
package import MetadataClient
package import ObjectStore
import PeerProtocol
import Register
package import Runtime
package import StoreModel
import Synchronization

/// Creates, lists and cancels the jobs of the cluster, which are stored in one register.
///
/// ``JobWorker`` runs the jobs.
///
/// Source: docs/protocol/jobs.md.
package final class JobRegistry: Sendable {
    private struct Alarm {
        /// Wakes the worker if it is pausing.
        var sleeper: AsyncStream<Void>.Continuation?
        /// Whether ``wake()`` was called since the last pause.
        var isSet = false
    }

    package let metadata: MetadataClient
    package let operations: ClientOperations
    package let activity: ClientActivity
    package let settings: JobSettings
    package let logger: Logger
    private let alarm = Mutex(Alarm())
    /// Spaces the fences of each sender: they delay the writers of a bucket that it may have no right to.
    private let fences = KeyedMutex<JobSender.Party>()
    private static let fenceSpacing = Duration.milliseconds(10)

    package init(store: Coordinator, settings: JobSettings, logger: Logger) {
        self.logger = logger
        self.metadata = store.metadata
        self.operations = store.operations
        self.activity = ClientActivity(metadata: store.metadata, local: store.inFlightOperations)
        self.settings = settings
    }

    /// The worker that runs jobs on this node; `runner` returns the runner of an operation.
    package func worker(runner: @escaping @Sendable (JobDefinition.Operation) -> any JobRunner) -> any Worker {
        JobWorker(registry: self, runner: runner)
    }

    /// Creates a job, which runs until it ends, even if this node crashes.
    ///
    /// A job does not touch objects that were written after its start. If `earlier` has written to the same bucket, the
    /// new job takes over its start, and so also skips all objects written since that job began.
    ///
    /// - Throws: `sourceBucketNotFound`, `bucketNotFound`, `rollbackInProgress`; after `outcomeUnknown` the job may be
    ///   running.
    package func start(
        _ definition: JobDefinition,
        in bucket: some BucketSelector,
        for sender: JobSender,
        following earlier: JobRecord? = nil
    ) async throws(ClusterError) -> Result<JobRecord, JobRefusal> {
        precondition(bucket.reference.name == definition.source.bucket, "It is the job's source.")
        // A new cluster learns its format shortly after it has formed; during an upgrade jobs go by the clocks.
        let hasGenerations = (try? await self.operations.buckets.checkFormat(.fourth)) != nil
        guard self.metadata.clusterFormat >= .second else { return .failure(.olderRelease) }
        guard !definition.overlaps else { return .failure(.overlap) }
        let source: BucketRecord
        do throws(ClusterError) {
            source = try await self.metadata.bucketRecord(bucket)
        } catch { throw error.ofSource }
        var target = source
        if let name = definition.target?.bucket, name != definition.source.bucket {
            target = try await self.metadata.bucketRecord(name)
        }

        try source.checkHasAllKeys()
        try target.checkHasAllKeys()
        if let freeze = definition.conflictingFreeze(source: source, target: target) { throw ClusterError(freeze) }
        if !definition.isDryRun {
            if let name = definition.target?.bucket { try target.checkTakesClients(as: name) }
            if definition.operation != .copy {
                try source.checkTakesClients(as: definition.source.bucket)
            }
        }
        var definition = definition
        if source.settings.versioning == .never { definition.includesVersions = false }
        if definition.includesVersions, definition.target != nil, !target.keepsVersions {
            return .failure(.targetNotVersioned)
        }
        try await bucket.reference.confirmPermissions()
        if !hasGenerations { definition.sparesTables = false }
        let earlier = earlier?.targetBucket == target.id ? earlier : nil
        var job = self.record(definition, for: sender, buckets: (source.id, target.id), started: earlier?.created)
        job.generation = earlier?.generation
        if hasGenerations, job.generation == nil, !definition.isDryRun {
            job.generation = try await self.beginGeneration(for: job)
        }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.jobComparesClocks) { job.generation = nil }
        #endif
        return try await self.create(job)
    }

    /// Starts a generation of the bucket that a job writes, in which all writes are that begin after the call.
    private func beginGeneration(for job: JobRecord) async throws(ClusterError) -> UInt64 {
        await self.fences.run(for: job.sender.party) {
            await self.metadata.environment.time.sleep(for: Self.fenceSpacing)
        }
        for _ in 0..<BucketRegistry.attemptsMax {
            let generation = try await self.operations.buckets.advance(
                job.target.name,
                id: job.targetBucket,
                by: .beginJob
            )
            if let generation { return generation }
            _ = try await self.metadata.writableBucket(job.target)
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }

    /// Stores the record of a job whose definition has been validated, with this node as its runner.
    package func create(
        _ definition: JobDefinition,
        as id: JobID? = nil,
        for sender: JobSender,
        buckets: (source: BucketID, target: BucketID)
    ) async throws(ClusterError) -> Result<JobRecord, JobRefusal> {
        try await self.create(self.record(definition, as: id, for: sender, buckets: buckets))
    }

    private func record(
        _ definition: JobDefinition,
        as id: JobID? = nil,
        for sender: JobSender,
        buckets: (source: BucketID, target: BucketID),
        started: HybridTime? = nil
    ) -> JobRecord {
        let now = self.metadata.ballots.now()
        var job = JobRecord(
            id: id ?? JobID(value: self.metadata.environment.random.next()),
            definition: definition,
            sender: sender,
            buckets: buckets,
            created: min(now, started ?? now),
            runner: self.metadata.caller.own
        )
        job.updated = now
        return job
    }

    /// Stores the record of a new job, unless too many jobs are active.
    package func create(_ job: JobRecord) async throws(ClusterError) -> Result<JobRecord, JobRefusal> {
        defer { self.wake() }
        switch try await self.metadata.writer.change(.jobs, JobsChange.create(job)).outcome {
        case .stored(let job): return .success(job)
        case .userLimit: return .failure(.userLimit)
        case .clusterLimit: return .failure(.clusterLimit)
        case .conflict: return .failure(.conflict)
        case .refused: throw ClusterError(.busy, "the id of the job is taken")
        }
    }

    /// Returns the active jobs and the most recently ended jobs, oldest first.
    package func jobs() async throws(ClusterError) -> [JobRecord] {
        try await self.metadata.jobs()
    }

    /// Asks an active job to stop; the work that it has done is not undone.
    ///
    /// - Returns: nil if the job is unknown.
    package func cancel(_ id: JobID) async throws(ClusterError) -> JobRecord? {
        // A change would write the register. Only a stored job shows this node that all members can read it.
        if self.metadata.clusterFormat < .second, try await !self.jobs().contains(where: { $0.id == id }) { return nil }
        return try await self.change(.cancel(id))
    }

    /// Stores the progress of a job that this node runs.
    ///
    /// - Returns: the job as it is stored; nil if another node has taken the job over.
    @discardableResult
    package func update(_ job: JobRecord) async throws(ClusterError) -> JobRecord? {
        var job = job
        job.updated = max(job.updated, self.metadata.ballots.now())
        return try await self.change(.update(job))
    }

    /// Applies a change to the register of jobs.
    ///
    /// - Returns: the job after the change; nil if the change was refused.
    func change(_ change: JobsChange) async throws(ClusterError) -> JobRecord? {
        let outcome = try await self.metadata.writer.change(.jobs, change).outcome
        return if case .stored(let job) = outcome { job } else { nil }
    }

    /// Waits for one ``JobSettings/interval``, or until ``wake()``.
    func pause() async {
        let (events, sleeper) = AsyncStream.makeStream(of: Void.self)
        let isSet = self.alarm.withLock { alarm in
            defer { alarm = Alarm(sleeper: sleeper) }
            return alarm.isSet
        }
        if isSet { return }
        let environment = self.metadata.environment
        let timer = environment.background.run {
            await environment.time.sleep(for: self.settings.interval)
            sleeper.finish()
        }
        for await _ in events {}
        timer?.cancel()
        self.alarm.withLock { $0.isSet = false }
    }

    /// Makes the worker read the jobs again at once, because a job is new or has finished a step.
    func wake() {
        let sleeper = self.alarm.withLock { alarm in
            alarm.isSet = true
            return alarm.sleeper
        }
        sleeper?.finish()
    }
}

/// Why a job was not created.
package enum JobRefusal: Error, Hashable, Sendable {
    /// The source and the target overlap, so that some key would be in both.
    case overlap
    /// Old versions are to be copied, and the target's bucket does not keep versions.
    case targetNotVersioned
    /// The user already has ``Limit/userJobs`` active jobs.
    case userLimit
    /// The cluster has too many active jobs.
    case clusterLimit
    /// Another rollback is writing to the bucket.
    case conflict
    /// A member of the cluster still runs release 0.2.0, which has no jobs.
    case olderRelease
}

extension JobDefinition {
    /// The write freeze of a running rollback that covers keys of this job; nil if there is none.
    func conflictingFreeze(source: BucketRecord, target: BucketRecord) -> WriteFreeze? {
        [source.freeze, target.freeze].compactMap(\.self).first { $0.conflicts(with: self) }
    }
}
