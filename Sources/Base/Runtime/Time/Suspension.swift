/// A time in which the whole process stands still: a paused virtual machine, `SIGSTOP`, or a laptop that sleeps.
///
/// Clients give up meanwhile, and write elsewhere. A proxy may hide that, so the node executes no write that may have
/// waited for it. Source: docs/protocol/registers.md, "Abandoned writes".
package enum Suspension {
    /// A shorter standstill is no suspension.
    package static let durationMin = Duration.seconds(2)
    /// The time after a suspension in which the node accepts the connections that have waited in the kernel.
    package static let backlogTime = Duration.seconds(1)
}

extension TimeSource {
    package var lastResume: MonotonicInstant? { nil }

    /// Whether a request that has reached the process at `arrival`, or later, may have waited through a suspension.
    package func wasSuspended(since arrival: MonotonicInstant) -> Bool {
        self.lastResume.map { arrival < $0.advanced(by: Suspension.backlogTime) } ?? false
    }
}
