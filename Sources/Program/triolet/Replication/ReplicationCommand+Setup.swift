import AdminAPI
import Administration
import ArgumentParser
import NodeSettings

/// The commands that set a replication up, at its source and at its target.
extension ReplicationCommand {
    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Send a bucket's objects, and then every change, to another S3 store."
        )

        @Argument(help: "The bucket here.")
        var bucket: String

        @Option(help: "The target, which has to exist: REMOTE/BUCKET, or REMOTE/BUCKET/FOLDER.")
        var to: String

        @Flag(
            inversion: .prefixedNo,
            exclusivity: .exclusive,
            help: "Required: whether deletions are passed on. Those of versions never are."
        )
        var deletions: Bool?

        @Flag(help: "Only allow the target: the bucket's owner starts with PutBucketReplication.")
        var delegate = false

        @Option(help: "The pause between two comparisons with the target. Default: 1d.")
        var compareEvery: String?

        @Option(help: "Send at most this much content a second, such as 50MB; 0 ends the limit.")
        var bandwidth: String?

        @Flag(help: "Confirm a target without object lock for a bucket that has it.")
        var yes = false

        @OptionGroup var port: AdminOption

        func run() async throws {
            guard let deletions = self.deletions else {
                throw Failure(
                    "choose --deletions, so that the target follows every deletion, also one by"
                        + " mistake; or --no-deletions, so that it keeps deleted objects, and"
                        + " tables there return old and new rows together",
                    .usage
                )
            }
            var request = ReplicationRequest(target: self.to, deletions: deletions)
            request.delegated = self.delegate
            request.bytesPerSecond = try self.bandwidth.map {
                $0 == "0" ? 0 : try ByteSize.argument($0)
            }
            request.comparisonSeconds = try self.compareEvery.map { text in
                guard let pause = DurationText.duration(text) else {
                    throw Failure("invalid duration \"\(text)\" (expected for example 12h)", .usage)
                }
                return Int(pause.components.seconds)
            }
            let started = try await self.port.send(
                request,
                to: Endpoints.startReplication,
                of: self.bucket,
                query: self.port.query(confirming: self.yes)
            ).response
            let report = started.replication
            let next =
                switch report.state {
                case .unused: "its owner may now send PutBucketReplication"
                case .paused: "it stays paused until: triolet replication resume \(report.bucket)"
                default: "follow it with: triolet replication status \(report.bucket) --wait"
                }
            let limit = report.bytesPerSecond.map {
                "; at most \(ByteSize.text(bytes: $0)) a second"
            }
            let summary =
                "\(report.bucket) has the target \(report.target); deletions are "
                + (report.deletions ? "passed on" : "not passed on") + (limit ?? "")
            try self.port.print(
                started,
                [summary, next] + started.warnings.map { "warning: " + $0 }
            )
        }
    }

    struct Accept: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "accept",
            abstract: "At the target: prepare a bucket, and print a key that can only replicate."
        )

        @OptionGroup var selection: Selection

        @Option(help: "The user that writes the replicas; buckets with one user share its key.")
        var user: String?

        @Flag(help: "Enable versioning, so that the bucket survives overwrites and deletions.")
        var versions = false

        @Flag(help: "Enable object lock and versioning, so that replicas keep their locks.")
        var objectLock = false

        func run() async throws {
            var request = AcceptRequest()
            request.user = self.user
            request.versions = self.versions
            request.objectLock = self.objectLock
            let port = self.selection.port
            let accepted = try await port.send(
                request,
                to: Endpoints.acceptReplication,
                of: self.selection.bucket
            ).response
            let target = accepted.target
            let key = accepted.key.map {
                [
                    "access key:  \($0.key.id)", "secret key:  \($0.secretKey)",
                    "The secret is not shown again. At the source: triolet remote add, then"
                        + " triolet replication add",
                ]
            }
            try port.print(
                accepted,
                [target.line] + (key ?? ["The keys that \(target.user) has stay valid."])
                    + accepted.warnings.map { "warning: " + $0 }
            )
        }
    }

    struct Revoke: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke",
            abstract: "At the target: take no more replicas, as before a failover. All stay."
        )

        @OptionGroup var selection: Selection

        func run() async throws {
            let bucket = self.selection.bucket
            _ = try await self.selection.port.call(Endpoints.revokeReplication, of: bucket)
            try self.selection.port.print(
                ["revoked": bucket],
                ["\(bucket) takes no replicas; all nodes refuse them within 5 s"]
            )
        }
    }
}

extension TargetReport {
    var line: String {
        let kept = self.objectLock ? "object lock" : self.versions ? "versions" : "no versions"
        let user = self.user.isEmpty ? "a user without keys" : self.user
        return "\(self.bucket) takes replicas from \(user), and has \(kept)"
    }
}
