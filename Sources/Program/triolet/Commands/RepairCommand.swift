import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import FoundationEssentials
import NIOHTTP1
import NodeProcess
import NodeSettings

/// Starts and monitors the repair of missing chunk replicas.
struct RepairCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "repair",
        abstract: "Restore missing replicas of chunks; show the progress.",
        verbs: [Start.self, Status.self, Lost.self]
    )

    struct Start: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "start",
            abstract: "Start a repair round: each node checks the chunks of its share.",
            example: "repair start --wait 10m"
        )

        @Option(help: "Show the progress for at most this time, for example 1h.") var wait: WaitTime?

        @OptionGroup var port: NodeSelection

        func run() async throws { try await self.port.start(.repair, waiting: self.wait) }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show the last repair round. Exit code 3 if replicas are or may be missing.",
            example: "repair status"
        )

        @OptionGroup var port: NodeSelection

        func run() async throws {
            var (reports, isComplete) = try await self.port.repairs()
            // The check of a small cluster ends in a moment.
            let deadline = ContinuousClock.now + .seconds(3)
            while isComplete, ContinuousClock.now < deadline,
                reports.contains(where: { $0.report.repair.copiesMissing == nil })
            {
                try await Task.sleep(for: .milliseconds(250))
                (reports, isComplete) = try await self.port.repairs()
            }
            for (node, report) in reports {
                try self.port.print(report.repair, of: node, RepairText.lines(report.repair))
            }
            let lacksCopies = reports.contains { $0.report.repair.copiesMissing != 0 }
            try ExitCode.degraded(if: !isComplete || lacksCopies)
        }
    }

    struct Lost: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "lost",
            abstract: "List the objects and parts whose content is lost. Exit code 3 if there are any.",
            discussion: "Content that only nodes have which are down is listed, too.",
            example: "repair lost"
        )

        @OptionGroup var port: AdminOption

        func run() async throws {
            let members = try await self.port.call(Endpoints.nodes).nodes
            var count = 0
            for member in members.filter(\.up).sorted(by: { $0.name < $1.name }) {
                var query = ""
                repeat {
                    let page = try await self.port.call(Endpoints.lostOfNode, of: member.id, query: query)
                    for item in page.items { try self.port.print(item, [RepairText.line(item)]) }
                    count += page.items.count
                    query = page.next.map { "?after=\($0)" } ?? ""
                } while !query.isEmpty
            }
            let down = members.filter { !$0.up && $0.capacityBytes > 0 }.map(\.name).sorted()
            guard try await self.port.status().tolerance.nodes >= 0 else {
                throw Failure("the list is incomplete: some partitions have no quorum", .degraded)
            }
            guard count > 0 else { return Terminal.printError("no content is lost") }
            throw Failure(
                "\(count) versions and parts cannot be read"
                    + (down.isEmpty ? "" : " without \(down.joined(separator: ", "))"),
                .degraded
            )
        }
    }
}

/// Starts and monitors the verification of all chunks.
struct ScrubCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "scrub",
        abstract: "Verify all chunks; show the progress.",
        verbs: [Start.self, Status.self]
    )

    struct Start: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "start",
            abstract: "Start a new scrub pass at full speed.",
            discussion: "--wait also waits for the repair of what it finds. Exit code 3 if damage remains.",
            example: "scrub start --node n1"
        )

        @Option(help: "Show the progress for at most this time, for example 1h.") var wait: WaitTime?

        @OptionGroup var port: NodeSelection

        func run() async throws { try await self.port.start(.scrub, waiting: self.wait) }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show the progress of the scrub pass.",
            example: "scrub status"
        )

        @OptionGroup var port: NodeSelection

        func run() async throws {
            let (reports, isComplete) = try await self.port.repairs()
            for (node, report) in reports {
                try self.port.print(report.scrub, of: node, RepairText.lines(report.scrub))
            }
            try ScrubCommand.checkDisks(in: reports)
            try ExitCode.degraded(if: !isComplete)
        }
    }

    /// Fails if the scrub of a node cannot read one of its disks.
    fileprivate static func checkDisks(in reports: [(node: String, report: RepairReport)]) throws(Failure) {
        let failed = reports.flatMap { node, report in
            (report.scrub.failedDisks ?? []).map { "\($0) of \(node)" }
        }
        guard failed.isEmpty else {
            throw Failure("the scrub has not read these failed disks: \(failed.joined(separator: ", "))", .degraded)
        }
    }
}

extension NodeSelection {
    fileprivate func repairs() async throws -> (reports: [(node: String, report: RepairReport)], isComplete: Bool) {
        try await self.callEach(Endpoints.repairsOfNode)
    }

