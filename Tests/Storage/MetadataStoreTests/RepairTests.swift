import MetadataStore
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import Testing

/// Repair of damaged rows: the replacement cannot break a promise.
struct RepairTests {
    private static func damage(_ key: RegisterKey, in engine: any KeyValueEngine) async throws {
        var row = try #require(try await engine.get(.rows, key.row))
        row[row.count / 2] ^= 4
        var batch = RowBatch()
        batch.put(.rows, key.row, row)
        try await engine.commit(batch, durable: true)
    }

    @Test("Only a ballot above every promise of this node replaces a damaged row")
    func repair() async throws {
        try await RocksSubject.with { subject in
            let random = SimulatedRandom(seed: 1)
            var store = try await MetadataStore.open(engine: subject.engine, random: random)
            let key = try MetadataStoreTests.key("a")
            let value = MetadataStoreTests.value("v")
            let accept = RegisterRequest.accept(MetadataStoreTests.ballot(5), value, generation: 0)
            _ = try await store.execute(accept, on: key)
            // What only this row knows: a high promise.
            _ = try await store.execute(.prepare(MetadataStoreTests.ballot(7_000_000)), on: key)
            try await Self.damage(key, in: subject.engine)
            // The ceiling is known after a restart, too.
            try await subject.reopen()
            store = try await MetadataStore.open(engine: subject.engine, random: random)
            let late = MetadataStoreTests.ballot(9_000_000)
            let tooLow = [MetadataStoreTests.ballot(6), MetadataStoreTests.ballot(7_000_000)]
            for ballot in tooLow {
                let reply = try await store.execute(.repair(ballot, value), on: key)
                guard case .conflict(let newest) = reply else {
                    Issue.record("\(reply)")
                    continue
                }
                #expect(newest > MetadataStoreTests.ballot(7_000_000) && newest < late)
                #expect(try await store.execute(.read, on: key) == .corrupt)
            }
            #expect(store.damagedRows == [key.row])
            #expect(try await store.execute(.repair(late, value), on: key) == .accepted)
            #expect(store.damagedRows == [])
            #expect(try await store.execute(.read, on: key) == .row(accepted: late, value: value))
            let refused = try await store.execute(.prepare(late), on: key)
            #expect(refused == .conflict(newest: late))
        }
    }

    @Test("Every request but a repair gets `corrupt`, and does not overwrite the row")
    func corrupt() async throws {
        try await RocksSubject.with { subject in
            let store = try await MetadataStore.open(engine: subject.engine, random: SimulatedRandom(seed: 1))
            let key = try MetadataStoreTests.key("a")
            let value = MetadataStoreTests.value("v")
            let high = MetadataStoreTests.ballot(1 << 40)
            let accept = RegisterRequest.accept(MetadataStoreTests.ballot(5), value, generation: 0)
            _ = try await store.execute(accept, on: key)
            try await Self.damage(key, in: subject.engine)
            let before = try await subject.engine.get(.rows, key.row)
            let requests: [RegisterRequest] = [
                .read, .prepare(high), .accept(high, value, generation: .max), .erase(high),
            ]
            for request in requests {
                #expect(try await store.execute(request, on: key) == .corrupt)
            }
            #expect(try await subject.engine.get(.rows, key.row) == before)
        }
    }

    @Test("On an intact row a repair is an ordinary accept")
    func sound() async throws {
        try await RocksSubject.with { subject in
            let store = try await MetadataStore.open(engine: subject.engine, random: SimulatedRandom(seed: 1))
            let key = try MetadataStoreTests.key("a")
            let (old, new) = (MetadataStoreTests.value("old"), MetadataStoreTests.value("new"))
            let ballot = MetadataStoreTests.ballot(5)
            _ = try await store.execute(.prepare(ballot), on: key)
            let low = try await store.execute(.repair(MetadataStoreTests.ballot(4), old), on: key)
            #expect(low == .conflict(newest: ballot))
            #expect(try await store.execute(.repair(ballot, new), on: key) == .accepted)
            #expect(try await store.execute(.read, on: key) == .row(accepted: ballot, value: new))
        }
    }
}
