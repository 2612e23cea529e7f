package import StoreModel

/// Compression of a stored block.
///
/// Layout: docs/protocol/blocks.md, "Codecs".
package enum BlockCodec: UInt8, Hashable, Sendable, CaseIterable {
    /// Uncompressed.
    case raw = 0
    /// One zlib stream.
    case deflate = 1
    /// One Zstandard frame.
    case zstd = 2

    /// The codec that a node writes if it is set to this one.
    ///
    /// Nodes of 0.2.0 cannot read zstd, so deflate replaces it until all members are upgraded.
    package func written(under format: ClusterFormat) -> BlockCodec {
        self == .zstd && format < .second ? .deflate : self
    }
}

/// One row of a chunk's block table.
package struct BlockEntry: Hashable, Sendable, BinaryRecord {
    package static let byteCount = 9

    package let codec: BlockCodec
    /// Bytes of the block as stored: 1 to its content bytes; fewer than those if compressed.
    package let storedBytes: Int
    /// CRC32C of the block as stored.
    package let checksum: UInt32

    package init(codec: BlockCodec, storedBytes: Int, checksum: UInt32) {
        precondition((1...Limit.blockBytes).contains(storedBytes), "A block is never empty.")
        self.codec = codec
        self.storedBytes = storedBytes
        self.checksum = checksum
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let tag: UInt8 = try reader.read()
        guard let codec = BlockCodec(rawValue: tag) else { throw .unknownTag(tag) }
        let storedBytes = Int(try reader.read(UInt32.self))
        guard (1...Limit.blockBytes).contains(storedBytes) else {
            throw .tooLong(bytes: storedBytes, limit: Limit.blockBytes)
        }
        self.codec = codec
        self.storedBytes = storedBytes
        self.checksum = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.codec.rawValue)
        writer.write(UInt32(self.storedBytes))
        writer.write(self.checksum)
    }
}

/// Why stored blocks were refused.
///
/// `block` is the index in the whole chunk.
package enum BlockError: Error, Hashable, Sendable {
    /// The table announces other lengths than the bytes have.
    case wrongLength(announced: Int, found: Int)
    /// The bytes are not those that were stored.
    case damaged(block: Int)
    /// The checksum is right, but the stream does not decompress to exactly the block's content.
    case undecodable(block: Int)
    /// No such blocks in the chunk, or in what was read of it.
    case noSuchBlocks(Range<Int>)
}
