import FoundationEssentials
import Glibc
import NIOCore
import Platform
import Runtime

/// A directory whose files are only read, so that it may be on a read-only file system.
struct ReadOnlyDirectory: Disk {
    fileprivate static let refusal = DiskError.failed(operation: "write", errno: EROFS)

    let path: String

    func open(_ name: String) async throws(DiskError) -> any DiskFile {
        do { return ReadOnlyFile(file: try PlainFile(self.path + "/" + name, O_RDONLY)) } catch {
            throw .failed(operation: "open", errno: error.number)
        }
    }

    func list() async throws(DiskError) -> [String] {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: self.path) else {
            throw .notFound(self.path)
        }
        return names.sorted()
    }

    func remove(_ name: String) async throws(DiskError) { throw Self.refusal }

    func space() async throws(DiskError) -> (freeBytes: UInt64, sizeBytes: UInt64) { (0, 0) }
}

private struct ReadOnlyFile: DiskFile {
    let file: PlainFile

    func size() async throws(DiskError) -> UInt64 {
        do { return try self.file.status().bytes } catch {
            throw .failed(operation: "stat", errno: error.number)
        }
    }

    func read(_ count: Int, at offset: UInt64, _: CacheUse) async throws(DiskError) -> ByteBuffer {
        let (bytes, number) = await WorkerThreads.shared.run {
            var bytes = ByteBuffer()
            var number = Int32(0)
            unsafe bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { buffer in
                let read = unsafe pread(self.file.descriptor, buffer.baseAddress, count, off_t(offset))
                if read < 0 { number = errno }
                return max(0, read)
            }
            return (bytes, number)
        }
        guard number == 0 else { throw .failed(operation: "read", errno: number) }
        guard bytes.readableBytes == count else {
            throw .shortRead(wanted: count, got: bytes.readableBytes)
        }
        return bytes
    }

    func preallocate(to _: UInt64) async throws(DiskError) { throw ReadOnlyDirectory.refusal }

    func write(_: [ByteBuffer], at _: UInt64, _: CacheUse) async throws(DiskError) {
        throw ReadOnlyDirectory.refusal
    }

    func punchHole(at _: UInt64, count _: UInt64) async throws(DiskError) {
        throw ReadOnlyDirectory.refusal
    }

    func sync() async throws(DiskError) {}

    func close() async {}
}
