import ArgumentParser
import CommandSupport

struct SnapshotCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "snapshot",
        abstract: "Keep a whole bucket as it is now, and roll it back.",
        discussion: "Any S3 client reads a snapshot as the bucket BUCKET--NAME.",
        verbs: [Create.self, List.self, Delete.self, Schedule.self, RollbackCommand.self, Cancel.self]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a snapshot that no access key can delete; it needs all nodes.",
            example: "snapshot create photos --name monday"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @Option(help: "Lower-case letters, digits and hyphens. Default: it has only its version.") var name: String?
        @OptionGroup var port: AdminOption

        func run() async throws {
            let report = try await self.port.send(
                NewSnapshot(name: self.name),
                to: SnapshotsFeature.createSnapshot,
                of: self.bucket
            ).response
            let pause = DurationText.text(.seconds(report.pauseSeconds ?? 0))
            let alias = "\(self.bucket)--\(report.name ?? report.version)"
            let place = alias.utf8.count > 63 ? "\(alias), which is too long for a bucket's name" : "s3://\(alias)"
            try self.port.print(report, ["created \(place); writes waited for at most \(pause)"])
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the snapshots of a bucket, oldest first, and show its schedule.",
            example: "snapshot list photos"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let list = try await self.port.call(SnapshotsFeature.snapshots, of: self.bucket)
            let rows = list.snapshots.map {
                [$0.name ?? "-", $0.version, Terminal.time($0.created), $0.isProtected ? "yes" : "no"]
            }
            try self.port.print(
                list.snapshots,
                [["name", "version", "created", "protected"]] + rows,
                empty: "no snapshots"
            )
            if let schedule = list.schedule, !self.port.json { Terminal.print(schedule.text) }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a snapshot, and the content that only it has.",
            example: "snapshot delete photos monday --yes"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @Argument(help: "The name or version of the snapshot.") var snapshot: String
        @Flag(help: "Confirm the deletion.") var yes = false
        @OptionGroup var port: AdminOption

        func run() async throws {
            guard self.yes else {
                throw Failure("this deletes \(self.snapshot) for good (add --yes to confirm)", .usage)
            }
            _ = try await self.port.call(SnapshotsFeature.deleteSnapshot, of: self.bucket, self.snapshot)
            try self.port.print(["deleted": self.snapshot], ["deleted \(self.snapshot)"])
        }
    }

    struct Schedule: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "schedule",
            abstract: "Create snapshots regularly, and delete the old ones among them.",
            example: "snapshot schedule photos --every 1h --keep-last 24"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @Option(help: "The interval, for example 15m or 24h.") var every: String?
        @Option(help: "Keep the n most recent snapshots.") var keepLast = 0
        @Option(help: "Keep the newest snapshot of each of the last n hours.") var keepHourly = 0
        @Option(help: "Keep the newest snapshot of each of the last n days (UTC).") var keepDaily = 0
        @Option(help: "Keep the newest snapshot of each of the last n weeks.") var keepWeekly = 0
        @Flag(help: "End the schedule; its snapshots stay.") var off = false
        @OptionGroup var port: AdminOption

        func run() async throws {
            guard self.off == (self.every == nil) else {
                throw Failure("expected either --every or --off", .usage)
            }
            guard let every = self.every else {
                _ = try await self.port.call(SnapshotsFeature.deleteSchedule, of: self.bucket)
                return try self.port.print(["schedule": "off"], ["no schedule; its snapshots stay"])
            }
            let seconds = try DurationText.seconds(every, of: "--every")
            guard [self.keepLast, self.keepHourly, self.keepDaily, self.keepWeekly] != [0, 0, 0, 0] else {
                throw Failure("expected --keep-last, --keep-hourly, --keep-daily or --keep-weekly", .usage)
            }
            var schedule = ScheduleReport(everySeconds: seconds)
            schedule.keepLast = self.keepLast
            schedule.keepHourly = self.keepHourly
            schedule.keepDaily = self.keepDaily
            schedule.keepWeekly = self.keepWeekly
            try await self.port.send(schedule, to: SnapshotsFeature.setSchedule, of: self.bucket)
            try self.port.print(schedule, [schedule.text])
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel",
            abstract: "Stop the rollback of a bucket, whose work stays, or its fork, which is removed.",
            example: "snapshot cancel photos"
        )

        @Argument(help: "The bucket that is written.", transform: BucketArgument.name) var bucket: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let job = try await self.port.call(SnapshotsFeature.cancelRestore, of: self.bucket)
            try self.port.print(job, ["job \(job.id) \(job.isActive ? "stops" : "has ended already")"])
        }
    }
}

