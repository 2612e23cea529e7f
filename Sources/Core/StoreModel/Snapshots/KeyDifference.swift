/// How a key differs from a snapshot.
///
///     restored bytes u64? | written u64
package struct KeyDifference: Hashable, Sendable {
    /// The size of the snapshot's version; nil if the snapshot lacks the key.
    package let restoredBytes: UInt64?
    /// When a version of the key was last added or deleted.
    package let written: HybridTime
}

extension KeyDifference: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        self.restoredBytes = try reader.readOptional { reader throws(RecordError) in
            try reader.read(UInt64.self)
        }
        self.written = try HybridTime(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeOptional(self.restoredBytes)
        self.written.encode(into: &writer)
    }
}
