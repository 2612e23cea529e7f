import CPlatform
import NIOCore
import NIOPosix

/// Swift's global executor, which runs the tasks that prefer no other one.
///
/// Source: docs/decisions/0003-one-executor.md.
package enum GlobalExecutor {
    /// Runs those tasks on the shared event loops from now on; call it before any other task runs.
    ///
    /// SwiftNIO has a function for this, but that searches the runtime's hook with `dlsym`, which finds nothing in a
    /// program with a static runtime. Here the linker resolves the hook, so a runtime without it fails the build.
    package static func useEventLoops() {
        unsafe cplatform_set_global_executor { pointer in
            let job = unsafe unsafeBitCast(pointer, to: UnownedJob.self)
            // On an event loop, `any` returns that loop, so the job needs no thread switch.
            MultiThreadedEventLoopGroup.singleton.any().enqueue(ExecutorJob(job))
        }
    }
}
