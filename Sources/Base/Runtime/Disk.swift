package import NIOCore

/// Why a file operation failed.
package enum DiskError: Error, Hashable, Sendable {
    case full
    case notFound(String)
    /// The bytes ended before `wanted` were read.
    case shortRead(wanted: Int, got: Int)
    /// A sync failed, so it is unknown what is durable. The directory must not be used any more.
    case syncFailed(String)
    case failed(operation: String, errno: Int32)
}

/// One directory of files.
package protocol Disk: Sendable {
    /// Opens a file for reading and writing; creates it, durably, if it is missing.
    func open(_ name: String) async throws(DiskError) -> any DiskFile
    /// Names of all files, sorted.
    func list() async throws(DiskError) -> [String]
    func remove(_ name: String) async throws(DiskError)
    /// Bytes available to the process, and size of the file system.
    func space() async throws(DiskError) -> (freeBytes: UInt64, sizeBytes: UInt64)

    /// Equal for directories on one file system; nil, the default, if that is not known.
    var device: UInt64? { get }
    var geometry: DiskGeometry { get }
}

extension Disk {
    package var device: UInt64? { nil }
    package var geometry: DiskGeometry { DiskGeometry() }
}

/// How a file system frees space; the default is that of ext4 and XFS.
package struct DiskGeometry: Hashable, Sendable {
    /// A hole frees only the blocks that it covers entirely.
    package var blockBytes: UInt64
    /// Whether space that was allocated in one call is freed only as a whole, as by btrfs.
    package var freesWholeExtents: Bool

    package init(blockBytes: UInt64 = 4 << 10, freesWholeExtents: Bool = false) {
        self.blockBytes = blockBytes
        self.freesWholeExtents = freesWholeExtents
    }
}

/// Page cache hint for bytes of a file that are written or read.
///
/// Affects speed only, neither content nor durability.
package enum CacheUse: Sendable {
    /// They are likely to be read again soon.
    case kept
    /// They are not: their memory is freed as soon as the disk has them.
    case passing
}

/// The I/O priority of a request to a disk; an earlier case goes first.
package enum IOPriority: Int, Sendable, CaseIterable {
    case client
    /// Work that restores redundancy: repair, migration, and the scan of a disk that has returned.
    case repair
    /// Drain, compaction, scrub, and the freeing of space.
    case upkeep
}

/// One open file.
///
/// Calls may overlap; the caller orders calls with overlapping ranges.
package protocol DiskFile: Sendable {
    /// Length of the file in bytes, preallocated space included.
    func size() async throws(DiskError) -> UInt64
    /// Allocates space up to `size` without writing it; reads of it return zeroes.
    func preallocate(to size: UInt64) async throws(DiskError)
    /// Writes all buffers one after another from `offset`. Volatile until ``sync()``.
    func write(_ buffers: [ByteBuffer], at offset: UInt64, _ cache: CacheUse) async throws(DiskError)
    /// Reads exactly `count` bytes.
    func read(_ count: Int, at offset: UInt64, _ cache: CacheUse) async throws(DiskError) -> ByteBuffer
    /// Makes everything written before the call durable (`fdatasync`).
    func sync() async throws(DiskError)
    /// Makes reads of a range return zeroes, and frees its space if the file system can (punches a hole).
    func punchHole(at offset: UInt64, count: UInt64) async throws(DiskError)
    /// The end of the hole at `offset` (`SEEK_DATA`); `offset` itself, the default, if no hole is known there.
    func endOfHole(at offset: UInt64) async throws(DiskError) -> UInt64
    func close() async
}

extension DiskFile {
    package func endOfHole(at offset: UInt64) async throws(DiskError) -> UInt64 { offset }

    package func write(_ buffers: [ByteBuffer], at offset: UInt64) async throws(DiskError) {
        try await self.write(buffers, at: offset, .kept)
    }

    package func read(_ count: Int, at offset: UInt64) async throws(DiskError) -> ByteBuffer {
        try await self.read(count, at: offset, .kept)
    }
}

extension DiskError {
    /// The error in the words of an operator, with the names of the common error numbers of Linux.
    package var text: String {
        switch self {
        case .full: return "no space left"
        case .notFound(let name): return "\(name) does not exist"
        case .shortRead: return "a file is too short"
        case .syncFailed(let text): return "failed \(text)"
        case .failed(let operation, let number):
            let names: [Int32: String] = [
                5: "input/output error", 13: "permission denied", 16: "in use", 20: "no directory",
                30: "read-only file system", 110: "no answer",
            ]
            return "\(operation) failed: \(names[number] ?? "errno \(number)")"
        }
    }
}

extension ByteBuffer {
    package static let blankBytesMax = 1 << 20
    private static let zeroes = ByteBuffer(repeating: 0, count: Self.blankBytesMax)

    /// At most ``blankBytesMax`` zeroes, which are not copied.
    package static func blank(_ count: Int) -> ByteBuffer {
        var bytes = Self.zeroes
        bytes.moveWriterIndex(to: count)
        return bytes
    }
}
