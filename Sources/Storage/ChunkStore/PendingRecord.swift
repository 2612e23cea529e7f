import NIOCore
import StoreModel
import Synchronization
import Wire

/// A record that is being written: it has space in a volume, and gets its offset at the write.
final class PendingRecord: Sendable {
    /// Maximum size of a chunk that the group commit leader writes along with others (256 KiB).
    ///
    /// Longer ones are written in parallel, and during the sync of earlier ones.
    private static let coalescedBytesMax = 256 << 10

    let name: ChunkName
    let chunk: StoredChunk
    /// The attachment; nil if none was given, or if it or the chunk is too long.
    let attachment: RecordAttachment?
    let shape: RecordShape
    /// Nil until ``Volume/write(_:_:)``.
    let offset = Mutex<UInt64?>(nil)

    init(_ name: ChunkName, _ chunk: StoredChunk, attachment: RecordAttachment? = nil) {
        let fits =
            chunk.blocks.readableBytes <= Self.coalescedBytesMax
            && (1...RecordShape.attachmentBytesMax).contains(attachment?.entry.count ?? 0)
        self.name = name
        self.chunk = chunk
        self.attachment = fits ? attachment : nil
        self.shape = RecordShape(chunk: chunk.header, attachmentBytes: self.attachment?.entry.count ?? 0)
    }

    /// The same record without an offset, for an attempt on another disk.
    var repeated: PendingRecord {
        PendingRecord(self.name, self.chunk, attachment: self.attachment)
    }

    /// Whether the leader of its group commit writes it.
    var isCoalesced: Bool { self.chunk.blocks.readableBytes <= Self.coalescedBytesMax }

    /// Header and blocks; the blocks are not copied.
    func buffers(at offset: UInt64, nonce: UInt64) -> [ByteBuffer] {
        let header = RecordHeader(
            nonce: nonce,
            offset: offset,
            name: self.name,
            chunk: self.chunk.header,
            attachment: self.attachment?.entry ?? []
        )
        return [ByteBuffer(bytes: header.encoded), self.chunk.blocks]
    }

    /// Its index row; nil until it has an offset.
    func row(in volume: Volume) -> IndexRow? {
        self.offset.withLock { $0 }.map {
            IndexRow(place: RecordPlace(volume: volume.number, offset: $0), shape: self.shape)
        }
    }
}
