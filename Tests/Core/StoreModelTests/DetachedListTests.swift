import StoreModel
import TestSupport
import Testing

/// The segment list of a manifest, stored apart from the register's value.
struct DetachedListTests {
    private static let id = ManifestID(partition: PartitionID(index: 3), creationBallot: .zero)
    private static let key = RegisterKey.manifest(id)

    private static func value(runs: Int) -> RegisterValue {
        let record = ManifestRecord(
            state: .sealed,
            storageClass: .standard,
            segments: (0..<runs).map {
                SegmentRun(manifest: Self.id, first: UInt32($0), length: 1)
            },
            borrows: [],
            references: [Reference(owner: .manifest(Self.id), ceiling: .zero)]
        )
        return RegisterValue(
            changeNumber: 4,
            recentOperations: [OperationID(9)],
            body: record.encoded,
            hasGarbage: false
        )
    }

    @Test("A value that was split and joined again is unchanged")
    func roundTrip() throws {
        let value = Self.value(runs: 5)
        let split = try #require(value.split(Self.key, from: 1))
        #expect(split.detachedList.count == 5 * SegmentList.runBytes)
        #expect(split.head.detachedList == DetachedListName(of: split.detachedList))
        #expect(split.head.body?.count == (value.body?.count ?? 0) - split.detachedList.count)
        #expect(split.head.changeNumber == 4 && split.head.recentOperations == value.recentOperations)
        #expect(split.head.joined(split.detachedList) == value)
        #expect(try RegisterValue(decoding: split.head.encoded) == split.head)
    }

    @Test("A list is detached from a given length on, and only from manifests")
    func threshold() throws {
        let value = Self.value(runs: 2)
        let bytes = 2 * SegmentList.runBytes
        #expect(value.split(Self.key, from: bytes) != nil)
        #expect(value.split(Self.key, from: bytes + 1) == nil)
        #expect(value.split(.layout, from: 1) == nil)
        #expect(Self.value(runs: 0).split(Self.key, from: 0) == nil, "An empty list is not detached.")
        let split = try #require(value.split(Self.key, from: 1))
        #expect(split.head.split(Self.key, from: 1) == nil, "It is detached already.")
    }

    @Test("A list of another length, and a value without a detached list, are not joined")
    func wrongList() throws {
        let value = Self.value(runs: 2)
        let split = try #require(value.split(Self.key, from: 1))
        #expect(split.head.joined(Array(split.detachedList.dropLast())) == nil)
        #expect(split.head.joined(split.detachedList + [0]) == nil)
        #expect(value.joined(split.detachedList) == nil)
    }

    @Test("Bytes that only resemble a manifest stay whole", arguments: UInt64(0)..<40)
    func damage(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        var body = random.bytes(Int.random(in: 0...60, using: &random))
        // A plausible number of runs, with too few bytes for them or enough.
        if body.count >= 7 { body.replaceSubrange(3..<7, with: [0, 0, 0, UInt8(seed % 3)]) }
        let value = RegisterValue(changeNumber: 1, recentOperations: [], body: body, hasGarbage: false)
        if let split = value.split(Self.key, from: 1) {
            #expect(split.head.joined(split.detachedList) == value)
            #expect(split.detachedList.count.isMultiple(of: SegmentList.runBytes))
        } else {
            let runs = body.count < 7 ? 0 : Int(seed % 3)
            #expect(runs == 0 || body.count < 7 + runs * SegmentList.runBytes)
        }
    }
}
