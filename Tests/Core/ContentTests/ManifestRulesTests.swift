import Content
import StoreModel
import Testing

struct ManifestRulesTests {
    private static let manifest = manifestID(10)

    @Test("An owner has one reference, references are sorted, and ceilings only grow")
    func references() throws {
        var record = sealed(Self.manifest, reference(owner("s", 1), upTo: 20))
        let wanted = digest(of: Self.manifest)
        #expect(record.addReference(reference(owner("d", 2), upTo: 30), digest: wanted) == .added)
        #expect(record.addReference(reference(owner("d", 2), upTo: 50), digest: wanted) == .added)
        #expect(record.addReference(reference(owner("d", 2), upTo: 40), digest: wanted) == .added)
        #expect(record.references.map(\.owner) == [owner("d", 2), owner("s", 1)])
        #expect(record.references.map(\.ceiling) == [ballot(50), ballot(20)])
        #expect(try ManifestRecord(decoding: record.encoded) == record)
    }

    @Test("R6: a deleted manifest cannot be referenced, sealed or released")
    func deleted() {
        var record = sealed(Self.manifest, reference(owner("s", 1), upTo: 20))
        #expect(record.release(owner("s", 1), fence: ballot(21)) == .deleted)
        let deleted = record
        #expect(deleted.state == .deleted)
        let again = reference(owner("d", 2), upTo: 99)
        #expect(record.addReference(again, digest: digest(of: Self.manifest)) == .gone)
        #expect(record.seal(segments(of: Self.manifest), for: again) == .gone)
        #expect(record.release(owner("s", 1), fence: ballot(99)) == .gone)
        #expect(record == deleted)
        #expect(record.segments == segments(of: Self.manifest), "Its chunks can still be found.")
    }

    @Test("R6: removing the last reference deletes the manifest in the same change")
    func deletion() {
        var record = sealed(Self.manifest, reference(owner("d", 2), upTo: 20), reference(owner("s", 1), upTo: 20))
        #expect(record.release(owner("s", 1), fence: ballot(21)) == .removed)
        #expect(record.state == .sealed)
        #expect(record.release(owner("d", 2), fence: ballot(21)) == .deleted)
    }

    @Test("R5: a release removes a reference only if its ceiling lies below the fence")
    func ceiling() {
        let before = sealed(Self.manifest, reference(owner("s", 1), upTo: 20))
        for fence in [UInt64(19), 20] {
            var record = before
            let outcome = record.release(owner("s", 1), fence: ballot(fence))
            #expect(outcome == .kept(ceiling: ballot(20)))
            #expect(record == before)
        }
        var record = before
        #expect(record.release(owner("s", 1), fence: ballot(21)) == .deleted)
    }

    @Test("Releasing an absent reference changes nothing")
    func absent() {
        var record = sealed(Self.manifest, reference(owner("s", 1), upTo: 20))
        let before = record
        #expect(record.release(owner("s", 2), fence: ballot(99)) == .absent)
        #expect(record.release(owner("x", 1), fence: ballot(99)) == .absent)
        #expect(record == before)
    }

    @Test("A reference names the segments of its version; others are refused")
    func otherSegments() {
        var record = sealed(Self.manifest, reference(owner("s", 1), upTo: 20))
        let before = record
        let other = reference(owner("d", 2), upTo: 30)
        #expect(record.addReference(other, digest: 1) == .otherSegments)
        #expect(record.addReference(reference(owner("s", 1), upTo: 99), digest: 1) == .otherSegments)
        #expect(record == before)
    }

    @Test("Sealing sets the segments once, adds a reference, and keeps existing ones")
    func seal() {
        var record = ManifestRecord(
            state: .open,
            storageClass: .standard,
            segments: [],
            borrows: [],
            references: [reference(owner("s", 1), upTo: 20)]
        )
        let version = reference(owner("s", 2), upTo: 30)
        let runs = segments(of: Self.manifest)
        let wanted = digest(of: Self.manifest)
        #expect(record.addReference(version, digest: wanted) == .otherSegments, "An open manifest has no segments.")
        let higher = reference(owner("s", 1), upTo: 25)
        #expect(record.addReference(higher, digest: wanted) == .added)
        #expect(record.seal(runs, for: version) == .added)
        #expect(record.state == .sealed)
        #expect(record.references == [higher, version])
        #expect(record.seal(runs, for: version) == .added, "Sealing again with the same segments adds a reference.")
        let others = segments(of: manifestID(11))
        #expect(record.seal(others, for: version) == .otherSegments, "The first seal wins.")
        #expect(record.segments == runs)
    }

