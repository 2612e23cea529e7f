import CZlib
import NIOCore
import StoreModel
import TestSupport
import Testing

@testable import Wire

struct BlockCodecTests {
    /// `BytePlanesTests` has the codec that only suits numbers.
    static let codecs = BlockCodec.allCases.filter { $0 != .raw && $0 != .planes }

    /// A chunk of one compressed block whose table lies about what the block holds.
    private func lie(_ stored: ByteBuffer, codec: BlockCodec, contentBytes: Int) throws -> StoredChunk {
        let entry = BlockEntry(codec: codec, storedBytes: stored.readableBytes, checksum: CRC32C.checksum(of: stored))
        let header = ChunkHeader(contentBytes: contentBytes, table: [entry])
        return try StoredChunk(header: header, blocks: stored)
    }

    @Test("A stream that decompresses to more than the block is refused", arguments: codecs)
    func bomb(codec: BlockCodec) throws {
        let bomb = StoredChunk.encode(ByteBuffer(repeating: 0, count: Limit.blockBytes), with: codec).blocks
        for contentBytes in [bomb.readableBytes + 1, 1_000, Limit.blockBytes - 1] {
            #expect(throws: BlockError.undecodable(block: 0)) {
                try self.lie(bomb, codec: codec, contentBytes: contentBytes).content()
            }
        }
        #expect(try self.lie(bomb, codec: codec, contentBytes: Limit.blockBytes).content().readableBytes == 1 << 17)
    }

    @Test("A stream that decompresses to less than the block is refused", arguments: codecs)
    func short(codec: BlockCodec) throws {
        let stored = StoredChunk.encode(ByteBuffer(repeating: 0, count: 5_000), with: codec).blocks
        #expect(throws: BlockError.undecodable(block: 0)) {
            try self.lie(stored, codec: codec, contentBytes: 5_001).content()
        }
    }

    @Test("Bytes after the end of the stream are refused", arguments: codecs)
    func trailing(codec: BlockCodec) throws {
        var stored = StoredChunk.encode(ByteBuffer(repeating: 0, count: 5_000), with: codec).blocks
        stored.writeInteger(UInt8(0))
        #expect(throws: BlockError.undecodable(block: 0)) {
            try self.lie(stored, codec: codec, contentBytes: 5_000).content()
        }
    }

    @Test("A stream cut short anywhere is refused", arguments: codecs)
    func truncated(codec: BlockCodec) throws {
        let stored = StoredChunk.encode(ContentKind.text.content(2_000, seed: 4), with: codec).blocks
        for length in 1..<stored.readableBytes {
            let cut = try #require(stored.getSlice(at: stored.readerIndex, length: length))
            #expect(throws: BlockError.undecodable(block: 0)) {
                try self.lie(cut, codec: codec, contentBytes: 2_000).content()
            }
        }
    }

    @Test("Bytes that are no stream are refused, whatever their checksum", arguments: codecs, 0..<64)
    func noise(codec: BlockCodec, seed: Int) throws {
        var random = SplitMix64(seed: UInt64(seed))
        let noise = random.bytes(Int.random(in: 1...3_000, using: &random))
        #expect(throws: BlockError.undecodable(block: 0)) {
            try self.lie(noise, codec: codec, contentBytes: 100_000).content()
        }
    }

    @Test("A second stream after the first is refused", arguments: codecs)
    func twoStreams(codec: BlockCodec) throws {
        var stored = StoredChunk.encode(ByteBuffer(repeating: 0, count: 5_000), with: codec).blocks
        stored.writeImmutableBuffer(stored)
        for contentBytes in [5_000, 10_000] {
            #expect(throws: BlockError.undecodable(block: 0)) {
                try self.lie(stored, codec: codec, contentBytes: contentBytes).content()
            }
        }
    }

    @Test("No changed byte of a stream gives other content, whatever the checksum of the block", arguments: codecs)
    func changedByte(codec: BlockCodec) throws {
        let content = ContentKind.text.content(2_000, seed: 4)
        let stored = Array(StoredChunk.encode(content, with: codec).blocks.readableBytesView)
        for index in stored.indices {
            var changed = stored
            changed[index] ^= 1
            let chunk = try self.lie(ByteBuffer(bytes: changed), codec: codec, contentBytes: 2_000)
            #expect(((try? chunk.content()) ?? content) == content)
        }
    }

    @Test("A block that does not shrink leaves the next ones compressed", arguments: codecs)
    func afterFailure(codec: BlockCodec) throws {
        var random = SplitMix64(seed: 5)
        // Seven random bits in each byte pass the sample, and do not save an eighth.
        var content = ByteBuffer(bytes: (0..<Limit.blockBytes).map { _ in UInt8(random.next() >> 57) })
        #expect(!BlockSample(content).looksRandom)
        content.writeImmutableBuffer(random.text(5_000))
        let chunk = StoredChunk.encode(content, with: codec)
        #expect(chunk.table.map(\.codec) == [.raw, codec])
        #expect(try chunk.content() == content)
    }

    @Test("libz reads our deflate, and we read that of libz at each level", arguments: Int32(1)...9)
    func reference(level: Int32) throws {
        let content = ContentKind.text.content(10_000 * Int(level), seed: UInt64(level))
        let bytes = Array(content.readableBytesView)
        let ours = Array(StoredChunk.encode(content, with: .deflate).blocks.readableBytesView)
        var (target, count) = ([UInt8](repeating: 0, count: bytes.count), uLong(bytes.count))
        #expect(unsafe uncompress(&target, &count, ours, uLong(ours.count)) == Z_OK)
        #expect(target == bytes)
        #expect(unsafe compress2(&target, &count, bytes, uLong(bytes.count), level) == Z_OK)
        let theirs = ByteBuffer(bytes: target[..<Int(count)])
        #expect(try self.lie(theirs, codec: .deflate, contentBytes: bytes.count).content() == content)
    }

    @Test("The sample distinguishes random bytes from text, zeroes and numbers", arguments: UInt64(0)..<32)
    func sample(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        let count = Int.random(in: 512...Limit.blockBytes, using: &random)
        #expect(BlockSample(random.bytes(count)).looksRandom)
        #expect(!BlockSample(random.text(count)).looksRandom)
        #expect(!BlockSample(ByteBuffer(repeating: 0, count: count)).looksRandom)
        var numbers = ByteBuffer()
        for number in 0..<UInt32(count / 4) { numbers.writeInteger(number) }
        #expect(!BlockSample(numbers).looksRandom)
    }
}
