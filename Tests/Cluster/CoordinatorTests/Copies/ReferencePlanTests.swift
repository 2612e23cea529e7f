import StoreModel
import TestSupport
import Testing

@testable import Coordinator

struct ReferencePlanTests {
    private static func manifest(_ round: UInt64) -> ManifestID {
        ManifestID(
            partition: PartitionID(index: 1),
            creationBallot: Ballot(round: round, node: 1, incarnation: 1, sequence: 1)
        )
    }

    private static let source = Self.manifest(1)
    private static let upload = Self.manifest(2)

    /// An object of 10 chunks of 10 bytes, the last of them of 5.
    private static let object = [
        SegmentRun(manifest: Self.source, part: 1, chunkBytes: 10, length: 40),
        SegmentRun(manifest: Self.source, part: 2, chunkBytes: 10, length: 55),
    ]

    private static func part(_ range: Range<UInt64>) -> PartRecord {
        let covering = CoveringRuns(Self.object, range)
        return PartRecord(
            of: Self.upload,
            etag: "",
            size: UInt64(range.count),
            modified: HybridTime(microseconds: 1),
            checksums: [],
            segments: covering.runs,
            source: Self.source,
            range: SourceRange(
                of: Self.source,
                objectBytes: 95,
                offset: range.lowerBound,
                skippedBytes: covering.skippedBytes
            )
        )
    }

    private static let own = PartRecord(
        of: Self.upload,
        etag: "",
        size: 3,
        modified: HybridTime(microseconds: 1),
        checksums: [],
        segments: [SegmentRun(manifest: Self.upload, length: 3)]
    )

    @Test("Adjacent ranges need copies only at the two ends of the whole", arguments: 0..<200)
    func neighbours(seed: Int) throws {
        var random = SplitMix64(seed: UInt64(seed))
        var cuts = Set((0..<5).map { _ in UInt64.random(in: 0...95, using: &random) })
        if Bool.random(using: &random) { cuts.formUnion([0, 95]) }
        let places = cuts.sorted()
        let parts = zip(places, places.dropFirst()).map { Self.part($0..<$1) }
        let (first, last) = (try #require(places.first), try #require(places.last))
        guard last - first >= 24, parts.count > 1 else { return }
        let plan = ReferencePlan(parts)
        let isAligned = { (place: UInt64) in
            place == 95 || (place < 40 ? place : place - 40) % 10 == 0
        }
        #expect(plan.isEmpty == (isAligned(first) && isAligned(last)))
        // Only pieces of the first and last chunk of the whole are copied.
        for (part, pieces) in zip(parts, plan.copies) {
            guard let range = part.range else { continue }
            #expect(!pieces.contains(.whole))
            if pieces.contains(.head) {
                let isFirst = range.offset / 10 == first / 10
                #expect(isFirst || range.offset / 10 == last / 10)
            }
        }
    }

    @Test("A part between two ranges prevents them from sharing the chunk that they cut")
    func separated() {
        let plan = ReferencePlan([Self.part(0..<25), Self.own, Self.part(25..<95)])
        #expect(plan.copies == [.tail, [], .head])
    }

    @Test("Three parts within one chunk share it")
    func withinOne() {
        let parts = [Self.part(0..<32), Self.part(32..<34), Self.part(34..<36), Self.part(36..<95)]
        #expect(ReferencePlan(parts).isEmpty)
        #expect(ReferencePlan(parts.dropLast()).copies == [.tail, .head, .head])
    }

    @Test("All parts of a barely used source are copied")
    func barelyUsed() {
        #expect(ReferencePlan([Self.part(0..<20)]).copies == [.all])
        #expect(ReferencePlan([Self.part(0..<20), Self.part(0..<20)]).copies == [.all, .all])
        #expect(ReferencePlan([Self.part(0..<20), Self.part(70..<95)]).isEmpty)
    }
}

extension ReferencePlan {
    fileprivate init(_ parts: ArraySlice<PartRecord>) { self.init(Array(parts)) }
}
