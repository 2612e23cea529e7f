import ChunkClient
import MetadataClient
package import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// What the tasks of one page of a job share: the sender's rights, limits, and whether to stop.
package final class JobControl: WritingJob {
    /// Why the work on a page ends early.
    enum Stop: Hashable, Sendable {
        case cancelled
        case failed(JobProblem)
        /// Nothing is recorded: the page is done again, by another node or under new settings.
        case abandoned
    }

    private struct State {
        var rights: any JobRights
        var stop: Stop?
        var hasRenewedTimes = false
        /// The copies in progress that move content.
        var transfers: [CopyProgress] = []
        /// The keys at which a write has had an unknown outcome.
        var unknown: Set<ObjectKey> = []
        var begunReads = 0
        /// The last read of the job's record that has ended; they are numbered from 1.
        var lastRead: (number: Int, result: Result<Void, ClusterError>)?
    }

    /// Limits the copies that move content at the same time.
    let transferSlots: AsyncSemaphore
    /// Limits the keys with a long ``KeyHistory`` that are in memory at the same time.
    let historySlots: AsyncSemaphore
    /// Serializes the evaluations of policies, together with the pauses after them.
    private let policyTurn = AsyncMutex()
    private let reads = SingleFlight<JobID>()
    private let job: JobRecord
    private let share: JobShare
    private let metadata: MetadataClient
    private let state: Mutex<State>

    init(of job: JobRecord, rights: any JobRights, share: JobShare, metadata: MetadataClient) {
        self.transferSlots = AsyncSemaphore(permits: share.longKeys)
        self.historySlots = AsyncSemaphore(permits: share.longKeys)
        self.job = job
        self.share = share
        self.metadata = metadata
        self.state = Mutex(State(rights: rights))
    }

    var rights: any JobRights {
        get { self.state.withLock { $0.rights } }
        set { self.state.withLock { $0.rights = newValue } }
    }

    /// See ``JobRecord/hasRenewedTimes``.
    var hasRenewedTimes: Bool {
        get { self.state.withLock { $0.hasRenewedTimes } }
        set { self.state.withLock { $0.hasRenewedTimes = newValue } }
    }

    /// Checks a right of the sender for a key in a batch.
    ///
    /// A sender can choose a policy that is slow to evaluate. That delays only its own job.
    ///
    /// - Throws: ``JobProblem/accessDenied``; `cancelled` if the work is to stop.
    func require(_ isAllowed: (any JobRights) -> Bool) async throws {
        guard self.rights.hasPolicy else {
            guard isAllowed(self.rights) else { throw JobProblem.accessDenied }
            return
        }
        try await self.metadata.outsideBatch {
            try await self.policyTurn.run {
                try self.check()
                let rights = self.rights
                let answer = isAllowed(rights)
                let pause = rights.takePause() * self.share.ownJobs
                if pause > .zero { await self.metadata.environment.time.sleep(for: pause) }
                guard answer else { throw JobProblem.accessDenied }
            }
        }
    }

    var rollback: JobID? { self.job.definition.operation == .rollback ? self.job.id : nil }

    /// Waits for a read of the job's record that begins after the call; a batch shares its reads.
    func confirm() async throws(ClusterError) {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.runnerNotConfirmed) { return }
        #endif
        let earlier = self.state.withLock { $0.begunReads }
        // Only the first round can join a read that has begun too early.
        while true {
            await self.reads.run(self.job.id) {
                let number = self.state.withLock { state in
                    state.begunReads += 1
                    return state.begunReads
                }
                let result = await outcome { () throws(ClusterError) in try await self.checkRecord() }
                self.state.withLock { $0.lastRead = (number, result) }
            }
            if let last = self.state.withLock({ $0.lastRead }), last.number > earlier {
                return try last.result.get()
            }
        }
    }

    private func checkRecord() async throws(ClusterError) {
        let stored = try await self.metadata.jobs().first { $0.id == self.job.id }
        if let stored, stored.state.isActive, stored.runner == self.job.runner, stored.position == self.job.position {
            guard stored.isCancelling else { return }
            self.stop(.cancelled)
        } else {
            self.stop(.abandoned)
        }
        throw ClusterError(.cancelled)
    }

    /// The keys at which a write may still take effect, in order.
    var undecidedKeys: [ObjectKey] { self.state.withLock { $0.unknown.sorted() } }

    func recordUnknownOutcome(at key: ObjectKey) {
        self.state.withLock { _ = $0.unknown.insert(key) }
    }

    /// The first reason to stop; nil while the work goes on.
    var reasonToStop: Stop? { self.state.withLock { $0.stop } }

    func stop(_ reason: Stop) {
        let transfers = self.state.withLock { state in
            state.stop = state.stop ?? reason
            return state.transfers
        }
        for transfer in transfers { transfer.stop() }
    }

    /// - Throws: `cancelled` if the work is to stop.
    package func check() throws(ClusterError) {
        if self.reasonToStop != nil { throw ClusterError(.cancelled) }
    }

    /// Stops a copy together with the job, until ``forget(_:)``.
    func watch(_ transfer: CopyProgress) {
        self.state.withLock { $0.transfers.append(transfer) }
        if self.reasonToStop != nil { transfer.stop() }
    }

    func forget(_ transfer: CopyProgress) {
        self.state.withLock { $0.transfers.removeAll { $0 === transfer } }
    }
}
