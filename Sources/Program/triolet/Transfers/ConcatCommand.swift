import ArgumentParser
import CommandSupport
import NodeSettings
import S3Client
import S3Protocol
import StoreModel

struct ConcatCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "concat",
        abstract: "Join objects in their order, without moving their bytes.",
        discussion: """
            The target appears at once, and only if no source changes before it is copied. It gets the metadata and \
            the storage class of the first source. If it is also a source, it keeps its own, with its tags and its \
            encryption, and is replaced only if it is still unchanged. Any other object is replaced only with --replace.

            Needs AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile. Without \
            any of them it uses the trial cluster in .triolet.
            """,
        example: """
            concat s3://logs/header.csv s3://logs/monday.csv s3://logs/tuesday.csv s3://logs/week.csv
            concat s3://logs/week.csv s3://logs/friday.csv s3://logs/week.csv
            """
    )

    @Argument(help: ArgumentHelp("The sources, and at last the target: s3://BUCKET/KEY.", valueName: "object"))
    var objects: [String]

    @Flag(help: "Replace a target that exists, and is not among the sources.") var replace = false

    @OptionGroup var s3: S3Options

    func run() async throws {
        let addresses = try self.objects.map(S3Address.init)
        guard let target = addresses.last, addresses.count > 1 else {
            throw Failure("expected at least one source, and a target", .usage)
        }
        if let folder = addresses.first(where: \.isFolder) {
            throw Failure("\(folder) is a folder (expected s3://BUCKET/KEY)", .usage)
        }
        guard addresses.count - 1 <= Limit.parts else {
            throw Failure("too many sources: \(addresses.count - 1) (at most \(Limit.parts))", .usage)
        }
        let client = TransferClient(try self.s3.session(), bucket: target.bucket)
        let concatenation = try await Concatenation(of: Array(addresses.dropLast()), into: target, by: client)
        try await CopyCommand.untilInterrupted(clearing: ProgressLine()) {
            try await concatenation.run(replacing: self.replace)
        }
        let size = ByteSize.text(bytes: concatenation.bytes)
        let noun = addresses.count == 2 ? "object" : "objects"
        Terminal.print(Terminal.printable("joined \(addresses.count - 1) \(noun) into \(target): \(size)"))
    }
}
