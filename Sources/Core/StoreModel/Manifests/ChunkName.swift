/// The name of a chunk, unique in the cluster.
///
/// It belongs to one manifest and is never reused.
package struct ChunkName: Hashable, Comparable, Sendable, BinaryRecord, CustomStringConvertible {
    package static let byteCount = ManifestID.byteCount + 2 + 4 + 4

    package let manifest: ManifestID
    /// The ``partNumber``, and in the two highest bits whether the chunk is coded, and is parity.
    package let part: UInt16
    /// Distinguishes uploads of the same part; the highest byte of a coded chunk is its code.
    package let attempt: UInt32
    /// Position within the part, from 0.
    package let index: UInt32

    package init(manifest: ManifestID, part: UInt16, attempt: UInt32, index: UInt32) {
        self.manifest = manifest
        self.part = part
        self.attempt = attempt
        self.index = index
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.manifest = try ManifestID(from: &reader)
        self.part = try reader.read()
        self.attempt = try reader.read()
        self.index = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        let end = writer.bytes.count + Self.byteCount
        self.manifest.encode(into: &writer)
        writer.write(self.part)
        writer.write(self.attempt)
        writer.write(self.index)
        assert(writer.bytes.count == end, "The name of a chunk has a fixed length.")
    }

    /// The partition whose replica set stores the chunk.
    package var partition: PartitionID {
        var hash = StableHash()
        hash.combine(self.encoded)
        return PartitionID(hash: hash.value)
    }

    package static func < (left: Self, right: Self) -> Bool {
        (left.manifest, left.part, left.attempt, left.index) < (right.manifest, right.part, right.attempt, right.index)
    }

    package var description: String {
        "\(self.manifest)/\(self.part).\(self.attempt).\(self.index)"
    }
}
