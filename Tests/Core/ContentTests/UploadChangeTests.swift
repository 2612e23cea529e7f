import Content
import Register
import StoreModel
import Testing

struct UploadChangeTests {
    private static let manifest = manifestID(10)
    private static let id = UploadID(high: 7, low: 1)

    private static func record(

        _ versions: [Version] = [],
        garbage: [Garbage] = []
    ) -> ObjectRecord {
        ObjectRecord(
            versions: versions,

            garbage: garbage,
            modified: HybridTime(microseconds: 5_000)
        )
    }

    /// The version of the completed upload.
    private static func made(_ number: UInt64 = 9, etag: String = "etag-2") -> Version {
        var made = version(number, of: Self.manifest, upTo: 600)
        made.etag = etag
        made.upload = Self.id
        return made
    }

    private static func complete(
        _ version: Version,
        _ condition: WriteCondition = .none,
        on record: ObjectRecord,
        at round: UInt64 = 2_000_000
    ) throws -> ChangeDecision<CompleteUploadChange.Outcome> {
        let change = try #require(CompleteUploadChange(version, manifest: Self.manifest, condition: condition))
        return try change.apply(to: record.value, ballot: ballot(round))
    }

    private static func recordWritten<Outcome>(by decision: ChangeDecision<Outcome>) throws -> ObjectRecord {
        let write = try #require(written(decision))
        let record = try ObjectRecord(decoding: try #require(write.body))
        #expect(write.hasGarbage == !record.garbage.isEmpty)
        return record
    }

    private static let closed = Garbage(entry: .upload(id), manifest: manifest, fence: ballot(2_000_000))

    @Test("One change closes the upload, drops the old version and adds the new one")
    func complete() throws {
        let old = manifestID(3)
        let before = Self.record([version(1, of: old, upTo: 700)])
        let after = try Self.recordWritten(by: Self.complete(Self.made(), on: before))
        #expect(after.versions.map(\.id) == [entry(9)])
        #expect(
            after.garbage == [Self.closed, Garbage(entry: .version(entry(1)), manifest: old, fence: ballot(2_000_000))]
        )
        #expect(after.names(Self.manifest, in: entry(9)) && after.hasClosed(Self.id))
    }

    @Test("A repeated completion returns the same version; with other parts the upload is closed")
    func again() throws {
        let after = try Self.recordWritten(by: Self.complete(Self.made(), on: Self.record()))
        guard case .completed(let found)? = kept(try Self.complete(Self.made(11), on: after)) else {
            Issue.record("A repeated completion has another outcome.")
            return
        }
        #expect(found == after.current)
        #expect(kept(try Self.complete(Self.made(11, etag: "etag-3"), on: after)) == .notOpen)
        // After the version was replaced the upload stays closed.
        let replaced = Self.record([version(2)], garbage: [Self.closed])
        #expect(kept(try Self.complete(Self.made(11), on: replaced)) == .notOpen)
    }

    @Test("A false condition leaves the upload open")
    func conditions() throws {
        let before = Self.record([version(1)])
        #expect(kept(try Self.complete(Self.made(), .absent, on: before)) == .refused(.preconditionFailed))
        let matching = WriteCondition.matches(etag: "etag1")
        #expect(written(try Self.complete(Self.made(), matching, on: before)) != nil)
        let empty = Self.record()
        #expect(kept(try Self.complete(Self.made(), matching, on: empty)) == .refused(.targetMissing))
        #expect(written(try Self.complete(Self.made(), .absent, on: empty)) != nil)
    }

    @Test("With too much garbage no upload is closed")
    func garbageFull() throws {
        let waiting = (0..<UInt64(Limit.garbage)).map {
            Garbage(entry: .version(entry(100 + $0)), manifest: manifestID($0), fence: ballot(3))
        }
        let before = Self.record(garbage: waiting)
        #expect(kept(try Self.complete(Self.made(), on: before)) == .refused(.garbageFull))
    }
}

/// References between manifests of uploads: traps H3, H4 and H5.
struct UploadManifestTests {
    private static let manifest = manifestID(10)
    private static let upload = ReferenceOwner.upload(key("k"), UploadID(high: 7, low: 1))

    private static func open() -> ManifestRecord {
        ManifestRecord(
            state: .open,
            storageClass: .standard,
            segments: [],
            borrows: [],
            references: [Reference(owner: Self.upload, ceiling: ballot(20))]
        )
    }