    fileprivate func start(_ work: RepairWork, waiting time: WaitTime?) async throws {
        let (started, isComplete) = try await self.callEach(Endpoints.startOnNode(work))
        for (node, report) in started {
            try self.print(report, of: node, ["\(work.rawValue) started"])
        }
        try ExitCode.degraded(if: !isComplete)
        guard let time else { return }
        func isWork(_ task: TaskReport) -> Bool { task.kind.rawValue == work.rawValue }
        let began = ContinuousClock.now
        var last = started
        let isDone = try await self.wait(for: isWork, atMost: time.duration) { _ in
            let now = try await self.repairs()
            last = now.reports
            return now.isComplete
                && zip(started, now.reports).allSatisfy {
                    $1.report.hasEnded(work, since: $0.report)
                }
        }
        guard isDone else {
            throw Failure("the \(work.rawValue) is still in progress (monitor it with: triolet status)", .degraded)
        }
        // With --json a node has one line, which scripts rely on.
        for (node, report) in last where !self.json {
            try self.print(report, of: node, [RepairText.result(of: work, in: report)])
        }
        switch work {
        case .repair:
            try ExitCode.degraded(if: last.contains { $0.report.repair.copiesMissing != 0 })
        case .scrub:
            try ScrubCommand.checkDisks(in: last)
            try await self.checkIsRepaired(atMost: max(.seconds(5), time.duration - (.now - began)))
        }
    }

    /// Fails unless all replicas are complete once the damaged ones have had their repair.
    ///
    /// All nodes are asked, since a damaged copy counts in the share of any of them.
    private func checkIsRepaired(atMost time: Duration) async throws {
        let deadline = ContinuousClock.now + time
        while true {
            var repairs: [RepairReport.Repair] = []
            for member in try await self.call(Endpoints.nodes).nodes where member.up && member.capacityBytes > 0 {
                repairs.append(try await self.call(Endpoints.repairsOfNode, of: member.id).repair)
            }
            if repairs.allSatisfy({ $0.copiesMissing == 0 && $0.waiting == 0 }) { return }
            let isSettled = repairs.allSatisfy {
                $0.copiesMissing != nil && !$0.running && ($0.waiting == 0 || $0.oldestSeconds > Self.repairSeconds)
            }
            guard !isSettled, .now < deadline else {
                throw Failure("replicas are damaged or missing (see: triolet repair status, repair lost)", .degraded)
            }
            try await Task.sleep(for: .milliseconds(250))
        }
    }

    /// A copy that has waited this long for its repair has failed several tries.
    private static let repairSeconds = 10.0
}

extension RepairReport {
    /// Whether work has ended that was requested at the time of an earlier report.
    fileprivate func hasEnded(_ work: RepairWork, since start: RepairReport) -> Bool {
        switch work {
        case .repair:
            self.repair.rounds > start.repair.rounds && !self.repair.running && self.repair.copiesMissing != nil
        case .scrub: !self.scrub.running
        }
    }
}

/// Text output of repair reports.
enum RepairText {
    /// "photos/cat.jpg  3.0 MiB  version null"; a client has chosen the key, so it is escaped.
    static func line(_ item: LostReport.Item) -> String {
        let what =
            item.part.map { "part \($0) of upload \(item.upload ?? "")" } ?? item.version.map {
                "version \($0)" + (item.inSnapshots ? ", in snapshots only" : "")
            } ?? "a list of old versions"
        let name = Terminal.printable("\(item.bucket)/\(item.key)")
        return "\(name)  \(ByteSize.text(bytes: item.bytes))  \(what)"
    }

    /// What a round or a pass has found that has just ended.
    static func result(of work: RepairWork, in report: RepairReport) -> String {
        switch work {
        case .repair:
            "repair ended: \(report.repair.copiesRepaired) replicas repaired, "
                + "\(report.repair.copiesMissing ?? 0) missing"
        case .scrub:
            "scrub ended: \(report.scrub.damaged) corrupt chunks since the node started"
        }
    }

    static func lines(_ repair: RepairReport.Repair) -> [String] {
        [
            "round:     " + (repair.running ? "in progress" : "not running")
                + ", \(repair.rounds) completed since the node started" + self.last(repair.lastEnd),
            "last:      \(repair.copiesChecked) replicas of \(repair.manifests) manifests checked, "
                + "\(repair.copiesRepaired) repaired " + "(\(ByteSize.text(bytes: repair.bytesMoved)) sent), "
                + "\(repair.handoffsReturned) handoffs returned",
            "replicas:  " + (repair.copiesMissing.map { "\($0) missing" } ?? "unknown, checking"),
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
                + "\(ByteSize.text(bytes: scrub.bytesTotal)) verified" + (scrub.running ? ", at full speed" : ""),
            "passes:    \(scrub.passes) completed since the node started" + self.last(scrub.lastEnd),
            "corrupt:   \(scrub.damaged) chunks since the node started",
        ]
    }

    private static func last(_ seconds: Double?) -> String {
        seconds.map { ", the last at \(Date(timeIntervalSince1970: $0).ISO8601Format())" } ?? ""
    }
}
