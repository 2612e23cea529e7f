import ArgumentParser
import CommandSupport
import Glibc
import JobsAPI
import NodeSettings
import S3Client
import UnixSignals

/// `triolet cp` between this machine and a bucket.
extension CopyCommand {
    func upload() async throws {
        let path = try self.localPath(self.options.source)
        let target = try S3Address(self.options.target)
        guard !self.preserve else {
            throw Failure("--preserve does not apply: an object has the time of its upload", .usage)
        }
        let name = target.isFolder ? LocalFolder.components(of: path).last ?? "" : ""
        let upload = Upload(
            client: try self.client(of: target),
            path: path,
            target: self.options.job.recursive ? target.prefix : target.key + name,
            isRecursive: self.options.job.recursive,
            existing: self.options.existing,
            storageClass: self.options.storageClass,
            links: self.links,
            contentType: self.contentType
        )
        try await self.run(upload, operation: "upload")
    }

    func download() async throws {
        let source = try S3Address(self.options.source)
        let path = try self.localPath(self.options.target)
        guard self.options.storageClass == nil else {
            throw Failure("--storage-class does not apply to a download", .usage)
        }
        let isRecursive = self.options.job.recursive
        guard isRecursive || !source.isFolder else {
            throw Failure("\(source) is a folder: add --recursive", .usage)
        }
        let download = Download(
            client: try self.client(of: source),
            source: isRecursive ? source.prefix : source.key,
            path: path,
            isRecursive: isRecursive,
            existing: self.options.existing,
            preservesTime: self.preserve
        )
        try await self.run(download, operation: "download")
    }

    /// Returns the argument, unless it is a mistyped address, or the options need a job.
    private func localPath(_ text: String) throws(Failure) -> String {
        guard !["", "-"].contains(text), !LocalFolder.components(of: text)[0].hasSuffix(":") else {
            throw Failure("invalid address \"\(text)\" (expected s3://BUCKET/KEY, or a path such as ./FILE)", .usage)
        }
        guard !self.options.job.versions, !self.options.job.detach else {
            throw Failure("--versions and --detach need two s3:// addresses", .usage)
        }
        return text
    }

    private func client(of address: S3Address) throws(Failure) -> TransferClient {
        TransferClient(try self.options.job.s3.session(), bucket: address.bucket)
    }

    private func run(_ transfer: some Transfer, operation: String) async throws {
        let job = self.options.job
        let progress = TransferProgress(operation: operation, isDryRun: job.dryRun)
        var ending: Failure?
        do {
            try await Self.untilInterrupted(clearing: progress.line) {
                if job.dryRun || progress.line.isTerminal {
                    try await transfer.count(into: progress)
                }
                if !job.dryRun { try await transfer.run(recordingIn: progress) }
            }
        } catch { ending = self.explain(error, of: transfer) }
        let report = progress.report
        guard report.total.keys > 0 else {
            let hint = transfer is Download ? " (for one object omit --recursive)" : ""
            throw ending ?? Failure("nothing to copy in \(self.options.source)\(hint)", .notFound)
        }
        Terminal.print(job.json ? try AdminOption.encode(report) : report.text)
        if let ending { throw Failure("the \(operation) has ended early: \(ending)", ending.kind) }
        if let failure = progress.lastFailure {
            throw ExitCode((job.recursive ? .failed : failure.kind).rawValue)
        }
    }

    private func explain(_ error: any Error, of transfer: some Transfer) -> Failure {
        let bucket = transfer.client.bucket
        switch (error as? S3Failure)?.code {
        case "NoSuchBucket":
            let cure = transfer is Upload ? " (create it with: triolet bucket create \(bucket))" : ""
            return Failure("no such bucket: \(bucket)\(cure)", .notFound)
        case "NoSuchKey":
            let source = self.options.source
            return Failure("no such object: \(source) (for a folder add --recursive)", .notFound)
        default: return transfer.failure(error, about: self.options.source)
        }
    }

    /// Runs `work`, and cancels it at a signal, so that it removes its partial files and uploads.
    ///
    /// The process then dies of that signal, by which a shell knows to end its script, too.
    static func untilInterrupted(
        clearing line: ProgressLine,
        _ work: @escaping @Sendable () async throws -> Void
    ) async throws {
        defer { line.clear() }
        // A signal that is ignored, as under nohup, stays ignored.
        let trapped = [UnixSignal.sighup, .sigint].filter {
            signal($0.rawValue, SIG_IGN) == nil
        }
        let signals = await UnixSignalsSequence(trapping: trapped + [.sigterm])
        let received = try await withThrowingTaskGroup(of: UnixSignal?.self) { group in
            group.addTask { await signals.first { _ in true } }
            group.addTask {
                try await work()
                return nil
            }
            defer { group.cancelAll() }
            return try await group.next() ?? nil
        }
        guard let received else { return }
        line.clear()
        signal(received.rawValue, SIG_DFL)
        // A signal that is sent to the whole process may fail to end it before the command exits. So this thread
        // unblocks the signal, and sends it to itself.
        var mask = sigset_t()
        unsafe sigaddset(&mask, received.rawValue)
        unsafe pthread_sigmask(SIG_UNBLOCK, &mask, nil)
        raise(received.rawValue)
        throw Failure("interrupted")
    }
}
