import Runtime
import Synchronization

/// Executor of the tasks of one machine from its start to its crash.
///
/// All jobs of these tasks go to the simulator's one queue. After the crash none of them runs again during the run: a
/// task never returns from its last suspension. While the life is paused its jobs wait, though time passes.
package final class Life: TaskExecutor, Background {
    private struct State {
        var isAlive = true
        var isPaused = false
        var lastResume: MonotonicInstant?
        /// Jobs that became ready during the pause.
        var parked: [UnownedJob] = []
        /// Jobs that have become ready: one for each start of a task and for each resumption.
        var jobs = 0
        /// An action before one of them runs.
        var interruption: (job: Int, action: @Sendable () -> Void)?
    }

    private let simulator: Simulator
    private let state = Mutex(State())

    init(_ simulator: Simulator) { self.simulator = simulator }

    package var isAlive: Bool { self.state.withLock { $0.isAlive } }

    var isPaused: Bool { self.state.withLock { $0.isPaused } }

    var lastResume: MonotonicInstant? { self.state.withLock { $0.lastResume } }

    /// Ends the life: its tasks never resume.
    func end() {
        let parked = self.state.withLock { state in
            state.isAlive = false
            defer { state.parked = [] }
            return state.parked
        }
        self.simulator.cut(parked, of: self)
    }

    package func enqueue(_ job: consuming ExecutorJob) {
        self.simulator.enqueue(UnownedJob(job), of: self)
    }

    @discardableResult
    package func run(_ work: @escaping @Sendable () async -> Void) -> Task<Void, Never>? {
        // When the run is over, a task that has to end may wait for this one.
        guard self.isAlive || self.simulator.isOver else { return nil }
        return self.simulator.start(work, on: self)
    }

    var jobs: Int { self.state.withLock { $0.jobs } }

    /// Calls `action` before the `count`-th job from now on runs.
    func interrupt(beforeJob count: Int, _ action: @escaping @Sendable () -> Void) {
        self.state.withLock { $0.interruption = ($0.jobs + count, action) }
    }

    /// Counts a job that has become ready.
    ///
    /// - Returns: whether it will run, and an action to call before.
    func countJob() -> (isAlive: Bool, due: (@Sendable () -> Void)?) {
        self.state.withLock { state in
            state.jobs += 1
            guard let next = state.interruption, next.job <= state.jobs else { return (state.isAlive, nil) }
            state.interruption = nil
            return (state.isAlive, next.action)
        }
    }

    enum Admission { case now, later, never }

    /// Whether the job may run.
    ///
    /// During a pause the job is kept here until that ends.
    func admission(of job: UnownedJob) -> Admission {
        self.state.withLock { state in
            guard state.isAlive else { return .never }
            guard state.isPaused else { return .now }
            state.parked.append(job)
            return .later
        }
    }

    func pause() { self.state.withLock { $0.isPaused = true } }

    func resume(after pause: Duration) {
        let now = MonotonicInstant(nanoseconds: self.simulator.nanoseconds)
        let jobs = self.state.withLock { state in
            if pause >= Suspension.durationMin { state.lastResume = now }
            state.isPaused = false
            defer { state.parked = [] }
            return state.parked
        }
        for job in jobs { self.simulator.enqueue(job, of: self) }
    }
}
