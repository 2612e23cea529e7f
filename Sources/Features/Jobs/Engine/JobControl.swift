import ChunkClient
import MetadataClient
package import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// The state that all tasks of one page of a job share: the sender's permissions, the limits, and whether to stop.
package final class JobControl: WritingJob {
    /// Why the work on a page ends early.
    enum Stop: Hashable, Sendable {
        case cancelled
        case failed(JobProblem)
        /// The page is given up without a checkpoint, and is processed again by another node or under new settings.
        case abandoned
    }

    private struct State {
        var permissions: any JobPermissions
        var stop: Stop?
        var hasRenewedTimes = false
        /// The running copies that transfer content, and do not just add a reference.
        var transfers: [CopyProgress] = []
        /// The keys at which a write has ended without a known outcome.
        var unknown: Set<ObjectKey> = []
        var begunReads = 0
        /// The last completed read of the job's record; reads are numbered from 1.
        var lastRead: (number: Int, result: Result<Void, ClusterError>)?
    }

    /// Limits how many copies transfer content at the same time.
    let transferSlots: AsyncSemaphore
    /// Limits how many keys with many versions are held in memory at the same time.
    let historySlots: AsyncSemaphore
    /// A lock that lets only one of the job's tasks at a time evaluate an access policy.
    ///
    /// Evaluating policies costs processor time, which the job limits by pausing afterwards. The lock is held during
    /// that pause, so that the pause slows down all tasks of the job.
    private let policyTurn = AsyncMutex()
    private let reads = SingleFlight<JobID>()
    private let job: JobRecord
    private let share: JobShare
    private let metadata: MetadataClient
    private let state: Mutex<State>

    init(of job: JobRecord, permissions: any JobPermissions, share: JobShare, metadata: MetadataClient) {
        self.transferSlots = AsyncSemaphore(permits: share.longKeys)
        self.historySlots = AsyncSemaphore(permits: share.longKeys)
        self.job = job
        self.share = share
        self.metadata = metadata
        self.state = Mutex(State(permissions: permissions))
    }

    var permissions: any JobPermissions {
        get { self.state.withLock { $0.permissions } }
        set { self.state.withLock { $0.permissions = newValue } }
    }

    /// Whether some copy of this page could not keep the `Last-Modified` of its source.
    var hasRenewedTimes: Bool {
        get { self.state.withLock { $0.hasRenewedTimes } }
        set { self.state.withLock { $0.hasRenewedTimes = newValue } }
    }

    /// Throws unless `isAllowed` returns true for the current permissions of the user who started the job.
    ///
    /// That user can choose a policy that is slow to evaluate, which must not delay other users. So a job evaluates one
    /// policy check at a time, and then sleeps to make up for the processor time used. Meanwhile the task gives up its
    /// slot in `MetadataClient.inBatches`, because other jobs, deletions and repair share those slots.
    ///
    /// - Throws: ``JobProblem/accessDenied``; `cancelled` if a policy applies and the job has to stop.
    func require(_ isAllowed: (any JobPermissions) -> Bool) async throws {
        guard self.permissions.hasPolicy else {
            guard isAllowed(self.permissions) else { throw JobProblem.accessDenied }
            return
        }
        try await self.metadata.outsideBatch {
            try await self.policyTurn.run {
                try self.check()
                let permissions = self.permissions
                let answer = isAllowed(permissions)
                let pause = permissions.takePause() * self.share.ownJobs
                if pause > .zero { await self.metadata.environment.time.sleep(for: pause) }
                guard answer else { throw JobProblem.accessDenied }
            }
        }
    }

    var rollback: JobID? { self.job.definition.operation == .rollback ? self.job.id : nil }

    /// Confirms that this node still runs the job, by a read of the job's record that begins after this call.
    ///
    /// The keys of a batch share one read.
    func confirm() async throws(ClusterError) {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.runnerNotConfirmed) { return }
        #endif
        let earlier = self.state.withLock { $0.begunReads }
        // Concurrent callers share one read of the job's record. If this call joins a read that began before the call,
        // the result may be stale, so the loop reads again. The second read always begins after the call, so the loop
        // runs at most twice.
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

    /// The keys at which a write with an unknown outcome may still take effect, in order.
    var undecidedKeys: [ObjectKey] { self.state.withLock { $0.unknown.sorted() } }

    func recordUnknownOutcome(at key: ObjectKey) {
        self.state.withLock { _ = $0.unknown.insert(key) }
    }

    /// The first reason for which the page has to stop; nil while the work goes on.
    var reasonToStop: Stop? { self.state.withLock { $0.stop } }

    func stop(_ reason: Stop) {
        let transfers = self.state.withLock { state in
            state.stop = state.stop ?? reason
            return state.transfers
        }
        for transfer in transfers { transfer.stop() }
    }

    /// Throws `cancelled` if the work on the page has to stop.
    package func check() throws(ClusterError) {
        if self.reasonToStop != nil { throw ClusterError(.cancelled) }
    }

    /// Registers a copy, so that it is cancelled when the job stops; ``forget(_:)`` ends the registration.
    func watch(_ transfer: CopyProgress) {
        self.state.withLock { $0.transfers.append(transfer) }
        if self.reasonToStop != nil { transfer.stop() }
    }

    func forget(_ transfer: CopyProgress) {
        self.state.withLock { $0.transfers.removeAll { $0 === transfer } }
    }
}
