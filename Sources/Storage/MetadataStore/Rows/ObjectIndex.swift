import Register
import StoreModel

/// A secondary index of the objects whose records have work for a background job.
///
///     0x04 to 0x07 | the register's row key  ->  nothing
///
/// In the column family `partitions`. An entry changes in the batch that changes its row. Format:
/// docs/format/metadata.md.
package enum ObjectIndex: UInt8, Sendable {
    /// Pruning reads the objects with revisions.
    case revisions = 0x04
    /// The dispatcher reads the objects whose events wait.
    case outboxes = 0x05
    /// Replication reads the objects that wait for its target often, and the failed ones rarely.
    case unreplicated = 0x06
    case unreplicable = 0x07

    static let all: [ObjectIndex] = [.revisions, .outboxes, .unreplicated, .unreplicable]

    func key(of row: [UInt8]) -> [UInt8] { [self.rawValue] + row }

    private static func row(of key: [UInt8]) -> [UInt8] { Array(key.dropFirst()) }

    /// - Precondition: the row is that of an object.
    func includes(_ row: AcceptorRow) -> Bool {
        switch self {
        case .revisions: ObjectRecord.hasRevisions(in: row.value?.body)
        case .outboxes: ObjectRecord.hasOutbox(in: row.value?.body)
        case .unreplicated, .unreplicable:
            ObjectRecord.hasReplication(in: row.value?.body, failed: self == .unreplicable)
        }
    }

    /// The rows of the index whose keys begin with `prefix`; a damaged row is among them, since it may have work.
    ///
    /// - Returns: as ``MetadataStore/garbage(after:limit:)``.
    package func rows(
        in store: MetadataStore,
        withPrefix prefix: [UInt8],
        after: [UInt8]?,
        limit: Int
    ) async throws(MetadataError) -> [StoredRow] {
        try await store.indexed(
            from: self.key(of: after.map { $0 + [0] } ?? prefix),
            to: self.key(of: PartitionRow.end(of: prefix) ?? [.max]),
            limit: limit,
            row: Self.row
        ) { content in
            if case .row(let row) = content { self.includes(row) } else { true }
        }
    }
}
