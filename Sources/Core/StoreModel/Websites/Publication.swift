/// Names the snapshot that the web site of a bucket serves in place of the bucket's present objects.
///
///     version u8 = 1 | generation u64 | time u64
///
/// The bucket's record has both this document and the snapshot, so one change of its register decides between a
/// publication and a deletion of the snapshot. Source: docs/protocol/websites.md.
package struct Publication: Hashable, Sendable, BinaryRecord {
    /// Stands for a publication whose snapshot a recovery has not restored: the site serves nothing.
    package static let lost = Publication(generation: 0, time: HybridTime(microseconds: 0))

    /// The ``Snapshot/generation`` of the served snapshot; 0 for ``lost``.
    package let generation: UInt64
    /// When the site began to serve that snapshot.
    package let time: HybridTime

    package init(generation: UInt64, time: HybridTime) {
        self.generation = generation
        self.time = time
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.generation = try reader.read()
        self.time = try HybridTime(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        writer.write(self.generation)
        self.time.encode(into: &writer)
    }
}

extension BucketSettings {
    /// The publication of the bucket's web site; nil if the site serves the present objects.
    package var publication: Publication? {
        get { self[.publication].flatMap { try? Publication(decoding: $0) } }
        set { self[.publication] = newValue?.encoded }
    }
}
