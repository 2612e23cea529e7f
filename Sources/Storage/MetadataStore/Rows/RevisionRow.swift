import Register
import StoreModel

/// Secondary index of objects with revisions, which pruning reads.
///
///     0x04 | the register's row key  ->  nothing
///
/// In the column family `partitions`. An entry changes in the batch that changes its row. Format:
/// docs/format/metadata.md.
enum RevisionRow {
    static func key(of row: [UInt8]) -> [UInt8] { [0x04] + row }

    static func row(of key: [UInt8]) -> [UInt8] { Array(key.dropFirst()) }
}

extension AcceptorRow {
    /// - Precondition: the row is that of an object.
    var hasRevisions: Bool { ObjectRecord.hasRevisions(in: self.value?.body) }
}
