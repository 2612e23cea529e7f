import Logging
import Runtime
import SimulatedRuntime
import Synchronization
import Testing

struct WorkerRunnerTests {
    /// Fails or pauses as its script says, and records the second at which each step runs.
    private final class Scripted: WakeableWorker {
        struct Failed: Error {}

        let name = "scripted"
        let retryPauseMax = Duration.seconds(5)
        let time: any TimeSource
        /// Nil is a failure; the worker finishes after the last entry.
        let script: [Duration?]
        let seconds = Mutex<[UInt64]>([])
        let request = Atomic(false)

        init(_ script: [Duration?], time: any TimeSource) {
            (self.script, self.time) = (script, time)
        }

        var isRequested: Bool { self.request.load(ordering: .relaxed) }

        func step() throws -> NextStep {
            self.request.store(false, ordering: .relaxed)
            let index = self.seconds.withLock { seconds in
                seconds.append(self.time.nanoseconds / 1_000_000_000)
                return seconds.count - 1
            }
            guard index < self.script.count else { return .never }
            guard let pause = self.script[index] else { throw Failed() }
            return .after(pause)
        }

        var pauses: [UInt64] { self.seconds.withLock { zip($0.dropFirst(), $0).map(-) } }
    }

    private static let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    @Test("Pauses after failures double up to the worker's maximum, and a success resets them")
    func backOff() throws {
        try Simulator.run { simulator in
            let time = simulator.environment().time
            let worker = Scripted([nil, nil, nil, nil, nil, .seconds(60), nil], time: time)
            let runner = WorkerRunner(time: time, logger: Self.logger)
            await runner.run(worker)
            #expect(worker.pauses == [1, 2, 4, 5, 5, 60, 1])
            let status = try #require(runner.statuses.first)
            #expect(status.steps == 8 && status.failures == 6 && status.error == nil && status.isFinished)
        }
    }

    @Test("A worker keeps failing after a minute without a success, unless a node is down", arguments: [false, true])
    func keepsFailing(isExpected: Bool) throws {
        try Simulator.run { simulator in
            let environment = simulator.environment()
            // The last failure comes after 87 seconds.
            let worker = Scripted(Array(repeating: nil, count: 20), time: environment.time)
            let runner = WorkerRunner(time: environment.time, logger: Self.logger) { isExpected }
            environment.background.run { await runner.run(worker) }
            var seen: [Bool] = []
            for _ in 0..<3 {
                await environment.time.sleep(for: .seconds(40))
                seen += runner.statuses.map(\.keepsFailing)
            }
            #expect(seen == [false, !isExpected, false])
        }
    }

    @Test("A request ends a pause within a second")
    func request() throws {
        try Simulator.run { simulator in
            let environment = simulator.environment()
            let worker = Scripted([.seconds(3_600)], time: environment.time)
            environment.background.run {
                await environment.time.sleep(for: .milliseconds(9_500))
                worker.request.store(true, ordering: .relaxed)
            }
            await WorkerRunner(time: environment.time, logger: Self.logger).run(worker)
            #expect(worker.pauses == [10])
        }
    }

    @Test("No step runs after a cancellation")
    func cancellation() throws {
        try Simulator.run { simulator in
            let time = simulator.environment().time
            let worker = Scripted([.seconds(3_600), .seconds(1)], time: time)
            await withTaskGroup { group in
                group.addTask { await WorkerRunner(time: time, logger: Self.logger).run(worker) }
                await time.sleep(for: .seconds(5))
                group.cancelAll()
            }
            #expect(worker.seconds.withLock { $0.count } == 1)
        }
    }
}
