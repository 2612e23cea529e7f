import ArgumentParser
import CommandSupport
import Glibc
import NodeSettings
import Platform
import StoreModel

/// Uploads a file, or all files of a folder.
struct Upload: Transfer {
    enum Links: String, ExpressibleByArgument, CaseIterable {
        case follow, skip
    }

    let client: TransferClient
    let path: String
    /// The key of the file, or the prefix for the files of the folder.
    let target: String
    let isRecursive: Bool
    var existing = TransferOptions.Existing.replace
    var storageClass: String?
    var links = Links.follow
    /// Nil: by the suffix of each name.
    var contentType: String?

    func describe(_ error: SystemError) -> String { "\(error)" }

    func forEachItem(_ visit: (TransferItem) async throws -> Void) async throws {
        var status = stat()
        guard unsafe stat(self.path, &status) == 0 else { throw SystemError() }
        // A pipe such as /dev/stdin has no path; it is refused when it is opened.
        if status.isFolder || status.isRegularFile { _ = try LocalFolder.resolve(self.path) }
        guard status.isFolder == self.isRecursive else {
            throw Failure(status.isFolder ? "it is a folder: add --recursive" : "it is not a folder", .usage)
        }
        if self.isRecursive {
            let folder = try LocalFolder(self.path)
            return try await self.walk(
                folder,
                names: try folder.names(),
                at: "",
                within: [try folder.identity],
                visit: visit
            )
        }
        try await visit(
            TransferItem(name: self.path, bytes: UInt64(status.st_size)) { meter in
                let file = try LocalFile(try PlainFile(self.path, LocalFile.openFlags))
                return try await self.store(file, as: self.target, meter: meter)
            }
        )
    }

    /// Visits the entries of a folder, depth first; the longest key bounds the depth.
    ///
    /// `place` is the folder's path below the source; it is empty, or ends with a slash. `ancestors` are the
    /// folders on that path, this one included.
    private func walk(
        _ folder: LocalFolder,
        names: [[UInt8]],
        at place: String,
        within ancestors: [LocalFolder.Identity],
        visit: (TransferItem) async throws -> Void
    ) async throws {
        let root = KeyPrefix.folder(self.path)
        if names.isEmpty, !(self.target + place).isEmpty {
            try await visit(
                TransferItem(name: root + place, bytes: 0) { _ in
                    try await self.storeMarker(as: self.target + place)
                }
            )
        }
        for bytes in names {
            let name = String(decoding: bytes, as: UTF8.self)
            let path = place + name
            let entry: Entry
            do {
                guard name.utf8.elementsEqual(bytes) else {
                    throw Failure("its name is not UTF-8, which a key must be")
                }
                entry = try self.entry(name, of: folder, key: self.target + path, at: root + path, within: ancestors)
            } catch {
                entry = .item(TransferItem(name: root + path) { _ in throw error })
            }
            switch entry {
            case .item(let item): try await visit(item)
            case .folder(let inner, let identity, let names):
                try await self.walk(inner, names: names, at: path + "/", within: ancestors + [identity], visit: visit)
            }
        }
    }

    private enum Entry {
        case item(TransferItem)
        case folder(LocalFolder, LocalFolder.Identity, names: [[UInt8]])
    }

    private func entry(
        _ name: String,
        of folder: LocalFolder,
        key: String,
        at path: String,
        within ancestors: [LocalFolder.Identity]
    ) throws -> Entry {
        guard key.utf8.count <= Limit.keyBytes else {
            throw Failure("its key would be longer than \(Limit.keyBytes) bytes")
        }
        guard !LocalFolder.isReserved(name) else { throw Failure("it is a trial cluster or a partial download") }
        var (folder, name) = (folder, name)
        if try folder.status(of: name)?.isLink == true {
            guard self.links == .follow else {
                return .item(TransferItem(name: path) { _ in .leftOut("it is a symbolic link") })
            }
            (folder, name) = try LocalFolder.target(ofLink: path)
        }
        guard let status = try folder.status(of: name) else { throw SystemError(ENOENT) }
        if status.isFolder {
            let inner = try folder.folder(name)
            let identity = try inner.identity
            guard !ancestors.contains(identity) else { throw LocalFolder.circle }
            return .folder(inner, identity, names: try inner.names())
        }
        guard status.isRegularFile else { throw Failure("it is a device, a pipe or a socket") }
        return .item(
            TransferItem(name: path, bytes: UInt64(status.st_size)) { [folder, name] meter in
                let file = try LocalFile(try folder.open(name, flags: LocalFile.openFlags))
                return try await self.store(file, as: key, meter: meter)
            }
        )
    }
}
