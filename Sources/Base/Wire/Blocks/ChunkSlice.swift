package import NIOCore
package import StoreModel

/// Adjacent blocks of a chunk as stored: the unit of reads.
package struct ChunkSlice: Hashable, Sendable {
    package let header: ChunkSliceHeader
    /// The blocks as stored, one after another: ``ChunkSliceHeader/storedBytes``.
    package let blocks: ByteBuffer

    /// Combines a header and blocks that were read or received.
    ///
    /// Checks the length only: see ``verify()``.
    package init(header: ChunkSliceHeader, blocks: ByteBuffer) throws(BlockError) {
        guard blocks.readableBytes == header.storedBytes else {
            throw .wrongLength(announced: header.storedBytes, found: blocks.readableBytes)
        }
        self.header = header
        self.blocks = blocks
    }

    init(header: ChunkSliceHeader, verified blocks: ByteBuffer) {
        precondition(blocks.readableBytes == header.storedBytes, "The table fits the blocks.")
        self.header = header
        self.blocks = blocks
    }

    /// Some of the blocks, without a copy.
    ///
    /// `blocks` are indices in the chunk.
    package func slice(ofBlocks blocks: Range<Int>) throws(BlockError) -> ChunkSlice {
        let own = self.header.blocks
        guard !blocks.isEmpty, blocks.lowerBound >= own.lowerBound, blocks.upperBound <= own.upperBound else {
            throw .noSuchBlocks(blocks)
        }
        let table = self.header.table
        let before = table[..<(blocks.lowerBound - own.lowerBound)].reduce(0) {
            $0 + $1.storedBytes
        }
        let header = self.header.slice(ofBlocks: blocks)
        return ChunkSlice(header: header, verified: self.stored(at: before, header.storedBytes))
    }

    /// Checks every block against its checksum.
    package func verify() throws(BlockError) {
        try self.forEachBlock { _, _, _ throws(BlockError) in }
    }

    /// The content of the blocks, verified.
    ///
    /// Returned without a copy if all blocks are stored uncompressed.
    ///
    /// - Throws: ``BlockError/damaged(block:)`` or ``BlockError/undecodable(block:)`` for the first block that is
    ///   damaged; no content is returned then.
    package func content() throws(BlockError) -> ByteBuffer {
        if let index = self.header.table.firstIndex(where: { $0.tag != nil }) {
            throw .notAuthentic(block: self.header.firstBlock + index)
        }
        if self.header.table.allSatisfy({ $0.codec == .raw }) {
            try self.verify()
            return self.blocks.slice()
        }
        let bytes = self.header.contentRange.count
        var content = ByteBufferAllocator().buffer(capacity: bytes)
        var decoder = BlockDecoder()
        try self.forEachBlock { block, entry, stored throws(BlockError) in
            let bytes = ChunkHeader.contentBytes(ofBlock: block, in: self.header.contentBytes)
            guard decoder.decode(stored, codec: entry.codec, contentBytes: bytes, into: &content) else {
                throw .undecodable(block: block)
            }
        }
        assert(content.readableBytes == bytes, "The content is as long as its blocks.")
        return content
    }

    /// The content of encrypted blocks, which their tags verify in place of the checksums.
    ///
    /// `decrypt` gets the position of a block in this slice, its entry, the length of its content and its stored bytes.
    /// It appends the unencrypted bytes to the last argument, and returns whether the block is authentic.
    ///
    /// - Throws: ``BlockError/notAuthentic(block:)`` or ``BlockError/undecodable(block:)``.
    package func content(
        decrypting decrypt: (Int, BlockEntry, _ contentBytes: Int, ByteBuffer, inout ByteBuffer) -> Bool
    ) throws(BlockError) -> ByteBuffer {
        var content = ByteBufferAllocator().buffer(capacity: self.header.contentRange.count)
        var decoder = BlockDecoder()
        var compressed = ByteBuffer()
        var offset = 0
        for (index, entry) in self.header.table.enumerated() {
            let block = self.header.firstBlock + index
            let bytes = ChunkHeader.contentBytes(ofBlock: block, in: self.header.contentBytes)
            let stored = self.stored(at: offset, entry.storedBytes)
            offset += entry.storedBytes
            // An uncompressed block is decrypted straight into the content.
            if entry.codec == .raw {
                guard decrypt(index, entry, bytes, stored, &content) else {
                    throw .notAuthentic(block: block)
                }
                continue
            }
            compressed.clear()
            guard decrypt(index, entry, bytes, stored, &compressed) else {
                throw .notAuthentic(block: block)
            }
            guard decoder.decode(compressed, codec: entry.codec, contentBytes: bytes, into: &content) else {
                throw .undecodable(block: block)
            }
        }
        return content
    }

    /// The same blocks after a change of their stored bytes that keeps the lengths.
    ///
    /// `transform` gets the position of a block in this slice, its entry, the length of its content and a copy of its
    /// bytes to change. It returns the block's new tag.
    package func transformed(
        _ transform: (Int, BlockEntry, _ contentBytes: Int, inout ByteBuffer) -> AuthenticationTag?
    ) -> ChunkSlice {
        var blocks = ByteBufferAllocator().buffer(capacity: self.header.storedBytes)
        var table: [BlockEntry] = []
        for (block, entry) in zip(self.header.blocks, self.header.table) {
            var stored = self.stored(at: blocks.readableBytes, entry.storedBytes)
            let bytes = ChunkHeader.contentBytes(ofBlock: block, in: self.header.contentBytes)
            let tag = transform(table.count, entry, bytes, &stored)
            table.append(
                BlockEntry(
                    codec: entry.codec,
                    storedBytes: entry.storedBytes,
                    checksum: CRC32C.checksum(of: stored),
                    tag: tag
                )
            )
            blocks.writeImmutableBuffer(stored)
        }
        let header = ChunkSliceHeader(
            contentBytes: self.header.contentBytes,
            firstBlock: self.header.firstBlock,
            table: table
        )
        return ChunkSlice(header: header, verified: blocks)
    }

    /// Calls the closure with each block, its checksum verified, and its index in the chunk.
    private func forEachBlock(_ body: (Int, BlockEntry, ByteBuffer) throws(BlockError) -> Void) throws(BlockError) {
        var offset = 0
        for (block, entry) in zip(self.header.blocks, self.header.table) {
            let stored = self.stored(at: offset, entry.storedBytes)
            guard CRC32C.checksum(of: stored) == entry.checksum else { throw .damaged(block: block) }
            try body(block, entry, stored)
            offset += entry.storedBytes
        }
    }

    private func stored(at offset: Int, _ count: Int) -> ByteBuffer {
        guard let slice = self.blocks.getSlice(at: self.blocks.readerIndex + offset, length: count) else {
            preconditionFailure("Blocks at \(offset) lie outside \(self.blocks).")
        }
        return slice
    }
}
