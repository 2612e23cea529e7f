package import ChunkClient
package import ObjectStore
import Runtime
package import StoreModel
import Synchronization

/// Copies in progress on this node, and those that have lately moved content, for operators.
///
/// The table is bounded: copies beyond the limit still run, but are not listed.
package final class CopyTable: Sendable {
    /// Copies in progress that are listed: as many as the requests that a node executes at once.
    static let runningMax = 1_024
    /// Finished copies that are listed.
    static let endedMax = 64
    /// How long finished copies are listed.
    static let endedAgeMax = Duration.seconds(600)

    private struct Ended {
        /// The copy's progress, which straggler replicas still update after the copy has ended.
        let progress: CopyProgress
        let end: MonotonicInstant
    }

    private struct State {
        /// In the order of their start.
        var running: [CopyProgress] = []
        /// Oldest first.
        var ended: [Ended] = []
        var count = 0
    }

    private let environment: Environment
    private let instruments = CoordinatorInstruments()
    private let state = Mutex(State())

    init(_ environment: Environment) {
        self.environment = environment
    }

    /// Runs a copy in a task of its own, and lists it.
    ///
    /// If the caller is cancelled, the copy is requested to stop; it does so only where it leaves nothing half done.
    func run<Value: Sendable>(
        _ source: ObjectName,
        to target: ObjectName,
        part: PartNumber? = nil,
        _ copy: @escaping @Sendable (CopyProgress) async throws(ClusterError) -> Value
    ) async throws(ClusterError) -> Value {
        let progress = self.begin(source, to: target, part: part)
        let promise = AsyncPromise<Result<Value, ClusterError>>()
        self.environment.background.run {
            let result = await outcome { () throws(ClusterError) in try await copy(progress) }
            var failure: ClusterError?
            if case .failure(let error) = result { failure = error }
            self.end(progress, failure)
            promise.fulfil(result)
        }
        let result = await withTaskCancellationHandler {
            await promise.value
        } onCancel: {
            progress.stop()
        }
        return try result.get()
    }

    package func begin(_ source: ObjectName, to target: ObjectName, part: PartNumber? = nil) -> CopyProgress {
        let report = CopyReport(
            CopyID(value: self.environment.random.next()),
            of: source,
            to: target,
            part: part,
            started: self.environment.time.wallMicroseconds
        )
        let progress = CopyProgress(report, time: self.environment.time)
        self.state.withLock { state in
            state.count += 1
            if state.running.count < Self.runningMax { state.running.append(progress) }
            self.instruments.copies(inFlight: state.count)
        }
        return progress
    }

    /// The progress of a copy that is too short to be listed.
    package func unlisted(_ source: ObjectName, to target: ObjectName) -> CopyProgress {
        let report = CopyReport(CopyID(value: 0), of: source, to: target, part: nil, started: 0)
        return CopyProgress(report, time: self.environment.time)
    }

    /// Records the end of a copy; `error` is nil if it succeeded.
    package func end(_ progress: CopyProgress, _ error: ClusterError?) {
        progress.finish(error)
        let report = progress.report
        let now = self.environment.time.now
        self.state.withLock { state in
            state.count -= 1
            state.running.removeAll { $0.id == progress.id }
            self.instruments.copies(inFlight: state.count)
            // Copies that move no chunks take milliseconds and would push the others off the list.
            guard report.chunks > 0 else { return }
            if state.ended.count == Self.endedMax { state.ended.removeFirst() }
            state.ended.append(Ended(progress: progress, end: now))
        }
    }

    /// Copies in progress, oldest first, then finished ones, latest first.
    var reports: [CopyReport] {
        let now = self.environment.time.now
        let (running, ended) = self.state.withLock { state in
            state.ended.removeAll { now.elapsed(since: $0.end) > Self.endedAgeMax }
            return (state.running, state.ended)
        }
        return running.map(\.report) + ended.reversed().map(\.progress.report)
    }
}
