import CommandSupport
import Glibc
import NIOCore
import NodeSettings
import Platform
import S3Gateway
import StoreModel
import Wire

/// A regular file that several tasks read at once, and that must not change meanwhile.
struct LocalFile: Sendable {
    /// Without `O_NONBLOCK`, opening a named pipe would wait for its writer.
    static let openFlags = O_RDONLY | O_NONBLOCK

    private static let readBytesMax: UInt64 = 1 << 20
    private static let changed = Failure("the file has changed while it was read")

    private let file: PlainFile
    private let opened: stat

    /// The size of the file when it was opened.
    var bytes: UInt64 { UInt64(self.opened.st_size) }

    init(_ file: PlainFile) throws {
        self.file = file
        self.opened = try Self.status(of: file)
        guard self.opened.isRegularFile else { throw Failure("not a regular file") }
    }

    /// Reads up to 1 MiB from the start of a range, and removes those bytes from the range.
    ///
    /// - Returns: nil if the range is empty.
    func read(from rest: inout Range<UInt64>) throws -> ByteBuffer? {
        guard !rest.isEmpty else { return nil }
        let count = min(rest.upperBound - rest.lowerBound, Self.readBytesMax)
        let buffer = try self.read(Int(count), at: rest.lowerBound)
        guard buffer.readableBytes > 0 else { throw Self.changed }
        rest = rest.lowerBound + UInt64(buffer.readableBytes)..<rest.upperBound
        return buffer
    }

    /// Reads a range once, and returns its checksum by each of the algorithms.
    func checksums(of range: Range<UInt64>, by algorithms: [Checksum.Algorithm]) async throws -> [Checksum] {
        var running = algorithms.map(RunningChecksum.init)
        var rest = range
        while let buffer = try self.read(from: &rest) {
            for index in running.indices { running[index].update(buffer) }
            // Other tasks must feed their connections meanwhile.
            await Task.yield()
            try Task.checkCancellation()
        }
        return running.map(\.checksum)
    }

    /// Throws if the file was written since it was opened.
    func checkUnchanged() throws {
        let now = try Self.status(of: self.file)
        // The files of /proc have content although their size is 0.
        guard now.st_size == self.opened.st_size, now.st_mtim.tv_sec == self.opened.st_mtim.tv_sec,
            now.st_mtim.tv_nsec == self.opened.st_mtim.tv_nsec, try self.read(1, at: self.bytes).readableBytes == 0
        else { throw Self.changed }
    }

    private func read(_ count: Int, at offset: UInt64) throws -> ByteBuffer {
        var buffer = ByteBuffer()
        try unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { space in
            let result = unsafe pread(self.file.descriptor, space.baseAddress, count, off_t(offset))
            guard result >= 0 else { throw SystemError() }
            return result
        }
        return buffer
    }

    private static func status(of file: PlainFile) throws(SystemError) -> stat {
        var found = stat()
        guard unsafe fstat(file.descriptor, &found) == 0 else { throw SystemError() }
        return found
    }
}
