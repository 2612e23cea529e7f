import ChunkClient
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// What the tasks of one page of a job share: the sender's rights, and whether to stop.
final class JobControl: Sendable {
    /// Why the work on a page ends early.
    enum Stop: Hashable, Sendable {
        case cancelled
        case failed(JobProblem)
        /// Another node runs the job, or this one shuts down: nothing is recorded.
        case abandoned
    }

    private struct State {
        var rights: any JobRights
        var stop: Stop?
        /// The copies in progress that move content.
        var transfers: [CopyProgress] = []
    }

    /// Limits the copies that move content at the same time.
    let transferSlots = AsyncSemaphore(permits: 4)
    private let state: Mutex<State>

    init(rights: any JobRights) { self.state = Mutex(State(rights: rights)) }

    var rights: any JobRights {
        get { self.state.withLock { $0.rights } }
        set { self.state.withLock { $0.rights = newValue } }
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