    @Test("H3: sealing adds the version's reference and keeps the upload's")
    func sealAdds() {
        var record = Self.open()
        let reference = reference(owner("k", 1), upTo: 30)
        let lender = manifestID(3)
        #expect(record.seal(segments(of: Self.manifest), lenders: Lenders([lender]), for: reference) == .added)
        #expect(record.references.map(\.owner) == [owner("k", 1), Self.upload])
        #expect(record.borrows == [lender])
        #expect(record.release(owner("k", 1), fence: ballot(99)) == .removed)
        #expect(record.state == .sealed, "A failed completion leaves the parts referenced.")
    }

    @Test("The first seal wins: the same list adds a reference, another is refused")
    func firstSeal() {
        var record = Self.open()
        let list = segments(of: Self.manifest)
        #expect(record.seal(list, for: reference(owner("k", 1), upTo: 30)) == .added)
        let before = record
        let other = [SegmentRun(manifest: Self.manifest, part: 2, length: 9)]
        #expect(record.seal(other, for: reference(owner("k", 2), upTo: 30)) == .otherSegments)
        #expect(record == before)
        #expect(record.seal(list, for: reference(owner("k", 2), upTo: 30)) == .added)
        // H4: raising a reference needs the list's digest, too.
        let digest = ManifestRecord.digest(of: other)
        #expect(record.addReference(reference(owner("k", 1), upTo: 90), digest: digest) == .otherSegments)
    }

    @Test("A list of other parts is refused, even if their segments are equal")
    func otherParts() throws {
        func list(_ numbers: Int..., checksum: Checksum? = nil) throws -> PartList {
            let parts = try numbers.map { number in
                PartList.Part(
                    number: try #require(PartNumber(number)),
                    size: number == 1 ? 5_000_000 : 0,
                    etag: String(repeating: "0f", count: 16),
                    checksum: checksum
                )
            }
            return try #require(PartList(parts))
        }
        var record = Self.open()
        let runs = segments(of: Self.manifest)
        let reference = reference(owner("k", 1), upTo: 30)
        let first = try list(1, 2)
        #expect(record.seal(runs, parts: first, for: reference) == .added)
        let before = record
        // An empty part has no segments.
        for other in try [list(1), list(1, 3), list(1, 2, 3)] {
            #expect(record.seal(runs, parts: other, for: reference) == .otherSegments)
        }
        let checksum = Checksum(algorithm: .crc32, value: [1, 2, 3, 4])
        let same = try list(1, 2, checksum: checksum)
        #expect(record.seal(runs, parts: same, for: reference) == .added)
        #expect(record == before)
    }

    @Test("H5: a manifest is final when it is sealed and has no reference of an upload")
    func final() {
        var record = Self.open()
        #expect(!record.isFinal)
        let reference = reference(owner("k", 1), upTo: 30)
        #expect(record.seal(segments(of: Self.manifest), for: reference) == .added)
        #expect(!record.isFinal)
        #expect(record.release(Self.upload, fence: ballot(20)) != .removed)
        #expect(!record.isFinal)
        #expect(record.release(Self.upload, fence: ballot(21)) == .removed)
        #expect(record.isFinal)
        #expect(record.release(owner("k", 1), fence: ballot(31)) == .deleted)
        #expect(!record.isFinal)
    }

    @Test("The manifest of an aborted upload is deleted, and cannot be sealed afterwards")
    func aborted() {
        var record = Self.open()
        #expect(record.release(Self.upload, fence: ballot(21)) == .deleted)
        let reference = reference(owner("k", 1), upTo: 30)
        #expect(record.seal(segments(of: Self.manifest), for: reference) == .gone)
    }

    @Test("An open manifest lends no chunks, and only its upload's reference can be raised")
    func openReferences() {
        var record = Self.open()
        let borrower = Reference(owner: .manifest(manifestID(11)), ceiling: .zero)
        #expect(record.addReference(borrower, digest: ManifestRecord.digest(of: [])) == .otherSegments)
        #expect(record.addReference(Reference(owner: Self.upload, ceiling: ballot(90)), digest: 0) == .added)
        #expect(record.references.map(\.ceiling) == [ballot(90)])
    }
}

struct PartChangeTests {
    private static func part(_ etag: String, _ source: ManifestID? = nil, at time: UInt64 = 9) -> PartRecord {
        PartRecord(
            of: manifestID(10),
            etag: etag,
            size: 1,
            modified: HybridTime(microseconds: time),
            checksums: [],
            segments: [SegmentRun(manifest: source ?? manifestID(10), length: 1)],
            source: source
        )
    }

