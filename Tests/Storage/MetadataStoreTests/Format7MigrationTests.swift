import Encryption
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import TestSupport
import Testing
import Wire

@testable import MetadataStore

/// All kinds of records are in the recording that cluster/operations/upgrades/test_format7.py opens.
@Suite(.timers)
struct Format7MigrationTests {
    /// An engine that fails after some commits.
    private final class FailingEngine: KeyValueEngine {
        let base: any KeyValueEngine
        let commitsLeft: Atomic<Int>

        init(_ base: any KeyValueEngine, commits: Int) {
            self.base = base
            self.commitsLeft = Atomic(commits)
        }

        var syncCount: Int { self.base.syncCount }

        func get(_ family: ColumnFamily, _ key: [UInt8]) async throws(EngineError) -> [UInt8]? {
            try await self.base.get(family, key)
        }

        func iterate<State: Sendable>(
            _ family: ColumnFamily,
            from start: [UInt8],
            to end: [UInt8]?,
            _ state: State,
            visit: @escaping @Sendable (inout State, RawSpan, RawSpan) -> IterationStep
        ) async throws(EngineError) -> State {
            try await self.base.iterate(family, from: start, to: end, state, visit: visit)
        }

        func commit(_ batch: RowBatch, durable: Bool) async throws(EngineError) {
            guard self.commitsLeft.subtract(1, ordering: .relaxed).newValue >= 0 else { throw .full }
            try await self.base.commit(batch, durable: durable)
        }
    }

    private static let ballot = MetadataStoreTests.ballot(5)

    /// A bucket with an open import, whose document is a byte shorter in format 7.
    private static func bucket(isOld: Bool) -> [UInt8] {
        var settings = BucketSettings()
        settings[.upstream] = Upstream(remote: "old", bucket: "b", includesVersions: false).encoded.dropLast(
            isOld ? 1 : 0
        )
        return BucketRecord(
            state: .active,
            id: BucketID(7),
            generation: 1,
            created: HybridTime(microseconds: 0),
            settings: settings
        ).encoded
    }

    @Test("An interrupted migration is read whole by a salvage, and continued by the next start", arguments: 0...3)
    func interrupted(commits: Int) async throws {
        let subject = try RocksSubject()
        let engine = subject.engine
        let keys = try (0..<300).map { RegisterKey.bucket(try #require(BucketName("bucket-\($0)"))) }
        var batch = RowBatch()
        batch.put(.node, NodeRow.format, ClusterFormat.interim.sealed(under: NodeRow.format))
        for key in keys {
            var row = AcceptorRow()
            let value = RegisterValue(
                changeNumber: 1,
                recentOperations: [],
                body: Self.bucket(isOld: true),
                hasGarbage: false
            )
            _ = row.accept(Self.ballot, value, generation: 0, rules: AcceptorRules())
            batch.put(.rows, key.row, row.sealed(under: key.row))
        }
        try await engine.commit(batch, durable: true)
        func migration() async throws -> Format7Migration {
            try #require(try await Format7Migration(of: engine, created: .first, keys: ClusterKeys()))
        }
        func countMigrated(in rows: OfflineRows) async -> Int {
            var count = 0
            for key in keys {
                let row = await rows.row(of: key)
                if row?.ballot == Self.ballot, row?.value.body == Self.bucket(isOld: false) { count += 1 }
            }
            return count
        }

        let random = SimulatedRandom(seed: 1)
        await #expect(throws: EngineError.full) {
            try await migration().run(on: FailingEngine(engine, commits: commits), random: random)
        }
        #expect(await countMigrated(in: OfflineRows(engine)) == max(0, commits - 1) * 128)
        #expect(await countMigrated(in: OfflineRows(engine, migration: try migration())) == keys.count)

        try await migration().run(on: engine, random: random)
        #expect(try await migration().isDone)
        #expect(await countMigrated(in: OfflineRows(engine)) == keys.count)
    }
}
