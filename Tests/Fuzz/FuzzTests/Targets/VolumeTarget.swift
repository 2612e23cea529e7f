import NIOCore
import Runtime
import StoreModel
import Synchronization
import Wire

@testable import ChunkStore

/// Volumes with arbitrary content: a byte of flags, one for the known prefix, the volume.
///
/// With the first flag, headers of records are corrected first for their offset, so that inputs pass the checksums.
///
/// * Recovered records are within the volume, in order, and match its bytes.
/// * Recovery finds no records in the known prefix; torn ranges overlap neither.
/// * A header has one encoding.
enum VolumeTarget {
    private static let header = VolumeHeader(number: 1, nonce: 0x1122_3344_5566_7788)
    private static let page = RecordShape.pageBytes
    private static let sector = RecordShape.sectorBytes

    static func check(_ bytes: [UInt8]) throws {
        var input = FuzzInput(bytes)
        let flags = input.byte()
        let hidden = input.byte()
        try Self.checkHeader(input.bytes)
        // The volume's header is parsed separately; recovery starts after it.
        var volume = [UInt8](repeating: 0, count: VolumeHeader.byteCount) + input.bytes
        if flags & 1 == 1 { Self.repair(&volume) }
        var known: [UInt64: UInt64] = [:]
        if hidden != 0, Int(hidden) * Self.page < volume.count {
            known[UInt64(Int(hidden) * Self.page)] = UInt64(Self.page)
        }
        let scan = try Self.scan(volume, known)
        try Self.checkFound(scan, in: volume)
    }

    private static func checkHeader(_ bytes: [UInt8]) throws {
        guard let header = try? VolumeHeader(bytes) else { return }
        try require(bytes.starts(with: header.encoded), "the encoded header differs: \(header)")
    }

    private static func checkFound(_ scan: VolumeScan, in volume: [UInt8]) throws {
        var end = UInt64(VolumeHeader.byteCount)
        var taken = scan.known.map { $0.key..<($0.key + $0.value) }
        for found in scan.found {
            let start = found.row.place.offset
            try require(start >= end && start.isMultiple(of: UInt64(Self.sector)), "out of order: \(found)")
            end = found.row.extent.upperBound
            let shape = found.row.shape
            try require(Int(start) + shape.usedBytes <= volume.count, "outside of the volume: \(found)")
            // The attachment precedes the header's checksum.
            let attachment = volume[Int(start)...].prefix(shape.headerBytes - 4).suffix(shape.attachmentBytes)
            let header = RecordHeader(
                nonce: Self.header.nonce,
                offset: start,
                name: found.name,
                chunk: shape.chunk,
                attachment: Array(attachment)
            )
            try require(volume[Int(start)...].starts(with: header.encoded), "differs from the volume: \(found)")
            taken.append(start..<end)
        }
        try require(scan.end >= end, "ends before its last record")
        for torn in scan.torn {
            try require(!torn.isEmpty && torn.upperBound <= scan.size, "a torn range outside of the volume: \(torn)")
            try require(!taken.contains { $0.overlaps(torn) }, "torn and found: \(torn)")
        }
    }

    /// Corrects nonce, offset and checksums of bytes that look like a record.
    private static func repair(_ volume: inout [UInt8]) {
        for start in stride(from: VolumeHeader.byteCount, to: volume.count, by: Self.sector) {
            var reader = ByteReader(Array(volume[start...].prefix(Self.page)))
            guard (try? reader.read(UInt32.self)) == RecordHeader.magic, let version = try? reader.read(UInt8.self),
                (try? reader.readRaw(8 + 8)) != nil, let name = try? ChunkName(from: &reader),
                let chunk = try? ChunkHeader(from: &reader),
                let attachment = try? reader.readRaw(version == 2 ? reader.readAttachmentBytes() : 0)
            else { continue }
            var place = start + RecordShape(chunk: chunk, attachmentBytes: attachment.count).headerBytes
            guard place + chunk.storedBytes <= volume.count else { continue }
            var table: [BlockEntry] = []
            for entry in chunk.table {
                let block = Array(volume[place..<(place + entry.storedBytes)])
                table.append(
                    BlockEntry(codec: entry.codec, storedBytes: entry.storedBytes, checksum: CRC32C.checksum(of: block))
                )
                place += entry.storedBytes
            }
            let header = RecordHeader(
                nonce: Self.header.nonce,
                offset: UInt64(start),
                name: name,
                chunk: ChunkHeader(contentBytes: chunk.contentBytes, table: table),
                attachment: Array(attachment)
            ).encoded
            volume.replaceSubrange(start..<(start + header.count), with: header)
        }
    }

    private static func scan(_ volume: [UInt8], _ known: [UInt64: UInt64]) throws -> VolumeScan {
        let scan = VolumeScan(
            file: MemoryFile(bytes: ByteBuffer(bytes: volume)),
            header: Self.header,
            from: UInt64(VolumeHeader.byteCount),
            size: UInt64(volume.count),
            known: known
        )
        let result = Mutex<Result<VolumeScan, any Error>?>(nil)
        let box = Box(result: result)
        // No read suspends: the task has ended when `run` returns.
        Task(executorPreference: AtOnce()) {
            var scan = scan
            do {
                try await scan.run()
                box.result.withLock { $0 = .success(scan) }
            } catch {
                box.result.withLock { $0 = .failure(error) }
            }
        }
        guard let ended = box.result.withLock({ $0 }) else {
            throw FuzzFailure(description: "the scan suspends")
        }
        return try ended.get()
    }
}

private final class Box: Sendable {
    let result: Mutex<Result<VolumeScan, any Error>?>

    init(result: consuming Mutex<Result<VolumeScan, any Error>?>) { self.result = result }
}

/// Executor that runs each job synchronously.
private final class AtOnce: TaskExecutor {
    func enqueue(_ job: consuming ExecutorJob) {
        unsafe job.runSynchronously(on: self.asUnownedTaskExecutor())
    }
}

/// A read-only file in memory.
private struct MemoryFile: DiskFile {
    let bytes: ByteBuffer

    func size() async throws(DiskError) -> UInt64 { UInt64(self.bytes.readableBytes) }

    func read(_ count: Int, at offset: UInt64, _ cache: CacheUse) async throws(DiskError) -> ByteBuffer {
        guard let part = self.bytes.getSlice(at: Int(offset), length: count) else {
            preconditionFailure("A read beyond the end: \(count) bytes at \(offset)")
        }
        return part
    }

    func preallocate(to size: UInt64) async throws(DiskError) {}
    func write(_ buffers: [ByteBuffer], at offset: UInt64, _ cache: CacheUse) async throws(DiskError) {}
    func sync() async throws(DiskError) {}
    func punchHole(at offset: UInt64, count: UInt64) async throws(DiskError) {}
    func close() async {}
}
