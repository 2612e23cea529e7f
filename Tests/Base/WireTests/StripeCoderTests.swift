import NIOCore
import StoreModel
import Testing
import Wire

/// The Reed-Solomon code of stripes (rules E6 to E11).
struct StripeCoderTests {
    private static let stripe = ChunkName(
        manifest: ManifestID(
            partition: PartitionID(index: 1),
            creationBallot: Ballot(round: 1, node: 1, incarnation: 1, sequence: 1)
        ),
        part: 0,
        attempt: 0,
        index: 0
    ).nextStripe(of: .standard)

    private static func noise(_ count: Int, seed: UInt64) -> ByteBuffer {
        var state = seed &+ 0x9E37_79B9_7F4A_7C15
        var numbers: [UInt32] = []
        while numbers.count * 4 < count {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            numbers.append(UInt32(truncatingIfNeeded: state >> 32).bigEndian)
        }
        var bytes = unsafe numbers.withUnsafeBytes { unsafe ByteBuffer(bytes: $0) }
        bytes.moveWriterIndex(to: count)
        return bytes
    }

    /// All chunks of a stripe by their places; the data chunks are added last to first.
    private static func encode(_ contents: [ByteBuffer], with codec: BlockCodec = .zstd) -> [Int: StoredChunk] {
        let data = contents.map { StoredChunk.encode($0, with: codec) }
        let coder = StripeCoder(encoding: .standard, chunkBytes: 3 * Limit.blockBytes)
        for place in data.indices.reversed() { coder.add(data[place].blocks, from: place) }
        return coder.parity(of: data.map(\.header)).merging(zip(0..., data)) { parity, _ in parity }
    }

    private static func rebuild(
        _ wanted: [Int],
        from chunks: [Int: StoredChunk],
        dataChunks: Int?
    ) async -> [Int: StoredChunk]? {
        var rebuild = StripeRebuild(Self.stripe, sources: Array(0..<6)) { place, blocks in
            chunks[place].flatMap { try? $0.slice(ofBlocks: blocks ?? $0.table.indices) }
        }
        return await rebuild.chunks(at: wanted, dataChunks: dataChunks)
    }

    @Test("Row 0 is the exclusive or, and row 1 weighs chunk i with 2^i modulo 0x11d")
    func rows() throws {
        let chunks = Self.encode([[1, 0x80], [1, 0x80], [1], [0x20, 0, 7]].map { ByteBuffer(bytes: $0) })
        #expect(try chunks[4]?.content(of: 1..<2) == ByteBuffer(bytes: [0x21, 0, 7]))
        #expect(try chunks[5]?.content(of: 1..<2) == ByteBuffer(bytes: [1 ^ 2 ^ 4 ^ 0x1d, 0x80 ^ 0x1d, 56]))
        let table = try #require(chunks[5].flatMap { StripeTable(in: $0.whole, of: Self.stripe) })
        #expect(table.encoded.starts(with: [1, 0x42, 1, 0, 0, 0, 4, 0, 0, 0, 2, 1]))
    }

    @Test("Any two lost chunks are restored with their stored bytes", arguments: 1...4)
    func anyTwo(dataChunks: Int) async {
        // One chunk is compressed, so that its blocks do not line up with the others.
        var text = ByteBuffer(repeating: 7, count: 100_000)
        text.writeImmutableBuffer(Self.noise(200_000, seed: 9))
        let contents = [
            Self.noise(2 * Limit.blockBytes, seed: 1), text, Self.noise(63, seed: 2), Self.noise(300_001, seed: 3),
        ]
        let chunks = Self.encode(Array(contents.prefix(dataChunks)))
        for first in chunks.keys {
            for second in chunks.keys where second > first {
                let (lost, left) = ([first, second], chunks.filter { $0.key != first && $0.key != second })
                #expect(
                    await Self.rebuild(lost, from: left, dataChunks: dataChunks)
                        == chunks.filter { lost.contains($0.key) }
                )
            }
        }
    }

    @Test("A chunk that cannot be read is never taken for zeros")
    func unreachable() async {
        let chunks = Self.encode((1...4).map { Self.noise(1_000, seed: $0) })
        #expect(await Self.rebuild([0], from: chunks.filter { $0.key > 2 }, dataChunks: nil) == nil)
        // Without a table, three data chunks could be a short stripe, or lack the fourth.
        #expect(await Self.rebuild([4, 5], from: chunks.filter { $0.key < 3 }, dataChunks: nil) == nil)
        #expect(await Self.rebuild([4], from: chunks, dataChunks: 3) == nil)
    }

    @Test("Parity of other data is detected by its checksums, and is never used")
    func wrongParity() async throws {
        let contents = (1...4).map { Self.noise(Limit.blockBytes, seed: $0) }
        var chunks = Self.encode(contents, with: .raw)
        let right = try #require(chunks[4])
        let other = try #require(Self.encode(Array(contents.dropLast()), with: .raw)[4])
        let wrong = StoredChunk(joining: [try right.slice(ofBlocks: 0..<1), try other.slice(ofBlocks: 1..<2)])
        let table = try #require(StripeTable(in: wrong.whole, of: Self.stripe))
        #expect(table.agrees(withParity: right.header) && !table.agrees(withParity: wrong.header))
        chunks[4] = wrong
        #expect(await Self.rebuild([0], from: chunks, dataChunks: 4) == chunks.filter { $0.key == 0 })
        chunks[5] = nil
        #expect(await Self.rebuild([0], from: chunks, dataChunks: 4) == nil)
    }
}
