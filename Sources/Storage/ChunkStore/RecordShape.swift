import StoreModel
import Wire

/// The sizes of a record's parts, which its index row and its header both state.
///
/// Format: docs/format/volumes.md, "Records".
struct RecordShape: Hashable, Sendable {
    /// Unit in which space is written and freed, in bytes.
    static let pageBytes = 4 << 10
    /// Alignment of packed records, in bytes: a disk writes a sector entirely or not at all.
    static let sectorBytes = 512
    /// Longest attachment, in bytes: a header is shorter than a page.
    static let attachmentBytesMax = 2 << 10
    /// The largest record, in bytes.
    static let recordBytesMax = Self.wholePages(RecordHeader.fixedBytes + ChunkHeader.byteCountMax + Limit.chunkBytes)

    let chunk: ChunkHeader
    /// 0 without an attachment.
    let attachmentBytes: Int

    /// Whether the record shares pages with others of its group commit: if it has an attachment.
    var isPacked: Bool { self.attachmentBytes > 0 }

    /// Bytes before the blocks.
    var headerBytes: Int {
        RecordHeader.fixedBytes + self.chunk.byteCount + (self.isPacked ? 2 + self.attachmentBytes : 0)
    }

    /// Bytes from the record's start to where the next one may start.
    var length: Int {
        self.isPacked ? Self.rounded(self.usedBytes, upTo: Self.sectorBytes) : self.recordBytes
    }

    /// The space accounted to the record, in bytes: its size rounded up to whole pages.
    var recordBytes: Int { Self.wholePages(self.usedBytes) }

    /// Bytes of header and blocks.
    var usedBytes: Int { self.headerBytes + self.chunk.storedBytes }

    /// Rounds a size or an offset up to a multiple of ``pageBytes``.
    static func wholePages<Bytes: BinaryInteger>(_ bytes: Bytes) -> Bytes {
        Self.rounded(bytes, upTo: Bytes(Self.pageBytes))
    }

    private static func rounded<Bytes: BinaryInteger>(_ bytes: Bytes, upTo unit: Bytes) -> Bytes {
        (bytes + unit - 1) / unit * unit
    }
}
