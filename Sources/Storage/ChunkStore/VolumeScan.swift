import NIOCore
import Runtime
import StoreModel
import Wire

/// Reads a volume in order and finds its records, for recovery, compaction and the scrub.
///
/// Writers run in parallel, so that complete records may follow a torn one: the scan checks every sector. Bytes that
/// are neither known nor a complete record are remains of writes that were never acknowledged.
struct VolumeScan {
    /// A complete record: header and all blocks.
    struct Found: Sendable {
        let name: ChunkName
        let row: IndexRow
        /// Nil unless the scan ``VolumeScan/keepsChunks``.
        var chunk: StoredChunk?
    }

    private static let windowBytes = 1 << 20

    let file: any DiskFile
    let header: VolumeHeader
    /// Bytes of known extents by offset: indexed records, and those with tombstones.
    let known: [UInt64: UInt64]
    let size: UInt64
    /// The failed reads that it passes over; a page that fails twice counts as blank.
    let mediaErrorsMax: Int
    /// Whether the caller uses the blocks.
    ///
    /// They then pass the page cache, and nothing is ``torn``.
    var keepsChunks = false

    private(set) var found: [Found] = []
    /// The records whose headers are intact and whose blocks are not.
    private(set) var broken: [Found] = []
    /// The attachments of intact headers, also of records whose blocks are damaged.
    private(set) var attached: [(name: ChunkName, entry: [UInt8])] = []
    /// Torn writes: bytes that are not zero and belong to no record; adjacent extents are joined.
    private(set) var torn: [Volume.Extent] = []
    /// End of the last record.
    private(set) var end: UInt64
    /// Where the next scan goes on; at least ``size`` once the volume is read.
    private(set) var position: UInt64
    /// The first failed read that was passed over.
    private(set) var mediaError: (error: DiskError, offset: UInt64)?
    private var mediaErrors = 0
    /// The last bytes that were read beyond a window, so that none is read twice.
    private var ahead: (offset: UInt64, bytes: ByteBuffer)?

    init(
        file: any DiskFile,
        header: VolumeHeader,
        from checkpoint: UInt64,
        size: UInt64,
        known: [UInt64: UInt64],
        mediaErrorsMax: Int = 0
    ) {
        self.file = file
        self.header = header
        self.known = known
        self.size = size
        self.mediaErrorsMax = mediaErrorsMax
        self.end = checkpoint
        self.position = checkpoint
    }

    /// Scans to the end of the volume, or of the window that reaches one of the limits.
    mutating func run(bytes: UInt64 = .max, records: Int = .max) async throws(DiskError) {
        let start = self.position
        while self.position < self.size, self.position - start < bytes, self.found.count < records {
            let extent = self.position..<self.windowEnd(after: self.position + 1)
            let window: ByteBuffer
            if let (offset, bytes) = self.ahead, offset <= self.position,
                let slice = bytes.getSlice(at: bytes.readerIndex + Int(self.position - offset), length: extent.count)
            {
                window = slice
            } else {
                window = try await self.window(extent)
            }
            if window.isBlank, !self.hasKnown(in: extent) {
                self.position = extent.upperBound
            } else {
                self.position = try await self.scan(window, at: extent.lowerBound)
            }
        }
    }

    /// Forgets what has been found, so that a scan that goes on does not grow.
    mutating func forgetRecords() {
        self.found = []
        self.broken = []
        self.attached = []
        self.mediaError = nil
        self.mediaErrors = 0
    }

    /// The next multiple of the window's size, or the end of the volume.
    ///
    /// Unaligned reads that pass the page cache break the read-ahead, and need a seek each.
    private func windowEnd(after offset: UInt64) -> UInt64 {
        let unit = UInt64(Self.windowBytes)
        return min((offset + unit - 1) / unit * unit, self.size)
    }

    /// Reads an extent; beside a bad sector page by page.
    private mutating func window(_ extent: Volume.Extent) async throws(DiskError) -> ByteBuffer {
        if let window = try await self.read(extent) { return window }
        var window = ByteBuffer()
        var start = extent.lowerBound
        while start < extent.upperBound {
            let page = start..<min(RecordShape.wholePages(start + 1), extent.upperBound)
            window.writeImmutableBuffer(try await self.read(page) ?? .blank(page.count))
            start = page.upperBound
        }
        return window
    }

