import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import NodeSettings

/// Sizes and quotas of buckets and users.
struct QuotaCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "quota",
        abstract: "Show the sizes of buckets and users; limit them.",
        verbs: [List.self, Set.self, Delete.self]
    )

    struct Subject: ParsableArguments {
        @Option(help: "Name of a bucket; it need not exist yet.", transform: BucketArgument.name) var bucket: String?

        @Option(help: "Name of a user: all buckets that the user owns together.") var user: String?

        func validate() throws {
            guard (self.bucket == nil) != (self.user == nil) else {
                throw ValidationError("expected exactly one of --bucket and --user")
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List sizes and quotas of all buckets and of their owners.",
            example: "quota list"
        )

        @OptionGroup var port: AdminOption

        func run() async throws {
            let accounts = try await self.port.call(Endpoints.usage).accounts
            let rows = accounts.map { account in
                let quota = account.quota
                return [quota.bucket == nil ? "user" : "bucket", quota.bucket ?? quota.user ?? ""]
                    + BucketText.cells(account.usage) + ["\(account.usage.deleteMarkers)"] + Self.cells(quota)
            }
            try self.port.print(
                accounts,
                [["scope", "name"] + BucketText.sizeColumns + Self.columns] + rows,
                empty: "no buckets"
            )
        }

        private static let columns = ["markers", "max objects", "max size", "max buckets"]

        private static func cells(_ quota: QuotaReport) -> [String] {
            [quota.objects?.description, quota.bytes.map(ByteSize.text), quota.buckets?.description].map { $0 ?? "-" }
        }
    }

    struct Set: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Replace a quota; a limit that is not given is removed.",
            example: "quota set --bucket photos --bytes 100GiB"
        )

        @OptionGroup var subject: Subject

        @Option(help: "Most bytes of all versions and open uploads, for example 500GiB.") var bytes: String?

        @Option(help: "Most versions and delete markers together, and most open uploads.") var objects: UInt64?

        @Option(help: "Most buckets that a user may own; 0 denies CreateBucket.") var buckets: UInt64?

        @OptionGroup var port: AdminOption

        func validate() throws {
            guard self.bytes != nil || self.objects != nil || self.buckets != nil else {
                throw ValidationError("no limit given (valid: --bytes, --objects, --buckets)")
            }
        }

        func run() async throws {
            let quota = QuotaReport(
                bucket: self.subject.bucket,
                user: self.subject.user,
                bytes: try self.bytes.map(ByteSize.argument),
                objects: self.objects,
                buckets: self.buckets
            )
            try await self.port.send(quota, to: Endpoints.setQuota)
            let size = quota.bytes.map(ByteSize.text) ?? "any size"
            let count = quota.objects.map { "\($0)" } ?? "any number of"
            let buckets = quota.buckets.map { " in \($0) buckets" } ?? ""
            try self.port.print(
                quota,
                ["quota set to \(size) and \(count) objects\(buckets);" + " all nodes apply it within 2 s"]
            )
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a quota.",
            example: "quota delete --bucket photos"
        )

        @OptionGroup var subject: Subject
        @OptionGroup var port: AdminOption

        func run() async throws {
            let quota = QuotaReport(bucket: self.subject.bucket, user: self.subject.user)
            try await self.port.send(quota, to: Endpoints.setQuota)
            try self.port.print(quota, ["no quota from now on"])
        }
    }
}
