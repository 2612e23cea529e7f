/// Secondary index of rows with garbage: registers whose value names dropped content.
///
///     0x01 | the register's row key  ->  nothing
///
/// In the column family `partitions`. An entry changes in the batch that changes its row. Format:
/// docs/format/metadata.md.
enum GarbageRow {
    private static let tag: UInt8 = 0x01
    /// The end of the index.
    static let end: [UInt8] = [0x02]

    static func key(of row: [UInt8]) -> [UInt8] { [Self.tag] + row }

    static func row(of key: [UInt8]) -> [UInt8] { Array(key.dropFirst()) }

    /// The start of the entries after that of `row`.
    static func start(after row: [UInt8]?) -> [UInt8] {
        guard let row else { return [Self.tag] }
        return Self.key(of: row) + [0]
    }
}
