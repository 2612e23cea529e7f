import Register
import StoreModel

/// Secondary index of rows by partition: each row that has accepted a value, with its ballot.
///
///     0x03 | partition u16 | range u16 | the register's row key  ->  accepted ballot, sealed
///
/// In the column family `partitions`. Anti-entropy computes digests and lists differences from it without reading
/// values. An entry changes in the batch that changes its row. Format: docs/format/metadata.md, "Index".
enum PartitionRow {
    private static let tag: UInt8 = 0x03
    /// Bytes before the row's key.
    private static let keyStart = 1 + 2 + 2

    static func key(of row: [UInt8], in partition: PartitionID) -> [UInt8] {
        Self.prefix(partition, range: RowDigest.range(of: row)) + row
    }

    static func row(of key: [UInt8]) -> [UInt8] { Array(key.dropFirst(Self.keyStart)) }

    /// The prefix of the entries of a partition, or of one of its ranges.
    static func prefix(_ partition: PartitionID, range: Int? = nil) -> [UInt8] {
        var writer = ByteWriter(reserving: Self.keyStart)
        writer.write(Self.tag)
        partition.encode(into: &writer)
        if let range { writer.write(UInt16(range)) }
        return writer.bytes
    }

    /// The first key after all keys with `prefix`; nil if there is none.
    static func end(of prefix: [UInt8]) -> [UInt8]? {
        var end = prefix
        while let last = end.popLast() {
            if last < .max { return end + [last + 1] }
        }
        return nil
    }
}
