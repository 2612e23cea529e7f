import Content
import Register
import StoreModel
import Testing

/// The change that drops all entries of a key after its bucket was deleted.
struct PurgeKeyChangeTests {

    private static func record(garbage: Int = 0) throws -> ObjectRecord {
        var newer = version(2, of: manifestID(2), upTo: 20)
        newer.isNull = false
        var record = ObjectRecord(
            versions: [newer, version(1, of: manifestID(1), upTo: 10)],
            garbage: (0..<garbage).map {
                Garbage(entry: .version(entry(UInt64(100 + $0))), manifest: manifestID(9), fence: ballot(5))
            },
            modified: HybridTime(microseconds: 1)
        )
        let source = try #require(ObjectKey("source"))
        let incoming = version(3, of: manifestID(3), upTo: 30)
        record.pending = .incoming(IncomingVersion(incoming, from: source, entry(4), fence: 0))
        return record
    }

    private static func apply(_ record: ObjectRecord, at round: UInt64) throws -> ObjectRecord {
        let decision = try PurgeKeyChange().apply(to: record.value, ballot: ballot(round))
        let body = try #require(written(decision)?.body)
        return try ObjectRecord(decoding: body)
    }

    @Test("Versions and the version of a pending rename are dropped")
    func everything() throws {
        let record = try Self.apply(try Self.record(), at: 31)
        #expect(record.versions.isEmpty && record.pending == nil)
        let dropped = Set(record.garbage.map(\.manifest))
        #expect(dropped == [manifestID(1), manifestID(2), manifestID(3)])
        #expect(record.garbage.allSatisfy { $0.fence == ballot(31) })
    }

    @Test("The change gets a ballot above the ceilings of all entries that it drops")
    func ceilings() throws {
        for round: UInt64 in [10, 20, 30] {
            guard
                case .retry(let above) = try PurgeKeyChange().apply(to: try Self.record().value, ballot: ballot(round))
            else {
                Issue.record("Dropped at ballot \(round)")
                continue
            }
            #expect(above >= ballot(round))
        }
    }

    @Test("Entries without room in the garbage list stay for the next change, and are dropped once")
    func noRoom() throws {
        let before = try Self.record(garbage: Limit.garbage - 2)
        var record = try Self.apply(before, at: 31)
        #expect(record.garbage.count == Limit.garbage)
        #expect(record.holders.count == 1)
        record.garbage = []
        record = try Self.apply(record, at: 32)
        #expect(record.garbage.count == 1)
        #expect(record.holders.isEmpty && record.pending == nil)
    }

    @Test("An absent key stays unchanged")
    func nothing() throws {
        #expect(kept(try PurgeKeyChange().apply(to: nil, ballot: ballot(1))) != nil)
        let superseding = PurgeKeyChange(writesAlways: true)
        #expect(kept(try superseding.apply(to: nil, ballot: ballot(1))) == nil)
        let garbage = ObjectRecord(
            versions: [],
            garbage: [Garbage(entry: .version(entry(1)), manifest: manifestID(1), fence: .zero)],
            modified: HybridTime(microseconds: 1)
        )
        #expect(kept(try PurgeKeyChange().apply(to: garbage.value, ballot: ballot(1))) != nil)
    }
}
