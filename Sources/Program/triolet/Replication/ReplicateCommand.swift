import AdminAPI
import Administration
import ArgumentParser
import NodeSettings

struct ReplicateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "replicate",
        abstract: "Send a bucket's objects, and then every change, to another S3 store."
    )

    @Argument(help: "The bucket here.")
    var bucket: String

    @Option(help: "The target, which has to exist: REMOTE/BUCKET, or REMOTE/BUCKET/FOLDER.")
    var to: String

    @Flag(help: "Pass deletions on; never those of versions, and no expiry.")
    var deletions = false

    @Flag(help: "Only allow the target: the bucket's owner starts with PutBucketReplication.")
    var delegate = false

    @Option(help: "The pause between two comparisons with the target. Default: 1d.")
    var compareEvery: String?

    @OptionGroup var port: AdminOption

    func run() async throws {
        var request = ReplicationRequest(target: self.to)
        request.deletions = self.deletions
        request.delegated = self.delegate
        request.comparisonSeconds = try self.compareEvery.map { text in
            guard let pause = DurationText.duration(text) else {
                throw Failure("invalid duration \"\(text)\" (expected for example 12h)", .usage)
            }
            return Int(pause.components.seconds)
        }
        let started = try await self.port.send(
            request,
            to: Endpoints.startReplication,
            of: self.bucket
        ).response
        let report = started.replication
        let next =
            switch report.state {
            case .unused: "its owner may now send PutBucketReplication"
            case .paused: "it stays paused until: triolet replication resume \(report.bucket)"
            default: "follow it with: triolet replication status \(report.bucket) --wait"
            }
        let summary =
            "\(report.bucket) has the target \(report.target); deletions are "
            + (report.deletions ? "passed on" : "not passed on")
        try self.port.print(started, [summary, next] + started.warnings.map { "warning: " + $0 })
    }
}
