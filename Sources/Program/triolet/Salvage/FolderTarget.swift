import CommandSupport
import Cryptography
import FoundationEssentials
import Glibc
import NIOCore
import NodeSettings
import ObjectStore
import Platform
import Runtime
import S3Protocol
import Salvage
import StoreModel
import Synchronization

/// Writes salvaged objects as files.
///
///     objects/BUCKET/KEY    current versions
///     other/BUCKET/HASH     old versions, and keys that are no valid path
///     index.jsonl           one line for each version: key, file and metadata
final class FolderTarget: SalvageTarget {
    private struct Entry: Encodable {
        let bucket: String
        let key: String
        let version: String
        let current: Bool
        /// Nil for a delete marker.
        let file: String?
        let size: UInt64
        let etag: String
        let modified: String
        let headers: [String: String]
        let tags: [String: String]
    }

    private let path: String
    private let index: Mutex<PlainFile>

    /// - Throws: ``Failure`` unless the folder is new or empty.
    init(_ path: String) throws(Failure) {
        guard (try? FileManager.default.contentsOfDirectory(atPath: path))?.isEmpty != false else {
            throw Failure("\(path) is not empty (expected a new folder)", .usage)
        }
        do {
            try PlainFile.createDirectory(path, mode: 0o700)
            self.index = Mutex(try PlainFile(path + "/index.jsonl", O_WRONLY | O_CREAT | O_APPEND))
        } catch {
            throw Failure("cannot write to \(path): \(error)")
        }
        self.path = path
    }

    func store(_ key: SalvagedKey, from salvage: Salvage) async throws -> [SalvageLoss] {
        var losses: [SalvageLoss] = []
        for (place, found) in key.versions.enumerated() {
            let version = found.version
            let isCurrent = place == key.versions.count - 1
            do {
                let file =
                    version.isMarker
                    ? nil : try await self.write(salvage.body(of: found), key.name, version, isCurrent: isCurrent)
                try self.record(version, of: key.name, in: file, isCurrent: isCurrent)
            } catch is MissingContent {
                losses.append(SalvageLoss(key.name, .content(version.name)))
            } catch let error as SystemError {
                throw Failure("cannot write to \(self.path): \(error)")
            }
        }
        return losses
    }

    /// Makes all files durable.
    func finish() { sync() }

    /// - Returns: the file's path in the folder.
    private func write(
        _ body: any BodySource,
        _ name: ObjectName,
        _ version: Version,
        isCurrent: Bool
    ) async throws -> String {
        let hash = Hexadecimal.text(Digest.sha256(of: name.key.bytes + version.id.encoded))
        var path = "objects/\(name.bucket)/\(name.key)"
        // Fails, for example, for "a/b" beside "a".
        var file = isCurrent && Self.isPath(name.key) ? try? self.create(path) : nil
        if file == nil {
            path = "other/\(name.bucket)/\(hash)"
            file = try self.create(path)
        }
        do {
            while let file, let bytes = try await body.next() {
                try await WorkerThreads.shared.run {
                    Result { try file.write(Array(bytes.readableBytesView)) }
                }.get()
            }
        } catch {
            try? FileManager.default.removeItem(atPath: self.path + "/" + path)
            throw error
        }
        return path
    }

    /// Whether a key names a file inside its bucket's folder.
    static func isPath(_ key: ObjectKey) -> Bool {
        let segments = key.bytes.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        return !key.bytes.contains(0)
            && !segments.contains { $0.count <= 2 && $0.allSatisfy { $0 == UInt8(ascii: ".") } }
    }

    private func create(_ name: String) throws(SystemError) -> PlainFile {
        let path = Array((self.path + "/" + name).utf8)
        let folder = path[..<(path.lastIndex(of: UInt8(ascii: "/")) ?? 0)]
        try PlainFile.createDirectory(String(decoding: folder, as: UTF8.self))
        return try PlainFile(self.path + "/" + name, O_WRONLY | O_CREAT | O_EXCL)
    }

    private func record(_ version: Version, of name: ObjectName, in file: String?, isCurrent: Bool) throws {
        var headers: [String: String] = [:]
        if file != nil { MetadataHeaders.write(version.metadata) { headers[$0] = $1 } }
        LockHeaders.write(version.lock) { headers[$0] = $1 }
        let entry = Entry(
            bucket: name.bucket.name.text,
            key: "\(name.key)",
            version: "\(version.name)",
            current: isCurrent,
            file: file,
            size: version.size,
            etag: version.etag,
            modified: Terminal.time(Double(version.lastModified.seconds)),
            headers: headers,
            tags: Dictionary(version.tags.map { ($0.key, $0.value) }) { first, _ in first }
        )
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let line = Array(try encoder.encode(entry)) + [UInt8(ascii: "\n")]
        try self.index.withLock { try $0.write(line) }
    }
}
