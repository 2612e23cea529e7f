import MetadataStore
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import Testing
import Wire

/// Promises of objects stay in memory, and no restart takes one back.
struct PromiseTests {
    private static func open(
        _ subject: RocksSubject,
        _ settings: RowSettings = RowSettings()
    ) async throws -> MetadataStore {
        try await MetadataStore.open(engine: subject.engine, random: SimulatedRandom(seed: 1), settings: settings)
    }

    private static func accept(_ round: UInt64, generation: UInt64 = 0) -> RegisterRequest {
        let value = MetadataStoreTests.value("v\(round)")
        return .accept(MetadataStoreTests.ballot(round), value, generation: generation)
    }

    private static func prepare(_ round: UInt64) -> RegisterRequest {
        .prepare(MetadataStoreTests.ballot(round))
    }

    /// The round that refuses a request; nil if nothing does.
    private static func refusal(
        of request: RegisterRequest,
        on key: RegisterKey,
        in store: MetadataStore
    ) async throws -> UInt64? {
        guard case .conflict(let newest) = try await store.execute(request, on: key) else { return nil }
        return newest.round
    }

    /// Raises the ceiling to round 1,000,001, with a row of its own.
    private static func raiseCeiling(_ store: MetadataStore) async throws {
        _ = try await store.execute(Self.accept(1), on: try MetadataStoreTests.key("first"))
    }

    private static let ceiling: UInt64 = 1_000_001

    @Test("Below the ceiling a promise writes nothing, and refuses lower ballots")
    func syncs() async throws {
        try await RocksSubject.with { subject in
            let store = try await Self.open(subject)
            try await Self.raiseCeiling(store)
            let key = try MetadataStoreTests.key("a")
            let before = subject.engine.syncCount
            #expect(try await store.execute(Self.prepare(9), on: key) == .promised(accepted: .zero, value: nil))
            #expect(try await subject.engine.get(.rows, key.row) == nil)
            #expect(try await Self.refusal(of: Self.accept(8), on: key, in: store) == 9)
            #expect(try await Self.refusal(of: Self.prepare(9), on: key, in: store) == 9)
            #expect(subject.engine.syncCount == before)
            #expect(try await store.execute(Self.accept(9), on: key) == .accepted)
            #expect(subject.engine.syncCount == before + 1)
            _ = try await store.execute(Self.prepare(Self.ceiling), on: key)
            #expect(subject.engine.syncCount == before + 2, "This one raises the ceiling.")
        }
    }

    @Test("After a start every object counts as promised up to the ceiling, also without a row")
    func start() async throws {
        try await RocksSubject.with { subject in
            var store = try await Self.open(subject)
            try await Self.raiseCeiling(store)
            let keys = try ["first", "promised", "unknown"].map { try MetadataStoreTests.key($0) }
            _ = try await store.execute(Self.prepare(900), on: keys[0])
            _ = try await store.execute(Self.prepare(900), on: keys[1])
            try await subject.reopen()
            store = try await Self.open(subject)
            for key in keys {
                for request in [Self.accept(899), Self.prepare(901), Self.accept(1_000_000)] {
                    let refusal = try await Self.refusal(of: request, on: key, in: store)
                    #expect(refusal == Self.ceiling)
                }
            }
            let repeated = try await store.execute(Self.accept(1), on: keys[0])
            #expect(repeated == .accepted, "It has accepted that before.")
            for key in keys {
                #expect(try await store.execute(Self.accept(Self.ceiling), on: key) == .accepted)
            }
            let manifest = RegisterKey.manifest(
                ManifestID(partition: PartitionID(index: 1), creationBallot: MetadataStoreTests.ballot(3))
            )
            #expect(try await store.execute(Self.accept(3), on: manifest) == .accepted)
        }
    }

    @Test("Without the start rule, a restarted replica breaks its promise")
    func withoutStartRule() async throws {
        try await RocksSubject.with { subject in
            var store = try await Self.open(subject)
            try await Self.raiseCeiling(store)
            let key = try MetadataStoreTests.key("a")
            _ = try await store.execute(Self.prepare(900), on: key)
            try await subject.reopen()
            var settings = RowSettings()
            settings.injectedBugs = [.startForgetsPromises]
            store = try await Self.open(subject, settings)
            #expect(try await store.execute(Self.accept(899), on: key) == .accepted)
        }
    }

    @Test("When there is no room, the promise used least recently is written; all of them hold")
    func room() async throws {
        try await RocksSubject.with { subject in
            var settings = RowSettings()
            settings.promisesMax = 2
            let store = try await Self.open(subject, settings)
            try await Self.raiseCeiling(store)
            let keys = try ["a", "b", "c", "d"].map { try MetadataStoreTests.key($0) }
            let before = subject.engine.syncCount
            for key in keys { _ = try await store.execute(Self.prepare(9), on: key) }
            #expect(subject.engine.syncCount == before + 2)
            var written: [Bool] = []
            for key in keys {
                written.append(try await subject.engine.get(.rows, key.row) != nil)
                #expect(try await Self.refusal(of: Self.accept(8), on: key, in: store) == 9)
            }
            #expect(written == [true, true, false, false])
        }
    }

    @Test("Migration and erasure see promises in memory")
    func otherRequests() async throws {
        try await RocksSubject.with { subject in
            let store = try await Self.open(subject)
            let key = try MetadataStoreTests.key("a")
            let ballot = MetadataStoreTests.ballot(5)
            let tombstone = RegisterRequest.accept(ballot, FloorTests.tombstone, generation: 0)
            _ = try await store.execute(tombstone, on: key)
            _ = try await store.execute(Self.prepare(9), on: key)
            let row = try await store.rows([key.row]).first?.row
            #expect(row?.promised == MetadataStoreTests.ballot(9))
            #expect(row?.accepted == ballot)
            #expect(try await Self.refusal(of: .erase(ballot), on: key, in: store) == 9)
        }
    }

    @Test("After a start a chosen value can be installed; a copy of any other accept is refused")
    func install() async throws {
        try await RocksSubject.with { subject in
            var store = try await Self.open(subject)
            try await Self.raiseCeiling(store)
            try await subject.reopen()
            store = try await Self.open(subject)
            let key = try MetadataStoreTests.key("a")
            let ceiling = Ballot(round: Self.ceiling, node: 0, incarnation: 0, sequence: 0)
            for (generation, isInstall) in [(0, true), (.max, false)] as [(UInt64, Bool)] {
                let reply = try await store.execute(
                    Self.accept(5, generation: generation),
                    on: key,
                    under: 0,
                    isInstall: isInstall
                )
                #expect(reply == .reply(.conflict(newest: ceiling)))
            }
            let chosen = try await store.execute(Self.accept(5, generation: .max), on: key, under: 0, isInstall: true)
            #expect(chosen == .reply(.accepted))
            let refusal = try await Self.refusal(of: Self.prepare(6), on: key, in: store)
            #expect(refusal == Self.ceiling, "The promise still holds.")
        }
    }

    @Test("A new layout leaves one promise for all objects: the highest")
    func layout() async throws {
        try await RocksSubject.with { subject in
            let store = try await Self.open(subject)
            try await Self.raiseCeiling(store)
            let keys = try ["a", "b"].map { try MetadataStoreTests.key($0) }
            _ = try await store.execute(Self.prepare(9), on: keys[0])
            try await store.store(MetadataStoreTests.layout(epoch: 1))
            for key in keys {
                #expect(try await Self.refusal(of: Self.accept(8), on: key, in: store) == 9)
            }
            #expect(try await store.execute(Self.accept(10), on: keys[0]) == .accepted)
        }
    }
}
