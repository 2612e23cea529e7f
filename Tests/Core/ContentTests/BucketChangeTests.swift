import Content
import Register
import StoreModel
import Testing

struct BucketChangeTests {
    private static func bucket(_ state: BucketRecord.State, _ generation: UInt64) -> BucketRecord {
        BucketRecord(state: state, id: BucketID(7), generation: generation, created: HybridTime(microseconds: 1))
    }

    private static func apply(
        _ change: BucketChange,
        to record: BucketRecord?
    ) throws -> ChangeDecision<BucketChange.Outcome> {
        let value = record.map { RegisterValue.after(nil, body: $0.encoded) }
        return try change.apply(to: value, ballot: ballot(1))
    }

    @Test("The deletion of a bucket begins, and finishes or is cancelled, each in its own generation")
    func life() throws {
        let created = try #require(written(try Self.apply(.create(Self.bucket(.active, 1)), to: nil)))
        #expect(created.outcome == .created)
        let begun = try #require(
            written(try Self.apply(.beginDelete(BucketID(7), generation: 1), to: Self.bucket(.active, 1)))
        )
        #expect(begun.outcome == .deleting(Self.bucket(.deleting, 2)))
        let ended = try #require(
            written(try Self.apply(.finishDelete(BucketID(7), generation: 2), to: Self.bucket(.deleting, 2)))
        )
        #expect(ended.outcome == .deleted)
        #expect(ended.body == nil)
        let aborted = try #require(
            written(try Self.apply(.abortDelete(BucketID(7), generation: 2), to: Self.bucket(.deleting, 2)))
        )
        let body = try #require(aborted.body)
        #expect(try BucketRecord(decoding: body) == Self.bucket(.active, 3))
    }

    @Test("A bucket with the highest generation is refused: a damaged record may have it")
    func lastGeneration() {
        #expect(throws: RecordError.invalid("generation")) {
            try Self.apply(.beginDelete(BucketID(7), generation: .max), to: Self.bucket(.active, .max))
        }
    }

    @Test("Settings change while a bucket is active; some start its next generation")
    func settings() throws {
        let active = Self.bucket(.active, 3)
        var cors = active
        cors.settings[.cors] = [1, 2]
        let changed = try #require(written(try Self.apply(.set(BucketID(7), .document(.cors, [1, 2])), to: active)))
        #expect(changed.outcome == .set(cors))
        #expect(kept(try Self.apply(.set(BucketID(7), .document(.cors, [1, 2])), to: cors)) == .set(cors))

        let enabled = try #require(written(try Self.apply(.set(BucketID(7), .versioning(.enabled)), to: cors)))
        guard case .set(let record) = enabled.outcome else {
            Issue.record("\(enabled.outcome)")
            return
        }
        #expect((record.generation, record.settings.versioning) == (4, .enabled))
        #expect(record.settings[.cors] == [1, 2])

        let rules = LifecycleRules([LifecycleRule(id: "all", expiration: .days(1))]).encoded
        let ruled = try #require(written(try Self.apply(.set(BucketID(7), .document(.lifecycle, rules)), to: record)))
        guard case .set(let withRules) = ruled.outcome else {
            Issue.record("\(ruled.outcome)")
            return
        }
        #expect(withRules.generation == 5 && withRules.settings[.lifecycle] == rules)

        for other in [Self.bucket(.deleting, 4), nil] {
            let outcome = kept(try Self.apply(.set(BucketID(7), .versioning(.enabled)), to: other))
            #expect(outcome == .unchanged(other))
        }
        // Another bucket, created later with the same name.
        let outcome = kept(try Self.apply(.set(BucketID(8), .versioning(.enabled)), to: active))
        #expect(outcome == .unchanged(active))
    }

    @Test("A late change finds another generation and changes nothing")
    func late() throws {
        let active = Self.bucket(.active, 3)
        let deleting = Self.bucket(.deleting, 4)
        for (change, record) in [
            (.create(active), active), (.create(active), deleting), (.beginDelete(BucketID(7), generation: 1), active),
            (.beginDelete(BucketID(7), generation: 4), deleting), (.finishDelete(BucketID(7), generation: 3), active),
            (.finishDelete(BucketID(7), generation: 2), deleting),
            // These steps belong to an earlier bucket of the same name.
            (.beginDelete(BucketID(6), generation: 3), active), (.finishDelete(BucketID(6), generation: 4), deleting),
            (.abortDelete(BucketID(6), generation: 4), deleting), (.abortDelete(BucketID(7), generation: 3), active),
            (.abortDelete(BucketID(7), generation: 2), deleting),
        ] as [(BucketChange, BucketRecord)] {
            #expect(kept(try Self.apply(change, to: record)) == .unchanged(record))
        }
        #expect(kept(try Self.apply(.finishDelete(BucketID(7), generation: 1), to: nil)) == .unchanged(nil))
    }

    @Test("The first layout is created once; later proposals get the existing one")
    func firstLayout() throws {
        func layout(_ name: String) -> LayoutRecord {
            LayoutRecord(
                epoch: 1,
                nodes: [LayoutNode(id: NodeID(high: 1, low: 1), name: name, zone: "z", capacityBytes: 1, address: "")],
                replicaSets: Array(repeating: [0], count: Limit.partitions),
                systemSet: [0]
            )
        }
        let first = try #require(written(try FirstLayoutChange(layout("a")).apply(to: nil, ballot: ballot(1))))
        #expect(first.outcome == layout("a"))
        let value = RegisterValue.after(nil, body: first.body)
        let second = FirstLayoutChange(layout("b"))
        #expect(kept(try second.apply(to: value, ballot: ballot(2))) == layout("a"))
    }
}
