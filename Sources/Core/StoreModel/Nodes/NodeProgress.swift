/// A high-water mark of a node's data directory: how much one incarnation had synced.
///
///     incarnation | sequence u64
///
/// Other nodes remember the mark. A directory that lacks it was restored to an earlier state. Source:
/// docs/protocol/registers.md, "Rollback detection".
package struct NodeProgress: Hashable, Sendable, BinaryRecord {
    package static let byteCount = 20

    package let start: NodeIncarnation
    /// The sequence number of a synced write of the node's engine; 0 if only the start is known.
    package let sequence: UInt64

    package init(_ start: NodeIncarnation, sequence: UInt64 = 0) {
        self.start = start
        self.sequence = sequence
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.init(try NodeIncarnation(from: &reader), sequence: try reader.read())
    }

    package func encode(into writer: inout ByteWriter) {
        self.start.encode(into: &writer)
        writer.write(self.sequence)
    }

    /// Whether this mark is later than the other one in the history of one directory.
    package func follows(_ other: NodeProgress) -> Bool {
        self.start.incarnation > other.start.incarnation || self.start == other.start && self.sequence > other.sequence
    }
}
