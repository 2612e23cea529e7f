import ArgumentParser
import CommandSupport
import Glibc
import Platform
import RemotesAPI
import S3Protocol
import StoreModel

/// The options that all commands for imports share, and the code that starts their runs and shows the progress.
struct ImportRunner: ParsableArguments {
    @Option(help: "File with keys that the source's lists may omit: one a line, or ended by NUL.") var keys: String?

    @Option(help: "Read at most this much a second, for example 50MB.") var bandwidth: String?

    @Flag(help: "Return once the job has started.") var noWait = false

    @OptionGroup var port: AdminOption

    /// Validates the options and builds the request for a run, before anything is changed.
    func request(_ mode: RunRequest.Mode, isForAll: Bool) throws(Failure) -> RunRequest {
        guard !isForAll || self.keys == nil && !self.noWait else {
            throw Failure("--keys and --no-wait need a single bucket", .usage)
        }
        if let path = self.keys, (try? PlainFile.status(of: path)) == nil {
            throw Failure("cannot read \(path)", .usage)
        }
        var request = RunRequest(mode: mode)
        request.bytesPerSecond = try self.bandwidth.map(ByteSize.bandwidth)
        guard request.bytesPerSecond ?? .max >= RunRequest.rateMin else {
            throw Failure("--bandwidth is at least 64KiB", .usage)
        }
        return request
    }

    /// Imports one bucket after the other; if a bucket fails, the others are still imported.
    func run(_ runs: [(bucket: String, request: RunRequest)]) async throws {
        var failed: [String] = []
        for (bucket, request) in runs {
            do {
                if let path = self.keys { try await self.sendKeys(in: path, of: bucket) }
                let move = try await self.port.send(request, to: ImportFeature.runImport, of: bucket).response
                for text in move.warnings ?? [] { Terminal.warn("\(bucket): \(text)") }
                if self.noWait {
                    try self.port.print(move, move.lines)
                } else {
                    try await self.port.watch(move)
                }
            } catch let failure as Failure where runs.count > 1 && failure.kind != .degraded {
                Terminal.printError("triolet: \(failure)")
                failed.append(bucket)
            }
        }
        guard failed.isEmpty else {
            throw Failure("not complete: \(failed.joined(separator: ", "))")
        }
    }

    /// Sends the keys in a file to the node, in batches, so that the file may have any length.
    private func sendKeys(in path: String, of bucket: String) async throws {
        let line = ProgressLine()
        defer { line.clear() }
        var file = try KeyListFile(path)
        while case let keys = try file.next(upTo: NamedKeys.countMax), !keys.isEmpty {
            let body = NamedKeys(keys: keys.map { PercentEncoding.encode($0.bytes) })
            _ = try await self.port.outlasting {
                try await self.port.send(body, to: ImportFeature.nameKeys, of: bucket)
            }
            line.show("naming keys: \(file.count)")
        }
        // An empty file is refused: it may come from listing the wrong folder, and must not count as a complete list of
        // keys.
        guard file.count > 0 else { throw Failure("\(path) has no keys", .usage) }
    }
}

/// Reads a file of keys.
///
/// Each key ends with LF or CRLF, or with a NUL byte if the beginning of the file contains NUL. The rules are those
/// of `TextFile`, applied key by key, since the list of a large bucket does not fit into memory.
private struct KeyListFile {
    private let path: String
    private let file: PlainFile
    private var unread: ArraySlice<UInt8> = []
    private var separator: UInt8?
    private(set) var count = 0

    init(_ path: String) throws(Failure) {
        self.path = path
        do { self.file = try PlainFile(path, O_RDONLY) } catch {
            throw Failure("cannot read \(path): \(error)", .usage)
        }
    }

