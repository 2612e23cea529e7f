package import NIOCore
import Synchronization

/// Runs the jobs of tasks on one event loop.
///
/// As a task's preferred executor: each call of a nonisolated function then continues in place instead of being queued,
/// and the task touches the channels of that loop without changing threads. Child tasks inherit the preference.
///
/// Jobs that wait at the same time run in order, in one task of the loop: at most one for each Swift task. They may
/// overtake closures that were submitted to the loop itself.
package final class EventLoopExecutor: TaskExecutor {
    private struct Registered {
        weak var executor: EventLoopExecutor?
    }

    private static let registered = Mutex<[Registered]>([])

    private let loop: any EventLoop
    /// Unless it is empty, the loop has a task that runs them.
    private let jobs = Mutex<[UnownedJob]>([])

    private init(_ loop: any EventLoop) { self.loop = loop }

    /// The one executor of a loop.
    package static func of(_ loop: any EventLoop) -> EventLoopExecutor {
        Self.registered.withLock { all in
            if let known = all.lazy.compactMap(\.executor).first(where: { $0.loop === loop }) {
                return known
            }
            let executor = EventLoopExecutor(loop)
            all = all.filter { $0.executor != nil } + [Registered(executor: executor)]
            return executor
        }
    }

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        let isFirst = self.jobs.withLock { jobs in
            if jobs.isEmpty { jobs.reserveCapacity(Self.usualJobs) }
            jobs.append(job)
            return jobs.count == 1
        }
        if isFirst { self.loop.execute { self.runJobs() } }
    }

    /// Initial capacity of the queue.
    private static let usualJobs = 32

    private func runJobs() {
        let jobs = self.jobs.withLock { jobs in
            defer { jobs = [] }
            return jobs
        }
        for job in jobs { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
