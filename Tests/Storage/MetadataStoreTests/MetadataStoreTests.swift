import MetadataStore
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing

@Suite(.timers)
struct MetadataStoreTests {
    static let bucket = BucketID(7)

    static func key(_ text: String) throws -> RegisterKey {
        .object(Self.bucket, try #require(ObjectKey(text)))
    }

    static func ballot(_ round: UInt64) -> Ballot {
        Ballot(round: round, node: 1, incarnation: 1, sequence: 0)
    }

    static func value(_ text: String, garbage: Bool = false) -> RegisterValue {
        RegisterValue(changeNumber: 1, recentOperations: [], body: Array(text.utf8), hasGarbage: garbage)
    }

    @Test("Promises and accepted values survive a restart")
    func survives() async throws {
        let subject = try RocksSubject()
        let random = SimulatedRandom(seed: 1)
        let store = try await MetadataStore.open(engine: subject.engine, random: random)
        let key = try Self.key("cat.jpg")
        let value = Self.value("cat")
        #expect(try await store.execute(.prepare(Self.ballot(1)), on: key) == .promised(accepted: .zero, value: nil))
        #expect(try await store.execute(.accept(Self.ballot(1), value, generation: 0), on: key) == .accepted)
        _ = try await store.execute(.prepare(Self.ballot(5)), on: key)
        try await subject.reopen()

        let again = try await MetadataStore.open(engine: subject.engine, random: random)
        #expect(again.node == store.node)
        #expect(again.incarnation == store.incarnation + 1)
        #expect(try await again.execute(.read, on: key) == .row(accepted: Self.ballot(1), value: value))
        guard case .conflict(let newest) = try await again.execute(.prepare(Self.ballot(4)), on: key) else {
            Issue.record("A lower ballot is promised.")
            return
        }
        #expect(newest >= Self.ballot(5))
        await subject.rocks.close()
    }

    @Test("The first promise takes one sync; reads and refusals take none")
    func syncs() async throws {
        let subject = try RocksSubject()
        let store = try await MetadataStore.open(engine: subject.engine, random: SimulatedRandom(seed: 1))
        let key = try Self.key("a")
        let before = subject.engine.syncCount
        _ = try await store.execute(.prepare(Self.ballot(2)), on: key)
        #expect(subject.engine.syncCount == before + 1)
        _ = try await store.execute(.read, on: key)
        _ = try await store.execute(.prepare(Self.ballot(1)), on: key)
        #expect(subject.engine.syncCount == before + 1)
        await subject.rocks.close()
    }

    @Test("Requests for different registers share syncs")
    func sharedSyncs() async throws {
        let subject = try RocksSubject()
        let store = try await MetadataStore.open(engine: subject.engine, random: SimulatedRandom(seed: 1))
        // The first promise raises the ceiling, for which all others wait.
        _ = try await store.execute(.prepare(Self.ballot(1)), on: try Self.key("first"))
        let before = subject.engine.syncCount
        // Some of the rows share a lock, and wait for one another.
        try await subject.gather(100)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for index in 0..<200 {
                let key = try Self.key("key \(index)")
                group.addTask {
                    let accept = RegisterRequest.accept(Self.ballot(1), Self.value("v"), generation: 0)
                    let reply = try await store.execute(accept, on: key)
                    #expect(reply == .accepted)
                }
            }
            try await group.waitForAll()
        }
        #expect(subject.engine.syncCount - before <= 1 + 1 + 100)
        await subject.rocks.close()
    }

