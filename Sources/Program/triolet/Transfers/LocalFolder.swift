import CommandSupport
import Glibc
import NodeSettings
import Platform

/// An open folder of this machine.
///
/// Keys are chosen by other users, and a folder may change while a transfer runs. So all names below the folder that
/// the user has named are resolved one at a time, relative to an open descriptor. No name is `..`, and no symbolic link
/// is followed: no path leaves the folder. Only an upload resolves links, by ``target(ofLink:)``.
struct LocalFolder: Sendable {
    /// Equal for one folder under any names.
    struct Identity: Equatable, Sendable {
        let device: dev_t
        let inode: ino_t
    }

    let file: PlainFile

    var identity: Identity {
        get throws(SystemError) {
            guard let status = try self.status(of: ".") else { throw SystemError(ENOENT) }
            return Identity(device: status.st_dev, inode: status.st_ino)
        }
    }

    /// The names on the way from the root to what a path names, without symbolic links.
    ///
    /// - Throws: if a link leads into a trial cluster.
    static func resolve(_ path: String) throws -> [String] {
        guard let resolved = unsafe realpath(path, nil) else { throw SystemError() }
        defer { unsafe free(resolved) }
        let names = Self.components(of: unsafe String(cString: resolved)).filter { !$0.isEmpty }
        guard names.count(where: Self.isReserved) <= Self.components(of: path).count(where: Self.isReserved) else {
            throw Failure("it leads to a trial cluster or a partial download")
        }
        return names
    }

    /// The entry at which a symbolic link ends, unless that is a folder around the link, or in a trial cluster.
    static func target(ofLink path: String) throws -> (folder: LocalFolder, name: String) {
        let names = try Self.resolve(path)
        let around = try Self.resolve(Self.components(of: path).dropLast().joined(separator: "/") + "/")
        guard let name = names.last, !around.starts(with: names) else { throw Self.circle }
        return (try LocalFolder("/" + names.dropLast().joined(separator: "/")), name)
    }

    static let circle = Failure("symbolic links lead in a circle here")

    /// Opens a path that the user has named, which may lead through symbolic links.
    init(_ path: String, creating creates: Bool = false) throws(SystemError) {
        if creates { try PlainFile.createDirectory(path) }
        self.file = try PlainFile(path, O_RDONLY | O_DIRECTORY)
    }

    private init(file: PlainFile) { self.file = file }

    /// Whether a text names an entry of a folder, and nothing above or below it.
    static func isName(_ text: String) -> Bool {
        !["", ".", ".."].contains(text) && !text.utf8.contains { $0 == 0 || $0 == 0x2F }
    }

    /// Whether a name is that of a trial cluster or of a ``PartialFile``, in any case.
    ///
    /// The copy of a folder leaves them out: an upload would publish the cluster's root key, and a download would let
    /// the bucket's writers replace its data and its settings.
    static func isReserved(_ name: String) -> Bool {
        let name = name.lowercased()
        return name == ClusterDirectory.standard || name.hasPrefix(".triolet-") && name.hasSuffix(".partial")
    }

    /// Splits a key or a path at each slash; the result has at least one element.
    static func components(of path: String) -> [String] {
        path.utf8.split(separator: 0x2F, omittingEmptySubsequences: false).map { String(decoding: $0, as: UTF8.self) }
    }

    /// Opens an entry, unless it is a symbolic link; `mode` is for a new file.
    func open(_ name: String, flags: Int32, mode: mode_t = 0o600) throws(SystemError) -> PlainFile {
        precondition(Self.isName(name), "A name does not leave its folder.")
        return try PlainFile(name, flags | O_NOFOLLOW, mode: mode, in: self.file)
    }

    /// The status of an entry, which may be a symbolic link; nil if there is no such entry.
    func status(of name: String) throws(SystemError) -> stat? {
        var found = stat()
        if unsafe fstatat(self.file.descriptor, name, &found, AT_SYMLINK_NOFOLLOW) == 0 {
            return found
        }
        guard errno == ENOENT else { throw SystemError() }
        return nil
    }

    /// Opens a folder inside this one.
    func folder(_ name: String, creating creates: Bool = false) throws -> LocalFolder {
        precondition(Self.isName(name), "A name does not leave its folder.")
        if creates {
            if unsafe mkdirat(self.file.descriptor, name, 0o777) == 0 {
                try self.sync()
            } else if errno != EEXIST {
                throw SystemError()
            }
        }
        do {
            return LocalFolder(file: try self.open(name, flags: O_RDONLY | O_DIRECTORY))
        } catch {
            guard [ENOTDIR, ELOOP].contains(error.number) else { throw error }
            throw Failure("\"\(name)\" is a file or a symbolic link, not a folder")
        }
    }

    /// The names of all entries, sorted; they need not be UTF-8.
    func names() throws(SystemError) -> [[UInt8]] {
        let descriptor = unsafe openat(self.file.descriptor, ".", O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0, let stream = unsafe fdopendir(descriptor) else { throw SystemError() }
        defer { unsafe closedir(stream) }
        var names: [[UInt8]] = []
        while true {
            errno = 0
            guard let entry = unsafe readdir(stream) else { break }
            // An entry is only as long as its name, so the field must not be copied as a whole.
            guard let field = unsafe entry.pointer(to: \.d_name) else { continue }
            let start = unsafe UnsafeRawPointer(field).assumingMemoryBound(to: CChar.self)
            let name = unsafe [UInt8](UnsafeRawBufferPointer(start: start, count: strlen(start)))
            if name != [0x2E], name != [0x2E, 0x2E] { names.append(name) }
        }
        guard errno == 0 else { throw SystemError() }
        return names.sorted { $0.lexicographicallyPrecedes($1) }
    }

    /// Makes the names in the folder durable, if its file system can do that.
    func sync() throws(SystemError) {
        guard fsync(self.file.descriptor) == 0 || errno == EINVAL else { throw SystemError() }
    }
}

extension stat {
    var isFolder: Bool { self.st_mode & S_IFMT == S_IFDIR }
    var isLink: Bool { self.st_mode & S_IFMT == S_IFLNK }
    var isRegularFile: Bool { self.st_mode & S_IFMT == S_IFREG }
}
