import Glibc
import Histogram
import Platform
import Synchronization

/// Limits of a phase: it ends with the operations or the time, whichever comes first.
struct PhaseLimit {
    let clients: Int
    let operations: Int
    let time: Duration
}

/// Counts and latencies of a phase.
struct PhaseResult: Sendable {
    /// Latencies of successful operations in microseconds, up to 10 minutes, with three digits.
    var times: Histogram<UInt32>
    /// Started operations, successful or not.
    var begun = 0
    var errors: [LoadError] = []
    var errorCount = 0
    /// From the start of the first client to the end of the last.
    var seconds = 0.0

    init() {
        self.times = Histogram(highestTrackableValue: 600_000_000, numberOfSignificantValueDigits: .three)
    }

    var done: Int { Int(self.times.totalCount) }

    mutating func record(_ time: Duration) {
        let microseconds = (time / .microseconds(1)).rounded()
        _ = self.times.record(UInt64(min(max(microseconds, 0), 599_000_000)))
    }

    mutating func add(_ error: LoadError) {
        self.errorCount += 1
        if self.errors.count < Phase.errorsMax { self.errors.append(error) }
    }
}

/// A closed-loop load phase: parallel clients, each sending its next request after a response.
struct Phase: Sendable {
    /// Errors with their text; further ones are only counted.
    static let errorsMax = 5

    let origins: [LoadOrigin]
    let identity: LoadIdentity
    let pool: ContentPool
    let seed: UInt64

    /// Runs `operation` with the numbers 0, 1, 2, … until a limit is reached.
    ///
    /// Clients are spread over the origins and start when all are connected.
    func run(
        _ limit: PhaseLimit,
        _ operation: @escaping @Sendable (LoadClient, Int) throws(LoadError) -> Void
    ) async -> PhaseResult {
        let threads = WorkerThreads(threads: limit.clients)
        let shared = Shared(clients: limit.clients)
        let results = await withTaskGroup(of: Worker.self) { group in
            for number in 0..<limit.clients {
                group.addTask {
                    await threads.run { self.work(number, limit, shared, operation) }
                }
            }
            var results: [Worker] = []
            for await result in group { results.append(result) }
            return results
        }
        await threads.shutdown()
        var total = PhaseResult()
        for result in results {
            total.times.add(result.phase.times)
            total.begun += result.phase.begun
            total.errorCount += result.phase.errorCount
            total.errors += result.phase.errors.prefix(Self.errorsMax - total.errors.count)
        }
        if let first = results.map(\.start).min(), let last = results.map(\.end).max() {
            total.seconds = (last - first) / .seconds(1)
        }
        return total
    }

    private struct Worker: Sendable {
        var phase = PhaseResult()
        var start = ContinuousClock.now
        var end = ContinuousClock.now
    }

    private final class Shared: Sendable {
        let next = Atomic<Int>(0)
        let waiting: Atomic<Int>

        init(clients: Int) { self.waiting = Atomic(clients) }
    }

    private func work(
        _ number: Int,
        _ limit: PhaseLimit,
        _ shared: Shared,
        _ operation: (LoadClient, Int) throws(LoadError) -> Void
    ) -> Worker {
        var worker = Worker()
        let client = LoadClient(
            self.origins[number % self.origins.count],
            self.identity,
            self.pool,
            seed: self.seed &+ UInt64(number)
        )
        // A failure here is reported by the first operation, which connects again.
        try? client.open()
        shared.waiting.subtract(1, ordering: .acquiringAndReleasing)
        while shared.waiting.load(ordering: .acquiring) > 0 { usleep(100) }
        worker.start = .now
        worker.end = worker.start
        let deadline = worker.start + limit.time
        while worker.end < deadline {
            let index = shared.next.add(1, ordering: .relaxed).oldValue
            if index >= limit.operations { break }
            worker.phase.begun += 1
            let began = worker.end
            do throws(LoadError) {
                try operation(client, index)
                worker.end = .now
                worker.phase.record(worker.end - began)
            } catch {
                worker.end = .now
                worker.phase.add(error)
            }
        }
        return worker
    }
}
