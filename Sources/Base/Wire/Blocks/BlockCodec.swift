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
    /// The byte planes of an array of numbers, in one Zstandard frame.
    ///
    /// An encoder with this codec chooses for each block between it and ``zstd``.
    case planes = 3

    /// The codec with which a node encodes if it is set to this one.
    ///
    /// Nodes of 0.2.0 cannot read zstd, and those of 0.3.0 no planes, so an older codec replaces each until all members
    /// are upgraded.
    package func written(under format: ClusterFormat) -> BlockCodec {
        switch self {
        case .raw, .deflate: self
        case .zstd, .planes: format < .second ? .deflate : format < .third ? .zstd : self
        }
    }
}

/// One row of a chunk's block table.
package struct BlockEntry: Hashable, Sendable, BinaryRecord {
    /// Bytes of the longest entry, that of an encrypted block.
    static let byteCountMax = 9 + AuthenticationTag.byteCount
    /// The bit of the codec's number that says that the block is encrypted.
    private static let encryptedFlag: UInt8 = 128

    package let codec: BlockCodec
    /// Bytes of the block as stored: 1 to its content bytes; fewer than those if compressed.
    package let storedBytes: Int
    /// CRC32C of the block as stored.
    package let checksum: UInt32
    /// The tag of an encrypted block; nil for an unencrypted one.
    package let tag: AuthenticationTag?

    package init(codec: BlockCodec, storedBytes: Int, checksum: UInt32, tag: AuthenticationTag? = nil) {
        precondition((1...Limit.blockBytes).contains(storedBytes), "A block is never empty.")
        self.codec = codec
        self.storedBytes = storedBytes
        self.checksum = checksum
        self.tag = tag
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let number: UInt8 = try reader.read()
        guard let codec = BlockCodec(rawValue: number & ~Self.encryptedFlag) else { throw .unknownTag(number) }
        let storedBytes = Int(try reader.read(UInt32.self))
        guard (1...Limit.blockBytes).contains(storedBytes) else {
            throw .tooLong(bytes: storedBytes, limit: Limit.blockBytes)
        }
        self.codec = codec
        self.storedBytes = storedBytes
        self.checksum = try reader.read()
        self.tag = number & Self.encryptedFlag == 0 ? nil : try AuthenticationTag(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.codec.rawValue | (self.tag == nil ? 0 : Self.encryptedFlag))
        writer.write(UInt32(self.storedBytes))
        writer.write(self.checksum)
        self.tag?.encode(into: &writer)
    }

    /// Bytes of the binary form.
    var byteCount: Int { Self.byteCountMax - (self.tag == nil ? AuthenticationTag.byteCount : 0) }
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
    /// The block is encrypted and there is no key, or it does not belong to this key and place.
    case notAuthentic(block: Int)
    /// No such blocks in the chunk, or in what was read of it.
    case noSuchBlocks(Range<Int>)
}
