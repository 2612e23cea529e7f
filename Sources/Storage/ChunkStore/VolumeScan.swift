import NIOCore
import Runtime
import StoreModel
import Wire

/// Recovery scan of one volume: finds records behind its checkpoint that the index lacks.
///
/// Writers run in parallel, so that complete records may follow a torn one: the scan checks every
/// sector. Bytes that are neither known nor a complete record are remains of writes that were never
/// acknowledged.
struct VolumeScan {
    /// A complete record: header and all blocks.
    struct Found: Hashable, Sendable {
        let name: ChunkName
        let row: IndexRow
    }

    private static let windowBytes = 1 << 20

    let file: any DiskFile
    let header: VolumeHeader
    /// Bytes of known extents by offset: indexed records, and those with tombstones.
    let known: [UInt64: UInt64]
    let size: UInt64

    private(set) var found: [Found] = []
    /// Offsets of intact headers with an attachment, also of records whose blocks are damaged.
    private(set) var attached: [UInt64] = []
    /// Torn writes: bytes that are not zero and belong to no record; adjacent extents are joined.
    private(set) var torn: [Volume.Extent] = []
    /// End of the last record.
    private(set) var end: UInt64

    init(
        file: any DiskFile,
        header: VolumeHeader,
        from checkpoint: UInt64,
        size: UInt64,
        known: [UInt64: UInt64]
    ) {
        self.file = file
        self.header = header
        self.known = known
        self.size = size
        self.end = checkpoint
    }

    mutating func run() async throws(DiskError) {
        var position = self.end
        while position < self.size {
            let count = min(Self.windowBytes, Int(self.size - position))
            let window = try await self.file.read(count, at: position)
            if window.isBlank, !self.hasKnown(in: position..<(position + UInt64(count))) {
                position += UInt64(count)
            } else {
                position = try await self.scan(window, at: position)
            }
        }
    }

    private func hasKnown(in extent: Volume.Extent) -> Bool {
        stride(from: extent.lowerBound, to: extent.upperBound, by: RecordShape.sectorBytes)
            .contains { self.known[$0] != nil }
    }

    /// Scans the sectors of a window.
    ///
    /// - Returns: the next position: the window's end, or that of a record that reaches beyond it.
    private mutating func scan(
        _ window: ByteBuffer,
        at start: UInt64
    ) async throws(DiskError) -> UInt64 {
        let end = start + UInt64(window.readableBytes)
        var position = start
        while position < end {
            if let bytes = self.known[position] {
                position += bytes
                self.end = max(self.end, position)
                continue
            }
            let offset = Int(position - start)
            if RecordHeader.mayBegin(in: window, at: offset),
                let found = try await self.record(at: position)
            {
                self.found.append(found)
                position = found.row.extent.upperBound
                self.end = position
                continue
            }
            let count = min(RecordShape.sectorBytes, window.readableBytes - offset)
            let sector = window.getSlice(at: window.readerIndex + offset, length: count)
            if sector?.isBlank == false { self.addTorn(position..<(position + UInt64(count))) }
            position += UInt64(count)
        }
        return position
    }

    /// - Returns: nil unless a complete record begins here.
    private mutating func record(at position: UInt64) async throws(DiskError) -> Found? {
        guard
            let header = try await RecordHeader(
                at: position,
                of: self.file,
                size: self.size,
                nonce: self.header.nonce
            )
        else { return nil }
        if header.shape.isPacked { self.attached.append(position) }
        let start = position + UInt64(header.shape.headerBytes)
        guard start + UInt64(header.chunk.storedBytes) <= self.size else { return nil }
        let blocks = try await self.file.read(header.chunk.storedBytes, at: start)
        guard
            let chunk = try? StoredChunk(header: header.chunk, blocks: blocks),
            (try? chunk.verify()) != nil
        else { return nil }
        let place = RecordPlace(volume: self.header.number, offset: position)
        return Found(name: header.name, row: IndexRow(place: place, shape: header.shape))
    }

    private mutating func addTorn(_ extent: Volume.Extent) {
        if let last = self.torn.last, last.upperBound == extent.lowerBound {
            self.torn[self.torn.count - 1] = last.lowerBound..<extent.upperBound
        } else {
            self.torn.append(extent)
        }
    }
}
