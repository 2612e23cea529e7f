import AdminAPI
import Administration
import ArgumentParser
import Configuration
import FoundationEssentials
import NIOHTTP1

/// Starts and monitors the repair of missing chunk replicas.
struct RepairCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "repair",
        abstract: "Restore missing replicas of chunks; show the progress.",
        subcommands: [Start.self, Status.self]
    )

    struct Start: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Start a repair round: each node checks the chunks of its manifests."
        )

        @Option(help: "Show the progress for at most this time, for example 1h.")
        var wait: WaitTime?

        @OptionGroup var port: NodeSelection

        func run() async throws { try await self.port.start(.repair, waiting: self.wait) }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the last repair round. Exit code 3 if replicas are missing."
        )

        @OptionGroup var port: NodeSelection

        func run() async throws {
            let (reports, isComplete) = try await self.port.repairs()
            for (node, report) in reports {
                try self.port.print(report.repair, of: node, RepairText.lines(report.repair))
            }
            guard isComplete, reports.allSatisfy({ $0.report.repair.copiesMissing == 0 }) else {
                throw ExitCode(Failure.Kind.degraded.rawValue)
            }
        }
    }
}

/// Starts and monitors the verification of all chunks.
struct ScrubCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "scrub",
        abstract: "Verify all chunks; show the progress.",
        subcommands: [Start.self, Status.self]
    )

    struct Start: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Start a new scrub pass at full speed."
        )

        @Option(help: "Show the progress for at most this time, for example 1h.")
        var wait: WaitTime?

        @OptionGroup var port: NodeSelection

        func run() async throws { try await self.port.start(.scrub, waiting: self.wait) }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the progress of the scrub pass."
        )

        @OptionGroup var port: NodeSelection

        func run() async throws {
            let (reports, isComplete) = try await self.port.repairs()
            for (node, report) in reports {
                try self.port.print(report.scrub, of: node, RepairText.lines(report.scrub))
            }
            guard isComplete else { throw ExitCode(Failure.Kind.degraded.rawValue) }
        }
    }
}

extension NodeSelection {
    fileprivate func repairs() async throws -> (
        reports: [(node: String, report: RepairReport)], isComplete: Bool
    ) {
        try await self.callEach(Endpoints.repairsOfNode)
    }

    fileprivate func start(_ work: RepairWork, waiting time: WaitTime?) async throws {
        let (started, isComplete) = try await self.callEach(Endpoints.startOnNode(work))
        for (node, report) in started {
            try self.print(report, of: node, ["\(work.rawValue) started"])
        }
        guard isComplete else { throw ExitCode(Failure.Kind.degraded.rawValue) }
        guard let time else { return }
        func isWork(_ task: TaskReport) -> Bool { task.kind.rawValue == work.rawValue }
        let isDone = try await self.wait(for: isWork, atMost: time.duration) { _ in
            let now = try await self.repairs()
            return now.isComplete
                && zip(started, now.reports).allSatisfy {
                    $1.report.hasEnded(work, since: $0.report)
                }
        }
        guard isDone else {
            throw Failure(
                "the \(work.rawValue) is still in progress (monitor it with: triolet status)",
                .degraded
            )
        }
    }
}

extension RepairReport {
    /// Whether work has ended that was requested at the time of an earlier report.
    fileprivate func hasEnded(_ work: RepairWork, since start: RepairReport) -> Bool {
        switch work {
        case .repair: self.repair.rounds > start.repair.rounds && !self.repair.running
        case .scrub: !self.scrub.running
        }
    }
}

/// Text output of repair reports.
enum RepairText {
    static func lines(_ repair: RepairReport.Repair) -> [String] {
        [
            "round:     " + (repair.running ? "in progress" : "not running")
                + ", \(repair.rounds) completed since the node started"
                + self.last(repair.lastEnd),
            "last:      \(repair.copiesChecked) replicas of \(repair.manifests) manifests checked, "
                + "\(repair.copiesRepaired) repaired "
                + "(\(ByteSize.text(bytes: repair.bytesMoved)) sent), "
                + "\(repair.handoffsReturned) handoffs returned, \(repair.copiesMissing) missing",
            "queue:     \(repair.waiting) waiting"
                + (repair.waiting > 0 ? ", the oldest for \(Int(repair.oldestSeconds)) s" : ""),
            "total:     \(repair.replaced) repaired, \(repair.givenUp) without an intact copy, "
                + "\(repair.chunksLost) chunks lost in layout changes",
        ]
            + (repair.stripes.map {
                [
                    "stripes:   \($0.twoSpares) with 2 spares, \($0.oneSpare) with 1, "
                        + "\($0.noSpare) with none, \($0.lost) lost"
                ]
            } ?? [])
    }

    static func lines(_ scrub: RepairReport.Scrub) -> [String] {
        [
            "pass:      \(ByteSize.text(bytes: scrub.bytesRead)) of "
                + "\(ByteSize.text(bytes: scrub.bytesTotal)) verified"
                + (scrub.running ? ", at full speed" : ""),
            "passes:    \(scrub.passes) completed since the node started"
                + self.last(scrub.lastEnd),
            "corrupt:   \(scrub.damaged) chunks since the node started",
        ]
    }

    private static func last(_ seconds: Double?) -> String {
        seconds.map { ", the last at \(Date(timeIntervalSince1970: $0).ISO8601Format())" } ?? ""
    }
}
