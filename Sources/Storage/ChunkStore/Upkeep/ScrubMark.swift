import Runtime
import StoreModel
import Wire

/// The scrub of one volume: how far it has read, and how many live records it has yet to meet.
///
///     position u64 | end u64 | unseen records u32
///
/// The scrub finds records by their headers, so it passes over one whose header is damaged or gone. That record stays
/// unseen. A drop that a restart has hidden leaves the count too high, which only costs a search.
struct VolumeScrub: Hashable, Sendable, BinaryRecord {
    private(set) var position: UInt64
    /// Records from here on were written after the scrub had reached the volume.
    let end: UInt64
    private(set) var unseen: Int
    /// The offsets from the position on whose records were removed since the last step began.
    private var removed: Set<UInt64> = []

    init(end: UInt64, liveRecords: Int) {
        self.position = min(end, UInt64(VolumeHeader.byteCount))
        self.end = end
        self.unseen = liveRecords
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.position = try reader.read()
        self.end = try reader.read()
        self.unseen = Int(try reader.read(UInt32.self))
        guard self.position <= self.end else { throw .invalid("position of a scrub") }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.position)
        writer.write(self.end)
        writer.write(UInt32(clamping: self.unseen))
    }

    mutating func added(at offset: UInt64) { if offset < self.end { self.unseen += 1 } }

    mutating func removed(at offset: UInt64) {
        guard (self.position..<self.end).contains(offset) else { return }
        self.unseen -= 1
        self.removed.insert(offset)
    }

    /// Precedes the lookups of a step, which do not find what was removed before.
    mutating func beginStep() { self.removed = [] }

    /// Moves the position past some records that the index has named since ``beginStep()``.
    mutating func advance(to position: UInt64, seeing offsets: [UInt64]) {
        self.unseen -= offsets.count { !self.removed.contains($0) }
        self.position = min(position, self.end)
        self.removed = []
    }
}

/// Position of the scrub, in the column family `node` under 0x82; sealed.
///
///     version u8 = 2 | bytes read in this pass u64 | list of disk | list of suspect volume u32
///     | optional: name of the last chunk that the search of the index has passed
///
/// Not synced: after a crash some chunks are read twice. Format: docs/format/volumes.md, "Scrub".
struct ScrubMark: Hashable, Sendable, BinaryRecord {
    /// A disk that the pass has not read to its end.
    ///
    ///     next volume u32 | last volume u32 | optional volume scrub
    struct DiskPosition: Hashable, Sendable, BinaryRecord {
        var volume: UInt32
        /// Later volumes were created during the pass.
        let lastVolume: UInt32
        /// Nil before the first record of the volume.
        var scrub: VolumeScrub?

        init(volumes: ClosedRange<UInt32>) {
            self.volume = volumes.lowerBound
            self.lastVolume = volumes.upperBound
        }

        init(from reader: inout ByteReader) throws(RecordError) {
            self.volume = try reader.read()
            self.lastVolume = try reader.read()
            self.scrub = try reader.readOptional()
        }

        func encode(into writer: inout ByteWriter) {
            writer.write(self.volume)
            writer.write(self.lastVolume)
            writer.writeOptional(self.scrub)
        }

        var disk: UInt8 { VolumeDisk.number(ofVolume: self.lastVolume) }
    }

    /// The mark of release 0.2.0 begins with a zero, and so starts a new pass.
    private static let version: UInt8 = 2

    var passBytes: UInt64 = 0
    var disks: [DiskPosition] = []
    /// The volumes that have unseen records; their rows are searched after all disks are read.
    var suspects: Set<UInt32> = []
    /// Nil before the first row of that search.
    var last: ChunkName?

    init() {}

    /// Whether no pass is in progress.
    var isAtEnd: Bool { self.disks.isEmpty && self.suspects.isEmpty }

    init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == Self.version else { throw .unsupportedVersion(version) }
        self.passBytes = try reader.read()
        self.disks = try reader.readList(limit: 256)
        self.suspects = Set(try reader.readList(limit: 1 << 24) { reader throws(RecordError) in try reader.read() })
        self.last = try reader.readOptional()
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(Self.version)
        writer.write(self.passBytes)
        writer.writeList(self.disks)
        writer.writeList(self.suspects.sorted()) { $0.write($1) }
        writer.writeOptional(self.last)
    }
}

extension ChunkIndex {
    /// The position; a damaged one starts a new pass.
    func scrubMark() async throws(ChunkStoreError) -> ScrubMark {
        let value = try await onEngine { () async throws(EngineError) in
            try await self.engine.get(.node, ChunkKey.scrubMark)
        }
        return value.flatMap { try? ScrubMark(sealed: $0, under: ChunkKey.scrubMark) } ?? ScrubMark()
    }

    func move(_ mark: ScrubMark) async throws(ChunkStoreError) {
        var batch = RowBatch()
        batch.put(.node, ChunkKey.scrubMark, mark.sealed(under: ChunkKey.scrubMark))
        try await self.commit(batch, durable: false)
    }
}
