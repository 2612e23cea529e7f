import CommandSupport
import Glibc
import NIOCore
import NodeSettings
import OutgoingHTTP
import Platform
import S3Client
import S3Gateway
import S3Protocol
import StoreModel
import Wire

/// Downloads an object, or all objects of a folder.
///
/// ``LocalFolder`` keeps every file inside the target, and ``PartialFile`` keeps incomplete content away from the final
/// name.
struct Download: Transfer {
    /// An object that is replaced during its download is fetched anew, this many times in all.
    private static let attemptsMax = 3
    /// A response that breaks after this many bytes does not count as a failed attempt.
    private static let progressBytesMin: UInt64 = 1 << 20
    /// Syncs block, so they get their own threads.
    private static let threads = WorkerThreads(threads: TransferClient.requestsMax)

    let client: TransferClient
    /// The key of the object, or the prefix of the folder.
    let source: String
    let path: String
    let isRecursive: Bool
    var existing = TransferOptions.Existing.replace
    /// Whether a file gets the `Last-Modified` of its object.
    var preservesTime = false
    private let folded = FoldedKeys()

    func describe(_ error: SystemError) -> String { "cannot write to \(self.path): \(error)" }

    func forEachItem(_ visit: (TransferItem) async throws -> Void) async throws {
        let address = "s3://\(self.client.bucket)/\(self.source)"
        var status = stat()
        let exists = unsafe stat(self.path, &status) == 0
        if self.isRecursive {
            guard !exists || status.isFolder else {
                throw Failure("\(self.path) is not a folder", .usage)
            }
            return try await self.list { path, bytes, isFolder in
                try await visit(
                    TransferItem(name: address + path, bytes: bytes) { meter in
                        try await self.copy(listed: isFolder ? path + "/" : path, bytes: bytes, meter: meter)
                    }
                )
            }
        }
        var components = LocalFolder.components(of: self.path)
        if status.isFolder || components.last == "" {
            components += LocalFolder.components(of: self.source).suffix(1)
        }
        let name = components.removeLast()
        guard LocalFolder.isName(name) else {
            throw Failure("a file cannot be named \"\(name)\": give the target a name", .usage)
        }
        let parent = components.isEmpty ? "." : components.joined(separator: "/") + "/"
        try await visit(
            TransferItem(name: address, bytes: try await self.digest(of: self.source).bytes) {
                let folder = try LocalFolder(parent, creating: true)
                return try await self.copy(self.source, to: name, in: folder, meter: $0)
            }
        )
    }

    /// Lists the source folder, and says of each key whether other keys use it as a folder, as `dir/a` does with `dir`.
    ///
    /// A file of that name would keep all those keys out. `dir.txt` sorts between the two, so a key waits until the
    /// listing has passed its folder; each waiting key is a prefix of the next.
    private func list(_ visit: (_ path: String, _ bytes: UInt64, _ isFolder: Bool) async throws -> Void) async throws {
        var waiting: [(path: String, bytes: UInt64)] = []
        try await self.client.list(self.source) { path, bytes in
            while let last = waiting.last, case let folder = (last.path + "/").utf8,
                !path.utf8.lexicographicallyPrecedes(folder)
            {
                waiting.removeLast()
                let isMarker = last.path.isEmpty || last.path.utf8.last == UInt8(ascii: "/")
                try await visit(last.path, last.bytes, !isMarker && path.utf8.starts(with: folder))
            }
            waiting.append((path, bytes))
        }
        for (path, bytes) in waiting { try await visit(path, bytes, false) }
    }

    /// Copies an object of the source folder; `path` is its key after the prefix.
    private func copy(
        listed path: String,
        bytes: UInt64,
        meter: TransferProgress.Meter
    ) async throws -> TransferItem.Outcome {
        var folders = LocalFolder.components(of: path)
        let name = folders.removeLast()
        let isMarker = name.isEmpty && bytes == 0
        guard isMarker || !name.isEmpty else {
            throw Failure("its key names a folder, but it has content: copy it alone, to another name")
        }
        if let reserved = (folders + [name]).first(where: LocalFolder.isReserved) {
            throw Failure("the name \(reserved) is reserved: copy it alone, to another name")
        }
        guard folders.allSatisfy(LocalFolder.isName), isMarker || LocalFolder.isName(name) else {
            throw Failure("its key is not a path inside the folder: copy it alone, to another name")
        }
        var folder = try LocalFolder(self.path, creating: true)
        for name in folders { folder = try folder.folder(name, creating: true) }
        if isMarker { return .copied(bytes: 0) }
        return try await self.copy(self.source + path, to: name, in: folder, meter: meter)
    }

