import Content
import Register
import StoreModel
import Testing

/// Changes that are forwarded to another node, and their outcomes.
struct ForwardableChangeTests {
    private static let marker = Version(
        marker: entry(8),
        isNull: false,
        modified: HybridTime(microseconds: 1),
        access: ACL()
    )

    /// Expects one encoding of the value, without valid prefixes or extensions.
    private static func expectOneEncoding<Value: BinaryRecord>(_ value: Value) throws {
        let bytes = value.encoded
        #expect(try Value(decoding: bytes).encoded == bytes)
        for cut in bytes.indices {
            #expect(throws: RecordError.self, "\(cut) of \(bytes.count) bytes") {
                try Value(decoding: Array(bytes[..<cut]))
            }
        }
        #expect(throws: RecordError.trailingBytes(1)) { try Value(decoding: bytes + [0]) }
    }

    @Test(
        "A put survives encoding, with its condition",
        arguments: [.none, .absent, .matches(etag: "a")] as [WriteCondition]
    )
    func put(condition: WriteCondition) throws {
        let change = PutChange(version(1), condition: condition)
        let read = try PutChange(decoding: change.encoded)
        #expect(read.version == change.version && read.condition == condition)
        try Self.expectOneEncoding(ObjectMutation(change))
    }

    @Test("A deletion survives encoding", arguments: [.null, .version(entry(7)), .hide(marker)] as [Deletion])
    func delete(deletion: Deletion) throws {
        let now = HybridTime(microseconds: 5)
        let change = DeleteChange(deletion, condition: .absent, now: now)
        let read = try DeleteChange(decoding: change.encoded)
        #expect(read.deletion == deletion && read.condition == .absent && read.now == now)
        try Self.expectOneEncoding(change)
    }

    @Test(
        "The conditions of a deletion survive encoding",
        arguments: [
            ExpectedVersion(isRequired: true),
            ExpectedVersion(etag: "a", isRequired: true, size: 5, modifiedSeconds: 7),
        ]
    )
    func expectation(expected: ExpectedVersion) throws {
        let condition = WriteCondition.expects(expected)
        #expect(try WriteCondition(decoding: condition.encoded) == condition)
        try Self.expectOneEncoding(condition)
    }

    @Test("A version with content is refused as a delete marker")
    func falseMarker() {
        #expect(throws: RecordError.invalid("no delete marker")) {
            try Deletion(decoding: Deletion.hide(version(1)).encoded)
        }
    }

    @Test("Every outcome survives encoding")
    func outcomes() throws {
        let refusals: [WriteRefusal] = [.preconditionFailed, .targetMissing, .garbageFull, .tooManyVersions]
        let puts = [PutChange.Outcome.stored(version(1))] + refusals.map { .refused($0) }
        for outcome in puts {
            #expect(try PutChange.Outcome(decoding: outcome.encoded) == outcome)
            try Self.expectOneEncoding(outcome)
        }
        let deletions: [DeleteChange.Outcome] = [
            .deleted, .markerDeleted, .absent, .hidden(isNull: true), .hidden(isNull: false),
        ]
        for outcome in deletions + refusals.map({ .refused($0) }) {
            #expect(try DeleteChange.Outcome(decoding: outcome.encoded) == outcome)
            try Self.expectOneEncoding(outcome)
        }
        let key = try #require(ObjectKey("k"))
        let pending = ObjectMutation<PutChange>.Outcome.pending(.moved(entry(1), to: key))
        try Self.expectOneEncoding(pending)
    }

    @Test("Unknown tags are refused")
    func unknownTags() {
        #expect(throws: RecordError.unknownTag(8)) { try WriteCondition(decoding: [8]) }
        #expect(throws: RecordError.unknownTag(7)) { try WriteRefusal(decoding: [7]) }
        #expect(throws: RecordError.unknownTag(3)) { try Deletion(decoding: [3]) }
        #expect(throws: RecordError.unknownTag(8)) { try DeleteChange.Outcome(decoding: [8]) }
        #expect(throws: RecordError.unknownTag(0)) { try PutChange.Outcome(decoding: [0]) }
    }
}
