import NIOCore
import Runtime
import StoreModel
import Synchronization
import Wire

/// What a clean stop leaves to the next start, so that this need not read the whole index.
///
///     incarnation u32 | list of (volume u32 | records u32 | bytes u64 | end u64)
///     | list of (volume u32 | offset u64 | bytes u32 | CRC32C u32)
///
/// It lies in the column family `node` under 0x86, sealed. Only the very next incarnation uses it, and only if it finds
/// the same volumes. Format: docs/format/volumes.md, "Clean stop".
struct CleanStop: Hashable, Sendable, BinaryRecord {
    /// The live records of a volume, and a length that its file has at least.
    struct Count: Hashable, Sendable {
        let volume: UInt32
        let records: UInt32
        let bytes: UInt64
        let end: UInt64
    }

    /// The last bytes that were written to a disk and not punched out; an older disk lacks them.
    struct Tail: Hashable, Sendable {
        static let bytesMax = 4 << 20

        let place: RecordPlace
        let bytes: UInt32
        let checksum: UInt32
    }

    static let key: [UInt8] = [0x86]

    let incarnation: UInt32
    /// One for each volume, by number.
    var counts: [Count] = []
    /// One for each disk that has a live record.
    var tails: [Tail] = []

    init(incarnation: UInt32) { self.incarnation = incarnation }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.incarnation = try reader.read()
        self.counts = try reader.readList(limit: 1 << 24) { reader throws(RecordError) in
            Count(
                volume: try reader.read(),
                records: try reader.read(),
                bytes: try reader.read(),
                end: try reader.read()
            )
        }
        self.tails = try reader.readList(limit: 256) { reader throws(RecordError) in
            Tail(place: try RecordPlace(from: &reader), bytes: try reader.read(), checksum: try reader.read())
        }
        guard self.tails.allSatisfy({ $0.bytes <= Tail.bytesMax }) else {
            throw .invalid("length of a tail")
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.incarnation)
        writer.writeList(self.counts) { writer, count in
            writer.write(count.volume)
            writer.write(count.records)
            writer.write(count.bytes)
            writer.write(count.end)
        }
        writer.writeList(self.tails) { writer, tail in
            tail.place.encode(into: &writer)
            writer.write(tail.bytes)
            writer.write(tail.checksum)
        }
    }

    /// Whether these are the volumes of the stop, and each disk has what it acknowledged (rule F3).
    func matches(_ volumes: [UInt32: Recovery.RecoveredVolume]) async -> Bool {
        guard self.counts.map(\.volume) == volumes.keys.sorted(),
            self.counts.allSatisfy({ count in
                guard let volume = volumes[count.volume] else { return false }
                return !volume.isScanning && volume.checkpoint == count.end
                    && (count.records == 0 || volume.size >= count.end)
            })
        else { return false }
        for tail in self.tails {
            // After a read error the index decides.
            let bytes = try? await volumes[tail.place.volume]?.file.read(Int(tail.bytes), at: tail.place.offset)
            guard bytes.map(CRC32C.checksum(of:)) == tail.checksum else { return false }
        }
        return true
    }
}

extension ChunkStore {
    /// The holes at the end of a volume that the search for its tail passes, in bytes.
    private static let tailSearchBytes: UInt64 = 1 << 30

    /// Makes the whole index durable, so that the next opening has nothing to recover.
    ///
    /// Calls that follow fail. If one is still in flight, or a disk hangs, the next opening reads the whole index.
    package func close() async throws(ChunkStoreError) {
        try self.checkService()
        let isLocked = self.dropping.tryAcquire()
        defer { if isLocked { self.dropping.release() } }
        let (volumes, isIdle) = self.state.withLock { state in
            state.failure = "closed"
            return (state.volumes.values.sorted { $0.number < $1.number }, state.writing.isEmpty)
        }
        for volume in volumes { try await self.checkpoint(volume, after: 0) }
        if isLocked, isIdle, let stop = await self.cleanStop(of: volumes) {
            var batch = RowBatch()
            batch.put(.node, CleanStop.key, stop.sealed(under: CleanStop.key))
            try await self.index.commit(batch, durable: true)
        }
        for volume in volumes { self.state.withLock { $0.remove(volume) }?.users.leave() }
    }

    /// Nil if the store is small, or if the counts of its volumes may differ from the index.
    private func cleanStop(of volumes: [Volume]) async -> CleanStop? {
        guard self.statistics.chunks >= self.settings.cleanStopChunksMin, self.disks.failed.isEmpty,
            volumes.allSatisfy(\.isCheckpointed)
        else { return nil }
        var stop = CleanStop(incarnation: self.diskSet.losses.incarnation)
        var newest: [UInt8: Volume] = [:]
        for volume in volumes {
            let (records, bytes) = volume.live
            guard let records = UInt32(exactly: records) else { return nil }
            stop.counts.append(CleanStop.Count(volume: volume.number, records: records, bytes: bytes, end: volume.end))
            if records > 0 { newest[volume.disk.number] = volume }
        }
        for (_, volume) in newest.sorted(by: { $0.key < $1.key }) {
            guard let tail = await self.tail(of: volume) else { return nil }
            stop.tails.append(tail)
        }
        return stop
    }

    /// Nil if the disk does not deliver it.
    private func tail(of volume: Volume) async -> CleanStop.Tail? {
        func read(before end: UInt64, bytes: Int) async -> (start: UInt64, bytes: ByteBuffer)? {
            let start = max(UInt64(VolumeHeader.byteCount), end - min(end, UInt64(bytes)))
            guard start < end else { return nil }
            let count = Int(end - start)
            let found = try? await self.read(count, at: start, of: volume, .kept, .client, .short)
            return found.map { (start, $0) }
        }
        var end = volume.end
        while true {
            guard volume.end - end < Self.tailSearchBytes, let window = await read(before: end, bytes: 1 << 20) else {
                return nil
            }
            guard window.bytes.isBlank else { break }
            end = window.start
        }
        return await read(before: end, bytes: CleanStop.Tail.bytesMax).map { start, bytes in
            CleanStop.Tail(
                place: RecordPlace(volume: volume.number, offset: start),
                bytes: UInt32(bytes.readableBytes),
                checksum: CRC32C.checksum(of: bytes)
            )
        }
    }
}
