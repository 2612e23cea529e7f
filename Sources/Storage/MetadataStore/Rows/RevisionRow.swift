import Register
import StoreModel

/// Secondary index of objects with revisions, which pruning reads.
///
///     0x04 | the register's row key  ->  nothing
///
/// In the column family `partitions`. An entry changes in the batch that changes its row. Format:
/// docs/format/metadata.md.
package enum RevisionRow {
    static func key(of row: [UInt8]) -> [UInt8] { [0x04] + row }

    static func row(of key: [UInt8]) -> [UInt8] { Array(key.dropFirst()) }

    /// Rows of objects with revisions whose keys begin with `prefix`, found through their index.
    ///
    /// - Returns: as ``MetadataStore/garbage(after:limit:)``.
    package static func rows(
        in store: MetadataStore,
        withPrefix prefix: [UInt8],
        after: [UInt8]?,
        limit: Int
    )
        async throws(MetadataError) -> [StoredRow]
    {
        try await store.indexed(
            from: Self.key(of: after.map { $0 + [0] } ?? prefix),
            to: Self.key(of: PartitionRow.end(of: prefix) ?? [.max]),
            limit: limit,
            row: Self.row
        ) { content in
            if case .row(let row) = content { row.hasRevisions } else { false }
        }
    }
}

extension AcceptorRow {
    /// - Precondition: the row is that of an object.
    var hasRevisions: Bool { ObjectRecord.hasRevisions(in: self.value?.body) }
}
