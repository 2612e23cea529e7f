import Register
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import Testing

@testable import MetadataStore

/// Detached segment lists: the long, constant part of a manifest's row is written once.
struct DetachedListTests {
    static let manifest = ManifestID(partition: PartitionID(index: 17), creationBallot: MetadataStoreTests.ballot(1))
    static let key = RegisterKey.manifest(Self.manifest)

    /// A sealed manifest with so many segments, and a reference up to that round.
    static func value(_ count: Int, reference: UInt64) -> RegisterValue {
        let runs = (0..<count).map {
            SegmentRun(manifest: Self.manifest, part: UInt16($0), length: 100)
        }
        let owner = ReferenceOwner.manifest(
            ManifestID(partition: PartitionID(index: 3), creationBallot: MetadataStoreTests.ballot(reference))
        )
        let record = ManifestRecord(
            state: .sealed,
            storageClass: .standard,
            segments: runs,
            borrows: [],
            references: [Reference(owner: owner, ceiling: MetadataStoreTests.ballot(reference))]
        )
        return RegisterValue(
            changeNumber: reference,
            recentOperations: [OperationID(reference)],
            body: record.encoded,
            hasGarbage: false
        )
    }

    static let tombstone = RegisterValue(changeNumber: 9, recentOperations: [], body: nil, hasGarbage: false)

    static func accept(_ round: UInt64, _ value: RegisterValue) -> RegisterRequest {
        .accept(MetadataStoreTests.ballot(round), value, generation: 0)
    }