    /// Returns the next keys, at most `limit`; the list is empty at the end of the file.
    mutating func next(upTo limit: Int) throws -> [ObjectKey] {
        var keys: [ObjectKey] = []
        while keys.count < limit {
            while self.unread.count <= Limit.keyBytes, case let more = try self.file.read(upTo: 64 << 10), !more.isEmpty
            {
                self.unread = (Array(self.unread) + more)[...]
            }
            guard !self.unread.isEmpty else { break }
            if self.separator == nil { self.unread.trimPrefix("\u{FEFF}".utf8) }
            let separator = self.separator ?? (self.unread.contains(0) ? 0 : UInt8(ascii: "\n"))
            self.separator = separator
            var name = self.unread.prefix { $0 != separator }
            self.unread = self.unread.dropFirst(name.count + 1)
            if separator != 0, name.last == UInt8(ascii: "\r") { name.removeLast() }
            if name.isEmpty { continue }
            // Such a file would give one key for each letter.
            guard !name.elementsEqual("\n".utf8) else {
                throw Failure("\(self.path) has lines and NUL bytes, as UTF-16 has (save it in UTF-8)", .usage)
            }
            self.count += 1
            guard let key = ObjectKey(Array(name)) else {
                let cause = name.count > Limit.keyBytes ? "has more than \(Limit.keyBytes) bytes" : "is not UTF-8"
                throw Failure("key \(self.count) of \(self.path) \(cause)", .usage)
            }
            keys.append(key)
        }
        return keys
    }
}

extension AdminOption {
    func moves(from remote: String) async throws -> [ImportReport] {
        try await self.call(ImportFeature.imports).imports.filter { $0.source.hasPrefix(remote + "/") }
    }

    /// Resolves an argument `BUCKET` or `REMOTE/BUCKET` to the name of the bucket in this cluster.
    func bucket(movingAs name: String) async throws -> String {
        guard name.contains("/") else { return name }
        let moves = try await self.call(ImportFeature.imports).imports.filter { $0.source == name }
        guard moves.count == 1 else {
            throw Failure("\(name) has \(moves.count) imports (see: triolet import status)", .notFound)
        }
        return moves[0].bucket
    }

    /// Resolves an argument to one bucket or, with `isRemote`, to the buckets of all unfinished imports from that
    /// remote.
    func buckets(movingAs name: String, isRemote: Bool) async throws -> [String] {
        guard isRemote else { return [try await self.bucket(movingAs: name)] }
        return try await self.moves(from: name).filter { $0.state != "finished" }.map(\.bucket)
    }

    func bucketsNeverImported(from remote: String) async throws -> [String] {
        let sources = Set(try await self.moves(from: remote).map(\.source))
        return try await self.call(RemotesFeature.remoteBuckets, of: remote).buckets.filter {
            !sources.contains("\(remote)/\($0)")
        }
    }

    /// Shows the progress of an import's run, and returns the report when the run has ended.
    func awaitEnd(of started: ImportReport) async throws -> ImportReport {
        let line = ProgressLine()
        defer { line.clear() }
        var move = started
        var pause = Duration.milliseconds(10)
        while let run = move.run, run.isActive {
            line.show("\(move.bucket): \(run.summary)")
            try await Task.sleep(for: pause)
            pause = min(pause * 1.1, .milliseconds(250))
            move = try await self.outlasting(hint: "the job goes on: triolet import status \(move.bucket) --watch") {
                try await self.call(ImportFeature.importStatus, of: started.bucket)
            }
            guard move.run?.id == run.id else {
                throw Failure("the run has ended, and another one has begun: triolet import status")
            }
            if let state = move.run?.state, state != run.state, ["waiting", "sealing", "stalled"].contains(state) {
                line.clear()
                Terminal.warn("\(move.bucket): \(move.run?.summary ?? "")")
            }
        }
        return move
    }

    /// Shows the progress of a run, and then its report.
    ///
    /// - Throws: ``Failure`` unless the run has done all that it was asked for.
    func watch(_ started: ImportReport, failingAs kind: Failure.Kind = .failed) async throws {
        let move = try await self.awaitEnd(of: started)
        try self.print(move, move.lines)
        guard let run = move.run, move.state != "finished" else { return }
        let differing = run.differingKeys
        guard run.state != "done" || differing > 0 else { return }
        let cause =
            run.failure
            ?? (run.state == "cancelled" ? "The run was cancelled." : "\(differing) keys are not as at the source.")
        let cure =
            run.mode == "finish" && differing > 0
            ? " Mend them, or repeat the finish with --accept-loss, which covers the failures of this run only." : ""
        throw Failure("\(move.bucket): \(cause)\(cure)", kind)
    }
}
