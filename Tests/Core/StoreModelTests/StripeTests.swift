import StoreModel
import TestSupport
import Testing

/// Names and sizes of stripes (rules E1 to E3).
struct StripeTests {
    private static let manifest = ManifestID(
        partition: PartitionID(index: 66),
        creationBallot: Ballot(round: 0x0006_0a24_181e_4000, node: 2, incarnation: 7, sequence: 5)
    )
    private static let first = ChunkName(manifest: Self.manifest, part: 0, attempt: 0, index: 0).nextStripe(
        of: .standard
    )

    private static func run(_ chunks: Range<Int>) -> SegmentRun {
        let whole = SegmentRun(from: Self.first.first, chunkBytes: 10, length: 1_000)
        return SegmentRun(from: whole.chunk(chunks.lowerBound), chunkBytes: 10, length: UInt64(10 * chunks.count))
    }

    @Test("Names and runs have the bytes of docs/protocol/erasure-coding.md")
    func bytes() throws {
        let page = try DocumentedBytes(page: "docs/protocol/erasure-coding.md")
        let second = Self.first.following
        #expect(second.chunk(at: 1).encoded == (try page.bytes("coded name")))
        #expect(second.chunk(at: 5).encoded == (try page.bytes("parity name")))
        let chunkBytes = ErasureCode.standard.chunkBytes(for: 5_000_000)
        let run = SegmentRun(from: Self.first.first, chunkBytes: chunkBytes, length: 5_000_000)
        #expect(run.encoded == (try page.bytes("coded run")))
    }

    @Test("A name tells its stripe, its place and its part; one with an invalid code tells none")
    func names() {
        let name = ChunkName(manifest: Self.manifest, part: 10_000, attempt: .max, index: 4_097)
        let stripe = name.nextStripe(of: .standard)
        #expect(name.coded == nil && stripe.first.index == 4_100)
        for (place, chunk) in stripe.chunks.enumerated() {
            #expect(chunk.coded?.stripe == stripe && chunk.coded?.place == place)
            #expect(chunk.partNumber == 10_000 && chunk.isParity == (place >= 4))
        }
        for (part, attempt, index): (UInt16, UInt32, UInt32) in [
            (0x4000, 0, 0), (0x4000, 0x4400_0000, 0), (0xC000, 0x4200_0000, 2),
        ] {
            #expect(ChunkName(manifest: Self.manifest, part: part, attempt: attempt, index: index).coded == nil)
        }
    }

    @Test(
        "Chunks are as long as full stripes allow, and leave room for the stripe table",
        arguments: [(3, 1), (4, 1), (5, 2), (40, 10), (124, 31), (125, 16), (320, 27), (8_192, 31)]
    )
    func sizes(blocks: Int, chunkBlocks: Int) {
        let bytes = UInt64(blocks * Limit.blockBytes)
        for length in [bytes - UInt64(Limit.blockBytes) + 1, bytes] {
            #expect(ErasureCode.standard.chunkBytes(for: length) == chunkBlocks * Limit.blockBytes)
        }
    }

    @Test("The stripes of runs are listed once, also if runs repeat or divide them")
    func stripes() {
        let runs = [
            Self.run(2..<6), Self.run(0..<2), Self.run(1..<3), Self.run(4..<5),
            SegmentRun(manifest: Self.manifest, length: 1),
        ]
        #expect(
            runs.stripes == [SizedStripe(Self.first, dataChunks: 4), SizedStripe(Self.first.following, dataChunks: 2)]
        )
        #expect(runs.chunksWithParity.count == 1 + 6 + 4)
    }
}
