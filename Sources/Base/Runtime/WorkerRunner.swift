package import Logging
import Metrics
import Synchronization

/// Runs the workers of a node: their loops, pauses, back-off, log, metrics and status.
package final class WorkerRunner: Sendable {
    /// What a worker has done since the node started.
    package struct Status: Hashable, Sendable {
        package let name: String
        /// Steps that have ended, failed ones included.
        package var steps = 0
        package var failures = 0
        /// The error of the last step; nil if that step has succeeded.
        package var error: String?
        /// Whether all steps have failed for ``WorkerRunner/failingTime`` without a known cause.
        package var keepsFailing = false
        /// Whether the worker has completed its job.
        package var isFinished = false
    }

    /// The pause after a first failure; each further failure doubles it.
    private static let firstRetryPause = Duration.seconds(1)
    /// A worker whose steps have all failed for this time is a warning.
    private static let failingTime = Duration.seconds(60)
    /// The time between two reads of ``WakeableWorker/isRequested``.
    private static let requestPause = Duration.seconds(1)

    private let time: any TimeSource
    private let logger: Logger
    private let isFailureExpected: @Sendable () -> Bool
    private let statusByName = Mutex<[String: Status]>([:])

    /// `isFailureExpected` is true during a fault that has a warning of its own: a node is down.
    package init(time: any TimeSource, logger: Logger, isFailureExpected: @escaping @Sendable () -> Bool = { false }) {
        self.isFailureExpected = isFailureExpected
        self.time = time
        self.logger = logger
    }

    /// All workers that have started, sorted by name.
    package var statuses: [Status] {
        self.statusByName.withLock { $0.values.sorted { $0.name < $1.name } }
    }

    /// Runs each worker in a task of its own, until all have finished or the caller is cancelled.
    package func run(_ workers: [any Worker]) async {
        await withDiscardingTaskGroup { group in
            for worker in workers { group.addTask { await self.run(worker) } }
        }
    }

    /// Runs the workers of one subject, such as a bucket, until all have finished or the caller is cancelled.
    ///
    /// Their statuses have the subject in their names, and end with the group. Their metrics add up over all subjects.
    package func run(_ workers: [any Worker], for subject: String) async {
        let names = workers.map { "\($0.name) (\(subject))" }
        await withDiscardingTaskGroup { group in
            for (worker, name) in zip(workers, names) { group.addTask { await self.run(worker, named: name) } }
        }
        self.statusByName.withLock { statuses in
            for name in names { statuses[name] = nil }
        }
    }

    /// Runs a worker until it has finished or the caller is cancelled.
    package func run(_ worker: some Worker) async { await self.run(worker, named: worker.name) }

    private func run(_ worker: some Worker, named name: String) async {
        var worker = worker
        var status = Status(name: name)
        let steps = Counter(label: "worker_steps_total", dimensions: [("worker", worker.name)])
        let failures = Counter(label: "worker_failures_total", dimensions: [("worker", worker.name)])
        var next = NextStep.after(worker.firstPause)
        var retryPause = Self.firstRetryPause
        var failingSince: MonotonicInstant?
        self.publish(status)
        while case .after(let pause) = next {
            await self.wait(for: pause, unlessRequested: worker as? any WakeableWorker)
            guard !Task.isCancelled else { return }
            do {
                next = try await worker.step()
                status.error = nil
                retryPause = Self.firstRetryPause
            } catch {
                status.error = "\(error)"
                retryPause = min(retryPause, worker.retryPauseMax)
                next = .after(retryPause)
                retryPause *= 2
            }
            if case .failed(let failure, let pause) = next {
                status.error = failure.description
                next = .after(pause)
            }
            if status.error != nil { failures.increment() }
            if !worker.warnsOfFailures { failingSince = nil }
            self.recordOutcome(in: &status, failingSince: &failingSince)
            steps.increment()
            status.steps += 1
            status.isFinished = next == .never
            self.publish(status)
        }
    }

    /// Counts and logs the error of the last step, and decides whether the worker keeps failing.
    private func recordOutcome(in status: inout Status, failingSince: inout MonotonicInstant?) {
        let wasFailing = status.keepsFailing
        let now = self.time.now
        failingSince = status.error == nil || self.isFailureExpected() ? nil : failingSince ?? now
        status.keepsFailing = now.elapsed(since: failingSince ?? now) >= Self.failingTime
        guard let error = status.error else { return }
        status.failures += 1
        let metadata: Logger.Metadata = ["worker": "\(status.name)", "error": "\(error)"]
        if status.keepsFailing, !wasFailing {
            self.logger.warning("a background job keeps failing", metadata: metadata)
        } else {
            self.logger.debug("step postponed", metadata: metadata)
        }
    }

    private func publish(_ status: Status) {
        self.statusByName.withLock { $0[status.name] = status }
    }

    private func wait(for pause: Duration, unlessRequested worker: (any WakeableWorker)?) async {
        guard let worker else { return await self.time.sleep(for: pause) }
        let end = self.time.now.advanced(by: pause)
        while !Task.isCancelled, !worker.isRequested {
            let remaining = self.time.now.duration(to: end)
            guard remaining > .zero else { return }
            await self.time.sleep(for: min(remaining, Self.requestPause))
        }
    }
}
