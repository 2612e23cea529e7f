import ChunkClient
import MetadataClient
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// What the tasks of one page of a job share: the sender's rights, limits, and whether to stop.
final class JobControl: Sendable {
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
    }

    /// Limits the copies that move content at the same time.
    let transferSlots: AsyncSemaphore
    /// Limits the keys with a long ``KeyHistory`` that are in memory at the same time.
    let historySlots: AsyncSemaphore
    /// Serializes the evaluations of policies, together with the pauses after them.
    private let policyTurn = AsyncMutex()
    private let share: JobShare
    private let metadata: MetadataClient
    private let state: Mutex<State>

    init(rights: any JobRights, share: JobShare, metadata: MetadataClient) {
        self.transferSlots = AsyncSemaphore(permits: share.longKeys)
        self.historySlots = AsyncSemaphore(permits: share.longKeys)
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
    func check() throws(ClusterError) {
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
