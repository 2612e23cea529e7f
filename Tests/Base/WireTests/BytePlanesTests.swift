import NIOCore
import StoreModel
import TestSupport
import Testing

@testable import Wire

/// Arrays of numbers are stored as byte planes, and all other blocks as before.
struct BytePlanesTests {
    /// Little-endian values of `width` bytes: the high byte has four values, and the low one is random.
    private static func numbers(_ count: Int, width: Int, seed: UInt64 = 1) -> ByteBuffer {
        var random = SplitMix64(seed: seed)
        return ByteBuffer(
            bytes: (0..<count).map { index in
                let byte = UInt8(truncatingIfNeeded: random.next())
                return index % width < width / 2 ? byte : UInt8(index % width * 16) + byte % 4
            }
        )
    }

    /// A chunk of one block of planes, with a right checksum of whatever is stored.
    private static func chunk(_ stored: [UInt8], contentBytes: Int) throws -> StoredChunk {
        let blocks = ByteBuffer(bytes: stored)
        let entry = BlockEntry(codec: .planes, storedBytes: stored.count, checksum: CRC32C.checksum(of: blocks))
        return try StoredChunk(header: ChunkHeader(contentBytes: contentBytes, table: [entry]), blocks: blocks)
    }

    @Test(
        "Numbers come back unchanged and take less than in zstd, wherever a block begins and ends",
        arguments: [2, 4, 8],
        [8_192, 8_195, 70_001, Limit.blockBytes]
    )
    func roundTrip(width: Int, count: Int) throws {
        for start in 0..<width {
            let content = try #require(Self.numbers(count + start, width: width).getSlice(at: start, length: count))
            let chunk = StoredChunk.encode(content, with: .planes)
            #expect(chunk.table.map(\.codec) == [.planes])
            #expect(try chunk.content() == content)
            #expect(chunk.header.storedBytes < StoredChunk.encode(content, with: .zstd).header.storedBytes)
        }
    }

    @Test("Other content is stored exactly as with zstd", arguments: ContentKind.allCases)
    func otherContent(kind: ContentKind) {
        let content = kind.content(3 * Limit.blockBytes + 5, seed: 3)
        #expect(StoredChunk.encode(content, with: .planes).blocks == StoredChunk.encode(content, with: .zstd).blocks)
    }

    @Test("Numbers that repeat take no more than in zstd")
    func repeats() {
        var content = ByteBuffer()
        var random = SplitMix64(seed: 1)
        let values = Self.numbers(8 * 500, width: 8)
        while content.readableBytes < Limit.blockBytes {
            content.writeInteger(values.getInteger(at: 8 * Int(random.next() % 500), as: UInt64.self) ?? 0)
        }
        let sizes = [BlockCodec.planes, .zstd].map { StoredChunk.encode(content, with: $0).header.storedBytes }
        #expect(sizes[0] <= sizes[1])
    }

    @Test("No changed, missing or further byte gives other content, nor does another width or length")
    func damage() throws {
        let content = Self.numbers(4_096, width: 4)
        let chunk = StoredChunk.encode(content, with: .planes)
        try #require(chunk.table.map(\.codec) == [.planes])
        let stored = Array(chunk.blocks.readableBytesView)
        for index in stored.indices {
            var changed = stored
            changed[index] ^= 1
            #expect(((try? Self.chunk(changed, contentBytes: 4_096).content()) ?? content) == content)
        }
        var cases = (1..<stored.count).map { (Array(stored[..<$0]), 4_096) }
        cases += [0, 1, 2, 3, 8, 16, 255].map { ([$0] + stored.dropFirst(), 4_096) }
        cases += [(stored + [0], 4_096), (stored, 4_095), (stored, 4_097)]
        for (stored, bytes) in cases {
            #expect(throws: BlockError.undecodable(block: 0)) { try Self.chunk(stored, contentBytes: bytes).content() }
        }
    }

    @Test("Planes are written only once all members read them")
    func format() {
        let written = [ClusterFormat.first, .second, .third].map(BlockCodec.planes.written(under:))
        #expect(written == [.deflate, .zstd, .planes])
    }

    @Test("The example of docs/protocol/blocks.md is decoded")
    func documented() throws {
        let stored = try DocumentedBytes(page: "docs/protocol/blocks.md").bytes("planes block")
        let content = ByteBuffer(string: String(repeating: "ab", count: 100) + "c")
        #expect(try Self.chunk(stored, contentBytes: 201).content() == content)
    }
}