    /// - Returns: nil for a bad sector that is tolerated.
    private mutating func read(_ extent: Volume.Extent) async throws(DiskError) -> ByteBuffer? {
        do throws(DiskError) {
            let cache: CacheUse = self.keepsChunks ? .passing : .kept
            return try await self.file.read(extent.count, at: extent.lowerBound, cache)
        } catch {
            self.mediaErrors += 1
            guard error.isMediaError, self.mediaErrors <= self.mediaErrorsMax else { throw error }
            self.mediaError = self.mediaError ?? (error, extent.lowerBound)
            return nil
        }
    }

    private func hasKnown(in extent: Volume.Extent) -> Bool {
        stride(from: extent.lowerBound, to: extent.upperBound, by: RecordShape.sectorBytes).contains {
            self.known[$0] != nil
        }
    }

    /// Scans the sectors of a window.
    ///
    /// - Returns: the next position: the window's end, or that of a record that reaches beyond it.
    private mutating func scan(_ window: ByteBuffer, at start: UInt64) async throws(DiskError) -> UInt64 {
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
                let found = try await self.record(at: position, in: window, from: offset)
            {
                self.found.append(found)
                position = found.row.extent.upperBound
                self.end = position
                continue
            }
            let count = min(RecordShape.sectorBytes, window.readableBytes - offset)
            if !self.keepsChunks, window.getSlice(at: window.readerIndex + offset, length: count)?.isBlank == false {
                self.addTorn(position..<(position + UInt64(count)))
            }
            position += UInt64(count)
        }
        return position
    }

    /// Reads the record that begins `offset` bytes into a window, and may reach beyond it.
    ///
    /// - Returns: nil unless a complete record begins here.
    private mutating func record(
        at position: UInt64,
        in window: ByteBuffer,
        from offset: Int
    ) async throws(DiskError) -> Found? {
        var bytes = window
        bytes.moveReaderIndex(forwardBy: offset)
        func decodeHeader() -> RecordHeader? {
            let start = Array(bytes.readableBytesView.prefix(RecordShape.pageBytes))
            return try? RecordHeader(start, nonce: self.header.nonce, offset: position)
        }
        var found = decodeHeader()
        if found == nil, bytes.readableBytes < RecordShape.pageBytes {
            let count = min(RecordShape.pageBytes, Int(self.size - position))
            try await self.extend(&bytes, at: position, to: count)
            found = decodeHeader()
        }
        guard let header = found else { return nil }
        if header.shape.isPacked { self.attached.append((header.name, header.attachment)) }
        let place = RecordPlace(volume: self.header.number, offset: position)
        var record = Found(name: header.name, row: IndexRow(place: place, shape: header.shape))
        if position + UInt64(header.shape.usedBytes) <= self.size {
            try await self.extend(&bytes, at: position, to: header.shape.usedBytes)
        }
        guard
            let blocks = bytes.getSlice(
                at: bytes.readerIndex + header.shape.headerBytes,
                length: header.chunk.storedBytes
            ), let chunk = try? StoredChunk(header: header.chunk, blocks: blocks), (try? chunk.verify()) != nil
        else {
            self.broken.append(record)
            return nil
        }
        if self.keepsChunks { record.chunk = chunk }
        return record
    }

    /// Makes the bytes that begin at a position at least `count` long.
    private mutating func extend(_ bytes: inout ByteBuffer, at position: UInt64, to count: Int) async throws(DiskError)
    {
        guard bytes.readableBytes < count else { return }
        let start = position + UInt64(bytes.readableBytes)
        let end = position + UInt64(count)
        let rest = try await self.window(start..<(self.keepsChunks ? self.windowEnd(after: end) : end))
        self.ahead = (start, rest)
        var joined = ByteBuffer()
        joined.reserveCapacity(count)
        joined.writeImmutableBuffer(bytes)
        let missing = count - bytes.readableBytes
        // After a header the blocks are still needed, so all that was read for it is kept.
        let isHeader = count <= RecordShape.pageBytes
        joined.writeImmutableBuffer(isHeader ? rest : rest.getSlice(at: rest.readerIndex, length: missing) ?? rest)
        bytes = joined
    }

    private mutating func addTorn(_ extent: Volume.Extent) {
        if let last = self.torn.last, last.upperBound == extent.lowerBound {
            self.torn[self.torn.count - 1] = last.lowerBound..<extent.upperBound
        } else {
            self.torn.append(extent)
        }
    }
}
