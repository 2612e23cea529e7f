import Register
package import Runtime
package import StoreModel
import Synchronization
import Wire

/// Reads the rows of a node that is not running; writes nothing, and continues behind damage.
package final class OfflineRows: Sendable {
    /// What a replica has accepted for a register.
    package struct Row: Sendable {
        package let ballot: Ballot
        package let value: RegisterValue
    }

    /// Rows in order of their keys.
    package struct Page: Sendable {
        /// Nil stands for a damaged row.
        package var rows: [(key: RegisterKey, row: Row?)] = []
        /// Where the next page begins; nil at the end.
        package var next: [UInt8]?
    }

    /// Rows in one page; each may take 4 MiB.
    private static let pageRows = 128

    private let engine: any KeyValueEngine
    private let migration: Format7Migration?
    private let damage: Atomic<Bool>
    /// These three are nil if their rows are missing or damaged.
    package let node: NodeID?
    package let layout: LayoutRecord?
    /// The time of the node's last write, or up to a second earlier.
    package let lastWrite: HybridTime?
    /// Whether ``lastWrite`` is taken from a ballot, and may be too late; releases before 0.4.0 record no time.
    package let isLastWriteEstimated: Bool

    /// Whether a row has been skipped so far, because it or its file is damaged.
    package var hasSkippedRows: Bool { self.damage.load(ordering: .relaxed) }

    /// With `isDamaged` the engine has skipped rows when it was opened; `migration` is applied to what is read.
    package init(_ engine: any KeyValueEngine, isDamaged: Bool = false, migration: Format7Migration? = nil) async {
        self.migration = migration
        self.damage = Atomic(isDamaged)
        func own<Record: BinaryRecord>(_ key: [UInt8], as _: Record.Type) async -> Record? {
            (try? await engine.get(.node, key)).flatMap { try? Record(sealed: $0, under: key) }
        }
        self.engine = engine
        self.node = await own(NodeRow.identity, as: Identity.self)?.node
        self.layout = await own(NodeRow.layout, as: LayoutRecord.self)
        let recorded = await own(NodeRow.lastWrite, as: HybridTime.self)
        let estimated = await own(NodeRow.ceiling, as: PromiseCeiling.self).map {
            HybridTime(microseconds: $0.round - min($0.round, PromiseCeiling.step))
        }
        self.lastWrite = recorded ?? estimated
        self.isLastWriteEstimated = recorded == nil && estimated != nil
    }

    /// The row of a register, settled or not; nil if it is absent or damaged.
    package func row(of key: RegisterKey) async -> Row? {
        let name = (self.migration?.holder(of: key) ?? key).row
        for family in [ColumnFamily.rows, .deleted] {
            do {
                guard let bytes = try await self.engine.get(family, name) else { continue }
                return await self.row(try? AcceptorRow(sealed: bytes, under: name), of: key)
            } catch { self.noteDamage() }
        }
        return nil
    }

    /// The next rows with `start <= key < end`, without settled tombstones.
    package func page(from start: [UInt8], to end: [UInt8]) async -> Page {
        var page = Page()
        var limit = Self.pageRows
        var found = try? await self.engine.scan(.rows, from: start, to: end, limit: limit)
        while found == nil, limit > 1 {
            limit /= 2
            found = try? await self.engine.scan(.rows, from: start, to: end, limit: limit)
        }
        guard let found else {
            self.noteDamage()
            return Page(next: await self.firstReadable(after: start, to: end))
        }
        for (bytes, value) in found {
            let stored = try? AcceptorRow(sealed: value, under: bytes)
            guard let key = try? RegisterKey(row: bytes), stored?.accepted != .zero else { continue }
            page.rows.append((key, await self.row(stored, of: key)))
        }
        if found.count == limit { page.next = found.last.map { $0.key + [0] } }
        return page
    }

    /// The first key behind a damaged block at which rows can be read again.
    ///
    /// - Complexity: at most 255 seeks for each byte of `start`, and then those of ``bisect``.
    private func firstReadable(after start: [UInt8], to end: [UInt8]) async -> [UInt8]? {
        for length in start.indices.reversed() {
            for byte in stride(from: Int(start[length]) + 1, through: 255, by: 1) {
                let candidate = Array(start[..<length]) + [UInt8(byte)]
                guard await self.isReadable(candidate, to: end) else { continue }
                let first = await self.bisect(below: candidate, after: start, to: end)
                return first.lexicographicallyPrecedes(end) ? first : nil
            }
        }
        return nil
    }

    /// Lowers a readable key, byte by byte, to the end of the damage before it: 8 seeks a byte.
    private func bisect(below readable: [UInt8], after start: [UInt8], to end: [UInt8]) async -> [UInt8] {
        var best = readable
        var damaged = readable
        damaged[damaged.count - 1] -= 1
        while damaged.count < RegisterKey.longestRow {
            var bytes = 0..<256
            while !bytes.isEmpty {
                let middle = (bytes.lowerBound + bytes.upperBound) / 2
                let key = damaged + [UInt8(middle)]
                if start.lexicographicallyPrecedes(key), await self.isReadable(key, to: end) {
                    best = key
                    bytes = bytes.lowerBound..<middle
                } else {
                    bytes = middle + 1..<bytes.upperBound
                }
            }
            guard bytes.lowerBound > 0 else { break }
            damaged.append(UInt8(bytes.lowerBound - 1))
        }
        return best
    }

    private func isReadable(_ key: [UInt8], to end: [UInt8]) async -> Bool {
        guard key.lexicographicallyPrecedes(end) else { return true }
        return (try? await self.engine.scan(.rows, from: key, to: end, limit: 1)) != nil
    }

    private func noteDamage() { self.damage.store(true, ordering: .relaxed) }

    /// Nil if nothing was accepted, or if the row is damaged; then `stored` may be nil.
    private func row(_ stored: AcceptorRow?, of key: RegisterKey) async -> Row? {
        guard stored?.accepted != .zero else { return nil }
        guard let row = await self.joined(stored, at: key.row) else {
            self.noteDamage()
            return nil
        }
        return Row(ballot: row.ballot, value: self.migration?.value(row.value, of: key) ?? row.value)
    }

    private func joined(_ stored: AcceptorRow?, at key: [UInt8]) async -> Row? {
        guard let stored, let value = stored.value else { return nil }
        guard let name = value.detachedList else {
            return Row(ballot: stored.accepted, value: value)
        }
        guard let bytes = try? await self.engine.get(.detachedLists, key),
            let list = try? DetachedListRow(sealed: bytes, under: key), list.digest == name.digest
        else { return nil }
        return value.joined(list.bytes).map { Row(ballot: stored.accepted, value: $0) }
    }
}
