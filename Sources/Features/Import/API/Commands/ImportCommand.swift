import ArgumentParser
import CommandSupport

struct ImportCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Move buckets in from another S3 store, with their times, ETags and locks.",
        discussion: """
            `triolet import old/photos` shows a plan, and copies with --yes; its options are in \
            `triolet import run --help`. Nothing is ever written to the other store.
            """,
        verbs: [RunImport.self, Finish.self, Status.self, Cancel.self, Abandon.self],
        defaultVerb: RunImport.self
    )

    struct Finish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "finish",
            abstract: "Copy the last changes, and end an import; no run follows.",
            discussion: "Stop the writers of the other store first. It refuses while keys fail.",
            example: "import finish photos"
        )

        @Argument(help: "The bucket here, or REMOTE/BUCKET; with --all the remote.", transform: BucketArgument.name)
        var bucket: String

        @Flag(help: "All open imports from the remote, one after the other.") var all = false

        @Flag(help: "Finish an import from MinIO without --keys: no key is also a folder's name.") var trustLists =
            false

        @Flag(help: "Finish despite the failures of the last run; those keys stay missing or old.") var acceptLoss =
            false

        @Flag(help: "Finish although the source's lifecycle rules have changed.") var acceptOldLifecycle = false

        @Flag(help: "Finish although the remote's key may not read locks.") var acceptHiddenLocks = false

        @Flag(help: "Finish although the policy or imported users may allow more than at the source.")
        var acceptWiderRights = false

        @Flag(
            name: .customLong("accept-opaque-etags"),
            help: "Finish although objects have an ETag that is not their MD5; they may be damaged."
        ) var acceptOpaqueETags = false

        @Flag(help: "Delete the keys that have vanished from the source; needs --yes.") var delete = false

        @Flag(help: "Confirm the deletions.") var yes = false

        @OptionGroup var runner: ImportRunner

        func run() async throws {
            guard self.yes || !self.delete else {
                throw Failure("this deletes the keys that --check calls vanished (add --yes to confirm)", .usage)
            }
            var request = try self.runner.request(.finish, isForAll: self.all)
            request.delete = self.delete
            request.acceptLoss = self.acceptLoss
            request.acceptOldLifecycle = self.acceptOldLifecycle
            request.acceptHiddenLocks = self.acceptHiddenLocks
            request.acceptWiderRights = self.acceptWiderRights
            request.acceptOpaqueEtags = self.acceptOpaqueETags
            request.keysComplete = self.trustLists || self.runner.keys != nil
            let buckets = try await self.runner.port.buckets(movingAs: self.bucket, isRemote: self.all)
            try await self.runner.run(buckets.map { ($0, request) })
            let left = self.all ? try await self.runner.port.bucketsNeverImported(from: self.bucket) : []
            guard left.isEmpty else {
                let names = Terminal.printable(left.joined(separator: ", "))
                throw Failure(
                    "all imports are finished, but these buckets of \(self.bucket) were never imported: \(names)"
                )
            }
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "List all imports, or show the progress or the report of one.",
            discussion: "Exit code 3 if the last run of an open import has failed, or keys of it have.",
            example: "import status photos --watch"
        )

        @Argument(help: "The bucket here, or REMOTE/BUCKET.", transform: BucketArgument.name) var bucket: String?

        @Flag(help: "Wait for the end of its run, and fail if that does.") var watch = false

        @OptionGroup var port: AdminOption

        func run() async throws {
            guard let name = self.bucket else {
                guard !self.watch else { throw Failure("--watch needs a bucket", .usage) }
                let moves = try await self.port.call(ImportFeature.imports).imports
                let rows = moves.map {
                    [$0.bucket, $0.source, $0.stateText, $0.run?.summary ?? "-"]
                }
                try self.port.print(moves, [["bucket", "source", "import", "last run"]] + rows, empty: "no imports")
                return try ExitCode.degraded(if: moves.contains { $0.failure != nil })
            }
            let move = try await self.port.call(ImportFeature.importStatus, of: self.port.bucket(movingAs: name))
            if self.watch {
                try await self.port.watch(move, failingAs: .degraded)
            } else {
                try self.port.print(move, move.lines)
                try ExitCode.degraded(if: move.failure != nil)
            }
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel",
            abstract: "Stop the run of an import; what has arrived stays, and another run goes on.",
            example: "import cancel photos"
        )

        @Argument(help: "The bucket here, or REMOTE/BUCKET.", transform: BucketArgument.name) var bucket: String

        @OptionGroup var port: AdminOption

        func run() async throws {
            let asked = try await self.port.call(
                ImportFeature.cancelImport,
                of: self.port.bucket(movingAs: self.bucket)
            )
            let move = try await self.port.awaitEnd(of: asked)
            try self.port.print(move, move.lines)
        }
    }

    struct Abandon: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "abandon",
            abstract: "End an import without asking its source; the bucket keeps what has arrived.",
            example: "import abandon photos --yes"
        )

        @Argument(help: "The bucket here, or REMOTE/BUCKET.", transform: BucketArgument.name) var bucket: String

        @Flag(help: "Confirm that the rest is never imported.") var yes = false

        @OptionGroup var port: AdminOption

        func run() async throws {
            guard self.yes else {
                throw Failure("the rest can then never be read or imported (add --yes to confirm)", .usage)
            }
            let bucket = try await self.port.bucket(movingAs: self.bucket)
            _ = try await self.port.awaitEnd(of: self.port.call(ImportFeature.cancelImport, of: bucket))
            try await self.port.watch(
                self.port.send(RunRequest(mode: .abandon), to: ImportFeature.runImport, of: bucket).response
            )
        }
    }
}
