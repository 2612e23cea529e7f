import CommandSupport
import JobsAPI
import NodeProcess
import NodeSettings
import Synchronization

/// Counts what a transfer has done, shows it on a terminal, and reports each failure at once.
final class TransferProgress: Sendable {
    /// The result of a transfer; its JSON is the output of `--json`.
    struct Report: Encodable {
        /// upload or download.
        let operation: String
        let isDryRun: Bool
        var total = JobStatus.Count()
        var done = JobStatus.Count()
        var skipped = JobStatus.Count()
        var failed = JobStatus.Count()
        /// The part of `done` of which only the length could be compared.
        var unverified = JobStatus.Count()
        var elapsedSeconds = 0.0

        /// "uploaded 1000 keys (4 MiB) in 1.2 s, 3 skipped".
        var text: String {
            guard !self.isDryRun else { return "would \(self.operation) \(self.total)" }
            let time = DurationText.text(.seconds(self.elapsedSeconds))
            var text = "\(self.operation)ed \(self.done) in \(time)"
            if self.unverified.keys > 0 {
                text += ", \(self.unverified.keys) without a checksum to verify"
            }
            if self.skipped.keys > 0 { text += ", \(self.skipped.keys) skipped" }
            if self.failed.keys > 0 { text += ", \(self.failed.keys) failed" }
            return text
        }
    }

    /// Counts the bytes of one item as long as it is being copied.
    final class Meter: Sendable {
        private let progress: TransferProgress
        private let bytes = Atomic(0)

        init(of progress: TransferProgress) { self.progress = progress }

        deinit {
            let bytes = self.bytes.load(ordering: .relaxed)
            self.progress.state.withLock { $0.activeBytes -= bytes }
        }

        /// A negative number takes back bytes that have to be sent again.
        func add(bytes: Int) {
            self.bytes.add(bytes, ordering: .relaxed)
            self.progress.state.withLock { $0.activeBytes += bytes }
            self.progress.line.show(self.progress.text)
        }
    }

    private struct State {
        var report: Report
        var expected = JobStatus.Count()
        var activeBytes = 0
        var lastFailure: Failure?
        var outagesInARow = 0
    }

    let line = ProgressLine()
    private let started = ContinuousClock.now
    private let state: Mutex<State>

    init(operation: String, isDryRun: Bool = false) {
        self.state = Mutex(State(report: Report(operation: operation, isDryRun: isDryRun)))
    }

    var report: Report {
        self.state.withLock { state in
            var report = state.report
            if report.isDryRun { report.total = state.expected }
            report.elapsedSeconds = (.now - self.started) / .seconds(1)
            return report
        }
    }

    var lastFailure: Failure? { self.state.withLock { $0.lastFailure } }

    /// The items since the last copied one that have failed because the server was unavailable.
    var outagesInARow: Int { self.state.withLock { $0.outagesInARow } }

    /// Counts an item that will be copied.
    func expect(bytes: UInt64) {
        self.state.withLock { $0.expected.add(bytes: bytes) }
        self.line.show("counting: \(self.state.withLock { $0.expected })")
    }

    func record(_ outcome: TransferItem.Outcome, of item: TransferItem) {
        self.state.withLock { state in
            guard case .copied(let bytes, let isVerified) = outcome else {
                state.report.total.add(bytes: item.bytes ?? 0)
                state.report.skipped.add(bytes: item.bytes ?? 0)
                return
            }
            state.outagesInARow = 0
            state.report.total.add(bytes: bytes)
            state.report.done.add(bytes: bytes)
            if !isVerified { state.report.unverified.add(bytes: bytes) }
        }
        switch outcome {
        case .copied: break
        case .kept: self.line.show(self.text)
        case .leftOut(let reason):
            self.line.clear()
            let name = Terminal.printable(item.name)
            Terminal.warn("skipped \(name): \(reason)")
        }
    }

    func record(_ failure: Failure, of item: TransferItem) {
        self.state.withLock { state in
            state.report.total.add(bytes: item.bytes ?? 0)
            state.report.failed.add(bytes: item.bytes ?? 0)
            state.lastFailure = failure
            if failure.kind == .degraded { state.outagesInARow += 1 }
        }
        self.line.clear()
        Terminal.printError("triolet: \(failure)")
    }

    /// "[#####---------------] 25 %, 250 of 1000 keys, 1 MiB of 4 MiB, 2 MiB/s".
    private var text: String {
        let state = self.state.withLock { $0 }
        let active = UInt64(clamping: state.activeBytes)
        let bytes = min(state.report.total.bytes &+ active, state.expected.bytes)
        let keys = min(state.report.total.keys, state.expected.keys)
        let seconds = max(1, (.now - self.started) / .seconds(1))
        let rate = UInt64(Double(state.report.done.bytes + active) / seconds)
        return ProgressLine.bar(Double(bytes) / Double(max(1, state.expected.bytes)))
            + ", \(keys) of \(state.expected.keys) keys, \(ByteSize.text(bytes: bytes))"
            + " of \(ByteSize.text(bytes: state.expected.bytes)), \(ByteSize.text(bytes: rate))/s"
    }
}
