import StoreModel
import Wire

/// The offset of a record in a volume.
struct RecordPlace: Hashable, Comparable, Sendable, BinaryRecord {
    let volume: UInt32
    let offset: UInt64

    init(volume: UInt32, offset: UInt64) {
        self.volume = volume
        self.offset = offset
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.volume = try reader.read()
        self.offset = try reader.read()
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.volume)
        writer.write(self.offset)
    }

    static func < (left: Self, right: Self) -> Bool {
        (left.volume, left.offset) < (right.volume, right.offset)
    }
}

/// The index row of a chunk, in the column family `chunks` under the chunk's name; sealed.
///
///     volume u32 | offset u64 | chunk header | of a packed record: bytes of the attachment u16
///
/// It repeats the chunk header, so that reading some blocks takes one read of the volume. Format:
/// docs/format/volumes.md, "Index".
struct IndexRow: Hashable, Sendable, BinaryRecord {
    let place: RecordPlace
    let shape: RecordShape

    init(place: RecordPlace, shape: RecordShape) {
        self.place = place
        self.shape = shape
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.place = try RecordPlace(from: &reader)
        self.shape = RecordShape(
            chunk: try ChunkHeader(from: &reader),
            attachmentBytes: reader.left > 0 ? try reader.readAttachmentBytes() : 0
        )
    }

    func encode(into writer: inout ByteWriter) {
        self.place.encode(into: &writer)
        self.chunk.encode(into: &writer)
        if self.shape.isPacked { writer.write(UInt16(self.shape.attachmentBytes)) }
    }

    var chunk: ChunkHeader { self.shape.chunk }

    /// See ``RecordShape/recordBytes``.
    var recordBytes: UInt64 { UInt64(self.shape.recordBytes) }

    var extent: Volume.Extent {
        self.place.offset..<(self.place.offset + UInt64(self.shape.length))
    }
}

/// Checkpoint of a volume, in the column family `node` under 0x80 and the volume's number; sealed.
///
///     nonce u64 | checkpoint u64 | only during a background scan: u8 = 1
struct VolumeRow: Hashable, Sendable, BinaryRecord {
    let nonce: UInt64
    /// The index rows of all records before this offset are durable.
    let checkpoint: UInt64
    /// Whether a ``BackgroundScan`` reads the rest, which has no redo log that rows depend on.
    let isScanning: Bool

    init(nonce: UInt64, checkpoint: UInt64, isScanning: Bool = false) {
        self.nonce = nonce
        self.checkpoint = checkpoint
        self.isScanning = isScanning
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.nonce = try reader.read()
        self.checkpoint = try reader.read()
        self.isScanning = reader.left > 0
        if self.isScanning, try !reader.readBool() { throw .trailingBytes(1) }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.nonce)
        writer.write(self.checkpoint)
        if self.isScanning { writer.write(true) }
    }
}

/// Tombstone of a record that may still be on disk, in the column family `node` under 0x81 and its place; sealed.
///
///     bytes u64
///
/// Keeps recovery from finding the record again; deleted once the hole is durable.
struct Tombstone: Hashable, Sendable, BinaryRecord {
    let bytes: UInt64

    init(bytes: UInt64) { self.bytes = bytes }

    init(from reader: inout ByteReader) throws(RecordError) { self.bytes = try reader.read() }

    func encode(into writer: inout ByteWriter) { writer.write(self.bytes) }
}

/// Keys of the chunk store's rows.
enum ChunkKey {
    static let volumes: [UInt8] = [0x80]
    static let tombstones: [UInt8] = [0x81]
    static let tombstonesEnd: [UInt8] = [0x82]
    static let scrubMark: [UInt8] = [0x82]
    static let disks: [UInt8] = [0x83]
    static let disksEnd: [UInt8] = [0x84]
    static let diskLoss: [UInt8] = [0x84]
    static let damaged: [UInt8] = [0x85]
    static let damagedEnd: [UInt8] = [0x86]

    static func volume(_ number: UInt32) -> [UInt8] {
        var writer = ByteWriter(reserving: 5)
        writer.writeRaw(Self.volumes)
        writer.write(number)
        return writer.bytes
    }

    static func volumeNumber(of key: [UInt8]) throws(RecordError) -> UInt32 {
        var reader = ByteReader(key[1...])
        let number: UInt32 = try reader.read()
        try reader.finish()
        return number
    }

    static func tombstone(_ place: RecordPlace) -> [UInt8] { Self.tombstones + place.encoded }

    static func place(ofTombstone key: [UInt8]) throws(RecordError) -> RecordPlace {
        try RecordPlace(decoding: Array(key[1...]))
    }

    /// The first key after all keys with `prefix`; nil if there is none.
    static func end(ofPrefix prefix: [UInt8]) -> [UInt8]? {
        var end = prefix
        while let last = end.popLast() {
            if last < .max { return end + [last + 1] }
        }
        return nil
    }
}
