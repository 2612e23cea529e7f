import NIOCore
import NIOPosix
import Runtime
import Synchronization

/// Background tasks, which a shutdown can wait for and cancel.
package final class TaskBackground: Background {
    private struct State {
        var next: UInt64 = 0
        var running: [UInt64: Task<Void, Never>] = [:]
        var waiting: [Wakeup<Void>] = []
        /// One for each event loop that has started work, by the loop's identity.
        var executors: [ObjectIdentifier: EventLoopExecutor] = [:]

        mutating func executor(of loop: any EventLoop) -> EventLoopExecutor {
            if let executor = self.executors[ObjectIdentifier(loop)] { return executor }
            let executor = EventLoopExecutor.of(loop)
            self.executors[ObjectIdentifier(loop)] = executor
            return executor
        }
    }

    private let state = Mutex(State())

    package init() {}

    /// Tasks that have not finished.
    package var count: Int { self.state.withLock { $0.running.count } }

    /// Starts `work` in a task that runs on the caller's event loop, if the caller is bound to one.
    ///
    /// Tasks of connections are. Those of maintenance are not, though they run on event loops, too: what they start
    /// would load one loop and leave the others idle.
    @discardableResult
    package func run(_ work: @escaping @Sendable () async -> Void) -> Task<Void, Never>? {
        let isBound = unsafe withUnsafeCurrentTask { unsafe $0?.unownedTaskExecutor != nil }
        return self.start(work, on: isBound ? MultiThreadedEventLoopGroup.currentEventLoop : nil)
    }

    /// Starts `work` in a task that runs on any thread of the global executor.
    @discardableResult
    package func runLong(_ work: @escaping @Sendable () async -> Void) -> Task<Void, Never>? {
        RequestContext.$current.withValue(nil) { self.start(work, on: nil) }
    }

    private func start(_ work: @escaping @Sendable () async -> Void, on loop: (any EventLoop)?) -> Task<Void, Never> {
        self.state.withLock { state in
            let id = state.next
            state.next += 1
            // Unstructured: the task outlives its caller. It cannot be removed before it is inserted, since both take
            // the same lock.
            let executor = loop.map { state.executor(of: $0) }
            let task = Task(executorPreference: executor) {
                await work()
                self.leave(id)
            }
            state.running[id] = task
            return task
        }
    }

    private func leave(_ id: UInt64) {
        let waiting: [Wakeup<Void>] = self.state.withLock { state in
            state.running[id] = nil
            guard state.running.isEmpty else { return [] }
            defer { state.waiting = [] }
            return state.waiting
        }
        for waiter in waiting { waiter.resume() }
    }

    /// Cancels all tasks.
    package func cancel() {
        for task in self.state.withLock({ Array($0.running.values) }) { task.cancel() }
    }

    /// Waits for all tasks, at most `timeout`; then cancels the rest and waits as long again.
    ///
    /// - Returns: how many tasks still run.
    package func finish(within timeout: Duration) async -> Int {
        await self.wait(timeout)
        if self.count > 0 {
            self.cancel()
            await self.wait(timeout)
        }
        return self.count
    }

    private func wait(_ timeout: Duration) async {
        let alarm = Task {
            // Throws only if all tasks have finished earlier; then there is nothing left to wake.
            try? await Task.sleep(for: timeout)
            self.wakeAll()
        }
        await suspended { (wakeup: Wakeup<Void>) in
            let isIdle = self.state.withLock { state in
                if !state.running.isEmpty { state.waiting.append(wakeup) }
                return state.running.isEmpty
            }
            if isIdle { wakeup.resume() }
        }
        alarm.cancel()
    }

    private func wakeAll() {
        let waiting = self.state.withLock { state in
            defer { state.waiting = [] }
            return state.waiting
        }
        for waiter in waiting { waiter.resume() }
    }
}
