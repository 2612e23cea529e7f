import ArgumentParser
import CommandSupport
import JobsAPI
import NodeSettings
import StoreModel

/// An address `s3://bucket/key`.
struct S3Address: Equatable, CustomStringConvertible {
    let bucket: String
    /// Empty for the whole bucket.
    let key: String

    init(_ text: String) throws(Failure) {
        let parts = text.utf8.dropFirst("s3://".utf8.count).split(
            separator: 0x2F,
            maxSplits: 1,
            omittingEmptySubsequences: false
        ).map { String(decoding: $0, as: UTF8.self) }
        guard Self.isAddress(text), BucketName(parts[0]) != nil else {
            let hint = Self.isAddress(text) ? "" : "; only cp takes a local path, on one side"
            throw Failure("invalid address \"\(text)\" (expected s3://BUCKET/KEY\(hint))", .usage)
        }
        self.bucket = parts[0]
        self.key = parts.count > 1 ? parts[1] : ""
    }

    /// Whether an argument is meant as an address, and not as a local path.
    static func isAddress(_ text: String) -> Bool { text.utf8.starts(with: "s3://".utf8) }

    /// Whether the address names a bucket, or ends with a slash.
    var isFolder: Bool { self.key.isEmpty || self.key.utf8.last == 0x2F }

    /// The prefix of the folder of this name.
    var prefix: String { KeyPrefix.folder(self.key) }

    /// Keys are equal only if their bytes are.
    static func == (left: Self, right: Self) -> Bool {
        left.bucket == right.bucket && left.key.utf8.elementsEqual(right.key.utf8)
    }

    var description: String { "s3://\(self.bucket)/\(self.key)" }

    /// The part of the key after its last slash.
    var name: String {
        String(decoding: self.key.utf8.reversed().prefix { $0 != 0x2F }.reversed(), as: UTF8.self)
    }
}

/// The options of `cp`, `mv` and `rm`.
struct JobOptions: ParsableArguments {
    @Flag(name: .shortAndLong, help: "All keys of the folder or the bucket.") var recursive = false

    @Flag(help: "Old versions and delete markers, too. Their deletion is permanent.") var versions = false

    @Flag(help: "Only count keys and bytes.") var dryRun = false

    @Flag(help: "Print the id of the job, and do not wait for it.") var detach = false

    @Flag(help: "Print JSON.") var json = false

    @OptionGroup var s3: S3Options

    /// Starts a job and follows it; `elements` are those about its target.
    func run(
        _ operation: String,
        on source: S3Address,
        to target: S3Address? = nil,
        elements: [(name: String, text: String)] = []
    ) async throws {
        guard self.recursive || !source.isFolder else {
            throw Failure("\(source) is a folder: add --recursive", .usage)
        }
        let own = [
            ("Operation", operation), self.recursive ? ("Prefix", source.prefix) : ("Key", source.key),
            ("Versions", String(self.versions)), ("DryRun", String(self.dryRun)),
        ]
        let client = JobClient(session: try self.s3.session())
        let started = try await client.start(
            in: source.bucket,
            elements: own + elements,
            about: "\(source)" + (target.map { " to \($0)" } ?? "")
        )
        let job: JobStatus
        if self.detach {
            job = try await client.counted(started)
            job.warnings.forEach(Terminal.warn)
            Terminal.print(self.json ? try AdminOption.encode(job) : job.id)
        } else {
            job = try await client.watch(started.id, asJSON: self.json)
            guard job.isSuccess else { throw ExitCode(Failure.Kind.failed.rawValue) }
        }
        guard job.isSuccess, job.total.keys == 0, job.done.keys == 0 else { return }
        throw Failure(
            self.recursive
                ? "no key begins with \(job.source)" : "no such object: \(job.source) (for a folder add --recursive)",
            .notFound
        )
    }
}

/// The arguments of `cp` and `mv`.
struct TransferOptions: ParsableArguments {
    enum Existing: String, ExpressibleByArgument, CaseIterable {
        case replace, keep
        case replaceIfDifferent = "replace-if-different"
    }