    @Test("Versions may have 224 references; the rest of 256 is reserved for manifests")
    func full() {
        var record = sealed(Self.manifest, reference(owner("s", 0), upTo: 20))
        let wanted = digest(of: Self.manifest)
        for number in 1..<UInt64(Limit.versionReferences) {
            let next = reference(owner("s", number), upTo: 20)
            #expect(record.addReference(next, digest: wanted) == .added)
        }
        let onceMore = reference(owner("t", 1), upTo: 20)
        #expect(record.addReference(onceMore, digest: wanted) == .full)
        #expect(
            record.addReference(reference(owner("s", 5), upTo: 90), digest: wanted) == .added,
            "An existing reference can always be raised."
        )
        for number in 0..<UInt64(Limit.references - Limit.versionReferences) {
            let child = Reference(owner: .manifest(manifestID(100 + number)), ceiling: .zero)
            #expect(record.addReference(child, digest: wanted) == .added)
        }
        let child = Reference(owner: .manifest(manifestID(999)), ceiling: .zero)
        let children = (UInt64(100)..<132).reversed().map { manifestID($0) }
        #expect(record.addReference(child, digest: wanted) == .full)
        #expect(record.children == children, "The newest child comes first.")
        #expect(!record.hasRoomForChild(within: ReferenceLimits()))
        #expect(record.addReference(onceMore, digest: wanted) == .full)
        #expect(record.references.count == Limit.references)
        #expect(throws: Never.self) { try ManifestRecord(decoding: record.encoded) }
    }

    @Test("Borrowing uploads count as versions, and leave the places of children free")
    func uploads() {
        var record = sealed(Self.manifest, reference(owner("s", 0), upTo: 20))
        let wanted = digest(of: Self.manifest)
        for number in 1..<UInt64(Limit.versionReferences) {
            let upload = Reference(owner: .manifest(manifestID(number)), ceiling: Reference.uploadCeiling)
            #expect(record.addReference(upload, digest: wanted) == .added)
        }
        #expect(record.addReference(reference(owner("t", 1), upTo: 20), digest: wanted) == .full)
        let child = Reference(owner: .manifest(manifestID(999)), ceiling: Reference.childCeiling)
        #expect(record.addReference(child, digest: wanted) == .added)
        #expect(record.addReference(reference(owner("t", 1), upTo: 20), digest: wanted) == .full)
        #expect(record.children == [manifestID(999)])
    }

    @Test("Long keys reach the limit of bytes before that of references")
    func referenceBytes() {
        var record = sealed(Self.manifest, reference(owner("s", 0), upTo: 20))
        let long = String(repeating: "k", count: Limit.keyBytes)
        var outcome = ManifestRecord.ReferenceOutcome.added
        var number: UInt64 = 0
        while outcome == .added, number < 300 {
            number += 1
            outcome = record.addReference(reference(owner(long, number), upTo: 20), digest: digest(of: Self.manifest))
        }
        #expect(outcome == .full)
        #expect(record.references.count < 64)
        for number in 0..<UInt64(Limit.references - Limit.versionReferences) {
            let child = Reference(owner: .manifest(manifestID(100 + number)), ceiling: .zero)
            #expect(
                record.addReference(child, digest: digest(of: Self.manifest)) == .added,
                "There is room for children whatever the length of the keys."
            )
        }
        let bytes = record.references.reduce(0) { $0 + $1.owner.encoded.count }
        #expect(bytes <= Limit.referenceBytes)
    }

    @Test("A ceiling lies one second ahead of the clock, but above its ballot and never above the highest round")
    func ceilings() {
        #expect(ballot(5).ceiling(at: 7).round == 1_000_007)
        #expect(ballot(2_000_000).ceiling(at: 7).round == 2_000_500)
        #expect(ballot(Ballot.highestRound).ceiling(at: 7).round == Ballot.highestRound)
        let held = ballot(5).ceiling(at: 5)
        #expect(ballot(1_000_000).ceiling(atLeast: held) == held, "A ballot below the ceiling needs no new reference.")
        #expect(ballot(2_000_000).ceiling(atLeast: held) == ballot(2_000_000).ceiling)
    }
}
