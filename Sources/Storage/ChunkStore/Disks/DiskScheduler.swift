import Runtime
import Synchronization

/// The I/O scheduler of one disk: makes background work wait as ``DiskShares`` decides.
///
/// Requests of one priority begin in the order of their arrival, so none of them starves.
final class DiskScheduler: Sendable {
    private struct State {
        var shares = DiskShares()
        /// Wakes the first waiting request of a priority whose window is full.
        var releases: [IOPriority: AsyncPromise<Void>] = [:]
    }

    private let time: any TimeSource
    private let repairQueue = AsyncMutex()
    private let upkeepQueue = AsyncMutex()
    private let state = Mutex(State())

    init(time: any TimeSource) { self.time = time }

    /// Runs `work` once its priority may use the disk; `cost` is in the unit of ``DiskShares``.
    ///
    /// `work` must not call this again, since it would wait for its own window.
    func run<Value, Failure: Error>(
        _ priority: IOPriority,
        cost: Int,
        _ work: () async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        precondition(cost > 0, "A request in flight has a share of the time.")
        if priority == .client {
            self.add(cost: cost, of: priority)
        } else {
            let queue = priority == .repair ? self.repairQueue : self.upkeepQueue
            await queue.run {
                await self.waitForAdmission(of: priority)
                self.add(cost: cost, of: priority)
            }
        }
        defer { self.add(cost: -cost, of: priority) }
        return try await work()
    }

    /// Whether a request of a background priority would begin at once.
    func admits(_ priority: IOPriority) -> Bool {
        self.state.withLock { state in
            state.shares.advance(to: self.time.now)
            return state.shares.admission(of: priority) == .now
        }
    }

    /// A cancelled task cannot sleep, and does not wait.
    private func waitForAdmission(of priority: IOPriority) async {
        while !Task.isCancelled {
            let release = AsyncPromise<Void>()
            let admission = self.state.withLock { state in
                state.shares.advance(to: self.time.now)
                let admission = state.shares.admission(of: priority)
                if admission == .afterRelease { state.releases[priority] = release }
                return admission
            }
            switch admission {
            case .now: return
            case .after(let pause): await self.time.sleep(for: pause)
            case .afterRelease: await release.value
            }
        }
    }

    private func add(cost: Int, of priority: IOPriority) {
        let release: AsyncPromise<Void>? = self.state.withLock { state in
            if priority != .client || state.shares.hasBackgroundWork {
                state.shares.advance(to: self.time.now)
            }
            state.shares.add(cost: cost, of: priority)
            return priority == .client ? nil : state.releases.removeValue(forKey: priority)
        }
        release?.fulfil(())
    }
}
