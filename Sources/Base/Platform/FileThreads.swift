import NIOPosix
import Runtime

/// Thread pool for file operations, which block.
///
/// A hop to a thread and back costs about 50 µs, so each operation needs one only.
package final class FileThreads: Sendable {
    /// Threads of ``shared``: enough to fill a disk's queue, few enough to leave the cores to others.
    package static let sharedThreads = 4

    /// The threads for all directories, as long as the process runs.
    package static let shared = FileThreads(threads: sharedThreads)

    private let pool: NIOThreadPool

    package init(threads: Int) {
        precondition(threads > 0)
        self.pool = NIOThreadPool(numberOfThreads: threads)
        self.pool.start()
    }

    /// Runs `work` on one of the threads.
    ///
    /// Work that is still queued at the shutdown runs all the same, so that every caller returns.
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
