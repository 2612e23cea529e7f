import CommandSupport
import Glibc
import NIOCore
import NodeSettings
import Platform
import S3Protocol

/// A download under a temporary name, which is deleted with its last reference.
///
/// The content gets its final name only after it is durable, so that name always has a whole file.
final class PartialFile: Sendable {
    private let folder: LocalFolder
    private let target: String
    private let name = ".triolet-\(SecretFile.random(16).text).partial"
    private let file: PlainFile

    /// Creates an empty file, with the owner and the permissions of the file that it will replace.
    ///
    /// `old` is the status of the file `target`; nil if there is none.
    init(for target: String, in folder: LocalFolder, replacing old: stat?) throws {
        precondition(LocalFolder.isName(target), "A name does not leave its folder.")
        self.folder = folder
        self.target = target
        self.file = try folder.open(self.name, flags: O_WRONLY | O_CREAT | O_EXCL, mode: old == nil ? 0o666 : 0o600)
        guard let old else { return }
        // In a folder such as /tmp, a stranger could have created the file to get the download.
        let parent = try folder.file.status()
        guard parent.mode & S_ISVTX == 0 || [geteuid(), parent.owner].contains(old.st_uid) else {
            throw Failure("\"\(target)\" belongs to another user, and its folder is shared")
        }
        // Only root can keep another owner. The permissions of a group must not pass to another group.
        let keepsGroup = [old.st_uid, geteuid()].contains {
            fchown(self.file.descriptor, $0, old.st_gid) == 0
        }
        if keepsGroup {
            try self.file.copyACL(from: "/proc/self/fd/\(folder.file.descriptor)/\(target)")
        }
        fchmod(self.file.descriptor, old.st_mode & (keepsGroup ? 0o777 : 0o700))
    }

    deinit { unsafe unlinkat(self.folder.file.descriptor, self.name, 0) }

    /// Whether the folder takes `a` and `A` for one name, as exFAT and SMB shares do.
    var folderIgnoresCase: Bool { (try? self.folder.status(of: self.name.uppercased())) != nil }

    func write(_ buffer: ByteBuffer, at offset: UInt64) throws(SystemError) {
        var rest = buffer
        while rest.readableBytes > 0 {
            let position = off_t(offset) + off_t(buffer.readableBytes - rest.readableBytes)
            let count = unsafe rest.withUnsafeReadableBytes {
                unsafe pwrite(self.file.descriptor, $0.baseAddress, $0.count, position)
            }
            guard count > 0 else { throw SystemError() }
            rest.moveReaderIndex(forwardBy: count)
        }
    }

    func setModified(_ time: CalendarTime) throws(SystemError) {
        let time = timespec(tv_sec: Int(time.seconds), tv_nsec: 0)
        guard unsafe futimens(self.file.descriptor, [time, time]) == 0 else { throw SystemError() }
    }

    /// Syncs the file, and gives it its final name atomically.
    ///
    /// - Returns: false if the name exists and must not be replaced.
    func commit(replacing replaces: Bool) throws(SystemError) -> Bool {
        guard fsync(self.file.descriptor) == 0 else { throw SystemError() }
        let folder = self.folder.file.descriptor
        // A hard link replaces nothing. On a file system without links, a check has to do.
        if unsafe replaces || linkat(folder, self.name, folder, self.target, 0) != 0 {
            if !replaces, try self.folder.status(of: self.target) != nil { return false }
            guard unsafe renameat(folder, self.name, folder, self.target) == 0 else { throw SystemError() }
        }
        try self.folder.sync()
        return true
    }
}
