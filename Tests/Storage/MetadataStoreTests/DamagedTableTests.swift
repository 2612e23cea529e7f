import Foundation
import Runtime
import SimulatedRuntime
import TestSupport
import Testing

@testable import MetadataStore

/// One changed bit in a real table: each scan and each lookup is complete, or fails.
struct DamagedTableTests {
    private typealias Row = (key: [UInt8], value: [UInt8])

    private static let rows: [Row] = {
        var random = SimulatedRuntime.SplitMix64(seed: 1)
        return (0..<600).map { number in
            (Array("\(1_000 + number)".utf8), (0..<100).map { _ in UInt8(truncatingIfNeeded: random.next()) })
        }
    }()

    private static let settings = {
        var settings = RocksSettings()
        settings.tableBytes = 16 << 10
        return settings
    }()

    /// A database whose rows are in several tables of one level.
    private static func tables() throws -> TemporaryDirectory {
        let directory = try TemporaryDirectory()
        let database = try RocksDatabase(path: directory.path, settings: Self.settings)
        defer { database.close() }
        // Two tables that overlap are merged, and not just moved.
        for half in 0..<2 {
            var batch = RowBatch()
            for index in stride(from: half, to: Self.rows.count, by: 2) {
                batch.put(.chunks, Self.rows[index].key, Self.rows[index].value)
            }
            try database.write([batch], durable: false)
            try database.flush(.chunks)
        }
        database.compact(.chunks)
        return directory
    }

    /// - Returns: whether anything has failed.
    private static func check(_ database: RocksDatabase, _ place: String) -> Bool {
        var hasFailed = false
        for (first, end) in [(0, nil), (50, Self.rows[550].key)] {
            var keys: [[UInt8]] = []
            do {
                try database.iterate(.chunks, from: Self.rows[first].key, to: end) { key, _ in
                    keys.append(Array(key))
                    return .next
                }
                let isComplete = keys == Self.rows[first..<(Self.rows.count - first)].map(\.key)
                #expect(isComplete, "\(place): a scan ends after \(keys.count) rows")
            } catch { hasFailed = true }
        }
        for row in Self.rows {
            do {
                let value = try database.get(.chunks, row.key)
                if value != row.value { Issue.record("\(place): a lookup is wrong") }
            } catch { hasFailed = true }
        }
        return hasFailed
    }

    @Test("No row is missing without an error: for a node, for offline readers, and after a compaction")
    func changedBit() throws {
        let whole = try Self.tables()
        #expect(try whole.files(".sst").count >= 3)
        let size = try #require(FileManager.default.contents(atPath: try whole.files(".sst")[1])).count
        // Blocks of rows have 2 KiB. Filters, indexes, properties, the metaindex and the footer are the last 1,600
        // bytes, and have more than 20 each.
        let offsets = Array(stride(from: 100, to: size, by: 2_000)) + stride(from: size - 1_600, to: size, by: 20)
        var failures = 0
        for offset in offsets {
            let copy = try whole.copy()
            let table = URL(fileURLWithPath: try copy.files(".sst")[1])
            var bytes = try Data(contentsOf: table)
            bytes[offset] ^= 1
            try bytes.write(to: table)
            for access in [RocksDatabase.Access.read, .salvage, .write] {
                guard let database = try? RocksDatabase(path: copy.path, settings: Self.settings, access: access) else {
                    failures += 1
                    continue
                }
                defer { database.close() }
                if Self.check(database, "\(access), byte \(offset) of \(size)") { failures += 1 }
                guard access == .write else { continue }
                var batch = RowBatch()
                for row in [Self.rows[0], Self.rows[599]] { batch.put(.chunks, row.key, row.value) }
                try? database.write([batch], durable: false)
                database.compact(.chunks)
                _ = Self.check(database, "compacted, byte \(offset) of \(size)")
            }
        }
        #expect(failures > offsets.count, "Most bits matter.")
    }
}
