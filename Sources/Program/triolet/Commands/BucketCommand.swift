import AdminAPI
import AdminCore
import Administration
import ArgumentParser
import CommandSupport
import NodeSettings

/// Administration of the buckets of all users.
struct BucketCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bucket",
        abstract: "List, create and delete buckets of any user; show their grants.",
        verbs: [List.self, Create.self, Show.self, Set.self, Locks.self, Delete.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List all buckets with their sizes.",
            example: "bucket list"
        )

        @OptionGroup var port: AdminOption

        func run() async throws {
            let list = try await self.port.call(Endpoints.buckets).buckets
            try self.port.print(list, BucketText.table(list), empty: "no buckets")
        }
    }

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a bucket, owned by the root user or another.",
            example: "bucket create photos"
        )

        @Argument(help: "Name of the bucket.", transform: BucketArgument.name) var bucket: String
        @Option(help: "An access key of the owner. Default: the root user.") var owner: String?
        @Flag(help: "Enable object lock and versioning; neither can be switched off again.") var objectLock = false
        @Flag(help: "Encrypt all objects of the bucket; the nodes need encryption.key_file.") var encrypt = false
        @OptionGroup var port: AdminOption

        func run() async throws {
            var request = BucketRequest(name: self.bucket, owner: self.owner, objectLock: self.objectLock)
            request.encrypt = self.encrypt ? true : nil
            let report = try await self.port.send(request, to: Endpoints.createBucket).response
            try self.port.print(report, ["created \(report.name), owned by \(report.owner.name)"])
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Show the owner, the settings and the grants of a bucket.",
            example: "bucket show photos"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let report = try await self.port.call(Endpoints.bucket, of: self.bucket)
            try self.port.print(report, BucketText.lines(report))
        }
    }

    struct Set: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Choose how a bucket stores new content; existing objects stay as they are.",
            example: "bucket set photos --code 4+2"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @Option(help: "4+2, replicas, or default for that of the cluster.") var code: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let report = try await self.port.send(
                CodeRequest(code: self.code),
                to: Endpoints.setBucketCode,
                of: self.bucket
            ).response
            try self.port.print(report, ["new content of \(report.name) is stored as \(report.code ?? self.code)"])
        }
    }

    struct Locks: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "locks",
            abstract: "Count the versions and bytes that object lock protects; lists the whole bucket.",
            example: "bucket locks backups"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            var report = LockReport()
            repeat {
                let query = report.next.map { "?after=\($0)" } ?? ""
                report.append(try await self.port.call(Endpoints.locks, of: self.bucket, query: query))
            } while report.next != nil
            try self.port.print(report, BucketText.lines(report))
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete an empty bucket and its settings.",
            example: "bucket delete photos --yes"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @Flag(help: "Confirm the deletion.") var yes = false
        @OptionGroup var port: AdminOption

        func run() async throws {
            guard self.yes else {
                throw Failure("this deletes \(self.bucket) and its settings (add --yes to confirm)", .usage)
            }
            _ = try await self.port.call(Endpoints.deleteBucket, of: self.bucket)
            try self.port.print(["deleted": self.bucket], ["deleted \(self.bucket)"])
        }
    }
}

/// Text output of buckets.
enum BucketText {
    static func table(_ buckets: [BucketReport]) -> [[String]] {
        [["bucket", "owner", "created", "versioning", "settings"] + self.sizeColumns]
            + buckets.map { bucket in
                [
                    bucket.name, bucket.owner.shown, Terminal.time(bucket.created), bucket.versioning,
                    bucket.settings.isEmpty ? "-" : bucket.settings.joined(separator: ", "),
                ] + self.cells(bucket.usage)
            }
    }

    static let sizeColumns = ["objects", "size", "old versions", "old size", "uploads", "upload size"]

    static func cells(_ usage: UsageReport?) -> [String] {
        guard let usage else { return self.sizeColumns.map { _ in "?" } }
        return [(usage.objects, usage.bytes), (usage.oldVersions, usage.oldBytes), (usage.uploads, usage.uploadBytes)]
            .flatMap { ["\($0)", StatusText.size($1)] }
    }

    static func lines(_ report: LockReport) -> [String] {
        let sizes = [
            ("locked:      ", report.locked), ("COMPLIANCE:  ", report.compliance),
            ("GOVERNANCE:  ", report.governance), ("legal hold:  ", report.legalHold),
        ]
        return sizes.map {
            "\($0)\($1.versions) versions, \(StatusText.size(Int64(clamping: $1.bytes)))"
        } + (report.retainedUntil.map { ["last ends:   \(Terminal.time(Double($0)))"] } ?? [])
    }

    static func lines(_ bucket: BucketReport) -> [String] {
        let settings = bucket.settings.isEmpty ? "none" : bucket.settings.joined(separator: ", ")
        var lines = [
            "bucket:      \(bucket.name)",
            "owner:       \(bucket.owner.shown)",
            "created:     \(Terminal.time(bucket.created))",
            "versioning:  \(bucket.versioning)",
            "settings:    \(settings)",
        ]
        if let code = bucket.code { lines.append("code:        \(code)") }
        if let retention = bucket.defaultRetention { lines.append("retention:   \(retention)") }
        if let usage = bucket.usage { lines.append("size:        \(StatusText.sizes(usage))") }
        return lines + (bucket.grants ?? []).map { "grant:       \(KeyText.line($0))" }
    }
}
