/// Random id of one bucket: a bucket that is created again never sees the rows of the old one.
package struct BucketID: Hashable, Comparable, Sendable, BinaryRecord, CustomStringConvertible {
    /// Stands for a bucket that this cluster does not have.
    package static let unstored = BucketID(0)

    package let number: UInt64

    package init(_ number: UInt64) { self.number = number }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.number = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) { writer.write(self.number) }

    package static func < (left: Self, right: Self) -> Bool { left.number < right.number }

    package var description: String { Hexadecimal.text(self.number) }
}
