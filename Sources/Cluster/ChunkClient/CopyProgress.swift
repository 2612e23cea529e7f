package import ObjectStore
package import Runtime
import StoreModel
import Synchronization

/// Progress of a copy in flight, and whether it has been stopped.
///
/// The copy records what it does; others read the report, and may stop the copy.
package final class CopyProgress: Sendable {
    private struct State {
        var report: CopyReport
        var isStopped = false
        /// Cancels the work in progress.
        var onStop: (@Sendable () -> Void)?
    }

    package let id: CopyID
    private let time: any TimeSource
    private let start: MonotonicInstant
    private let state: Mutex<State>

    package init(_ report: CopyReport, time: any TimeSource) {
        self.id = report.id
        self.time = time
        self.start = time.now
        self.state = Mutex(State(report: report))
    }

    package var report: CopyReport {
        var report = self.state.withLock { $0.report }
        if report.state == .running || report.state == .stopping { report.age = self.age }
        return report
    }

    private var age: Duration { self.time.now.elapsed(since: self.start) }

    // MARK: - Recording

    /// Records the copy's mode and total work, and resets the progress of any earlier attempt.
    package func plan(_ mode: CopyRequest.Mode, chunks: Int, bytes: UInt64) {
        self.state.withLock { state in
            state.report.mode = mode
            state.report.chunks = chunks
            state.report.bytes = bytes
            state.report.chunksDone = 0
            state.report.bytesDone = 0
        }
    }

    /// Records that a node has a chunk of the target durably.
    func stored(at node: NodeID, bytesMoved: UInt64) {
        self.state.withLock { state in
            let shares = state.report.shares
            let index = shares.firstIndex { $0.node >= node } ?? shares.count
            if index == shares.count || shares[index].node != node {
                state.report.shares.insert(CopyReport.Share(node: node), at: index)
            }
            state.report.shares[index].copies += 1
            state.report.shares[index].bytesMoved += bytesMoved
        }
    }

    /// Records content that enough nodes have stored.
    package func completed(chunks: Int, bytes: UInt64) {
        self.state.withLock { state in
            state.report.chunksDone += chunks
            state.report.bytesDone += bytes
        }
    }

    func retried() { self.state.withLock { $0.report.retries += 1 } }

    /// Records the end of the copy; `error` is nil if it has succeeded.
    package func finish(_ error: ClusterError?) {
        let age = self.age
        self.state.withLock { state in
            state.report.age = age
            state.report.failure = error?.code
            switch error?.code {
            case nil:
                state.report.state = .done
                state.report.bytesDone = state.report.bytes
            case .cancelled?: state.report.state = .cancelled
            case .some: state.report.state = .failed
            }
        }
    }

    // MARK: - Stopping

    /// Stops the copy, unless it is about to be committed.
    package func stop() {
        let onStop = self.state.withLock { state in
            guard !state.isStopped else { return nil as (@Sendable () -> Void)? }
            state.isStopped = true
            if state.report.state == .running { state.report.state = .stopping }
            return state.onStop
        }
        onStop?()
    }

    /// - Throws: `cancelled` if the copy has been stopped.
    package func check() throws(ClusterError) {
        if self.state.withLock({ $0.isStopped }) { throw ClusterError(.cancelled) }
    }

    /// Executes work in a task that is cancelled when the copy is stopped.
    ///
    /// - Precondition: no other such work is in progress.
    func unlessStopped<Value: Sendable>(_ work: @escaping @Sendable () async -> Value) async -> Value {
        let (stops, stop) = AsyncStream.makeStream(of: Void.self)
        let isStopped = self.state.withLock { state in
            precondition(state.onStop == nil, "One part of a copy at a time.")
            state.onStop = { stop.finish() }
            return state.isStopped
        }
        if isStopped { stop.finish() }
        defer { self.state.withLock { $0.onStop = nil } }
        return await withTaskGroup(of: Value?.self) { group in
            group.addTask { await work() }
            group.addTask {
                for await _ in stops {}
                return nil
            }
            var result: Value?
            // The first to end cancels the other.
            for await value in group {
                result = result ?? value
                group.cancelAll()
            }
            guard let result else { preconditionFailure("The work has a result.") }
            return result
        }
    }
}
