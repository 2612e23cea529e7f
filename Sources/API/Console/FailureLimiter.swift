import AdminAPI
import Runtime
import Synchronization

/// Rate limit of failed attempts, such as sign-ins: ``failuresMax`` for a name in a fixed window.
final class FailureLimiter: Sendable {
    static let failuresMax = 10
    static let window = Duration.seconds(300)

    /// By name, the start of its window and its failures; the least recently used name is dropped.
    private let windows = Mutex(BoundedCache<String, (start: MonotonicInstant, failures: Int)>(countMax: 16_384))

    /// Counts an attempt as failed until ``succeeded(_:)``, so that parallel ones count, too.
    ///
    /// - Throws: `throttled` if the name has used up its failures.
    func begin(_ name: String, at now: MonotonicInstant) throws(AdminError) {
        let wait: Duration? = self.windows.withLock { windows in
            var window = windows.take(name) ?? (now, 0)
            if window.failures == 0 || now.elapsed(since: window.start) >= Self.window {
                window = (now, 0)
            }
            let isAllowed = window.failures < Self.failuresMax
            windows.insert((window.start, window.failures + (isAllowed ? 1 : 0)), for: name)
            return isAllowed ? nil : Self.window - now.elapsed(since: window.start)
        }
        guard let wait else { return }
        throw AdminError(
            .throttled,
            "too many sign-ins have failed: try again in \(wait.components.seconds + 1) seconds"
        )
    }

    /// Takes back the failure of one attempt; earlier failures stay.
    func succeeded(_ name: String) {
        self.windows.withLock { windows in
            guard let window = windows.take(name), window.failures > 1 else { return }
            windows.insert((window.start, window.failures - 1), for: name)
        }
    }
}
