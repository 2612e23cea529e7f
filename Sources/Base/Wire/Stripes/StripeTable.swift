package import NIOCore
package import StoreModel

/// The stripe table: the headers of a stripe's data chunks, in block 0 of each parity chunk.
///
///     version u8 = 1 | code u8 | row u8 | headers: u32 count, each | zeros up to 128 KiB
///
/// Block b + 1 of a parity chunk is the parity of the stored bytes from b × 128 KiB on (rule E7). Source:
/// docs/protocol/erasure-coding.md, "Code".
package struct StripeTable: Hashable, Sendable, BinaryRecord {
    private static let version: UInt8 = 1

    package let code: ErasureCode
    /// The parity row of the chunk that has this table, from 0.
    package let row: Int
    /// One header for each data chunk, in the order of their places; never empty.
    package let headers: [ChunkHeader]

    package init(code: ErasureCode, row: Int, headers: [ChunkHeader]) {
        precondition((1...code.data).contains(headers.count) && row < code.parity)
        self.code = code
        self.row = row
        self.headers = headers
    }

    /// Reads the table from blocks of a parity chunk; returns nil unless they have an intact one.
    package init?(in slice: ChunkSlice, of stripe: Stripe) {
        guard let block = try? slice.slice(ofBlocks: 0..<1).content() else { return nil }
        let bytes = block.readableBytesView.prefix(7 + stripe.code.data * ChunkHeader.byteCountMax)
        var reader = ByteReader(Array(bytes))
        guard let table = try? Self(from: &reader), table.code == stripe.code,
            slice.header.contentBytes == Limit.blockBytes + table.parityBytes
        else { return nil }
        self = table
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == Self.version else { throw .unsupportedVersion(version) }
        self.code = try ErasureCode(from: &reader)
        self.row = Int(try reader.read(UInt8.self))
        self.headers = try reader.readList(limit: self.code.data)
        guard self.row < self.code.parity, !self.headers.isEmpty,
            self.headers.allSatisfy({ $0.table.count <= ErasureCode.chunkBlocksMax })
        else { throw .invalid("stripe table") }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(Self.version)
        self.code.encode(into: &writer)
        writer.write(UInt8(self.row))
        writer.writeList(self.headers)
    }

    /// Bytes of parity in each parity chunk: the stored bytes of the longest data chunk.
    package var parityBytes: Int { self.headers.map(\.storedBytes).max() ?? 0 }

    /// The blocks of the chunk at a place that cover a range of the stripe's stored bytes.
    ///
    /// - Returns: nil if the chunk ends before the range, where it counts as zeros.
    /// - Precondition: the stripe has a chunk at the place.
    package func blocks(at place: Int, covering range: Range<Int>) -> Range<Int>? {
        guard place < self.code.data else {
            let end = ChunkHeader.blockCount(contentBytes: min(range.upperBound, self.parityBytes))
            return (range.lowerBound / Limit.blockBytes + 1)..<(end + 1)
        }
        var start = 0
        var covering = [Int]()
        for (block, entry) in self.headers[place].table.enumerated() {
            if range.overlaps(start..<(start + entry.storedBytes)) { covering.append(block) }
            start += entry.storedBytes
        }
        return covering.first.map { $0..<($0 + covering.count) }
    }

    /// The bytes with which some blocks take part in the code, and their offset in the stripe.
    ///
    /// - Returns: nil unless the blocks are intact, and are those that the table describes.
    /// - Precondition: the stripe has a chunk at the place; the slice lacks the table's block.
    package func codedBytes(in slice: ChunkSlice, at place: Int) -> (ByteBuffer, offset: Int)? {
        let blocks = slice.header.blocks
        guard place < self.code.data else {
            guard slice.header.contentBytes == Limit.blockBytes + self.parityBytes, let bytes = try? slice.content()
            else { return nil }
            return (bytes, (blocks.lowerBound - 1) * Limit.blockBytes)
        }
        let header = self.headers[place]
        guard blocks.upperBound <= header.table.count, slice.header == ChunkSliceHeader(header, blocks: blocks),
            (try? slice.verify()) != nil
        else { return nil }
        return (slice.blocks, header.storedRange(ofBlocks: blocks).lowerBound)
    }

    /// Whether the checksums of a parity chunk can be right, judged without its data (rule E11).
    ///
    /// Row 0 is the exclusive or of the data chunks, and CRC-32C is affine. So the checksum of a block of row 0 follows
    /// from those of uncompressed data blocks of the same length.
    package func agrees(withParity parity: ChunkHeader) -> Bool {
        guard self.row == 0, self.headers.allSatisfy({ $0.table.allSatisfy { $0.codec == .raw } }) else { return true }
        let zeros = CRC32C.checksum(of: ByteBuffer(repeating: 0, count: Limit.blockBytes))
        return parity.table.dropFirst().enumerated().allSatisfy { block, entry in
            let data = self.headers.filter { block < $0.table.count }.map { $0.table[block] }
            guard (data + [entry]).allSatisfy({ $0.storedBytes == Limit.blockBytes }) else { return true }
            return entry.checksum == data.reduce(zeros) { $0 ^ $1.checksum ^ zeros }
        }
    }
}
