import CommandSupport
import FoundationEssentials
import Glibc
import NodeSettings
import Platform

/// The data directory of a node, locked while the node runs.
///
/// The lock prevents a second process from acting as the same node. The kernel releases it when the process exits.
struct DataDirectory: Sendable {
    let path: String
    let ballast: Ballast
    private let lock: PlainFile

    /// The metadata store.
    var rows: String { self.path + "/rows" }
    /// Volumes of chunks.
    var chunks: String { self.path + "/chunks" }

    /// Creates the directory if it is missing, checks that it is writable, and locks it.
    ///
    /// - Throws: ``Failure`` with the command that solves the problem, since most first starts in containers fail here.
    static func open(_ path: String, reserveBytes: UInt64) throws -> DataDirectory {
        let path = URL(fileURLWithPath: path).standardizedFileURL.path
        do {
            try PlainFile.createDirectory(path, mode: 0o700)
        } catch {
            throw Failure(
                "cannot create the data directory \(path) (\(error)); run:\n"
                    + "  install -d -o \(getuid()) -g \(getgid()) -m 700 \(path)"
            )
        }
        try DirectoryFormat.check(path)
        try Self.checkOverwritesNothing(path)
        let lockPath = path + "/lock"
        let lock: PlainFile
        do { lock = try PlainFile(lockPath, O_RDWR | O_CREAT) } catch {
            throw Self.failure(path, error: error)
        }
        guard flock(lock.descriptor, LOCK_EX | LOCK_NB) == 0 else {
            let holder = (try? String(contentsOfFile: lockPath, encoding: .utf8)) ?? ""
            let process = holder.split(separator: "\n").first.map { " (process \($0))" } ?? ""
            throw Failure("\(path) is in use by another node\(process); each node needs its own directory")
        }
        let ballast = Ballast(in: path, reserveBytes: reserveBytes)
        ballast.makeRoom()
        ftruncate(lock.descriptor, 0)
        do throws(SystemError) {
            try lock.write("\(getpid())\n")
            try DirectoryFormat.create(in: path)
        } catch { throw Self.failure(path, error: error) }
        let directory = DataDirectory(path: path, ballast: ballast, lock: lock)
        for part in [directory.rows, directory.chunks] {
            try PlainFile.createDirectory(part, mode: 0o700)
        }
        return directory
    }

    /// Refuses a directory in which the first start would overwrite a file of another program.
    private static func checkOverwritesNothing(_ path: String) throws(Failure) {
        guard DirectoryFormat.ofCreation(path) == nil else { return }
        for file in ["format", "lock", "ballast"].map({ path + "/" + $0 }) {
            guard let bytes = try? PlainFile.status(of: file).bytes, bytes > 0 else { continue }
            // An interrupted first start has left its process id.
            if file.hasSuffix("/lock"), bytes < 16, (try? TextFile.read(file)).flatMap({ Int($0.trimmed()) }) != nil {
                continue
            }
            throw Failure("a new node would overwrite \(file); give it an empty directory, or move that file")
        }
    }

    private static func failure(_ path: String, error: SystemError) -> Failure {
        switch error.number {
        case EACCES, EPERM:
            let owner = (try? PlainFile.status(of: path)).map { "\($0.owner)" } ?? "unknown"
            let cure =
                Kubernetes.isPresent
                ? "set fsGroup in the pod's securityContext" : "run:\n  chown -R \(getuid()):\(getgid()) \(path)"
            return Failure(
                "cannot write to \(path): it belongs to user \(owner), this process runs as user"
                    + " \(getuid()); \(cure)"
            )
        case EROFS: return Failure("\(path) is on a file system that is mounted read-only")
        case ENOSPC: return .noRoom(path)
        default: return Failure("cannot write to \(path): \(error)")
        }
    }

    /// Size and free space of the file system.
    func space() throws -> (sizeBytes: UInt64, freeBytes: UInt64) { try Self.space(of: self.path) }

    /// The bytes of the file systems of some directories; each counts once, and a missing one as 0.
    static func sizeBytes(ofFileSystemsAt paths: [String]) -> UInt64 {
        var sizes: [dev_t: UInt64] = [:]
        for path in paths {
            var status = stat()
            guard unsafe stat(path, &status) == 0 else { continue }
            sizes[status.st_dev] = try? Self.space(of: path).sizeBytes
        }
        return sizes.values.reduce(0, +)
    }

    static func space(of path: String) throws -> (sizeBytes: UInt64, freeBytes: UInt64) {
        var found = statvfs()
        guard unsafe statvfs(path, &found) == 0 else { throw SystemError() }
        let unit = UInt64(found.f_frsize)
        return (sizeBytes: UInt64(found.f_blocks) * unit, freeBytes: UInt64(found.f_bavail) * unit)
    }
}
