import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import Encryption
import FoundationEssentials
import NodeSettings
import Platform
import Runtime
import Salvage
import StoreModel

struct SalvageCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "salvage",
        abstract: "Read all objects out of data directories. Exit code 3 if some are or may be missing.",
        discussion: """
            The directories are those of stopped nodes, or copies of them: any number, of any \
            times, damaged or not. None is changed. For s3:// the key is that of AWS_ACCESS_KEY_ID \
            and AWS_SECRET_ACCESS_KEY, or of a profile.
            """,
        example: "salvage /backup/n1 /backup/n2 --to /mnt/rescued"
    )

    @Argument(help: "Data directories and disks of one cluster.") var directories: [String]

    @Option(
        help: """
            A new folder, or s3://BUCKET[/PREFIX] of an existing bucket. Without it the command \
            only lists what is missing.
            """
    ) var to: String?

    @OptionGroup var s3: S3Options

    @Option(help: "BUCKET/NAME: take that bucket from its snapshot. May be repeated.") var snapshot: [String] = []

    @Option(help: "The file of the cluster keys, to decrypt objects and access keys.") var keyFile: String?
    @Option(help: ArgumentHelp("Objects above this size are uploaded in parts.", visibility: .hidden)) var partSize =
        "1GiB"

    func run() async throws {
        let bucket = try self.to.flatMap { $0.hasPrefix("s3://") ? try self.bucket(at: $0) : nil }
        var keys = ClusterKeys()
        do throws(SecretFile.Refused) {
            if let path = self.keyFile { keys = try KeyFile.read(path) }
        } catch { throw Failure("--key-file: \(error)", .usage) }
        let salvage = try await Salvage(directories: self.directories, keys: keys, snapshots: self.snapshot)
        let target: any SalvageTarget =
            if let bucket { bucket } else if let to { try FolderTarget(to) } else { DryRun() }
        for line in salvage.statement { Terminal.print(line) }
        let output = SalvageOutput()
        let summary = try await salvage.run(into: target, background: TaskBackground(), report: output.report)
        if let to, let folder = target as? FolderTarget {
            let settings = SettingsDocument(
                salvage.accessKeys,
                servers: salvage.servers,
                buckets: salvage.buckets.map { ($0.name, $0.record.settings) },
                quotas: salvage.quotas
            )
            try settings.write(to: to + "/settings.json")
            folder.finish()
        }
        try output.finish(summary)
    }

    private func bucket(at url: String) throws(Failure) -> BucketTarget {
        let path = url.dropFirst(5).split(separator: "/")
        guard let bucket = path.first else {
            throw Failure("invalid --to (expected s3://BUCKET)", .usage)
        }

        return BucketTarget(
            session: try self.s3.session(),
            bucket: String(bucket),
            prefix: path.dropFirst().map { $0 + "/" }.joined(),
            partBytes: min(Limit.partBytesMax, max(Limit.partBytesMin, try ByteSize.argument(self.partSize)))
        )
    }
}