    @Test("Of 200 concurrent proposers on one register, each promise excludes lower ballots")
    func turns() async throws {
        let subject = try RocksSubject()
        let store = try await MetadataStore.open(engine: subject.engine, random: SimulatedRandom(seed: 1))
        let key = try Self.key("contended")
        let granted = try await withThrowingTaskGroup(of: UInt64?.self) { group in
            for round in UInt64(1)...200 {
                group.addTask {
                    let reply = try await store.execute(.prepare(Self.ballot(round)), on: key)
                    if case .promised = reply { return round }
                    return nil
                }
            }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        #expect(granted.contains(200))
        #expect(try await store.execute(.prepare(Self.ballot(200)), on: key) == .conflict(newest: Self.ballot(200)))
        await subject.rocks.close()
    }

    @Test("One flipped bit anywhere in a row makes it corrupt, never absent or different")
    func bitFlips() async throws {
        let subject = try RocksSubject()
        let engine = subject.engine
        let store = try await MetadataStore.open(engine: engine, random: SimulatedRandom(seed: 1))
        let key = try Self.key("a")
        let value = Self.value("a value")
        _ = try await store.execute(.accept(Self.ballot(1), value, generation: 0), on: key)
        let sound = try #require(try await engine.get(.rows, key.row))
        for bit in 0..<(sound.count * 8) {
            var damaged = sound
            damaged[bit / 8] ^= 1 << UInt8(bit % 8)
            var batch = RowBatch()
            batch.put(.rows, key.row, damaged)
            try await engine.commit(batch, durable: false)
            #expect(try await store.execute(.read, on: key) == .corrupt)
            #expect(try await store.execute(.prepare(Self.ballot(9)), on: key) == .corrupt)
            #expect(try await engine.get(.rows, key.row) == damaged, "The damaged row is not overwritten.")
            let rows = try await store.rows(from: [], to: nil, limit: 2)
            #expect(rows == [StoredRow(key: key.row, content: .corrupt)])
        }
        // An intact row under another key is invalid.
        let other = try Self.key("b")
        var batch = RowBatch()
        batch.put(.rows, other.row, sound)
        try await engine.commit(batch, durable: false)
        #expect(try await store.execute(.read, on: other) == .corrupt)
        await subject.rocks.close()
    }

    @Test("A fence refuses lower generations of its bucket only, never decreases, and survives")
    func fence() async throws {
        let subject = try RocksSubject()
        let random = SimulatedRandom(seed: 1)
        var store = try await MetadataStore.open(engine: subject.engine, random: random)
        try await store.fence(Self.bucket, generation: 3)
        try await store.fence(Self.bucket, generation: 2)
        try await subject.reopen()
        store = try await MetadataStore.open(engine: subject.engine, random: random)
        let value = Self.value("v")
        let key = try Self.key("a")
        let other = RegisterKey.object(BucketID(8), try #require(ObjectKey("a")))
        #expect(
            try await store.execute(.accept(Self.ballot(1), value, generation: 2), on: key) == .fenced(generation: 3)
        )
        #expect(try await store.execute(.accept(Self.ballot(1), value, generation: 3), on: key) == .accepted)
        #expect(try await store.execute(.accept(Self.ballot(1), value, generation: 2), on: other) == .accepted)
        await subject.rocks.close()
    }

    @Test("Rows with garbage are indexed until it is released")
    func garbage() async throws {
        let subject = try RocksSubject()
        let store = try await MetadataStore.open(engine: subject.engine, random: SimulatedRandom(seed: 1))
        for (index, name) in ["a", "b", "c", "d"].enumerated() {
            let value = Self.value(name, garbage: !index.isMultiple(of: 2))
            _ = try await store.execute(.accept(Self.ballot(1), value, generation: 0), on: try Self.key(name))
        }
        let (b, d) = (try Self.key("b").row, try Self.key("d").row)
        #expect(try await store.garbage(after: nil, limit: 9).map(\.key) == [b, d])
        #expect(try await store.garbage(after: nil, limit: 1).map(\.key) == [b])
        #expect(try await store.garbage(after: b, limit: 9).map(\.key) == [d])
        _ = try await store.execute(.accept(Self.ballot(2), Self.value("b"), generation: 0), on: try Self.key("b"))
        #expect(try await store.garbage(after: nil, limit: 9).map(\.key) == [d])
        #expect(try await store.rows(from: [], to: nil, limit: 9).count == 4)
        let marks = try await subject.engine.scan(.partitions, from: [], to: [2], limit: 9)
        #expect(marks.count == 1, "No index entry is left.")
        await subject.rocks.close()
    }

    @Test("Only a newer layout replaces the stored one, and it survives a restart")
    func layout() async throws {
        let subject = try RocksSubject()
        let random = SimulatedRandom(seed: 1)
        let store = try await MetadataStore.open(engine: subject.engine, random: random)
        #expect(store.layout == nil)
        for epoch in [2, 3, 1] as [UInt64] { try await store.store(Self.layout(epoch: epoch)) }
        #expect(store.layout?.epoch == 3)
        try await subject.reopen()
        let again = try await MetadataStore.open(engine: subject.engine, random: random)
        #expect(again.layout == Self.layout(epoch: 3))
        await subject.rocks.close()
    }

    static func layout(epoch: UInt64) -> LayoutRecord {
        let node = LayoutNode(
            id: NodeID(high: 1, low: 2),
            name: "n1",
            zone: "z1",
            capacityBytes: 1,
            address: "127.0.0.1:1"
        )
        return LayoutRecord(
            epoch: epoch,
            nodes: [node],
            replicaSets: Array(repeating: [0], count: Limit.partitions),
            systemSet: [0]
        )
    }

    @Test("A directory with rows but without an identity, or with a damaged one, is refused")
    func lostIdentity() async throws {
        let subject = try RocksSubject()
        let engine = subject.engine
        let random = SimulatedRandom(seed: 1)
        let store = try await MetadataStore.open(engine: engine, random: random)
        _ = try await store.execute(.prepare(Self.ballot(1)), on: try Self.key("a"))
        let sound = try #require(try await engine.get(.node, [1]))
        for damage in [nil, sound.dropLast() + [0xFF], []] as [[UInt8]?] {
            var batch = RowBatch()
            batch.delete(.node, [1])
            if let damage { batch.put(.node, [1], damage) }
            try await engine.commit(batch, durable: true)
            await #expect(throws: MetadataError.self) {
                try await MetadataStore.open(engine: engine, random: random)
            }
        }
        await subject.rocks.close()
    }
}
