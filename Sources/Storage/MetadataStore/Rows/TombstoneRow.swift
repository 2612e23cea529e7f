import Register
import StoreModel

/// Secondary index of tombstones, oldest first.
///
///     0x02 | round of the accepted ballot u64 | the register's row key  ->  nothing
///
/// In the column family `partitions`. Rounds are times for all registers but manifests. An entry changes in the batch
/// that changes its row. Format: docs/format/metadata.md.
enum TombstoneRow {
    static let start: [UInt8] = [0x02]
    private static let keyStart = 1 + 8

    static func key(of row: [UInt8], round: UInt64) -> [UInt8] {
        var writer = ByteWriter(reserving: Self.keyStart + row.count)
        writer.writeRaw(Self.start)
        writer.write(round)
        writer.writeRaw(row)
        return writer.bytes
    }

    /// The start of the entries of that round.
    static func start(of round: UInt64) -> [UInt8] { Self.key(of: [], round: round) }

    static func row(of key: [UInt8]) -> [UInt8] { Array(key.dropFirst(Self.keyStart)) }
}

extension AcceptorRow {
    var isTombstone: Bool { self.value?.isTombstone ?? false }
}