struct ForkCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fork",
        abstract: "Create a writable copy of a bucket that shares its content.",
        verbs: [Create.self]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a bucket with the objects of another; it has the same owner.",
            example: "fork create photos experiment"
        )

        @Argument(help: "The bucket that is forked.", transform: BucketArgument.name) var source: String
        @Argument(help: "The new bucket.", transform: BucketArgument.name) var target: String
        @Option(help: "The name or version of a snapshot. Default: the present state.") var snapshot: String?
        @OptionGroup var port: AdminOption

        func run() async throws {
            let request = ForkRequest(name: self.target, snapshot: self.snapshot)
            let job = try await self.port.send(request, to: SnapshotsFeature.fork, of: self.source).response
            try await self.port.watch(job, writingTo: self.target)
        }
    }
}

extension ScheduleReport {
    fileprivate var text: String {
        let kept = [
            ("last", self.keepLast), ("hourly", self.keepHourly), ("daily", self.keepDaily),
            ("weekly", self.keepWeekly),
        ].compactMap { kind, count in count ?? 0 > 0 ? "\(count ?? 0) \(kind)" : nil }
        return "a snapshot every \(DurationText.setting(.seconds(self.everySeconds)));"
            + " kept: \(kept.joined(separator: ", "))"
    }
}

extension AdminOption {
    /// Shows the progress of a job, and returns its last report.
    package func follow(_ started: RestoreReport, writingTo bucket: String) async throws -> RestoreReport {
        let line = ProgressLine()
        defer { line.clear() }
        var job = started
        var pause = Duration.milliseconds(10)
        while job.isActive {
            let processed = job.doneKeys + job.skippedKeys + job.failedKeys
            line.show(
                ProgressLine.bar(Double(processed) / Double(max(1, job.totalKeys)))
                    + ", \(processed) of \(job.totalKeys) keys"
            )
            try await Task.sleep(for: pause)
            pause = min(pause * 1.5, .milliseconds(250))
            job = try await self.outlasting(hint: "the job goes on: triolet job watch \(job.id)") {
                try await self.call(SnapshotsFeature.restoreJob, of: bucket)
            }
            guard job.id == started.id else {
                throw Failure("the job has ended, and another one has begun: triolet job list")
            }
        }
        return job
    }

    /// Shows the progress of a job until the job ends, and then prints the result.
    ///
    /// - Throws: ``Failure`` unless the job has restored all keys.
    package func watch(_ started: RestoreReport, writingTo bucket: String) async throws {
        var job = try await self.follow(started, writingTo: bucket)
        job.undo = started.undo
        // For a rollback these warnings were already printed with its plan.
        if job.operation == "fork" { job.warnings.forEach(Terminal.warn) }
        var result = "\(job.operation == "fork" ? "copied" : "restored or deleted") \(job.doneKeys) keys"
        result += " in \(DurationText.text(.seconds(job.seconds)))"
        if job.skippedKeys > 0 { result += ", \(job.skippedKeys) skipped" }
        try self.print(job, job.problems.map { "\(Terminal.printable($0.key)): \($0.message)" } + [result])
        guard job.state == "done", job.failedKeys == 0, job.skippedKeys == 0 else {
            let cause =
                job.failure ?? (job.failedKeys > 0 ? "\(job.failedKeys) keys have failed" : "the job was cancelled")
            let state =
                job.operation == "fork"
                ? "is an incomplete fork, and is removed" : "is partly rolled back: mend the causes, and repeat it"
            throw Failure("\(cause) (\(bucket) \(state))")
        }
    }
}
