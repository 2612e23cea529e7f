/// A background job of a node, which does one step at a time; ``WorkerRunner`` owns the loop.
///
/// A worker may keep state from one step to the next, because only one task runs it.
/// Recipe: CONTRIBUTING.md, "A background job".
package protocol Worker: Sendable {
    /// Names the job in logs, metrics and `triolet workers`: "collect-garbage".
    var name: String { get }
    /// The pause before the first step; none by default.
    var firstPause: Duration { get }
    /// The longest pause after a step that has thrown; 30 seconds by default.
    var retryPauseMax: Duration { get }
    /// Whether steps that keep failing become a warning of `triolet status`; true by default.
    var warnsOfFailures: Bool { get }

    /// Does a bounded amount of work.
    ///
    /// - Throws: any error; the runner then repeats the step with exponential back-off.
    mutating func step() async throws -> NextStep
}

extension Worker {
    package var firstPause: Duration { .zero }
    package var retryPauseMax: Duration { .seconds(30) }
    package var warnsOfFailures: Bool { true }
}

/// A worker whose pauses other parts of the node can end early.
package protocol WakeableWorker: Worker {
    /// Whether a step is wanted now; the runner reads it once a second during a pause.
    var isRequested: Bool { get }
}

/// When the next step of a ``Worker`` runs.
package enum NextStep: Hashable, Sendable {
    case after(Duration)
    /// The step has failed at one item and has done the others, so it needs no back-off.
    case failed(WorkFailure, retryAfter: Duration)
    /// The job is complete.
    case never

    package init(after pause: Duration, failure: WorkFailure?) {
        self = failure.map { .failed($0, retryAfter: pause) } ?? .after(pause)
    }
}

/// The failure of a ``Worker`` at one item, as `triolet status` shows it.
package struct WorkFailure: Error, Hashable, CustomStringConvertible {
    package let description: String

    /// `item` is a key, a bucket or a job, by the name that operators know.
    package init(at item: String, reason: String) { self.description = "\(item): \(reason)" }
}

/// A worker without state that runs a closure, with a fixed pause before each run.
package struct PeriodicWorker: Worker {
    package let name: String
    package let firstPause: Duration
    private let interval: Duration
    private let work: @Sendable () async throws -> Void

    /// With `startsAtOnce` the first run has no pause before it.
    package init(
        _ name: String,
        every interval: Duration,
        startsAtOnce: Bool = false,
        work: @escaping @Sendable () async throws -> Void
    ) {
        self.name = name
        self.firstPause = startsAtOnce ? .zero : interval
        self.interval = interval
        self.work = work
    }

    package func step() async throws -> NextStep {
        try await self.work()
        return .after(self.interval)
    }
}