    /// The accept with its segment list detached: only named.
    static func named(_ round: UInt64, _ value: RegisterValue) throws -> RegisterRequest {
        Self.accept(round, try #require(value.split(Self.key, from: 1)).head)
    }

    /// Runs `body` on a store that detaches segment lists of two runs or more.
    private static func run(_ body: @escaping @Sendable (SimulatedMachine, MetadataStore) async throws -> Void) throws {
        try Simulator.run(seed: 1) { simulator in
            let machine = simulator.machine("a")
            try await body(machine, try await Self.open(machine))
        }
    }

    private static func open(_ machine: SimulatedMachine) async throws -> MetadataStore {
        var settings = RowSettings()
        settings.detachedListBytes = 2 * SegmentList.runBytes
        return try await MetadataStore.open(
            engine: machine.engine,
            random: machine.environment.random,
            settings: settings
        )
    }

    private static func damageDetachedList(_ machine: SimulatedMachine) async throws {
        var batch = RowBatch()
        var detachedList = try #require(try await machine.engine.get(.detachedLists, Self.key.row))
        detachedList[detachedList.count / 2] ^= 4
        batch.put(.detachedLists, Self.key.row, detachedList)
        try await machine.engine.commit(batch, durable: true)
    }

    @Test("The bytes written per change do not depend on the length of the segment list")
    func writtenOnce() throws {
        var written: [[Int]] = []
        for count in [10, 1_000] {
            let bytes = Recorded<[Int]>([])
            try Self.run { machine, store in
                let first = Self.accept(2, Self.value(count, reference: 2))
                _ = try await store.execute(first, on: Self.key)
                for request in [
                    Self.accept(3, Self.value(count, reference: 3)), try Self.named(4, Self.value(count, reference: 4)),
                ] {
                    let before = machine.engine.writtenBytes
                    #expect(try await store.execute(request, on: Self.key) == .accepted)
                    bytes.change { $0.append(machine.engine.writtenBytes - before) }
                }
                #expect(
                    try await store.execute(.read, on: Self.key)
                        == .row(accepted: MetadataStoreTests.ballot(4), value: Self.value(count, reference: 4))
                )
                let prepare = RegisterRequest.prepare(MetadataStoreTests.ballot(5))
                #expect(
                    try await store.execute(prepare, on: Self.key)
                        == .promised(accepted: MetadataStoreTests.ballot(4), value: Self.value(count, reference: 4))
                )
            }
            written.append(bytes.value)
        }
        #expect(written[0] == written[1])
        #expect(written[0].allSatisfy { $0 < 500 })
    }

    @Test("A repeated accept is recognized, whether its segment list is named or sent")
    func repeated() throws {
        try Self.run { machine, store in
            let value = Self.value(5, reference: 2)
            let whole = Self.accept(2, value)
            for request in [whole, try Self.named(2, value), whole] {
                #expect(try await store.execute(request, on: Self.key) == .accepted)
            }
            let other = Self.value(6, reference: 2)
            #expect(
                try await store.execute(Self.accept(2, other), on: Self.key)
                    == .conflict(newest: MetadataStoreTests.ballot(2))
            )
        }
    }

    @Test("An accept that names an unknown segment list is refused, and changes nothing")
    func missing() throws {
        try Self.run { machine, store in
            let value = Self.value(5, reference: 3)
            let short = try Self.named(3, value)
            #expect(try await store.execute(short, on: Self.key) == .detachedListMissing)
            #expect(machine.engine.keys(of: .rows) == [])
            _ = try await store.execute(Self.accept(2, Self.value(4, reference: 2)), on: Self.key)
            let before = machine.engine.writtenBytes
            #expect(try await store.execute(short, on: Self.key) == .detachedListMissing)
            #expect(machine.engine.writtenBytes == before)
            #expect(
                try await store.execute(.read, on: Self.key)
                    == .row(accepted: MetadataStoreTests.ballot(2), value: Self.value(4, reference: 2))
            )
            #expect(try await store.execute(Self.accept(3, value), on: Self.key) == .accepted)
            // A refused accept needs no segment list.
            let late = try Self.named(2, Self.value(7, reference: 2))
            #expect(try await store.execute(late, on: Self.key) == .conflict(newest: MetadataStoreTests.ballot(3)))
        }
    }

    @Test("A segment list is deleted with the last row that names it; short ones stay in the row")
    func goes() throws {
        try Self.run { machine, store in
            _ = try await store.execute(Self.accept(2, Self.value(1, reference: 2)), on: Self.key)
            #expect(machine.engine.keys(of: .detachedLists) == [])
            _ = try await store.execute(Self.accept(3, Self.value(5, reference: 3)), on: Self.key)
            #expect(machine.engine.keys(of: .detachedLists) == [Self.key.row])
            _ = try await store.execute(Self.accept(4, Self.value(6, reference: 4)), on: Self.key)
            #expect(machine.engine.keys(of: .detachedLists) == [Self.key.row])
            #expect(try await store.rows([Self.key.row]).first?.row?.value == Self.value(6, reference: 4))
            _ = try await store.execute(Self.accept(5, Self.tombstone), on: Self.key)
            #expect(machine.engine.keys(of: .detachedLists) == [])
            _ = try await store.execute(Self.accept(6, Self.value(5, reference: 6)), on: Self.key)
            #expect(machine.engine.keys(of: .detachedLists) == [Self.key.row])
            #expect(try await store.dropPage(of: Self.key.partition) == 1)
            #expect(machine.engine.keys(of: .detachedLists) == [])
            #expect(machine.engine.keys(of: .rows) == [])
        }
    }

    @Test("A row with a damaged segment list is damaged until a complete value repairs it")
    func damaged() throws {
        try Self.run { machine, store in
            let value = Self.value(5, reference: 2)
            _ = try await store.execute(Self.accept(2, value), on: Self.key)
            try await Self.damageDetachedList(machine)
            let scanned = try await store.rows(from: [], to: nil, limit: 9)
            #expect(scanned.map(\.content) == [.corrupt])
            #expect(store.damagedRows == [Self.key.row])
            let before = machine.engine.writtenBytes
            let high = MetadataStoreTests.ballot(1 << 40)
            let next = Self.value(5, reference: 3)
            for request in [
                .read, .prepare(high), Self.accept(1 << 40, next),
                try Self.named(1 << 40, next),
            ] {
                #expect(try await store.execute(request, on: Self.key) == .corrupt)
            }
            let head = try #require(next.split(Self.key, from: 1)).head
            #expect(try await store.execute(.repair(high, head), on: Self.key) == .detachedListMissing)
            #expect(machine.engine.writtenBytes == before)
            #expect(try await store.execute(.repair(high, next), on: Self.key) == .accepted)
            #expect(try await store.execute(.read, on: Self.key) == .row(accepted: high, value: next))
            #expect(store.damagedRows == [])
        }
    }

    @Test("A row with a missing segment list is damaged, for prepares, too")
    func lost() throws {
        try Self.run { machine, store in
            _ = try await store.execute(Self.accept(2, Self.value(5, reference: 2)), on: Self.key)
            var batch = RowBatch()
            batch.delete(.detachedLists, Self.key.row)
            try await machine.engine.commit(batch, durable: true)
            let before = machine.engine.writtenBytes
            let prepare = RegisterRequest.prepare(MetadataStoreTests.ballot(9))
            #expect(try await store.execute(prepare, on: Self.key) == .corrupt)
            #expect(machine.engine.writtenBytes == before, "It has promised nothing.")
            #expect(try await store.execute(.read, on: Self.key) == .corrupt)
            let again = try await Self.open(machine)
            #expect(try await again.rows([Self.key.row]).first?.row == nil)
        }
    }

    @Test("A crash leaves a row with its segment list, or neither", arguments: UInt64(0)..<60)
    func crash(seed: UInt64) throws {
        try Simulator.run(seed: seed) { simulator in
            let machine = simulator.machine("a")
            let store = try await Self.open(machine)
            let values = [
                Self.value(5, reference: 2), Self.value(6, reference: 3), Self.tombstone, Self.value(7, reference: 5),
                Self.value(7, reference: 6),
            ]
            machine.environment.background.run {
                for (place, value) in values.enumerated() {
                    _ = try? await store.execute(Self.accept(UInt64(place) + 2, value), on: Self.key)
                }
            }
            await simulator.environment().time.sleep(for: .microseconds(Int(seed) * 200))
            machine.crash()
            machine.restart()
            let again = try await Self.open(machine)
            guard case .row(let accepted, let value) = try await again.execute(.read, on: Self.key) else {
                Issue.record("The row is damaged.")
                return
            }
            #expect(accepted == .zero || values[Int(accepted.round) - 2] == value)
            let hasDetachedList = machine.engine.keys(of: .detachedLists) == [Self.key.row]
            #expect(hasDetachedList == (value?.body != nil))
        }
    }
}

/// A value that a run in a simulation leaves behind.
private final class Recorded<Value: Sendable>: Sendable {
    private let state: Mutex<Value>

    init(_ value: Value) { self.state = Mutex(value) }

    var value: Value { self.state.withLock { $0 } }

    func change(_ body: (inout Value) -> Void) { self.state.withLock { body(&$0) } }
}
