import AdminAPI
import ArgumentParser
import CommandSupport
import FoundationEssentials

struct ReplicationCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "replication",
        abstract: "Send buckets to another S3 store, or take remote copies; show the lag.",
        verbs: [
            Status.self, Store.self, Failed.self, Skip.self, Release.self, Resync.self, Pause.self, Resume.self,
            Delete.self, Accept.self, Revoke.self, Promote.self,
        ],
        defaultVerb: Status.self
    )

    struct Selection: ParsableArguments {
        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String

        @OptionGroup var port: AdminOption

        func call(_ endpoint: ReplicationFeature.Endpoint<EmptyBody, ReplicationReport>) async throws {
            try self.port.print([try await self.port.call(endpoint, of: self.bucket)])
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show what the targets lack. Exit code 3 after an error, or if keys fail.",
            example: "replication status photos --wait"
        )

        @Argument(help: "Only this bucket.", transform: BucketArgument.name) var bucket: String?

        @Flag(help: "Return when the target, or a recovery point there, has every earlier write.") var wait = false

        @OptionGroup var port: AdminOption

        func run() async throws {
            guard let bucket = self.bucket else {
                guard !self.wait else { throw Failure("--wait needs a bucket", .usage) }
                let list = try await self.port.call(ReplicationFeature.replications)
                if !list.replications.isEmpty || list.targets.isEmpty || self.port.json {
                    try self.port.print(list.replications)
                }
                if !self.port.json { for target in list.targets { Terminal.print(target.line) } }
                return try ExitCode.degraded(
                    if: list.replications.contains(where: \.hasFailed) || list.targets.contains(where: \.hasFailed)
                )
            }
            if !self.wait, let target = try await self.onlyTarget(bucket) {
                try self.port.print(target, [target.line])
                return try ExitCode.degraded(if: target.hasFailed)
            }
            let report =
                self.wait
                ? try await self.lastReport(of: bucket)
                : try await self.port.call(ReplicationFeature.replication, of: bucket)
            try self.port.print([report])
            guard self.wait else { return try ExitCode.degraded(if: report.hasFailed) }
            guard ![.paused, .unused, .promoted].contains(report.state) else {
                throw Failure("the replication is \(report.state)", .degraded)
            }
            guard report.failed == 0 || report.verified && report.points != nil else {
                throw Failure("some keys cannot be sent (see: triolet replication failed \(bucket))", .degraded)
            }
            guard report.verified else {
                throw Failure("copies in other buckets have failed (see: triolet replication)", .degraded)
            }
        }

        /// The report of a bucket that only receives remote copies; nil if the bucket is no target, or sends to a
        /// target itself.
        private func onlyTarget(_ bucket: String) async throws -> TargetReport? {
            let list = try await self.port.call(ReplicationFeature.replications)
            guard !list.replications.contains(where: { $0.bucket == bucket }) else { return nil }
            return list.targets.first { $0.bucket == bucket }
        }

        /// Polls until the target has every change, or until the replication cannot go on without an operator.
        private func lastReport(of bucket: String) async throws -> ReplicationReport {
            let progress = ProgressLine()
            defer { progress.clear() }
            var shown: String?
            var report = try await self.port.call(ReplicationFeature.verifyReplication, of: bucket)
            while !report.isFinal {
                let reason =
                    report.error ?? report.obstacle ?? (report.state == .starting ? nil : report.points?.obstacle)
                if let reason, reason != shown {
                    progress.clear()
                    Terminal.printError("triolet: waiting: \(reason)")
                }
                shown = reason
                progress.show("\(report.state), lag: \(report.lag)")
                let isNear = report.waiting < 1_000 && report.error == nil
                try await Task.sleep(for: .milliseconds(isNear ? 300 : 2_000))
                let query = report.points?.request.map { "?request=\($0)" } ?? ""
                report = try await self.port.outlasting {
                    try await self.port.call(ReplicationFeature.verifyReplication, of: bucket, query: query)
                }
            }
            return report
        }
    }

    struct Failed: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "failed",
            abstract: "List the keys that cannot be sent, such as conflicts.",
            example: "replication failed photos"
        )

        @OptionGroup var selection: Selection

        func run() async throws {
            let port = self.selection.port
            var after: String?
            repeat {
                let page = try await port.call(
                    ReplicationFeature.failedKeys,
                    of: self.selection.bucket,
                    query: after.map { "?after=" + $0 } ?? ""
                )
                for entry in page.keys {
                    try port.print(entry, ["\(entry.problem)  \(entry.key.debugDescription)  \(entry.detail)"])
                }
                after = page.next
            } while after != nil
        }
    }

    struct Skip: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "skip",
            abstract: "Give up what has failed at a key, so that its later versions are sent.",
            example: "replication skip photos cat.jpg --yes"
        )

        @OptionGroup var selection: Selection

        @Argument(help: "The key.") var key: String

        @Flag(help: "Confirm that the target never gets it.") var yes = false

        func run() async throws {
            let port = self.selection.port
            let report = try await port.send(
                SkipRequest(key: self.key),
                to: ReplicationFeature.skipFailure,
                of: self.selection.bucket,
                query: port.query(confirming: self.yes)
            ).response
            try port.print([report])
        }
    }

    struct Release: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "release",
            abstract: "Let deletions pass the writes that have failed up to now.",
            example: "replication release photos --yes"
        )

        @OptionGroup var selection: Selection

        @Flag(help: "Confirm that the target may lose data which only those writes have.") var yes = false

        func run() async throws {
            let port = self.selection.port
            let report = try await port.call(
                ReplicationFeature.releaseDeletions,
                of: self.selection.bucket,
                query: port.query(confirming: self.yes)
            )
            try port.print([report])
        }
    }

    struct Resync: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resync",
            abstract: "Start a resync that sends what is missing or stale at the target.",
            example: "replication resync photos",
            aliases: ["compare"]
        )

        @OptionGroup var selection: Selection

        func run() async throws { try await self.selection.call(ReplicationFeature.resyncReplication) }
    }

    struct Pause: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pause",
            abstract: "Send nothing; changes wait.",
            example: "replication pause photos"
        )

        @OptionGroup var selection: Selection

        func run() async throws { try await self.selection.call(ReplicationFeature.pauseReplication) }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract: "Send again. Not after a failover: clients use the target then.",
            example: "replication resume photos"
        )

        @OptionGroup var selection: Selection

        func run() async throws { try await self.selection.call(ReplicationFeature.resumeReplication) }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Forget the target, and what waits for it; its objects stay.",
            example: "replication delete photos"
        )

        @OptionGroup var selection: Selection

        @Flag(help: "Confirm it although the target may lack objects.") var yes = false

        func run() async throws {
            let bucket = self.selection.bucket
            _ = try await self.selection.port.call(
                ReplicationFeature.stopReplication,
                of: bucket,
                query: self.selection.port.query(confirming: self.yes)
            )
            try self.selection.port.print(["deleted": bucket], ["\(bucket) has no target any more"])
        }
    }
}

