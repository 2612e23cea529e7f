import AdminAPI
import ArgumentParser
import CommandSupport

/// The commands that set a replication up, at its source and at its target.
extension ReplicationCommand {
    struct Store: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Send a bucket's objects, and then every change, to another S3 store.",
            example: "replication set photos --to site2/photos --deletions"
        )

        @Argument(help: "The bucket here.", transform: BucketArgument.name) var bucket: String

        @Option(help: "The target, which has to exist: REMOTE/BUCKET, or REMOTE/BUCKET/FOLDER.") var to: String

        @Flag(
            inversion: .prefixedNo,
            exclusivity: .exclusive,
            help: "Required: whether deletions are passed on. Those of versions never are."
        ) var deletions: Bool?

        @Flag(help: "Only allow the target: the bucket's owner starts with PutBucketReplication.") var delegate = false

        @Option(help: "The pause between two resyncs of the target. Default: 1d.") var resyncEvery: String?

        @Option(help: "Send at most this much content a second, such as 50MB; 0 ends the limit.") var bandwidth: String?

        @Flag(
            inversion: .prefixedNo,
            exclusivity: .exclusive,
            help: "Require or refuse recovery points. By default a target gets them if it can."
        ) var points: Bool?

        @Option(help: "The pause between two recovery points. Default: 1m.") var pointsEvery: String?

        @Flag(help: "Confirm that locks, or remote copies from another site, are not sent.") var yes = false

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
            request.bytesPerSecond = try self.bandwidth.map(ByteSize.bandwidth)
            request.resyncSeconds = try self.resyncEvery.map { try DurationText.seconds($0, of: "--resync-every") }
            request.points = self.points
            request.pointSeconds = try self.pointsEvery.map { try DurationText.seconds($0, of: "--points-every") }
            let started = try await self.port.send(
                request,
                to: ReplicationFeature.startReplication,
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
            let points = report.points.map {
                let pause = DurationText.rough(seconds: UInt64($0.everySeconds))
                return "it gets a recovery point every \(pause), and its clients can only read"
            }
            let summary =
                "\(report.bucket) has the target \(report.target); deletions are "
                + (report.deletions ? "passed on" : "not passed on") + (limit ?? "")
            try self.port.print(
                started,
                [summary, points, next].compactMap(\.self) + started.warnings.map { "warning: " + $0 }
            )
        }
    }

    struct Accept: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "accept",
            abstract: "At the target: prepare a bucket, and print a key that can only replicate.",
            example: "replication accept photos --versions"
        )

        @OptionGroup var selection: Selection

        @Option(help: "The user that writes the remote copies; buckets with one user share its key.") var user: String?

        @Flag(help: "Enable versioning, so that the bucket survives overwrites and deletions.") var versions = false

        @Flag(help: "Enable object lock and versioning, so that remote copies keep their locks.") var objectLock = false

        @Option(help: "Keep this many of the newest recovery points. Default: 10.") var keepLast: Int?

        @Option(help: "Keep the first point of this many hours. Default: 24.") var keepHourly: Int?

        @Option(help: "Keep the first point of this many days. Default: 30.") var keepDaily: Int?

        @Flag(help: "Let a recovered source go on. The present state and the newest point stay.") var again = false

        func run() async throws {
            var request = AcceptRequest()
            request.user = self.user
            request.versions = self.versions
            request.objectLock = self.objectLock
            request.keepLast = self.keepLast
            request.keepHourly = self.keepHourly
            request.keepDaily = self.keepDaily
            request.again = self.again
            let port = self.selection.port
            let accepted = try await port.send(
                request,
                to: ReplicationFeature.acceptReplication,
                of: self.selection.bucket
            )
            .response
            let target = accepted.target
            let key = accepted.key.map {
                [
                    "access key:  \($0.key.id)", "secret key:  \($0.secretKey)",
                    "The secret is not shown again. At the source: triolet remote set, then"
                        + " triolet replication set",
                ]
            }
            let kept = accepted.kept.map {
                ["the snapshot \($0) and the newest point stay until you delete them"]
            }
            try port.print(
                accepted,
                [target.line] + (kept ?? []) + (key ?? ["The keys that \(target.user) has stay valid."])
                    + accepted.warnings.map { "warning: " + $0 }
            )
        }
    }

    struct Revoke: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke",
            abstract: "At the target: take no more remote copies. All stay; to fail over, use promote.",
            example: "replication revoke photos"
        )

        @OptionGroup var selection: Selection

        func run() async throws {
            let bucket = self.selection.bucket
            _ = try await self.selection.port.call(ReplicationFeature.revokeReplication, of: bucket)
            try self.selection.port.print(
                ["revoked": bucket],
                ["\(bucket) takes no remote copies; all nodes refuse them within 5 s"]
            )
        }
    }
}

extension TargetReport {
    var line: String {
        let kept = self.objectLock ? "object lock" : self.versions ? "versions" : "no versions"
        let user = self.user.isEmpty ? "a user without keys" : self.user
        let line = "\(self.bucket) takes remote copies from \(user), and has \(kept)"
        guard let report = self.points else { return line }
        return self.user.isEmpty ? report.line : "\(line); \(report.points.summary)"
    }
}

extension PointTargetReport {
    var line: String {
        switch self.state {
        case .following: "\(self.bucket) is a replication target; \(self.points.summary)"
        case .promoting:
            "\(self.bucket) is being promoted, and refuses writes until that is complete"
        case .settling: "\(self.bucket) was promoted, and keeps its point until all nodes are up"
        case .promoted: "\(self.bucket) was promoted"
        }
    }
}
