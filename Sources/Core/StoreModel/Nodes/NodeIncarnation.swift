/// One incarnation of a node: a start of its process on its data directory.
///
///     incarnation u32 | number u64
///
/// Two starts have the same incarnation only if the directory was restored from a backup in between; a random number
/// distinguishes them.
package struct NodeIncarnation: Hashable, Sendable, BinaryRecord {
    package let incarnation: UInt32
    package let number: UInt64

    package init(incarnation: UInt32, number: UInt64) {
        self.incarnation = incarnation
        self.number = number
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.incarnation = try reader.read()
        self.number = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.incarnation)
        writer.write(self.number)
    }
}
