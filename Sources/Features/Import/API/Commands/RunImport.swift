import ArgumentParser
import CommandSupport
import RemotesAPI

struct RunImport: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Show the plan of an import, and copy what differs. The word run may be left out.",
        discussion: "The job of a bucket goes on if this command ends.",
        example: "import run old/photos --dry-run\nimport run old --all --users --yes"
    )

    @Argument(help: "REMOTE/BUCKET; only REMOTE with --all, or for its users alone.") var source: String

    @Argument(help: "The bucket here, which is new or empty. Default: the same name.", transform: BucketArgument.name)
    var target: String?

    @Flag(help: "All buckets of the remote, one after the other.") var all = false

    @Flag(help: "Also old versions and delete markers; the first run decides that.") var versions = false

    @Flag(help: "Serve clients at once, and read from the source what has not arrived yet.") var live = false

    @Flag(help: "Also the users, secrets and policies of a MinIO.") var users = false

    @Flag(help: "With --users: fetch the secrets from another machine without TLS.") var allowHttp = false

    @Flag(help: "With --users: go on although users may do more here than there.") var acceptWiderRights = false

    @Option(help: "The user who owns the bucket here. Default: root.") var owner: String?

    @Flag(help: "Inspect all objects for the plan, instead of the first 1,000.") var inspect = false

    @Flag(help: "Only compare an import that has begun with its source.") var check = false

    @Flag(help: "Only show the plan.") var dryRun = false

    @Flag(help: "Confirm the plan.") var yes = false

    @OptionGroup var runner: ImportRunner

    private var port: AdminOption { self.runner.port }
    private var remote: String { String(self.source.prefix { $0 != "/" }) }
    private var starts: Bool { self.yes && !self.dryRun }

    func run() async throws {
        let bucket = self.source.split(separator: "/").dropFirst().joined(separator: "/")
        guard bucket.isEmpty ? (self.all || self.users) && self.target == nil : !self.all, !bucket.contains("/") else {
            throw Failure("expected REMOTE/BUCKET, or REMOTE with --all or --users", .usage)
        }
        var request = try self.runner.request(self.check ? .check : .copy, isForAll: self.all)
        if self.check {
            guard !self.users, !self.dryRun else {
                throw Failure("--check goes with neither --users nor --dry-run", .usage)
            }
            let targets = try await self.moves(of: bucket).map(\.target)
            return try await self.runner.run(targets.map { ($0, request) })
        }

        var requests: [String: ImportRequest] = [:]
        var runs: [(bucket: String, request: RunRequest)] = []
        var obstacles: [String] = []
        for (source, target) in try await self.moves(of: bucket) {
            var move = ImportRequest(remote: self.remote, source: source)
            move.versions = self.versions
            move.live = self.live
            move.owner = self.owner
            let plan = try await self.plan(move, into: target)
            obstacles += plan.obstacles.map { "\(target): \($0)" }
            request.totalKeys = plan.keys
            request.totalBytes = plan.bytes
            requests[target] = move
            runs.append((target, request))
        }
        if self.users {
            try await self.importUsers(isDryRun: !self.starts || !obstacles.isEmpty, for: runs.map(\.bucket))
        }
        guard obstacles.isEmpty else {
            throw Failure("nothing was changed. " + obstacles.joined(separator: " "))
        }
        guard self.starts else {
            if self.dryRun { return }
            throw Failure("nothing was changed (add --yes to confirm)", .usage)
        }
        // All imports are begun before the first run starts, so that `import status` also lists the buckets that still
        // wait.
        for (target, move) in requests.sorted(by: { $0.key < $1.key }) {
            try await self.port.send(move, to: ImportFeature.beginImport, of: target)
            if self.live, !self.port.json {
                Terminal.printError("\(target): clients can use the bucket now")
            }
        }
        try await self.runner.run(runs)
    }

    /// Pairs each source bucket of the command with its target; a source that is already being imported keeps its
    /// target.
    private func moves(of bucket: String) async throws -> [(source: String, target: String)] {
        if let target = self.target { return [(bucket, target)] }
        let begun = try await self.port.call(ImportFeature.imports).imports
        let sources =
            self.all
            ? try await self.port.call(RemotesFeature.remoteBuckets, of: self.remote).buckets
            : bucket.isEmpty ? [] : [bucket]
        return sources.flatMap { source in
            let moves = begun.filter { $0.source == "\(self.remote)/\(source)" }
            let open = moves.filter { $0.state == "open" }
            if self.all, !moves.isEmpty { return open.map { (source, $0.bucket) } }
            return [(source, open.count == 1 ? open[0].bucket : source)]
        }
    }

    /// Requests all pages of an import's plan, and prints their totals.
    private func plan(_ request: ImportRequest, into bucket: String) async throws -> ImportPlan {
        let line = ProgressLine()
        defer { line.clear() }
        var request = request
        request.inspect = self.inspect
        var plan = try await self.port.send(request, to: ImportFeature.planImport, of: bucket).response
        while let next = plan.next {
            line.show("planning \(bucket): \(plan.keys) keys")
            request.after = next
            plan.add(
                try await self.port.outlasting {
                    try await self.port.send(request, to: ImportFeature.planImport, of: bucket).response
                }
            )
        }
        line.clear()
        // With `--json` the plan is printed only if no run follows, so that the output has one object for each bucket.
        if !self.starts || !self.port.json { try self.port.print(plan, plan.lines) }
        return plan
    }

    private func importUsers(isDryRun: Bool, for targets: [String]) async throws {
        var request = UserImportRequest(dryRun: isDryRun)
        request.allowHttp = self.allowHttp
        request.acceptWiderRights = self.acceptWiderRights
        request.targets = targets
        let report = try await self.port.send(request, to: ImportFeature.importUsers, of: self.remote).response
        try self.port.print(
            report,
            ["\(isDryRun ? "Plan for" : "Imported") the users of \(self.remote)"] + report.lines
        )
    }
}
