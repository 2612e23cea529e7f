import Runtime
import Synchronization

/// What one pass of background work has done; the results of several passes add up.
protocol PassSummary: Sendable {
    /// Whether the pass has changed anything that operators want to know.
    var hasResults: Bool { get }

    mutating func add(_ other: Self)
}

/// Rate limiter for the log lines of short passes: adds up what they did since the last line.
final class PassLog<Summary: PassSummary>: Sendable {
    private struct State {
        var total: Summary?
        var lastLine: MonotonicInstant?
    }

    /// Shortest time between two lines.
    private let interval: Duration
    private let state = Mutex(State())

    init(interval: Duration = .seconds(600)) { self.interval = interval }

    /// Adds a pass that has ended.
    ///
    /// - Returns: what the next line reports; nil if there is nothing to report, or not yet.
    func add(_ summary: Summary, at now: MonotonicInstant) -> Summary? {
        self.state.withLock { state in
            if summary.hasResults {
                state.total?.add(summary)
                state.total = state.total ?? summary
            }
            if let last = state.lastLine, now.elapsed(since: last) < self.interval { return nil }
            guard let total = state.total else { return nil }
            state.total = nil
            state.lastLine = now
            return total
        }
    }
}
