import MetadataStore
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import Testing

/// Erased tombstones leave a floor, atomically.
struct FloorTests {
    static let tombstone = RegisterValue(changeNumber: 2, recentOperations: [], body: nil, hasGarbage: false)

    private static func open(_ engine: any KeyValueEngine) async throws -> MetadataStore {
        try await MetadataStore.open(engine: engine, random: SimulatedRandom(seed: 1))
    }

    /// Writes a tombstone and erases it.
    private static func erase(_ key: RegisterKey, at round: UInt64, in store: MetadataStore) async throws {
        let ballot = MetadataStoreTests.ballot(round)
        let accept = RegisterRequest.accept(ballot, Self.tombstone, generation: 0)
        #expect(try await store.execute(accept, on: key) == .accepted)
        #expect(try await store.execute(.erase(ballot), on: key) == .erased)
    }

    private static func accept(
        _ key: RegisterKey,
        at round: UInt64,
        in store: MetadataStore
    ) async throws -> RegisterReply {
        let value = MetadataStoreTests.value("v")
        return try await store.execute(.accept(MetadataStoreTests.ballot(round), value, generation: 0), on: key)
    }

    @Test("Erasing a tombstone and raising the floor take one sync, and survive a restart")
    func survives() async throws {
        try await RocksSubject.with { subject in
            var store = try await Self.open(subject.engine)
            let key = try MetadataStoreTests.key("a")
            let accept = RegisterRequest.accept(MetadataStoreTests.ballot(5), Self.tombstone, generation: 0)
            _ = try await store.execute(accept, on: key)
            let before = subject.engine.syncCount
            let reply = try await store.execute(.erase(MetadataStoreTests.ballot(5)), on: key)
            #expect(reply == .erased)
            #expect(subject.engine.syncCount == before + 1)
            let rows = try await store.rows(from: [], to: nil, limit: 9)
            #expect(rows.isEmpty)
            let index = try await store.engineRows(subject.engine)
            #expect(index.isEmpty, "No index entry is left.")
            try await subject.reopen()
            store = try await Self.open(subject.engine)
            // Other registers than objects have no promise since the start.
            let part = RegisterKey.part(
                MetadataStoreTests.bucket,
                try #require(ObjectKey("a")),
                UploadID(high: 1, low: 1),
                try #require(PartNumber(1))
            )
            #expect(part.partition == key.partition)
            let refused = try await Self.accept(part, at: 5, in: store)
            #expect(refused == .conflict(newest: MetadataStoreTests.ballot(5)))
            #expect(try await Self.accept(part, at: 6, in: store) == .accepted)
        }
    }

