import NIOCore
import Runtime
import Synchronization

/// Counts the write calls of a disk; can fail one of them, or a punch, or have a bad sector.
final class FaultyDisk: Disk {
    struct Writes {
        var count = 0
        /// The number of the call that finds the disk full, from 1.
        var failing: Int?
    }

    let writes = Mutex(Writes())
    /// Its page cannot be read, nor zeroed in part, until a hole covers it.
    let badByte = Mutex<UInt64?>(nil)
    let failsNextPunch = Mutex(false)
    /// The reads that succeed before one fails, once.
    let readsBeforeError = Mutex<Int?>(nil)
    private let disk: any Disk

    init(_ disk: any Disk) { self.disk = disk }

    func open(_ name: String) async throws(DiskError) -> any DiskFile {
        FaultyFile(disk: self, file: try await self.disk.open(name))
    }

    func list() async throws(DiskError) -> [String] { try await self.disk.list() }

    func remove(_ name: String) async throws(DiskError) { try await self.disk.remove(name) }

    func space() async throws(DiskError) -> (freeBytes: UInt64, sizeBytes: UInt64) {
        try await self.disk.space()
    }
}

private struct FaultyFile: DiskFile {
    private static let mediaError = DiskError.failed(operation: "read", errno: 5)

    let disk: FaultyDisk
    let file: any DiskFile

    private var badPage: Range<UInt64>? {
        self.disk.badByte.withLock { $0 }.map {
            ($0 / 4_096 * 4_096)..<($0 / 4_096 * 4_096 + 4_096)
        }
    }

    func write(_ buffers: [ByteBuffer], at offset: UInt64, _ cache: CacheUse) async throws(DiskError) {
        let fails = self.disk.writes.withLock { writes in
            writes.count += 1
            return writes.count == writes.failing
        }
        if fails { throw .full }
        try await self.file.write(buffers, at: offset, cache)
    }

    func read(_ count: Int, at offset: UInt64, _ cache: CacheUse) async throws(DiskError) -> ByteBuffer {
        let fails = self.disk.readsBeforeError.withLock { left in
            left = left.map { $0 - 1 }
            return left == -1
        }
        if fails || self.badPage?.overlaps(offset..<(offset + UInt64(count))) == true {
            throw Self.mediaError
        }
        return try await self.file.read(count, at: offset, cache)
    }

    func size() async throws(DiskError) -> UInt64 { try await self.file.size() }

    func preallocate(to size: UInt64) async throws(DiskError) {
        try await self.file.preallocate(to: size)
    }

    func sync() async throws(DiskError) { try await self.file.sync() }

    func punchHole(at offset: UInt64, count: UInt64) async throws(DiskError) {
        if self.disk.failsNextPunch.withLock({ exchange(&$0, with: false) }) {
            throw Self.mediaError
        }
        if let page = self.badPage, page.overlaps(offset..<(offset + count)) {
            guard page.clamped(to: offset..<(offset + count)) == page else { throw Self.mediaError }
            self.disk.badByte.withLock { $0 = nil }
        }
        try await self.file.punchHole(at: offset, count: count)
    }

    func close() async { await self.file.close() }
}
