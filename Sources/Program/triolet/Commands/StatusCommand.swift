import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import FoundationEssentials
import Glibc
import NIOHTTP1
import NodeProcess
import NodeSettings

struct StatusCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show health, nodes, sizes, tasks and warnings. Exit code 3 unless health is ok.",
        example: "status --watch"
    )

    @Flag(help: "Show it again every two seconds, until Ctrl+C.") var watch = false

    @OptionGroup var port: AdminOption

    func run() async throws {
        while self.watch {
            let report = await Result { try await self.port.status() }
            if !self.port.json, Terminal.isInteractive { Terminal.print("\u{1B}[H\u{1B}[2J") }
            switch report {
            case .success(let report): try self.port.print(report, StatusText.lines(report))
            // The node may be restarting.
            case .failure(let failure as Failure) where failure.kind == .degraded:
                Terminal.printError("\(failure)")
            case .failure(let error): throw error
            }
            try await Task.sleep(for: .seconds(2))
        }
        let report = try await self.port.status()
        try self.port.print(report, StatusText.lines(report))
        try ExitCode.degraded(if: report.health != .ok)
    }
}

extension AdminOptions {
    func status() async throws -> StatusReport { try await self.call(Endpoints.status) }

    /// Shows the progress of some tasks once a second, until `isDone` or `limit`.
    ///
    /// - Returns: false if the limit has passed.
    func wait(
        for isWanted: (TaskReport) -> Bool,
        atMost limit: Duration,
        until isDone: (StatusReport) async throws -> Bool
    ) async throws -> Bool {
        let progress = ProgressLine()
        let deadline = ContinuousClock.now + limit
        defer { progress.clear() }
        while true {
            let report = try await self.status()
            if try await isDone(report) { return true }
            guard ContinuousClock.now < deadline else { return false }
            if let task = report.tasks.filter(isWanted).min(by: { $0.fraction < $1.fraction }) {
                progress.show(StatusText.line(task))
            }
            try await Task.sleep(for: .seconds(1))
        }
    }
}

/// Text output of the cluster's state.
enum StatusText {
    static func lines(_ report: StatusReport) -> [String] {
        var lines = ["health:    \(report.health.rawValue): \(self.sentence(report.tolerance))"]
        if let usage = report.usage {
            lines.append(
                "data:      \(self.sizes(usage));" + " copies by reference save \(self.size(report.savedBytes ?? 0))"
            )
        }
        lines.append("replicas:  \(self.replicas(report))")
        if let first = report.nodes.filter({ $0.status?.fullAt != nil }).min(by: {
            $0.status?.fullAt ?? 0 < $1.status?.fullAt ?? 0
        }) {
            lines.append(
                "space:     \(first.layout.name) is the first to be full,"
                    + " on \(StatusReport.day(first.status?.fullAt ?? 0))"
            )
        }
        lines += report.featureLines
        if let keys = report.encryptionKeys {
            lines += keys.map { key in
                let nodes = key.waitsFor.joined(separator: ", ")
                return "key:       \(key.name) \(key.version), \(key.state.rawValue)"
                    + (nodes.isEmpty ? "" : key.state == .old ? ", rewrapping on \(nodes)" : " for \(nodes)")
            }
            lines.append("           keep a copy of the key file: without it encrypted data is lost")
        }
        lines +=
            [""]
            + TextTable.lines(
                [["node", "state", "version", "zone", "chunks", "used", "free", "reserve", "full on"]]
                    + report.nodes.map(self.row)
            )
        if !report.tasks.isEmpty { lines += [""] + report.tasks.map(self.line) }
        for warning in report.warnings {
            lines += ["", "warning:   \(warning.text)", "  cure:    \(warning.cure)"]
        }
        return lines
    }

    private static func replicas(_ report: StatusReport) -> String {
        let degraded = report.tolerance.degradedPartitions
        let counts = report.nodes.compactMap(\.status?.missingReplicas)
        guard report.content == nil || report.content?.missingReplicas != nil else {
            return (degraded == 0 ? "" : "missing for \(degraded) partitions; chunks ") + "unknown, checking"
        }
        let missing = max(report.content?.missingReplicas ?? 0, counts.reduce(0, +))
        return degraded + missing == 0 ? "complete" : "missing for \(degraded) partitions and \(missing) chunks"
    }

