import Synchronization

/// End of a run. A task releases its memory only when it returns, so all tasks have to end.
extension Simulator {
    /// Whether the run has its result, and its tasks have to end.
    package var isOver: Bool { self.state.withLock { $0.isOver } }

    /// Ends all tasks, also those that a crash has stopped.
    ///
    /// Cancels and resumes them; from now on disks and engines fail, calls are cancelled, and time passes. This is not
    /// part of the run: read its result before.
    ///
    /// - Parameter stepsMax: gives up after this many steps, since some tasks may never end.
    /// - Returns: how many tasks have not ended. Their memory is not released.
    package func unwind(steps stepsMax: UInt64 = 2_000_000) -> Int {
        let tasks = self.state.withLock { state in
            state.isOver = true
            return state.tasks.sorted { $0.key < $1.key }.map(\.value)
        }
        for task in tasks { task.cancel() }
        let waits = self.state.withLock { state in
            state.ready += state.cutJobs
            defer {
                state.cutJobs = []
                state.cutWaits = []
            }
            return state.cutWaits
        }
        for resume in waits { resume() }
        let last = self.steps + stepsMax
        while self.tasksLeft > 0, let step = self.step(), step < last {}
        defer { self.drop() }
        return self.tasksLeft
    }

    private var tasksLeft: Int { self.state.withLock { $0.tasks.count } }

    /// Starts a task, and keeps it until it has ended.
    func start(_ work: @escaping @Sendable () async -> Void, on life: Life) -> Task<Void, Never> {
        let (number, isOver) = self.state.withLock { state in
            state.tasksStarted += 1
            return (state.tasksStarted, state.isOver)
        }
        let task = Task(executorPreference: life) {
            await work()
            _ = self.state.withLock { $0.tasks.removeValue(forKey: number) }
        }
        self.state.withLock { $0.tasks[number] = task }
        if isOver { task.cancel() }
        return task
    }

    /// Keeps jobs that a crash has stopped, for ``unwind(steps:)``.
    func cut(_ jobs: [UnownedJob], of life: Life) {
        self.state.withLock { $0.cutJobs += jobs.map { ($0, life) } }
    }

    /// Keeps the resumption of a task that a crash has stopped, for ``unwind(steps:)``.
    func cut(_ resume: @escaping @Sendable () -> Void) {
        self.state.withLock { $0.cutWaits.append(resume) }
    }
}
