import Content
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// Runs the jobs of this node in parallel, and takes over the jobs of other nodes that make no progress.
///
/// Problem: a copy, move or deletion of millions of keys outlasts its client, and may outlast any node. Idea: the job's
/// record has a position, which the runner stores after each page. Another node takes over when the record stops
/// changing. The work on each key (``JobKind``) consists of conditional writes that can be repeated, so safety never
/// depends on there being one runner.
///
/// Each job has a task of its own and a ``JobShare``, so no job waits for the page of another job.
///
/// Invariant: once a job has counted its keys and runs, its position only moves forward, and only past keys that have
/// been processed.
///
/// Source: docs/protocol/jobs.md.
struct JobWorker: Worker {
    /// Holds the result of a ``JobStep``, which is nil while the step runs.
    private final class Ending: Sendable {
        let result = Mutex<Result<Void, ClusterError>?>(nil)
    }

    let name = "run-jobs"
    let registry: JobRegistry
    let runner: @Sendable (JobDefinition.Operation) -> any JobRunner
    /// For each active job of another node: the revision of its record, and since when this node has seen that
    /// revision.
    private var seen: [JobID: (revision: UInt64, since: MonotonicInstant)] = [:]
    /// The steps in progress: one for each job that this node runs, and so at most about ``Limit/activeJobs``.
    private var running: [(job: JobID, task: Task<Void, Never>?, ending: Ending)] = []
    /// The last failure of a job's step; it is reported until that job has a successful step or leaves this node.
    private var stuck: (job: JobID, failure: WorkFailure)?

    init(registry: JobRegistry, runner: @escaping @Sendable (JobDefinition.Operation) -> any JobRunner) {
        self.registry = registry
        self.runner = runner
    }

    private var metadata: MetadataClient { self.registry.metadata }

    /// Starts the steps of this node's jobs, waits for one interval or a wake-up, and collects the steps that have
    /// ended.
    ///
    /// The function waits here instead of returning a delay to its caller, so that it notices when the worker is
    /// cancelled and can then cancel the tasks of the jobs.
    mutating func step() async -> NextStep {
        var failure: WorkFailure?
        do throws(ClusterError) { try await self.startSteps() } catch {
            failure = WorkFailure(at: "the list of jobs", reason: "\(error)")
        }
        await self.registry.pause()
        if Task.isCancelled {
            for step in self.running { step.task?.cancel() }
        }
        self.collectSteps()
        return NextStep(after: .zero, failure: failure ?? self.stuck?.failure)
    }

    /// Starts a step for each of this node's jobs that has no step running, and takes over at most one stalled job of
    /// another node.
    ///
    /// A step is removed from `running` only between calls of this function, so a new step never starts from a job
    /// record that was read before the previous step ended.
    private mutating func startSteps() async throws(ClusterError) {
        let active = try await self.registry.jobs().filter(\.state.isActive)
        var own = active.filter { $0.runner == self.metadata.caller.own }
        // Leave out of a takeover the jobs for which this node is still running a step. Such a step may date from
        // before another node took the job over, and would go on with a list of keys that is long out of date.
        let foreign = active.filter { job in !self.running.contains { $0.job == job.id } }
        if let stalled = self.stalled(among: foreign),
            let job = try await self.registry.change(
                .claim(stalled.id, revision: stalled.revision, by: self.metadata.caller.own)
            )
        {
            own.append(job)
            // The worker runs again at once, because further jobs may be waiting for a takeover.
            self.registry.wake()
        }
        if !own.contains(where: { $0.id == self.stuck?.job }) { self.stuck = nil }
        for job in own where !self.running.contains(where: { $0.job == job.id }) {
            self.start(job, share: JobShare(of: job.sender.party, among: own.map(\.sender.party)))
        }
    }

    private mutating func start(_ job: JobRecord, share: JobShare) {
        let registry = self.registry
        let runner = self.runner(job.definition.operation)
        let environment = self.metadata.environment
        let ending = Ending()
        let task = environment.background.run {
            let result = await outcome { () throws(ClusterError) in
                try await runner.advance(job, share: share)
            }
            if case .failure = result {
                await environment.time.sleep(for: registry.settings.interval)
            }
            ending.result.withLock { $0 = result }
            registry.wake()
        }
        self.running.append((job.id, task, ending))
    }

    /// Removes the steps that have ended, and records their failures.
    private mutating func collectSteps() {
        for step in self.running {
            switch step.ending.result.withLock({ $0 }) {
            case nil: continue
            case .success?: if step.job == self.stuck?.job { self.stuck = nil }
            case .failure(let error)?:
                self.stuck = (step.job, WorkFailure(at: "job \(step.job)", reason: "\(error)"))
            }
            self.running.removeAll { $0.job == step.job }
        }
    }

    /// The first job of another node whose record has not changed for the takeover delay.
    private mutating func stalled(among active: [JobRecord]) -> JobRecord? {
        let now = self.metadata.environment.time.now
        let others = active.filter { $0.runner != self.metadata.caller.own }
        let before = self.seen
        self.seen = [:]
        for job in others {
            self.seen[job.id] = before[job.id]?.revision == job.revision ? before[job.id] : (job.revision, now)
        }
        return others.first {
            now.elapsed(since: self.seen[$0.id]?.since ?? now) >= self.registry.settings.takeoverDelay
        }
    }
}
