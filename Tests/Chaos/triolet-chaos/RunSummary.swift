import Foundation
import Simulation

/// Results of one scenario.
struct RunSummary: Sendable, Codable {
    struct Latency: Sendable, Codable {
        var operations = 0
        /// These three in milliseconds.
        var median = 0.0
        var p99 = 0.0
        var longest = 0.0

        init(_ nanoseconds: [UInt64]) {
            let sorted = nanoseconds.sorted().map { Double($0) / 1e6 }
            guard let last = sorted.last else { return }
            self.operations = sorted.count
            self.median = sorted[sorted.count / 2]
            self.p99 = sorted[min(sorted.count - 1, sorted.count * 99 / 100)]
            self.longest = last
        }
    }

    /// Latencies of one kind of operation, without and with faults.
    struct Kind: Sendable, Codable {
        var kind: String
        var quiet: Latency
        var faulty: Latency
        /// With faults, without attempts through paused or stopped nodes.
        var throughWell: Latency
    }

    var scenario = ""
    var title = ""
    var seed: UInt64 = 0
    var seconds = 0.0
    /// Operations, each counted once whatever its retries.
    var operations = 0
    var copies = 0
    var retried = 0
    /// Operations without a response after the last attempt.
    var errors = 0
    /// Attempts of unknown outcome.
    var unknown = 0
    var faults = 0
    var checked = 0
    var gaveUp = 0
    var violations: [String] = []
    /// Longest time from a request to its response including retries, in milliseconds.
    var longestStall = 0.0
    /// Longest single attempt through running nodes, in milliseconds.
    var longestStallThroughWell = 0.0
    /// Times from the start of a process until it was ready, in seconds.
    var readyAfter: [Double] = []
    var kinds: [Kind] = []
    /// Attempts with a response, except multipart uploads.
    var answered = Latency([])
    var memory: [MemoryWatch.Node] = []
    /// Load average of the machine over the last minute of the run.
    var load = 0.0
    var whys: [String: Int] = [:]
    /// Descriptions of the slowest attempts through running nodes.
    var slowest: [String] = []
    var links = ""

    /// Maximum number of printed violations: a broken store has one for each key.
    private static let violationsShown = 10

    var errorShare: Double {
        self.operations == 0 ? 0 : Double(self.errors) / Double(self.operations)
    }

    mutating func take(_ recorder: Recorder, _ windows: [Windows.Window]) {
        let samples = recorder.samples
        let counts = recorder.history.counts
        self.operations = samples.count
        self.copies = counts.copies
        self.unknown = counts.unknown
        self.retried = samples.count { $0.attempts.count > 1 }
        self.errors = samples.count(where: \.isFailed)
        self.whys = recorder.errors
        // A multipart upload takes several requests.
        let single = samples.filter { $0.kind != .parts }
        self.longestStall = Double(single.map(\.nanoseconds).max() ?? 0) / 1e6
        let well = Self.attempts(of: single, windows)
        self.slowest = well.sorted { $0.end - $0.start > $1.end - $1.start }.prefix(5).map {
            "\(($0.end - $0.start) / 1_000_000) ms: \($0.what) after"
                + " \(String(format: "%.1f", Double($0.start) / 1e9)) s"
        }
        self.answered = Latency(single.flatMap(\.attempts).filter(\.isAnswered).map { $0.end - $0.start })
        self.load = MemoryWatch.load
        self.longestStallThroughWell = Double(well.map { $0.end - $0.start }.max() ?? 0) / 1e6
        for kind in OperationKind.allCases {
            let own = samples.filter { $0.kind == kind }
            let (faulty, quiet) = Self.divided(own) { windows.touch($0.start, $0.end) }
            let through = Self.attempts(of: faulty, windows).map { $0.end - $0.start }
            self.kinds.append(
                Kind(
                    kind: kind.rawValue,
                    quiet: Latency(quiet.map(\.nanoseconds)),
                    faulty: Latency(faulty.map(\.nanoseconds)),
                    throughWell: Latency(through)
                )
            )
        }
    }

    private static func divided(_ samples: [Sample], _ isFirst: (Sample) -> Bool) -> ([Sample], [Sample]) {
        (samples.filter(isFirst), samples.filter { !isFirst($0) })
    }

    /// Attempts through nodes that were running all the time.
    private static func attempts(of samples: [Sample], _ windows: [Windows.Window]) -> [Sample.Attempt] {
        samples.flatMap(\.attempts).filter { !windows.isAway($0.node, $0.start, $0.end) }
    }
}

extension RunSummary {
    /// The results as text.
    var lines: [String] {
        func text(_ number: Double) -> String { String(format: "%.0f", number) }
        var lines = [
            "\(self.scenario): \(self.operations) operations (\(self.copies) copies),"
                + " \(self.faults) faults, \(self.violations.count) violations;"
                + " \(self.retried) retried, \(self.errors) failed after retries"
                + " (\(String(format: "%.3f", self.errorShare * 100)) %);"
                + " longest request \(text(self.longestStall)) ms,"
                + " through running nodes \(text(self.longestStallThroughWell)) ms"
        ]
        for kind in self.kinds where ["put", "get", "copy"].contains(kind.kind) {
            let well = kind.throughWell
            lines.append(
                "  \(kind.kind): p99 without faults \(text(kind.quiet.p99)) ms"
                    + " of \(kind.quiet.operations) (median \(text(kind.quiet.median))),"
                    + " with faults \(text(kind.faulty.p99)) ms"
                    + " of \(kind.faulty.operations) (median \(text(kind.faulty.median))),"
                    + " through running nodes \(text(well.p99)) ms"
            )
        }
        lines.append(
            "  \(self.checked) checked for linearizability, gave up on \(self.gaveUp) keys;"
                + " \(self.unknown) of unknown outcome"
        )
        lines.append(
            "  requests with a response: median \(text(self.answered.median)) ms,"
                + " p99 \(text(self.answered.p99)) ms, longest \(text(self.answered.longest)) ms;"
                + " load of the machine \(text(self.load))"
        )
        for node in self.memory { lines.append("  memory of \(node)") }
        if !self.readyAfter.isEmpty {
            let times = self.readyAfter.map { String(format: "%.2f", $0) }
            lines.append("  ready after \(times.joined(separator: ", ")) s")
        }
        for slow in self.slowest { lines.append("  \(slow)") }
        if !self.links.isEmpty { lines.append("  links: \(self.links)") }
        for (why, count) in self.whys.sorted(by: { $0.key < $1.key }) {
            lines.append("  \(count) x \(why)")
        }
        for violation in self.violations.prefix(Self.violationsShown) {
            lines.append("  VIOLATION \(violation)")
        }
        let more = self.violations.count - Self.violationsShown
        if more > 0 { lines.append("  and \(more) more violations (see --json)") }
        return lines
    }
}
