package import ArgumentParser
package import CommandSupport

/// Shows and cancels the jobs that `cp`, `mv` and `rm` start.
struct JobCommand<Copies: SingleCopyOptions>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "job",
            abstract: "Show and cancel jobs, and show single copies in progress.",
            discussion: "Jobs are read from the S3 port: a user sees its own, and root all.",
            verbs: [List.self, Watch.self, Cancel.self]
        )
    }

    /// The options by which `list` and `watch` choose whether they show jobs or, with `--copies`, individual copy
    /// requests that are transferring content.
    struct Subject: ParsableArguments {
        @OptionGroup var s3: S3Options

        @Flag(help: "Instead of jobs: single copies that move content, from the admin port.") var copies = false

        @OptionGroup var port: Copies
    }

    struct List: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "list",
                abstract: "List active jobs, and the last ended ones.",
                example: "job list"
            )
        }

        @OptionGroup var subject: Subject

        func run() async throws {
            guard !self.subject.copies else { return try await self.subject.port.listCopies() }
            let jobs = try await JobClient(session: self.subject.s3.session()).jobs()
            try self.subject.port.print(jobs, [JobStatus.columns] + jobs.map(\.row), empty: "no jobs")
        }
    }

    struct Watch: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "watch",
                abstract: "Follow a job until it ends. Exit code 1 if it fails, 4 if it is unknown.",
                example: "job watch 5f3a"
            )
        }

        @Argument(help: "The job or the copy: a prefix of its id.") var id: String

        @OptionGroup var subject: Subject

        func run() async throws {
            guard !self.subject.copies else {
                return try await self.subject.port.watchCopy(self.id)
            }
            let client = JobClient(session: try self.subject.s3.session())
            let job = try await client.watch(
                try await client.id(beginningWith: self.id),
                asJSON: self.subject.port.json
            )
            guard job.isSuccess else { throw ExitCode(Failure.Kind.failed.rawValue) }
        }
    }

    struct Cancel: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "cancel",
                abstract: "Stop a job, and wait until it has ended. What it has done stays.",
                example: "job cancel 5f3a"
            )
        }

        @Argument(help: "The job: a prefix of its id.") var id: String

        @Flag(help: "Print JSON.") var json = false

        @OptionGroup var s3: S3Options

        func run() async throws {
            let client = JobClient(session: try self.s3.session())
            let id = try await client.id(beginningWith: self.id)
            try await client.cancel(id)
            try await client.watch(id, asJSON: self.json)
        }
    }
}

/// The options with which `triolet job --copies` shows copies of single objects that are in progress.
///
/// The object store runs and tracks those copies itself; they are not jobs.
package protocol SingleCopyOptions: ParsableArguments, AdminOptions {
    func listCopies() async throws
    /// Shows the progress of a single copy until it ends; `id` is a prefix of the copy's id.
    func watchCopy(_ id: String) async throws
}