    private static func put(
        _ part: PartRecord,
        on before: PartRecord? = nil
    ) throws -> ChangeDecision<PartChange.Outcome> {
        let value = before.map { RegisterValue.after(nil, body: $0.encoded) }
        return try PartChange(part).apply(to: value, ballot: ballot(5))
    }

    private static func stored(_ decision: ChangeDecision<PartChange.Outcome>) throws -> PartRecord {
        let write = try #require(written(decision))
        let part = try PartRecord(decoding: try #require(write.body))
        #expect(write.hasGarbage == !part.replaced.isEmpty)
        return part
    }

    @Test("A part replaces the one before, and keeps its borrowed manifests")
    func replace() throws {
        let first = try Self.stored(Self.put(Self.part("a", manifestID(3))))
        #expect(first.borrowed == [manifestID(3)])
        let second = try Self.stored(Self.put(Self.part("b", at: 2), on: first))
        #expect(second.etag == "b")
        #expect(second.source == nil)
        #expect(second.borrowed == [manifestID(3)], "A concurrent completion may need it.")
        #expect(second.modified.microseconds == 10)
        let third = try Self.stored(Self.put(Self.part("c", manifestID(2)), on: second))
        #expect(third.borrowed == [manifestID(2), manifestID(3)])
    }

    @Test("A part that is stored again with the same bytes keeps its chunks")
    func sameBytes() throws {
        func part(_ etag: String, attempt: UInt32, _ checksums: [Checksum]) -> PartRecord {
            var part = Self.part(etag)
            part.checksums = checksums
            part.segments = [SegmentRun(manifest: manifestID(10), attempt: attempt, length: 1)]
            return part
        }
        let (one, two) = (Checksum(algorithm: .crc64nvme, value: [1]), Checksum(algorithm: .crc64nvme, value: [2]))
        let first = part("a", attempt: 1, [one])
        let again = try Self.stored(Self.put(part("a", attempt: 2, [one]), on: first))
        #expect(again.segments == first.segments && again.replaced.isEmpty)
        #expect(again.modified > first.modified)
        // One matching hash does not prove that the bytes are equal.
        for other in [part("b", attempt: 2, [one]), part("a", attempt: 2, [two]), part("a", attempt: 2, [])] {
            #expect(try Self.stored(Self.put(other, on: first)).segments == other.segments)
        }
        let second = part("a", attempt: 2, [one])
        let value = RegisterValue.after(nil, body: first.encoded)
        let change = PartChange(second, keepsChunks: false)
        let replaced = try Self.stored(change.apply(to: value, ballot: ballot(5)))
        #expect(replaced.segments == second.segments, "The old chunks may be lost.")
        #expect(replaced.replaced == first.segments)
    }

    @Test("The number of manifests that a part borrows from is bounded, over all its uploads")
    func full() throws {
        var part = Self.part("a")
        part.borrowed = (0..<UInt64(Limit.partBorrows)).map { manifestID($0) }
        #expect(kept(try Self.put(Self.part("b", manifestID(999)), on: part)) == .full)
        #expect(written(try Self.put(Self.part("b", manifestID(1)), on: part)) != nil)
    }

    @Test("Removing a part leaves a tombstone; removing it again writes nothing")
    func remove() throws {
        let value = RegisterValue.after(nil, body: Self.part("a").encoded)
        let write = try #require(written(try RemovePartChange().apply(to: value, ballot: ballot(5))))
        #expect(write.body == nil)
        let tombstone = RegisterValue.after(value, body: nil)
        #expect(kept(try RemovePartChange().apply(to: tombstone, ballot: ballot(6))) == false)
        #expect(kept(try RemovePartChange().apply(to: nil, ballot: ballot(6))) == false)
    }

    @Test("Copied chunks replace the references of a part, unless it was replaced meanwhile")
    func materialize() throws {
        let part = Self.part("a", manifestID(3))
        var copied = part
        copied.source = nil
        copied.segments = [SegmentRun(manifest: manifestID(10), length: 1)]
        let change = MaterializePartChange(part, as: copied)
        let value = RegisterValue.after(nil, body: part.encoded)
        let write = try #require(written(try change.apply(to: value, ballot: ballot(5))))
        #expect(write.body == copied.encoded)

        let replaced = RegisterValue.after(nil, body: Self.part("b").encoded)
        #expect(kept(try change.apply(to: replaced, ballot: ballot(5))) == false)
        #expect(kept(try change.apply(to: nil, ballot: ballot(5))) == false)
    }
}
