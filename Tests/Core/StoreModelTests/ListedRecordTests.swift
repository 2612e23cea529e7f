import StoreModel
import TestSupport
import Testing

/// The part of an object record in listings, copied from its bytes if possible.
struct ListedRecordTests {
    /// The result of decoding the whole record; nil if it is invalid.
    private static func decoded(_ body: [UInt8]) -> ListedRecord? {
        guard let record = try? ObjectRecord(decoding: body) else { return nil }
        if record.incoming != nil { return .undecided }
        return record.current.map { .version($0.withoutContent.encoded) } ?? .absent
    }

    /// A typical record: one version, with few of the rare fields.
    private static func typical(_ random: inout SplitMix64) -> ObjectRecord {
        var record = random.objectRecord()
        var version = random.version()
        if !version.isMarker, random.number(0...3) > 0 {
            version.content = .inline(random.bytes(5))
        }
        if random.number(0...3) > 0 { version.parts = [] }
        if random.number(0...3) > 0 { version.tags = [] }
        if random.number(0...3) > 0 { version.access = ACL(owner: "another") }
        if random.number(0...3) > 0 { version.metadata = ObjectMetadata() }
        record.versions = [version]
        if random.number(0...3) > 0 { record.garbage = [] }
        if random.number(0...3) > 0 { (record.fence, record.pending) = (0, nil) }
        return record
    }

    @Test("The fast path of a listing returns the result of decoding", arguments: Thoroughness.seeds(UInt64(0)..<300))
    func cut(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        for body in [random.objectRecord().encoded, Self.typical(&random).encoded] {
            #expect(try ObjectRecord.listed(in: body) == Self.decoded(body))
        }
    }

    @Test("The fast path refuses the same damaged records as decoding", arguments: Thoroughness.seeds(UInt64(0)..<40))
    func damage(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        let body = Self.typical(&random).encoded
        for place in body.indices {
            var damaged = body
            damaged[place] ^= UInt8.random(in: 1...255, using: &random)
            #expect((try? ObjectRecord.listed(in: damaged)) == Self.decoded(damaged))
            let short = Array(body[..<place])
            #expect((try? ObjectRecord.listed(in: short)) == Self.decoded(short))
        }
    }
}
