import NIOCore
import Runtime
import StoreModel
import Wire

/// Header of a record: what precedes the stored blocks of a chunk in a volume.
///
///     magic u32 | version u8 | volume nonce u64 | offset in the volume u64
///     | chunk name (28 bytes) | chunk header | in version 2: length u16, attachment
///     | CRC32C u32 of all before
///
/// Nonce and offset bind a record to its position, so that neither client content nor remains of an earlier file can be
/// mistaken for a record. Format: docs/format/volumes.md, "Records".
struct RecordHeader: Hashable, Sendable {
    static let magic: UInt32 = 0x5452_4C52  // "TRLR"
    /// Bytes without chunk header and attachment.
    static let fixedBytes = 4 + 1 + 8 + 8 + ChunkName.byteCount + 4
    private static let plainVersion: UInt8 = 1
    private static let attachedVersion: UInt8 = 2

    let nonce: UInt64
    let offset: UInt64
    let name: ChunkName
    let chunk: ChunkHeader
    /// See ``RecordAttachment``; empty if there is none.
    let attachment: [UInt8]

    init(nonce: UInt64, offset: UInt64, name: ChunkName, chunk: ChunkHeader, attachment: [UInt8] = []) {
        self.nonce = nonce
        self.offset = offset
        self.name = name
        self.chunk = chunk
        self.attachment = attachment
    }

    /// Decodes the header at the start of `bytes`.
    ///
    /// - Throws: ``RecordError`` unless it is a record of this volume at this offset.
    init(_ bytes: [UInt8], nonce: UInt64, offset: UInt64) throws(RecordError) {
        var reader = ByteReader(bytes)
        guard try reader.read(UInt32.self) == Self.magic else { throw .invalid("magic") }
        let version: UInt8 = try reader.read()
        guard version == Self.plainVersion || version == Self.attachedVersion else {
            throw .unsupportedVersion(version)
        }
        guard try reader.read(UInt64.self) == nonce else { throw .invalid("nonce") }
        guard try reader.read(UInt64.self) == offset else { throw .invalid("offset") }
        let name = try ChunkName(from: &reader)
        let chunk = try ChunkHeader(from: &reader)
        var attachment: [UInt8] = []
        if version == Self.attachedVersion {
            attachment = Array(try reader.readRaw(try reader.readAttachmentBytes()))
        }
        let checked = Array(bytes[..<(bytes.count - reader.left)])
        guard try reader.read(UInt32.self) == CRC32C.checksum(of: checked) else {
            throw .invalid("checksum of a record header")
        }
        self.init(nonce: nonce, offset: offset, name: name, chunk: chunk, attachment: attachment)
    }

    /// Reads the header at an offset of a file of `size` bytes; nil if there is none.
    init?(at offset: UInt64, of file: any DiskFile, size: UInt64, nonce: UInt64) async throws(DiskError) {
        func header(upTo end: UInt64) async throws(DiskError) -> Self? {
            let bytes = try await file.read(Int(min(end, size) - offset), at: offset)
            return try? Self(Array(bytes.readableBytesView), nonce: nonce, offset: offset)
        }
        // Read the next page only if the header extends into it, since it may be unreadable.
        let pageEnd = RecordShape.wholePages(offset + 1)
        var found = try await header(upTo: pageEnd)
        if found == nil { found = try await header(upTo: offset + UInt64(RecordShape.pageBytes)) }
        guard let found else { return nil }
        self = found
    }

    /// Whether a header may begin this many bytes into a window of a volume.
    static func mayBegin(in window: ByteBuffer, at offset: Int) -> Bool {
        window.getInteger(at: window.readerIndex + offset, as: UInt32.self) == Self.magic
    }

    var shape: RecordShape {
        RecordShape(chunk: self.chunk, attachmentBytes: self.attachment.count)
    }

    var encoded: [UInt8] {
        var writer = ByteWriter(reserving: self.shape.headerBytes)
        writer.write(Self.magic)
        writer.write(self.attachment.isEmpty ? Self.plainVersion : Self.attachedVersion)
        writer.write(self.nonce)
        writer.write(self.offset)
        self.name.encode(into: &writer)
        self.chunk.encode(into: &writer)
        if !self.attachment.isEmpty {
            writer.write(UInt16(self.attachment.count))
            writer.writeRaw(self.attachment)
        }
        writer.write(CRC32C.checksum(of: writer.bytes))
        return writer.bytes
    }
}

extension ByteReader {
    /// Reads the length of an attachment.
    mutating func readAttachmentBytes() throws(RecordError) -> Int {
        let bytes = Int(try self.read(UInt16.self))
        guard (1...RecordShape.attachmentBytesMax).contains(bytes) else {
            throw .invalid("length of an attachment")
        }
        return bytes
    }
}