    private func copy(
        _ key: String,
        to name: String,
        in folder: LocalFolder,
        meter: TransferProgress.Meter
    ) async throws -> TransferItem.Outcome {
        for _ in 0..<Self.attemptsMax {
            let old = try folder.status(of: name)
            guard old?.isRegularFile != false else {
                throw Failure("the target \"\(name)\" exists, and is not a regular file")
            }
            let file = try PartialFile(for: name, in: folder, replacing: old)
            if file.folderIgnoresCase { try self.folded.claim(key) }
            if old != nil, self.existing == .keep { return .kept }
            do {
                var object = try await self.digest(of: key)
                try await object.findParts(of: key, at: self.client)
                if old != nil, self.existing == .replaceIfDifferent {
                    let present = try LocalFile(try folder.open(name, flags: LocalFile.openFlags))
                    if try await object.matches(present) { return .kept }
                }
                try await self.fetch(object, at: key, into: file, meter: meter)
                let isCommitted = try await Self.threads.run {
                    Result { try file.commit(replacing: self.existing != .keep) }
                }.get()
                return isCommitted ? .copied(bytes: object.bytes, isVerified: object.checksum != nil) : .kept
            } catch let failure as S3Failure where failure.status == 412 { continue }
        }
        throw Failure("the object was replaced during each of \(Self.attemptsMax) downloads")
    }

    private func digest(of key: String) async throws -> ObjectDigest {
        do {
            return try await ObjectDigest(of: key, from: self.client)
        } catch let failure as S3Failure where [400, 403, 404].contains(failure.status) {
            // The response to a HEAD has no body, so only a GET says what is wrong.
            try await self.client.s3.get(key, in: self.client.bucket) { _, _ in }
            throw failure
        }
    }

    /// Writes the whole content, and verifies it.
    private func fetch(
        _ object: ObjectDigest,
        at key: String,
        into file: PartialFile,
        meter: TransferProgress.Meter
    ) async throws {
        let checksums = try await object.ranges.concurrentMap { range in
            var running = RunningChecksum(object.checksum?.algorithm ?? .crc64nvme)
            try await self.read(range, of: object, at: key) { buffer, offset in
                try file.write(buffer, at: offset)
                running.update(buffer)
                meter.add(bytes: buffer.readableBytes)
            }
            return running.checksum
        }
        if let expected = object.checksum, !object.matches(checksums) {
            throw Failure("the content does not match its \(expected.algorithm.name) checksum")
        }
        if self.preservesTime, let modified = object.modified { try file.setModified(modified) }
    }

    /// Passes each byte of a range to `receive` once, in order; a broken response is resumed.
    private func read(
        _ range: Range<UInt64>,
        of object: ObjectDigest,
        at key: String,
        receive: (ByteBuffer, _ offset: UInt64) throws -> Void
    ) async throws {
        let end = range.upperBound
        var offset = range.lowerBound
        func requestRest() async throws {
            let span = end - offset == object.bytes ? nil : "\(offset)-\(end - 1)"
            let range = span.map { [HeaderField("range", "bytes=\($0)")] } ?? []
            try await self.client.s3.get(key, in: self.client.bucket, headers: [object.condition] + range) {
                head,
                body in
                guard head.etag == object.etag,
                    head[header: "content-range"] == span.map({ "bytes \($0)/\(object.bytes)" })
                else { throw Failure("the server has sent another object or range than requested") }
                while let buffer = try await body.next() {
                    guard buffer.readableBytes <= end - offset else {
                        throw Failure("the server has sent more bytes than requested")
                    }
                    try receive(buffer, offset)
                    offset += UInt64(buffer.readableBytes)
                }
                guard offset == end else { throw HTTPFailure.broken("the response is incomplete") }
            }
        }
        while offset < end {
            try await self.client.retrying { _ in
                let goal = min(end, offset + Self.progressBytesMin)
                do { try await requestRest() } catch {
                    guard offset >= goal, TransferClient.isTransient(error) else { throw error }
                }
            }
        }
    }
}
