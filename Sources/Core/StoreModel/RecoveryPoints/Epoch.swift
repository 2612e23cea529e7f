/// A period in which a target with recovery points takes the requests of its source.
///
///     incarnation u64 | number u64
///
/// Each write carries the ``ticket`` of its epoch, and the target refuses all others. Changes flow in an even epoch. In
/// an odd one the source only makes the target equal to one snapshot.
///
/// Source: docs/protocol/replication.md, rule POINT-2.
package struct Epoch: Hashable, Sendable, BinaryRecord {
    /// Numbers stay below this, so that none overflows.
    private static let numberMax: UInt64 = 1 << 62

    /// Differs for each replication of a bucket, and after each recovery of its source.
    package let incarnation: UInt64
    package let number: UInt64

    package init(incarnation: UInt64, number: UInt64) {
        self.incarnation = incarnation
        self.number = number
    }

    package var isOdd: Bool { !self.number.isMultiple(of: 2) }

    package var next: Epoch { Epoch(incarnation: self.incarnation, number: self.number + 1) }

    /// Identifies the epoch in a request; never 0, which stands for the request of a client.
    package var ticket: UInt64 { max(1, StableHash.value(ofWords: self.encoded)) }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.incarnation = try reader.read()
        self.number = try reader.read()
        guard self.number < Self.numberMax else { throw .invalid("number of an epoch") }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.incarnation)
        writer.write(self.number)
    }
}
