import Glibc
import Platform
import Synchronization

/// A ballast file: disk space that the node keeps for the day when another program fills the disk.
///
/// Deleting objects and starting both need to write. So the file is removed when the disk is nearly full, and created
/// again once there is room. All functions block.
/// Source: docs/protocol/full-disk.md.
final class Ballast: Sendable {
    /// Twice the largest flush of the engine (128 MiB).
    private static let bytesMax: UInt64 = 128 << 20
    /// Space that a write of rows must leave, in bytes: blocks are larger than what is written.
    private static let marginBytes: UInt64 = 64 << 10

    private let directory: String
    private let reserveBytes: UInt64
    /// Serializes creations and removals.
    private let lock = Mutex(())

    init(in directory: String, reserveBytes: UInt64) {
        self.directory = directory
        self.reserveBytes = reserveBytes
    }

    private var path: String { self.directory + "/ballast" }

    private var bytes: UInt64 { min(self.reserveBytes / 2, Self.bytesMax) }

    /// A file system that does not answer is not treated as full.
    private var freeBytes: UInt64 {
        (try? DataDirectory.space(of: self.directory).freeBytes) ?? .max
    }

    /// Removes the file if the free space is less than its size after a write of `bytes`.
    ///
    /// - Returns: whether the write fits.
    @discardableResult
    func makeRoom(for bytes: Int = 0) -> Bool {
        guard self.freeBytes < self.bytes + UInt64(bytes) else { return true }
        self.lock.withLock { _ in _ = unsafe unlink(self.path) }
        return self.freeBytes >= UInt64(bytes) + Self.marginBytes
    }

    /// Creates the file if it is missing, and the disk has room for it beyond the reserve.
    func restore() {
        self.lock.withLock { _ in
            guard (try? PlainFile.status(of: self.path).bytes) != self.bytes,
                self.freeBytes >= self.reserveBytes + 2 * self.bytes
            else { return }
            do throws(SystemError) { try self.create() } catch { unsafe unlink(self.path) }
        }
    }

    private func create() throws(SystemError) {
        let file = try PlainFile(self.path, O_WRONLY | O_CREAT | O_TRUNC)
        var status = stat()
        if posix_fallocate(file.descriptor, 0, off_t(self.bytes)) == 0, unsafe fstat(file.descriptor, &status) == 0,
            status.st_blocks >= self.bytes / 512
        {
            return
        }
        // ZFS allocates nothing ahead, and compresses zeroes away.
        let random = try PlainFile("/dev/urandom", O_RDONLY)
        for start in stride(from: 0, to: Int(self.bytes), by: 1 << 20) {
            try file.write(try random.read(upTo: min(1 << 20, Int(self.bytes) - start)))
        }
    }
}
