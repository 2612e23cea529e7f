import Synchronization

/// Rate limiter for a log message that one fault can repeat without end.
///
/// Admits at most `messagesMax` messages in an `interval`, and counts those that it suppresses.
package final class LogLimiter: Sendable {
    private struct State {
        /// When the present interval began.
        var start = MonotonicInstant(nanoseconds: 0)
        var admitted = 0
        var suppressed = 0
    }

    private let time: any TimeSource
    private let messagesMax: Int
    private let interval: Duration
    private let state = Mutex(State())

    package init(_ time: any TimeSource, messagesMax: Int = 10, interval: Duration = .seconds(60)) {
        precondition(messagesMax > 0)
        self.time = time
        self.messagesMax = messagesMax
        self.interval = interval
    }

    /// Whether to log the next message.
    ///
    /// - Returns: nil to suppress it; otherwise the number of messages suppressed since the last one admitted, for its
    ///   metadata.
    package func admit() -> Int? {
        let now = self.time.now
        return self.state.withLock { state in
            if state.admitted == 0 || now.elapsed(since: state.start) >= self.interval {
                state.start = now
                state.admitted = 0
            }
            guard state.admitted < self.messagesMax else {
                state.suppressed += 1
                return nil
            }
            state.admitted += 1
            defer { state.suppressed = 0 }
            return state.suppressed
        }
    }
}