    @Argument(help: "s3://BUCKET/KEY, or a folder with --recursive. For cp also a local path.") var source: String

    @Argument(help: "s3://BUCKET/KEY, or a folder that receives the keys. For cp also a local path.") var target: String

    @Option(help: "What happens to objects that the target has.") var existing = Existing.replace

    @Option(help: "STANDARD or REDUCED_REDUNDANCY. Default: that of each source.") var storageClass: String?

    @OptionGroup var job: JobOptions

    /// `flag` is a further element of the job, which is set to true.
    func run(_ operation: String, setting flag: String? = nil) async throws {
        let source = try S3Address(self.source)
        let target = try S3Address(self.target)
        let existing =
            switch self.existing {
            case .replace: "Replace"
            case .keep: "Keep"
            case .replaceIfDifferent: "ReplaceIfDifferent"
            }
        let key = target.isFolder ? target.key + source.name : target.key
        var elements = [
            ("TargetBucket", target.bucket),
            self.job.recursive ? ("TargetPrefix", target.prefix) : ("TargetKey", key),
            ("Existing", existing),
        ]
        if let storageClass { elements.append(("StorageClass", storageClass)) }
        if let flag { elements.append((flag, "true")) }
        try await self.job.run(operation, on: source, to: target, elements: elements)
    }
}

private let jobDiscussion = """
    Without a local path the cluster does the work as a job, which goes on if this command is \
    interrupted. Exit code 1 if a key is left undone, 4 if the source has none.

    Needs AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile. Without \
    any of them it uses the trial cluster in .triolet.
    """

struct CopyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cp",
        abstract: "Upload, download or copy a file, an object or a folder.",
        discussion: "Local files are sent and fetched in parts, and verified by their checksums. \(jobDiscussion)",
        example: """
            cp holiday.mov s3://photos/2026/
            cp --recursive s3://photos/2026 s3://photos/backup
            cp --recursive s3://photos/backup ./restored
            """
    )

    @OptionGroup var options: TransferOptions

    @Flag(help: "Keep Last-Modified, as mv does. A downloaded file gets it as its time.") var preserve = false

    @Option(help: "What an upload does with the symbolic links in its folder.") var links = Upload.Links.follow

    @Option(help: "The Content-Type of all uploaded files. Default: by the suffix of each.") var contentType: String?

    func validate() throws {
        guard let contentType else { return }
        guard !S3Address.isAddress(self.options.source) else {
            throw ValidationError("--content-type applies only to an upload")
        }
        guard contentType.wholeMatch(of: /[!-~]+\/[!-~][ -~]*/) != nil else {
            throw ValidationError("invalid --content-type (expected for example 'text/html; charset=utf-8')")
        }
    }

    func run() async throws {
        guard S3Address.isAddress(self.options.source) else { return try await self.upload() }
        guard S3Address.isAddress(self.options.target) else { return try await self.download() }
        try await self.options.run("Copy", setting: self.preserve ? "Preserve" : nil)
    }
}

struct MoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mv",
        abstract: "Move an object, a folder or a bucket; no write is lost.",
        discussion: jobDiscussion,
        example: "mv s3://photos/cat.jpg s3://archive/\nmv --recursive s3://photos/2025 s3://archive/2025"
    )

    @OptionGroup var options: TransferOptions

    @Flag(help: "Also move keys that look like a table with absolute paths, which then cannot be read.")
    var breakTables = false

    func run() async throws { try await self.options.run("Move", setting: self.breakTables ? "BreakTables" : nil) }
}

struct RemoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm",
        abstract: "Delete an object, or all objects of a folder or a bucket.",
        discussion: jobDiscussion,
        example: "rm s3://photos/cat.jpg\nrm --recursive --dry-run s3://photos/2025"
    )

    @Argument(help: "s3://BUCKET/KEY, or a folder with --recursive.") var source: String

    @OptionGroup var job: JobOptions

    func run() async throws { try await self.job.run("Delete", on: try S3Address(self.source)) }
}
