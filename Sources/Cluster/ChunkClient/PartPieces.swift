package import StoreModel

/// A range of an object, divided for a part: whole chunks, which can be shared or pulled unchanged, and the pieces of
/// chunks at its ends; pure.
package struct PartPieces: Hashable, Sendable {
    /// The piece before the first whole chunk; offsets in the object.
    package var head: Range<UInt64>?
    /// Whole chunks, in order.
    package var whole: [SegmentRun] = []
    /// The piece after the last whole chunk.
    package var tail: Range<UInt64>?

    /// Divides a range of an object with these segments.
    ///
    /// - Precondition: the range lies within the segments.
    package init(_ segments: [SegmentRun], _ range: Range<UInt64>) {
        var start: UInt64 = 0
        for run in segments {
            let end = start + run.length
            if start < range.upperBound, end > range.lowerBound {
                self.add(run, at: start, range: range)
            }
            start = end
            if start >= range.upperBound { break }
        }
        precondition(range.upperBound <= start, "The range lies within the object.")
    }

    private mutating func add(_ run: SegmentRun, at start: UInt64, range: Range<UInt64>) {
        let chunk = UInt64(run.chunkBytes)
        let lower = max(range.lowerBound, start) - start
        let upper = min(range.upperBound - start, run.length)
        // The first chunk that begins in the range, and the first that does not end in it.
        let first = (lower + chunk - 1) / chunk
        let stop = upper == run.length ? UInt64(run.count) : upper / chunk
        let firstStart = min(first * chunk, run.length)
        let stopStart = min(stop * chunk, run.length)
        guard firstStart <= stopStart else {
            // The range lies within one chunk.
            self.head = (start + lower)..<(start + upper)
            return
        }
        if lower < firstStart { self.head = (start + lower)..<(start + firstStart) }
        if first < stop {
            self.whole.append(
                SegmentRun(
                    manifest: run.manifest,
                    part: run.part,
                    attempt: run.attempt,
                    first: run.first + UInt32(first),
                    chunkBytes: Int(run.chunkBytes),
                    length: stopStart - firstStart
                )
            )
        }
        if stopStart < upper { self.tail = (start + stopStart)..<(start + upper) }
    }
}