    @Test("A floor applies to all registers of the partition without a row; manifests have their own")
    func domains() async throws {
        try await RocksSubject.with { subject in
            let store = try await Self.open(subject.engine)
            let key = try MetadataStoreTests.key("a")
            var (same, other) = ([RegisterKey](), [RegisterKey]())
            for number in 0..<2_000 {
                let next = try MetadataStoreTests.key("k\(number)")
                if next.partition == key.partition { same.append(next) } else { other.append(next) }
            }
            let withRow = try #require(same.first)
            let withoutRow = try #require(same.last)
            #expect(withRow != withoutRow)
            #expect(try await Self.accept(withRow, at: 2, in: store) == .accepted)
            try await Self.erase(key, at: 100, in: store)
            let floor = RegisterReply.conflict(newest: MetadataStoreTests.ballot(100))
            #expect(try await Self.accept(withRow, at: 3, in: store) == .accepted)
            #expect(try await Self.accept(withoutRow, at: 3, in: store) == floor)
            #expect(try await Self.accept(try #require(other.first), at: 3, in: store) == .accepted)
            let manifest = RegisterKey.manifest(
                ManifestID(partition: key.partition, creationBallot: MetadataStoreTests.ballot(3))
            )
            #expect(try await Self.accept(manifest, at: 3, in: store) == .accepted)
            try await Self.erase(manifest, at: 50, in: store)
            let younger = RegisterKey.manifest(
                ManifestID(partition: key.partition, creationBallot: MetadataStoreTests.ballot(50))
            )
            #expect(
                try await Self.accept(younger, at: 50, in: store) == .conflict(newest: MetadataStoreTests.ballot(50))
            )
            #expect(try await Self.accept(younger, at: 51, in: store) == .accepted)
        }
    }

    @Test("Tombstones are indexed, oldest first, until they are replaced")
    func marks() async throws {
        try await RocksSubject.with { subject in
            let store = try await Self.open(subject.engine)
            let keys = try ["a", "b", "c", "d"].map { try MetadataStoreTests.key($0) }
            for (key, round) in zip(keys, [40, 10, 30, 20] as [UInt64]) {
                let ballot = MetadataStoreTests.ballot(round)
                let accept = RegisterRequest.accept(ballot, Self.tombstone, generation: 0)
                _ = try await store.execute(accept, on: key)
            }
            func found(before round: UInt64, limit: Int = 9) async throws -> [[UInt8]] {
                try await store.tombstones(before: round, after: nil, limit: limit).map(\.key)
            }
            let rows = keys.map(\.row)
            #expect(try await found(before: 99) == [rows[1], rows[3], rows[2], rows[0]])
            #expect(try await found(before: 30) == [rows[1], rows[3]])
            #expect(try await found(before: 99, limit: 1) == [rows[1]])
            let behind = try await store.tombstones(before: 99, after: (20, rows[3]), limit: 9)
            #expect(behind.map(\.key) == [rows[2], rows[0]])
            #expect(try await Self.accept(keys[1], at: 50, in: store) == .accepted)
            let erased = try await store.execute(.erase(MetadataStoreTests.ballot(20)), on: keys[3])
            #expect(erased == .erased)
            #expect(try await found(before: 99) == [rows[2], rows[0]])
        }
    }

    @Test("After any crash an erased row has its floor, and floors never decrease", arguments: UInt64(0)..<40)
    func crashes(seed: UInt64) throws {
        try Simulator.run(seed: seed) { simulator in
            let machine = simulator.machine("a")
            var random = SplitMix64(seed: seed)
            // All in one partition: their erasures share a floor.
            let first = try MetadataStoreTests.key("a")
            let keys = try (0..<3_000).map { try MetadataStoreTests.key("k\($0)") }.filter {
                $0.partition == first.partition
            }
            #expect(keys.count > 4)
            let store = try await Self.open(machine.engine)
            for (index, key) in keys.enumerated() {
                let ballot = MetadataStoreTests.ballot(UInt64(10 + index))
                let accept = RegisterRequest.accept(ballot, Self.tombstone, generation: 0)
                _ = try await store.execute(accept, on: key)
            }
            for (index, key) in keys.enumerated() {
                machine.environment.background.run {
                    let ballot = MetadataStoreTests.ballot(UInt64(10 + index))
                    _ = try? await store.execute(.erase(ballot), on: key)
                }
            }
            let delay = Duration.microseconds(random.number(in: 50...30_000))
            await simulator.environment().time.sleep(for: delay)
            machine.crash()
            machine.restart()
            let again = try await Self.open(machine.engine)
            for (index, key) in keys.enumerated() {
                let round = UInt64(10 + index)
                let ballot = MetadataStoreTests.ballot(round)
                let row = try await again.execute(.read, on: key)
                if row == .row(accepted: ballot, value: Self.tombstone) { continue }
                #expect(row == .row(accepted: .zero, value: nil))
                let floor = again.floors(of: key.partition).objects
                #expect(floor >= ballot, "\(key) was erased without its floor.")
            }
        }
    }

    @Test("The crash test detects a missing floor")
    func withoutFloor() async throws {
        var settings = RowSettings()
        settings.injectedBugs = [.eraseWithoutFloor]
        try await RocksSubject.with { [settings] subject in
            let store = try await MetadataStore.open(
                engine: subject.engine,
                random: SimulatedRandom(seed: 1),
                settings: settings
            )
            let key = try MetadataStoreTests.key("a")
            try await Self.erase(key, at: 5, in: store)
            #expect(try await Self.accept(key, at: 4, in: store) == .accepted)
        }
    }
}

extension MetadataStore {
    /// Entries of the secondary indexes.
    func engineRows(_ engine: any KeyValueEngine) async throws -> [[UInt8]] {
        try await engine.scan(.partitions, from: [], to: nil, limit: 99).map(\.key)
    }
}
