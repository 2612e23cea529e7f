import StoreModel

/// Divides a range of an object into reads of consecutive blocks, each within one chunk; pure.
struct BlockRangePlan: Sendable {
    struct Step: Hashable, Sendable {
        let chunk: ChunkName
        let blocks: Range<Int>
        /// The bytes of the range in the content of these blocks.
        let part: Range<Int>
    }

    let segments: [SegmentRun]
    private let blocksMax: Int
    /// The rest of the range, as offsets in the object.
    private var rest: Range<UInt64>
    private var segment = 0
    /// Offset of the current segment in the object.
    private var segmentStart: UInt64 = 0

    /// - Precondition: the range lies within the segments.
    init(_ segments: [SegmentRun], _ range: Range<UInt64>, blocks: Int) {
        precondition(range.upperBound <= segments.reduce(0) { $0 + $1.length })
        precondition(blocks > 0)
        self.segments = segments
        self.rest = range
        self.blocksMax = blocks
    }

    /// Continues with another range.
    ///
    /// - Precondition: it lies within the segments, and after the steps so far.
    mutating func skip(to range: Range<UInt64>) { self.rest = range }

    /// The next step; nil at the end.
    mutating func next() -> Step? {
        guard !self.rest.isEmpty else { return nil }
        while self.rest.lowerBound >= self.segmentStart + self.segments[self.segment].length {
            self.segmentStart += self.segments[self.segment].length
            self.segment += 1
        }
        let run = self.segments[self.segment]
        let offset = self.rest.lowerBound - self.segmentStart
        let chunk = Int(offset / UInt64(run.chunkBytes))
        let chunkStart = UInt64(chunk) * UInt64(run.chunkBytes)
        let wantedEnd = min(self.rest.upperBound - self.segmentStart, run.length)
        let start = Int(offset - chunkStart)
        let end = Int(min(wantedEnd - chunkStart, UInt64(run.bytes(ofChunk: chunk))))
        let first = start / Limit.blockBytes
        let last = min((end - 1) / Limit.blockBytes, first + self.blocksMax - 1)
        let stop = min(end, (last + 1) * Limit.blockBytes)
        let base = first * Limit.blockBytes
        self.rest = (self.rest.lowerBound + UInt64(stop - start))..<self.rest.upperBound
        return Step(chunk: run.chunk(chunk), blocks: first..<(last + 1), part: (start - base)..<(stop - base))
    }
}
