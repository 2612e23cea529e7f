package import PeerProtocol
package import StoreModel

extension ChunkPiece {
    /// The pieces of chunks that a range of an object consists of, in order; only the first `most` if there are more.
    ///
    /// - Precondition: the range lies within the segments.
    package static func all(_ segments: [SegmentRun], range: Range<UInt64>, most: Int = .max) -> [ChunkPiece] {
        var steps = BlockRangePlan(segments, range, blocks: Limit.chunkBlocks)
        var pieces: [ChunkPiece] = []
        while pieces.count < most, let step = steps.next() {
            let base = step.blocks.lowerBound * Limit.blockBytes
            pieces.append(
                ChunkPiece(source: step.chunk, range: (base + step.part.lowerBound)..<(base + step.part.upperBound))
            )
        }
        return pieces
    }
}
