import NIOCore
import StoreModel
import Wire

/// Compressed blocks: a byte of flags, the header of a slice, the blocks.
///
/// With the flag, checksums and total length are corrected first, so that inputs reach the decoder.
///
/// * The content has the announced length, or decoding fails, whatever a stream decompresses to.
/// * Each block can be decoded separately.
/// * Encoding and decoding restore the content.
enum BlockTarget {
    /// Maximum length of content to encode again: compression is slow.
    private static let againBytes = 16 << 10
    /// Maximum number of bytes appended to an input.
    private static let padBytes = 256 << 10

    static func check(_ bytes: [UInt8]) throws {
        var input = FuzzInput(bytes)
        let isRepaired = input.flag()
        var (header, blocks) = (input.bytes, [] as [UInt8])
        var reader = ByteReader(header)
        guard let first = try? ChunkSliceHeader(from: &reader) else { return }
        blocks = Array(header.suffix(reader.left))
        header.removeLast(reader.left)
        try require(first.encoded == header, "the encoded header differs")
        if isRepaired, first.storedBytes <= blocks.count + Self.padBytes {
            blocks = Array(blocks.prefix(first.storedBytes))
            blocks += [UInt8](repeating: 0, count: first.storedBytes - blocks.count)
            Self.repair(&header, first, blocks)
        }
        reader = ByteReader(header)
        let sound = try ChunkSliceHeader(from: &reader)
        guard let slice = try? ChunkSlice(header: sound, blocks: ByteBuffer(bytes: blocks)) else {
            try require(sound.storedBytes != blocks.count, "refused although it has the announced length")
            return
        }
        try Self.checkSlice(slice)
    }

    private static func checkSlice(_ slice: ChunkSlice) throws {
        let isSound = (try? slice.verify()) != nil
        guard let content = try? slice.content() else { return }
        try require(isSound, "corrupt content")
        let bytes = slice.header.contentRange.count
        try require(content.readableBytes == bytes, "wrong length: \(bytes), \(content)")
        var joined = ByteBuffer()
        for block in slice.header.blocks {
            var part = try slice.slice(ofBlocks: block..<(block + 1)).content()
            joined.writeBuffer(&part)
        }
        try require(joined == content, "separately decoded blocks differ")
        guard bytes <= Self.againBytes else { return }
        for codec in BlockCodec.allCases {
            let chunk = StoredChunk.encode(content, with: codec)
            try require(try chunk.content() == content, "encoded and decoded content differs")
        }
    }

    /// Corrects the checksum of each block.
    private static func repair(_ header: inout [UInt8], _ slice: ChunkSliceHeader, _ blocks: [UInt8]) {
        var start = 0
        var place = header.count - slice.table.flatMap(\.encoded).count
        for entry in slice.table {
            let block = Array(blocks[start..<(start + entry.storedBytes)])
            var writer = ByteWriter()
            writer.write(CRC32C.checksum(of: block))
            // Codec, stored bytes and checksum; a tag may follow.
            let end = place + 9
            header.replaceSubrange((end - 4)..<end, with: writer.bytes)
            (start, place) = (start + entry.storedBytes, place + entry.encoded.count)
        }
    }
}
