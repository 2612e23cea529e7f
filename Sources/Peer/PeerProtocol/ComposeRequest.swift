package import NIOCore
package import StoreModel

/// A range of a chunk, for a chunk that is composed of such pieces.
package struct ChunkPiece: Hashable, Sendable, BinaryRecord {
    package let source: ChunkName
    /// Bytes of its content, never empty.
    package let range: Range<Int>
    /// Nodes to read from, in this order, but the receiver first if it is among them.
    package var sources: [NodeID]

    package init(source: ChunkName, range: Range<Int>, sources: [NodeID] = []) {
        precondition(!range.isEmpty && range.lowerBound >= 0)
        precondition(range.upperBound <= Limit.chunkBytes, "A chunk has no more bytes.")
        self.source = source
        self.range = range
        self.sources = sources
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.source = try ChunkName(from: &reader)
        let lower = Int(try reader.read(UInt32.self))
        let upper = Int(try reader.read(UInt32.self))
        guard lower < upper, upper <= Limit.chunkBytes else { throw .invalid("piece of a chunk") }
        self.range = lower..<upper
        self.sources = try reader.readList(limit: Limit.nodes)
    }

    package func encode(into writer: inout ByteWriter) {
        self.source.encode(into: &writer)
        writer.write(UInt32(self.range.lowerBound))
        writer.write(UInt32(self.range.upperBound))
        writer.writeList(self.sources)
    }
}

/// Has a node compose a chunk of pieces of others, which it reads from nodes that have them.
///
///     target chunk name | pieces: u32 count, each
///         source chunk name | first byte u32 | byte behind the last u32
///         | sources: u32 count, node ids
package struct ComposeRequest: Hashable, Sendable, BinaryRecord {
    /// Maximum number of pieces of one chunk.
    package static let piecesMax = 64

    package let target: ChunkName
    /// In order; 1 to ``piecesMax``, together at most ``Limit/chunkBytes``.
    package let pieces: [ChunkPiece]

    package init(target: ChunkName, pieces: [ChunkPiece]) {
        precondition(Self.areValid(pieces), "Pieces of one chunk: \(pieces)")
        self.target = target
        self.pieces = pieces
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.target = try ChunkName(from: &reader)
        self.pieces = try reader.readList(limit: Self.piecesMax)
        guard Self.areValid(self.pieces) else { throw .invalid("pieces of a chunk") }
    }

    package func encode(into writer: inout ByteWriter) {
        self.target.encode(into: &writer)
        writer.writeList(self.pieces)
    }

    /// Whether the pieces fit into one chunk.
    package static func areValid(_ pieces: [ChunkPiece]) -> Bool {
        (1...Self.piecesMax).contains(pieces.count) && pieces.reduce(0) { $0 + $1.range.count } <= Limit.chunkBytes
    }
}

/// The reply to ``ComposeRequest``.
package struct ComposedChunk: Hashable, Sendable, BinaryRecord {
    package static let digestBytes = 16

    /// Stored bytes that were read from other nodes; 0 if the node had the chunk.
    package let bytesMoved: UInt64
    /// MD5 of the chunk's content.
    package let digest: [UInt8]

    package init(bytesMoved: UInt64, digest: [UInt8]) {
        precondition(digest.count == Self.digestBytes)
        self.bytesMoved = bytesMoved
        self.digest = digest
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.bytesMoved = try reader.read()
        self.digest = try reader.readRaw(Self.digestBytes)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.bytesMoved)
        writer.writeRaw(self.digest)
    }
}

extension ChunkPiece {
    /// The blocks that contain the piece.
    package var blocks: Range<Int> {
        let last = (self.range.upperBound - 1) / Limit.blockBytes
        return (self.range.lowerBound / Limit.blockBytes)..<(last + 1)
    }

    /// The piece within the content of its ``blocks``; nil if that is too short.
    package func bytes(in content: ByteBuffer) -> ByteBuffer? {
        content.getSlice(at: content.readerIndex + self.range.lowerBound % Limit.blockBytes, length: self.range.count)
    }
}
