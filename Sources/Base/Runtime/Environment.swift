/// The clocks: monotonic time for timeouts, wall-clock time for timestamps.
package protocol TimeSource: Sendable {
    /// Monotonic time in nanoseconds since a fixed point; see ``now``.
    var nanoseconds: UInt64 { get }
    /// Wall-clock time in microseconds since 1970, UTC. May jump.
    var wallMicroseconds: UInt64 { get }
    /// When the last ``Suspension`` of the process has ended; nil, the default, if there was none.
    var lastResume: MonotonicInstant? { get }
    /// Returns early, without throwing, if the task is cancelled.
    func sleep(for duration: Duration) async
}

/// Random numbers, but for secrets: those need a cryptographic generator.
package protocol RandomSource: Sendable {
    func next() -> UInt64
}

/// Runs tasks that outlive their caller.
package protocol Background: Sendable {
    /// Starts `work` in a task, which inherits the caller's ``RequestContext``.
    ///
    /// - Returns: the task, which may be cancelled; nil if it was not started, since the simulated machine has crashed.
    @discardableResult
    func run(_ work: @escaping @Sendable () async -> Void) -> Task<Void, Never>?

    /// Starts `work` that takes long and belongs to no request, such as a migration.
    ///
    /// It is not bound to the caller's event loop, whose connections would wait for all of it, and does not inherit the
    /// caller's ``RequestContext``.
    @discardableResult
    func runLong(_ work: @escaping @Sendable () async -> Void) -> Task<Void, Never>?
}

extension Background {
    @discardableResult
    package func runLong(_ work: @escaping @Sendable () async -> Void) -> Task<Void, Never>? {
        RequestContext.$current.withValue(nil) { self.run(work) }
    }
}

/// Threads for work that would block the event loops: compression and hashing of large buffers.
package protocol ThreadPool: Sendable {
    func run<Value: Sendable>(_ work: @escaping @Sendable () -> Value) async -> Value
}

/// The environment of a node: clock, randomness, background tasks and worker threads.
///
/// Code below the gateway reaches the system only through it and through ``Disk``, ``Network`` and ``KeyValueEngine``,
/// so that the same code runs in the simulation.
package struct Environment: Sendable {
    package let time: any TimeSource
    package let random: any RandomSource
    package let background: any Background
    package let threads: any ThreadPool
    /// Called at each failpoint; nil except in the simulation.
    package var onFailpoint: (@Sendable (Failpoint) async -> Void)?

    package init(time: any TimeSource, random: any RandomSource, background: any Background, threads: any ThreadPool) {
        self.time = time
        self.random = random
        self.background = background
        self.threads = threads
    }

    /// A failpoint: the simulation can delay the caller here or crash its machine.
    package func failpoint(_ failpoint: Failpoint) async {
        guard let onFailpoint = self.onFailpoint else { return }
        await onFailpoint(failpoint)
    }
}
