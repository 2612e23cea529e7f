import ArgumentParser
import CommandSupport
import FoundationEssentials
import Glibc
import LoadGenerator
import NodeSettings
import Platform
import S3Protocol

/// Load generator: measures an S3 server and verifies all its responses.
struct BenchCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure rate, latency, CPU and disk writes. Exit code 1 on errors.",
        discussion: """
            A workload is OPERATION:SIZE[:CLIENTS[:COUNT]], for example put:1KiB:16, get:1KiB:16, \
            copy:1GiB:1:60, copy-parts:64MiB:4:16 (parts at once, parts), list:100000 (keys), \
            mix:1KiB:16:put=1+get=6+copy=1. Operations: \(Self.operations). A workload reads the \
            objects that an earlier one has stored. All content read and all copies are verified.

            Without --endpoint, requests go to node 1 of the local cluster, and the CPU time of \
            all its nodes is measured.
            """,
        example: "bench put:1KiB:16 get:1KiB:16"
    )

    private static var operations: String {
        BenchWorkload.Operation.allCases.map(\.rawValue).joined(separator: ", ")
    }

    @OptionGroup var location: ClusterCommand.Location

    @Option(
        help: ArgumentHelp(
            "S3 address, host:port or http://host:port; clients are spread over several.",
            valueName: "address"
        )
    ) var endpoint: [String] = []

    @Flag(help: "Spread clients over all nodes of the local cluster.") var allNodes = false

    @Option(help: "Access key. Default: AWS_ACCESS_KEY_ID, or that of the local cluster.") var accessKey: String?

    @Option(help: "File whose first line is the secret key. Default: AWS_SECRET_ACCESS_KEY.") var secretKeyFile: String?

    @Option(help: "Region of the signatures.") var region = defaultRegion

    @Option(help: "Comma-separated ids of the server processes to measure (CPU, memory, writes).") var pids: String?

    @Option(help: "Label of the results.") var label = "triolet"

    @Option(
        help: "A new bucket for the objects, created at the start and deleted at the end.",
        transform: BucketArgument.name
    ) var bucket: String = "bench"

    @Flag(help: "Keep the bucket and its objects; it may then exist already.") var keep = false

    @Option(help: "Time limit of a run; ten times as long for workloads with a COUNT.") var time = "5s"

    @Option(help: "Operations per run at most, for workloads without a COUNT.") var operations = 100_000

    @Option(help: "Runs of each workload.") var runs = 1

    @Option(help: "Cut the content of objects from the first 8 MiB of this file. Default: random.") var file: String?

    @Flag(help: "Print one JSON object per run.") var json = false

    @Argument(help: "Workloads, in order.") var workloads: [String] = [
        "put:1KiB:16", "get:1KiB:16", "head:1KiB:16", "copy:1KiB:16", "copy:1KiB:1",
    ]

    func run() async throws {
        let workloads = try self.workloads.map { text in
            guard let workload = BenchWorkload(text, bytes: ByteSize.bytes) else {
                throw Failure("invalid workload \"\(text)\" (expected for example put:1KiB:16)", .usage)
            }
            return workload
        }
        let settings = try self.settings()
        ProductVersion.warnIfUnoptimized()
        if !self.json { Terminal.print(BenchText.head) }
        var errorCount = 0
        do {
            try await LoadRun(settings).run(workloads) { measured, errors in
                errorCount += measured.errors
                for error in errors { Terminal.printError("  ! \(error)") }
                Terminal.print(self.json ? Self.text(measured) : BenchText.line(measured))
            }
        } catch let error as LoadError { throw Failure("cannot run the workload: \(error)") }
        guard errorCount == 0 else { throw Failure("\(errorCount) operations failed") }
    }

    private static func text(_ measured: LoadResult) -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // Fails only for numbers that are not finite.
        guard let data = try? encoder.encode(measured) else { return "{}" }
        return String(decoding: data, as: UTF8.self)
    }

    // MARK: Settings

    private func settings() throws -> LoadSettings {
        let time = try DurationText.argument(self.time, of: "--time")
        guard time > .zero, self.runs > 0, self.operations > 0 else {
            throw Failure("--time, --runs and --operations must be above 0", .usage)
        }
        let cluster = self.endpoint.isEmpty ? try self.location.open() : nil
        var settings = LoadSettings(origins: try self.origins(cluster), identity: try self.identity(cluster))
        settings.label = self.label
        settings.processes = try self.processes(cluster)
        settings.bucket = self.bucket
        settings.keepsBucket = self.keep
        settings.runs = self.runs
        settings.time = time
        settings.operations = self.operations
        settings.content = try self.file.map(Self.content(of:))
        return settings
    }

    private static func content(of path: String) throws(Failure) -> [UInt8] {
        let bytes: [UInt8]
        do { bytes = try PlainFile(path, O_RDONLY).read(upTo: LoadSettings.contentBytesMax) } catch {
            throw Failure("cannot read \(path): \(error)", .usage)
        }
        guard !bytes.isEmpty else { throw Failure("\(path) is empty", .usage) }
        return bytes
    }

    private func origins(_ cluster: LocalCluster?) throws -> [LoadOrigin] {
        if let cluster {
            let numbers = self.allNodes ? Array(cluster.plan.numbers) : [1]
            return numbers.map(cluster.plan.s3).map { LoadOrigin(host: $0.host, port: $0.port) }
        }
        return try self.endpoint.map { text in
            let name = text.hasPrefix("http://") ? String(text.dropFirst(7)) : text
            let address = try SocketName(argument: name)
            return LoadOrigin(host: address.host, port: address.port)
        }
    }

    private func identity(_ cluster: LocalCluster?) throws -> LoadIdentity {
        let environment = ProcessInfo.processInfo.environment
        let accessKey = self.accessKey ?? cluster?.root.accessKey ?? environment["AWS_ACCESS_KEY_ID"]
        let secret =
            try self.secretKeyFile.map { try SecretFile.read($0).text } ?? cluster?.root.secretKey.text
            ?? environment["AWS_SECRET_ACCESS_KEY"]
        guard let accessKey, let secret else {
            throw Failure(
                "missing access key (use --access-key and --secret-key-file, or"
                    + " AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)",
                .usage
            )
        }
        let token = accessKey == environment["AWS_ACCESS_KEY_ID"] ? environment["AWS_SESSION_TOKEN"] : nil
        return LoadIdentity(accessKey: accessKey, secret: SecretKey(secret), token: token, region: self.region)
    }

    private func processes(_ cluster: LocalCluster?) throws -> [Int32] {
        if let pids {
            return try pids.split(separator: ",").map { text in
                guard let id = Int32(text), id > 0 else {
                    throw Failure("invalid process id \"\(text)\"", .usage)
                }
                return id
            }
        }
        guard let cluster else { return [] }
        return cluster.plan.numbers.compactMap { cluster.process($0)?.id }
    }
}
