package import StoreModel

/// Secondary index of objects that have uploads in their records, as release 0.1.0 stores them.
///
///     0x05 | the register's row key  ->  nothing
///
/// In the column family `partitions`. An entry is added in the batch that changes its row; readers
/// skip outdated ones. Format: docs/format/metadata.md.
enum UploadMark {
    static func key(of row: [UInt8]) -> [UInt8] { [0x05] + row }

    static func row(of key: [UInt8]) -> [UInt8] { Array(key.dropFirst()) }
}

extension RegisterValue {
    /// Whether a list of uploads needs this value of an object: ``RecordOutline/hasUploads()``.
    package var hasUploads: Bool {
        // The list reports a record that cannot be decoded.
        self.body.map { (try? RecordOutline(of: $0).hasUploads()) ?? true } ?? false
    }
}
