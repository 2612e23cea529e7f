import Glibc
import Runtime
import Synchronization

/// Detects a ``Suspension`` by a gap between the ticks of a thread.
///
/// The thread does nothing else, so a busy process does not look suspended.
final class SuspensionDetector: Sendable {
    /// It ticks from its first use on.
    static let shared = SuspensionDetector()

    private static let tickMicroseconds: UInt32 = 200_000

    private let lastTick = Atomic(SuspensionDetector.bootTime.nanoseconds)
    /// Nanoseconds of the monotonic clock; 0 before the first suspension.
    private let resumed = Atomic<UInt64>(0)

    private init() {
        var thread = pthread_t()
        let status = unsafe pthread_create(&thread, nil, { _ in SuspensionDetector.shared.run() }, nil)
        precondition(status == 0, "A thread cannot be started: error \(status).")
    }

    /// Unlike the monotonic clock, this one goes on while the machine sleeps.
    private static var bootTime: MonotonicInstant {
        var time = timespec()
        unsafe clock_gettime(CLOCK_BOOTTIME, &time)
        return MonotonicInstant(nanoseconds: UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec))
    }

    /// Other threads may run before this one after a suspension, so they check for a gap themselves.
    var lastResume: MonotonicInstant? {
        guard !self.hasGap(at: Self.bootTime) else { return SystemTime().now }
        let resumed = self.resumed.load(ordering: .sequentiallyConsistent)
        return resumed == 0 ? nil : MonotonicInstant(nanoseconds: resumed)
    }

    private func hasGap(at now: MonotonicInstant) -> Bool {
        let lastTick = MonotonicInstant(nanoseconds: self.lastTick.load(ordering: .sequentiallyConsistent))
        return now.elapsed(since: lastTick) >= Suspension.durationMin
    }

    private func run() -> Never {
        while true {
            usleep(Self.tickMicroseconds)
            let now = Self.bootTime
            if self.hasGap(at: now) { self.resumed.store(SystemTime().nanoseconds, ordering: .sequentiallyConsistent) }
            self.lastTick.store(now.nanoseconds, ordering: .sequentiallyConsistent)
        }
    }
}
