import Encryption
import ObjectStore
import Replication
import S3Protocol
import StoreModel

/// The user metadata that marks an object at another store as a remote copy.
///
/// It includes the size and the ETag, because a client may copy metadata onto other content.
///
///     mark | size u64 | hash of the ETag u64
struct MetadataMark: BinaryRecord {
    static let header = MetadataHeaders.prefix + "triolet-replica"

    private let mark: RemoteCopyMark
    private let size: UInt64
    private let etagHash: UInt64

    /// `etag` is the ETag that an S3 store will compute for the remote copy.
    init(of version: Version, at name: RemoteCopyName, etag: String) {
        self.mark = RemoteCopyMark(source: name.source, version: version.id, time: version.modified)
        self.size = version.size
        self.etagHash = StableHash.value(ofWords: Array(etag.utf8))
    }

    init?(in headers: [HeaderField]) {
        guard let bytes = headers.first(Self.header).flatMap(Base64.bytes) else { return nil }
        try? self.init(decoding: bytes)
    }

    var field: HeaderField { HeaderField(Self.header, Base64.text(self.encoded)) }

    /// Returns the mark, which identifies the replicated source version, if the target's `object` still has the size
    /// and ETag that were recorded with the mark.
    ///
    /// The result is nil if they differ, which means that the object no longer has the replicated content.
    func mark(confirmedBy object: RemoteObject) -> RemoteCopyMark? {
        guard object.size == self.size else { return nil }
        // Skip the comparison of the ETag if the object has none, or if it is encrypted, because the ETag then does not
        // follow from the content. The exception is a single-part object with encryption that the store manages
        // (SSE-S3), whose ETag is still compared.
        guard let etag = object.etag,
            object.encryption == nil || object.encryption == .managed && object.partCount == nil
        else { return self.mark }
        return StableHash.value(ofWords: Array(etag.lowercased().utf8)) == self.etagHash ? self.mark : nil
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.mark = try RemoteCopyMark(from: &reader)
        self.size = try reader.read()
        self.etagHash = try reader.read()
    }

    func encode(into writer: inout ByteWriter) {
        self.mark.encode(into: &writer)
        writer.write(self.size)
        writer.write(self.etagHash)
    }
}