    /// "tolerates the failure of 1 node; zone A may fail, but not zone B".
    static func sentence(_ tolerance: ToleranceReport) -> String {
        guard tolerance.nodes >= 0 else { return "no quorum, requests fail" }
        let checking = tolerance.checkingZones ?? []
        // A node that is down may rule out further failures, whatever the check finds.
        if tolerance.isChecking == true, tolerance.degradedPartitions == 0 {
            return "what may fail is unknown, checking"
        }
        let nodes =
            switch tolerance.nodes {
            case 0: "tolerates no further node failure"
            case 1: "tolerates the failure of 1 node"
            case let count: "tolerates the failure of \(count) nodes"
            }
        guard tolerance.zones.count > 1 else { return nodes }
        func names(tolerated: Bool) -> String {
            tolerance.zones.filter { $0.value == tolerated && !checking.contains($0.key) }.keys.sorted().joined(
                separator: " or "
            )
        }
        let unknown = checking.isEmpty ? "" : "; zone \(checking.joined(separator: " or ")): unknown, checking"
        let tolerated = names(tolerated: true)
        let others = names(tolerated: false)
        guard !tolerated.isEmpty else {
            return nodes + (checking.isEmpty ? "; no zone may fail" : unknown)
        }
        return nodes + "; zone \(tolerated) may fail" + (others.isEmpty ? "" : ", but not zone \(others)") + unknown
    }

    private static func row(_ node: StatusReport.Node) -> [String] {
        let layout = node.layout
        let state =
            !layout.up
            ? "down"
            : node.status?.notReady != nil ? "not ready" : layout.state == .member ? "up" : layout.state.rawValue
        guard let status = node.status else {
            return [layout.name, state, "-", layout.zone] + [String](repeating: "-", count: 5)
        }
        let sizes = [status.chunkBytes, status.diskBytes - min(status.diskBytes, status.freeBytes), status.freeBytes]
        return [layout.name, state, status.version, layout.zone] + sizes.map(ByteSize.text) + [
            ByteSize.text(bytes: status.reserveLeftBytes), status.fullAt.map(StatusReport.day) ?? "-",
        ]
    }

    static func line(_ task: TaskReport) -> String {
        var parts: [String] = []
        if task.partitions > 0 {
            parts.append("\(task.partitionsDone) of \(task.partitions) partitions")
        }
        parts.append(
            ByteSize.text(bytes: task.bytesDone) + (task.bytes.map { " of \(ByteSize.text(bytes: $0))" } ?? "")
        )
        if let rate = task.bytesPerSecond, rate >= 1 {
            parts.append(ByteSize.text(bytes: UInt64(rate)) + "/s")
        }
        if let seconds = task.secondsLeft { parts.append("\(self.time(seconds)) left") }
        if let obstacle = task.waitsFor { parts.append("waits for \(obstacle)") }
        return "\(task.kind.rawValue) on \(task.node)  \(ProgressLine.bar(task.fraction))  "
            + parts.joined(separator: ", ")
    }

    /// "12 objects (3.0 MiB), 2 old versions (1.0 KiB)"; without what is zero.
    static func sizes(_ usage: UsageReport) -> String {
        var parts = ["\(usage.objects) objects (\(self.size(usage.bytes)))"]
        if usage.oldVersions != 0 {
            parts.append("\(usage.oldVersions) old versions (\(self.size(usage.oldBytes)))")
        }
        if usage.uploads != 0 {
            parts.append("\(usage.uploads) open uploads (\(self.size(usage.uploadBytes)))")
        }
        return parts.joined(separator: ", ")
    }

    static func size(_ bytes: Int64) -> String { ByteSize.text(bytes: UInt64(clamping: bytes)) }

    private static func time(_ seconds: Double) -> String {
        let seconds = Int(min(seconds, 1e9).rounded(.up))
        return seconds < 120 ? "\(seconds) s" : seconds < 7_200 ? "\(seconds / 60) min" : "\(seconds / 3_600) h"
    }
}
