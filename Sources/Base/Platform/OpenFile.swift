import CPlatform
import Glibc
import NIOCore
import Runtime
import Synchronization

/// One open file of a ``FileDirectory``.
///
/// Operations in flight keep the descriptor open when the file is closed meanwhile.
final class OpenFile: DiskFile {
    /// Maximum number of buffers that one system call writes.
    static let buffersPerWrite = 64

    private let file: DescriptorCache.Entry
    private let threads: FileThreads
    private let health: DiskHealth

    init(_ file: DescriptorCache.Entry, threads: FileThreads, health: DiskHealth) {
        self.file = file
        self.threads = threads
        self.health = health
    }

    private var name: String { self.file.name }

    func size() async throws(DiskError) -> UInt64 {
        try await self.run { descriptor, _ throws(DiskError) in
            var size: Int64 = 0
            let status = unsafe cplatform_size(descriptor, &size)
            guard status == 0 else { throw DiskError(status, "size", self.name) }
            return UInt64(size)
        }
    }

    func preallocate(to size: UInt64) async throws(DiskError) {
        try await self.change { descriptor throws(DiskError) in
            let status = cplatform_preallocate(descriptor, Int64(size))
            guard status == 0 else { throw DiskError(status, "preallocate", self.name) }
        }
    }

    func write(_ buffers: [ByteBuffer], at offset: UInt64, _ cache: CacheUse) async throws(DiskError) {
        try await self.change { descriptor throws(DiskError) in
            var offset = Int64(offset)
            for start in stride(from: 0, to: buffers.count, by: Self.buffersPerWrite) {
                let some = buffers[start..<min(start + Self.buffersPerWrite, buffers.count)]
                let status = Self.write(some, to: descriptor, at: offset, cache)
                guard status == 0 else { throw DiskError(status, "write", self.name) }
                offset += Int64(some.reduce(0) { $0 + $1.readableBytes })
            }
        }
    }

    /// Writes all buffers with one call, whose pointers are valid within nested closures only.
    private static func write(
        _ buffers: ArraySlice<ByteBuffer>,
        to descriptor: Int32,
        at offset: Int64,
        _ cache: CacheUse
    ) -> Int32 {
        let passes: Int32 = cache == .passing ? 1 : 0
        var vectors: [iovec] = unsafe []
        unsafe vectors.reserveCapacity(buffers.count)
        func write(_ rest: ArraySlice<ByteBuffer>) -> Int32 {
            guard let first = rest.first else {
                let count = unsafe Int32(vectors.count)
                return unsafe cplatform_write(descriptor, &vectors, count, offset, passes)
            }
            return unsafe first.withUnsafeReadableBytes { bytes in
                unsafe vectors.append(
                    iovec(iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress), iov_len: bytes.count)
                )
                return write(rest.dropFirst())
            }
        }
        return write(buffers)
    }

    func read(_ count: Int, at offset: UInt64, _ cache: CacheUse) async throws(DiskError) -> ByteBuffer {
        // Allocated by the caller's thread: from the file threads each of the allocator's arenas would get chunks, and
        // keep their memory (``ProcessMemory``).
        let allocated = Mutex<ByteBuffer?>(ByteBufferAllocator().buffer(capacity: count))
        return try await self.run { descriptor, _ throws(DiskError) in
            var buffer = allocated.withLock { $0.take() } ?? ByteBuffer()
            var status: Int32 = 0
            let got = unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { target in
                var got = 0
                status = unsafe cplatform_read(
                    descriptor,
                    target.baseAddress,
                    count,
                    Int64(offset),
                    cache == .passing ? 1 : 0,
                    &got
                )
                return got
            }
            guard status == 0 else { throw DiskError(status, "read", self.name) }
            guard got == count else { throw .shortRead(wanted: count, got: got) }
            return buffer
        }
    }

    func sync() async throws(DiskError) {
        try await self.run { descriptor, health throws(DiskError) in
            try self.file.sync { () throws(DiskError) in
                try health.sync(descriptor, self.name, cplatform_sync_data)
            }
        }
    }

    func punchHole(at offset: UInt64, count: UInt64) async throws(DiskError) {
        guard count > 0 else { return }
        try await self.change { descriptor throws(DiskError) in
            var status = cplatform_punch_hole(descriptor, Int64(offset), Int64(count))
            if status == EOPNOTSUPP { status = Self.writeZeroes(Int64(offset)..<Int64(offset + count), to: descriptor) }
            guard status == 0 else { throw DiskError(status, "punch hole", self.name) }
        }
    }

    /// Stands in for a hole where there are none, as in NFS before 4.2; like a hole, it does not extend the file.
    private static func writeZeroes(_ range: Range<Int64>, to descriptor: Int32) -> Int32 {
        var size: Int64 = 0
        var status = unsafe cplatform_size(descriptor, &size)
        let end = min(range.upperBound, size)
        for start in stride(from: range.lowerBound, to: end, by: ByteBuffer.blankBytesMax) where status == 0 {
            let zeroes = ByteBuffer.blank(min(ByteBuffer.blankBytesMax, Int(end - start)))
            status = Self.write([zeroes], to: descriptor, at: start, .passing)
        }
        return status
    }

    func endOfHole(at offset: UInt64) async throws(DiskError) -> UInt64 {
        try await self.run { descriptor, _ throws(DiskError) in
            var end: Int64 = 0
            let status = unsafe cplatform_end_of_hole(descriptor, Int64(offset), &end)
            guard status == 0 else { throw DiskError(status, "seek", self.name) }
            return max(offset, UInt64(end))
        }
    }

    /// The system call runs on a file thread, because it may wait for the disk.
    func close() async { await self.threads.run { self.file.close() } }

    /// Runs an operation that changes the file, unless a sync has failed.
    private func change(_ work: @escaping @Sendable (Int32) throws(DiskError) -> Void) async throws(DiskError) {
        let result = await self.threads.run {
            Result { () throws(DiskError) in
                try self.health.check()
                try self.file.change { () throws(DiskError) in
                    let descriptor = try self.file.descriptor()
                    defer { withExtendedLifetime(descriptor) {} }
                    try work(descriptor.number)
                }
            }
        }
        try result.get()
    }

    /// Runs one operation on a thread, which keeps the descriptor open.
    private func run<Value: Sendable>(
        _ work: @escaping @Sendable (Int32, DiskHealth) throws(DiskError) -> Value
    ) async throws(DiskError) -> Value {
        let result = await self.threads.run {
            Result { () throws(DiskError) in
                let descriptor = try self.file.descriptor()
                defer { withExtendedLifetime(descriptor) {} }
                return try work(descriptor.number, self.health)
            }
        }
        return try result.get()
    }
}