extension AdminOption {
    fileprivate func print(_ reports: [ReplicationReport]) throws {
        let header = [
            "bucket", "target", "deletions", "state", "lag", "point", "waiting", "failed",
            "contact",
            "compared", "sender", "error",
        ]
        let rows = reports.map { report -> [String] in
            [
                report.bucket, report.target, report.deletions ? "yes" : "no", report.state.rawValue, report.lag,
                report.pointAge, "\(report.waiting)", "\(report.failed)", ReplicationReport.age(report.contact),
                ReplicationReport.age(report.compared), report.sender ?? "none", report.error ?? "",
            ]
        }
        try self.print(reports, [header] + rows, empty: "no bucket has a target")
        guard !self.json else { return }
        for report in reports {
            for remark in report.remarks { Terminal.print("\(report.bucket): \(remark)") }
        }
    }
}

extension TargetReport {
    fileprivate var hasFailed: Bool { self.points?.state == .following && self.points?.points.hasStopped() == true }
}

extension ReplicationReport {
    /// Formats a time as its age, such as "3 s ago"; `time` is in seconds since 1970.
    static func age(_ time: UInt64?) -> String {
        guard let time else { return "not yet" }
        let seconds = max(0, Int(Date().timeIntervalSince1970) - Int(clamping: time))
        return DurationText.rough(seconds: UInt64(seconds)) + " ago"
    }

    fileprivate var pointAge: String {
        guard let points = self.points else { return "off" }
        guard points.stopped != true else { return "stopped" }
        return points.ageSeconds.map { DurationText.rough(seconds: $0) + " ago" } ?? "not yet"
    }

    fileprivate var hasFailed: Bool { self.failed + self.held > 0 || self.error != nil || self.points?.stopped == true }

    /// Whether the report is final, so that `--wait` has nothing more to wait for.
    fileprivate var isFinal: Bool {
        self.verified || [.paused, .unused, .promoted].contains(self.state)
            || self.state == .active && self.failed + self.held > 0 && (self.waiting == self.held || self.points != nil)
    }

    fileprivate var remarks: [String] {
        let cure = " (mend the cause, or: triolet replication release \(self.bucket))"
        guard self.state != .promoted else {
            return [
                "the target was promoted, so nothing is sent "
                    + "(end this with: triolet replication delete \(self.bucket))"
            ]
        }
        return [
            self.points?.stopped == true ? self.points?.summary : nil,
            self.points?.obstacle.flatMap {
                $0 == self.error ? nil : "no new recovery point: " + $0
            },
            self.points?.differed.map { _ in "the target has differed, so older points may be wrong" },
            self.omitsReplicas ? "remote copies from another site are not sent on" : nil,
            self.obstacle.map { $0 + cure },
            self.doubted.map { _ in "the target may have lost objects, so a resync is due" },
            self.skipped > 0 ? "keys with versions that were given up: \(self.skipped)" : nil,
        ].compactMap(\.self)
    }
}
