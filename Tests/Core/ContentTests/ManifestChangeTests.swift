import Content
import Register
import StoreModel
import Testing

struct ManifestChangeTests {
    private static let manifest = manifestID(10)
    private static let alive = RegisterValue.after(
        nil,
        body: sealed(manifest, reference(owner("s", 1), upTo: 20)).encoded
    )
    private static let deleted = RegisterValue.after(nil, body: ManifestRecord.neverCreated.encoded, hasGarbage: true)
    private static let tombstone = RegisterValue.after(nil, body: nil)
    /// The value after a recommit of an absent register.
    private static let void = RegisterValue(changeNumber: 0, recentOperations: [], body: nil, hasGarbage: false)

    @Test("A reference to an absent or deleted manifest is refused, and nothing is written")
    func referenceToAbsent() throws {
        let change = AddReferenceChange(
            reference(owner("d", 2), upTo: 30),
            .segments(digest: digest(of: Self.manifest))
        )
        for value in [nil, Self.deleted, Self.tombstone, Self.void] {
            #expect(kept(try change.apply(to: value, ballot: ballot(50))) == .gone)
        }
    }

    @Test("A reference that exists with the same ceiling is not written again")
    func referenceAgain() throws {
        let wanted = digest(of: Self.manifest)
        let same = AddReferenceChange(reference(owner("s", 1), upTo: 15), .segments(digest: wanted))
        #expect(kept(try same.apply(to: Self.alive, ballot: ballot(50))) == .added)
        let higher = AddReferenceChange(reference(owner("s", 1), upTo: 25), .segments(digest: wanted))
        let write = try #require(written(try higher.apply(to: Self.alive, ballot: ballot(50))))
        #expect(write.outcome == .added)
        let record = try ManifestRecord(decoding: try #require(write.body))
        #expect(record.references == [reference(owner("s", 1), upTo: 25)])
    }

    @Test("A deleted manifest is marked for garbage collection")
    func release() throws {
        let early = ReleaseChange(owner("s", 1), fence: ballot(20))
        #expect(kept(try early.apply(to: Self.alive, ballot: ballot(50))) == .kept(ceiling: ballot(20)))
        let change = ReleaseChange(owner("s", 1), fence: ballot(21))
        let write = try #require(written(try change.apply(to: Self.alive, ballot: ballot(50))))
        #expect(write.outcome == .deleted)
        #expect(write.hasGarbage)
        for value in [nil, Self.deleted, Self.tombstone] {
            #expect(kept(try change.apply(to: value, ballot: ballot(50))) == .gone)
        }
    }

    @Test("R7: an absent manifest is marked as deleted before its chunks are; an existing one stays")
    func preventCreation() throws {
        for value in [nil, Self.void] {
            let write = try #require(written(try PreventCreationChange().apply(to: value, ballot: ballot(50))))
            #expect(write.outcome == .deleted(borrows: []))
            #expect(write.hasGarbage)
            #expect(try ManifestRecord(decoding: try #require(write.body)).state == .deleted)
        }
        #expect(kept(try PreventCreationChange().apply(to: Self.deleted, ballot: ballot(50))) == .deleted(borrows: []))
        #expect(kept(try PreventCreationChange().apply(to: Self.tombstone, ballot: ballot(50))) == .tombstoned)
        let record = sealed(Self.manifest, reference(owner("s", 1), upTo: 20))
        #expect(kept(try PreventCreationChange().apply(to: Self.alive, ballot: ballot(50))) == .alive(record))
    }

    @Test("Only a deleted manifest becomes a tombstone")
    func writeTombstone() throws {
        #expect(kept(try WriteTombstoneChange().apply(to: Self.alive, ballot: ballot(50))) == false)
        #expect(kept(try WriteTombstoneChange().apply(to: Self.tombstone, ballot: ballot(50))) == true)
        let write = try #require(written(try WriteTombstoneChange().apply(to: Self.deleted, ballot: ballot(50))))
        #expect(write.body == nil)
        #expect(!write.hasGarbage)
    }

    @Test("R8: a deleted manifest becomes a tombstone only after its borrowed references are released")
    func writeTombstoneOfBorrower() throws {
        var record = sealed(Self.manifest, reference(owner("s", 1), upTo: 20))
        record.borrows = [manifestID(11), manifestID(12)]
        #expect(record.release(owner("s", 1), fence: ballot(21)) == .deleted)
        let value = RegisterValue.after(nil, body: record.encoded, hasGarbage: true)
        let deleted = kept(try PreventCreationChange().apply(to: value, ballot: ballot(50)))
        #expect(deleted == .deleted(borrows: record.borrows))
        let some = WriteTombstoneChange(released: [manifestID(11)])
        #expect(kept(try some.apply(to: value, ballot: ballot(50))) == false)
        let all = WriteTombstoneChange(released: [manifestID(12), manifestID(11)])
        #expect(try #require(written(try all.apply(to: value, ballot: ballot(50)))).body == nil)
    }

    @Test("References are confirmed once, and absent ones are not")
    func confirm() throws {
        let change = ConfirmChange([owner("s", 1), owner("x", 9)])
        let write = try #require(written(try change.apply(to: Self.alive, ballot: ballot(50))))
        let record = try ManifestRecord(decoding: try #require(write.body))
        #expect(record.references.map(\.confirmed) == [true])
        let again = RegisterValue.after(nil, body: write.body)
        #expect(kept(try change.apply(to: again, ballot: ballot(51))) == false)
        #expect(kept(try change.apply(to: Self.deleted, ballot: ballot(51))) == false)
    }

    @Test("A record without references that is not deleted cannot be decoded")
    func emptyButAlive() {
        let value = RegisterValue.after(nil, body: sealed(Self.manifest).encoded)
        #expect(throws: RecordError.self) {
            try PreventCreationChange().apply(to: value, ballot: ballot(1))
        }
    }
}
