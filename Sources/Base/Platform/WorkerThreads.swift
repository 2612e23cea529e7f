import NIOCore
import NIOPosix
import Runtime

/// Thread pool for compression and hashing, by default with a thread for each core.
package final class WorkerThreads: ThreadPool {
    /// The threads that all parts share, as long as the process runs.
    package static let shared = WorkerThreads(threads: System.coreCount)

    private let pool: NIOThreadPool

    package init(threads: Int) {
        precondition(threads > 0)
        self.pool = NIOThreadPool(numberOfThreads: threads)
        self.pool.start()
    }

    /// Work that is still queued at the shutdown runs all the same.
    package func run<Value: Sendable>(_ work: @escaping @Sendable () -> Value) async -> Value {
        await suspended { (wakeup: Wakeup<Value>) in
            self.pool.submit { _ in wakeup.resume(returning: work()) }
        }
    }

    package func shutdown() async {
        // Fails only if the pool was shut down before.
        try? await self.pool.shutdownGracefully()
    }
}
