import AdminAPI
import Administration
import ArgumentParser
import NodeSettings

struct ReplicationCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "replication",
        abstract: "Show the lag of replicated buckets; pause, compare and stop them.",
        subcommands: [Status.self, Failed.self, Compare.self, Pause.self, Resume.self, Stop.self],
        defaultSubcommand: Status.self
    )

    struct Selection: ParsableArguments {
        @Argument(help: "The bucket.")
        var bucket: String

        @OptionGroup var port: AdminOption

        func call(_ endpoint: Endpoint<EmptyBody, ReplicationReport>) async throws {
            try self.port.print([try await self.port.call(endpoint, of: self.bucket)])
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show what the targets lack. Exit code 3 after an error, or if keys fail."
        )

        @Argument(help: "Only this bucket.")
        var bucket: String?

        @Flag(help: "Return when no key of the bucket waits; fail if some cannot be sent.")
        var wait = false

        @OptionGroup var port: AdminOption

        func run() async throws {
            guard let bucket = self.bucket else {
                guard !self.wait else { throw Failure("--wait needs a bucket", .usage) }
                let reports = try await self.port.call(Endpoints.replications).replications
                try self.port.print(reports)
                return try ExitCode.degraded(if: reports.contains(where: \.hasFailed))
            }
            var report = try await self.port.call(Endpoints.replication, of: bucket)
            let progress = ProgressLine()
            var shownError: String?
            while self.wait, ![.paused, .unused].contains(report.state),
                report.state != .active || report.waiting > 0
            {
                if let error = report.error, error != shownError {
                    progress.clear()
                    Terminal.printError("triolet: waiting: \(error)")
                }
                shownError = report.error
                progress.show("\(report.state), lag: \(report.lag)")
                try await Task.sleep(for: .milliseconds(report.waiting < 1_000 ? 300 : 2_000))
                report = try await self.port.outlasting {
                    try await self.port.call(Endpoints.replication, of: bucket)
                }
            }
            progress.clear()
            try self.port.print([report])
            guard self.wait else { return try ExitCode.degraded(if: report.hasFailed) }
            guard report.state == .active else {
                throw Failure("the replication is \(report.state)", .degraded)
            }
            guard report.failed == 0 else {
                throw Failure(
                    "some keys cannot be sent (see: triolet replication failed \(bucket))",
                    .degraded
                )
            }
        }
    }

    struct Failed: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "failed",
            abstract: "List the keys that cannot be sent, such as conflicts."
        )

        @OptionGroup var selection: Selection

        func run() async throws {
            let port = self.selection.port
            var after: String?
            repeat {
                let page = try await port.call(
                    Endpoints.failedKeys,
                    of: self.selection.bucket,
                    query: after.map { "?after=" + $0 } ?? ""
                )
                for entry in page.keys {
                    try port.print(
                        entry,
                        ["\(entry.problem)  \(entry.key.debugDescription)  \(entry.detail)"]
                    )
                }
                after = page.next
            } while after != nil
        }
    }

    struct Compare: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "compare",
            abstract: "Start a comparison that sends what is missing or stale; it never deletes."
        )

        @OptionGroup var selection: Selection

        func run() async throws { try await self.selection.call(Endpoints.compareReplication) }
    }

    struct Pause: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pause",
            abstract: "Send nothing; changes wait."
        )

        @OptionGroup var selection: Selection

        func run() async throws { try await self.selection.call(Endpoints.pauseReplication) }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract: "Send again. Not after a failover: clients use the target then."
        )

        @OptionGroup var selection: Selection

        func run() async throws { try await self.selection.call(Endpoints.resumeReplication) }
    }

    struct Stop: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "stop",
            abstract: "Forget the target, and what waits for it; its objects stay."
        )

        @OptionGroup var selection: Selection

        @Flag(help: "Confirm it although keys wait or have failed.")
        var yes = false

        func run() async throws {
            let bucket = self.selection.bucket
            _ = try await self.selection.port.call(
                Endpoints.stopReplication,
                of: bucket,
                query: self.selection.port.query(confirming: self.yes)
            )
            try self.selection.port.print(["stopped": bucket], ["\(bucket) has no target any more"])
        }
    }
}

extension AdminOption {
    fileprivate func print(_ reports: [ReplicationReport]) throws {
        let header = [
            "bucket", "target", "deletions", "state", "lag", "waiting", "failed", "sender", "error",
        ]
        let rows = reports.map { report -> [String] in
            [
                report.bucket, report.target, report.deletions ? "yes" : "no",
                report.state.rawValue, report.lag, "\(report.waiting)", "\(report.failed)",
                report.sender ?? "",
                report.error ?? "",
            ]
        }
        try self.print(reports, [header] + rows, empty: "no bucket has a target")
    }
}

extension ReplicationReport {
    fileprivate var hasFailed: Bool { self.failed > 0 || self.error != nil }
}
