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
        /// Whether the worker has completed its job.
        package var isFinished = false
    }

    /// The pause after a first failure; each further failure doubles it.
    private static let firstRetryPause = Duration.seconds(1)
    /// The time between two reads of ``WakeableWorker/isRequested``.
    private static let requestPause = Duration.seconds(1)

    private let time: any TimeSource
    private let logger: Logger
    private let statusByName = Mutex<[String: Status]>([:])

    package init(time: any TimeSource, logger: Logger) {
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

    /// Runs a worker until it has finished or the caller is cancelled.
    package func run(_ worker: some Worker) async {
        var worker = worker
        var status = Status(name: worker.name)
        let steps = Counter(label: "worker_steps_total", dimensions: [("worker", status.name)])
        let failures = Counter(
            label: "worker_failures_total",
            dimensions: [("worker", status.name)]
        )
        var next = NextStep.after(worker.firstPause)
        var retryPause = Self.firstRetryPause
        self.publish(status)
        while case .after(let pause) = next {
            await self.wait(for: pause, unlessRequested: worker as? any WakeableWorker)
            guard !Task.isCancelled else { return }
            do {
                next = try await worker.step()
                (status.error, retryPause) = (nil, Self.firstRetryPause)
            } catch {
                self.logger.debug(
                    "step postponed",
                    metadata: ["worker": "\(status.name)", "error": "\(error)"]
                )
                failures.increment()
                status.failures += 1
                status.error = "\(error)"
                retryPause = min(retryPause, worker.retryPauseMax)
                next = .after(retryPause)
                retryPause *= 2
            }
            steps.increment()
            status.steps += 1
            status.isFinished = next == .never
            self.publish(status)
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
