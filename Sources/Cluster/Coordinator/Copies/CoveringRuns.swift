import StoreModel

/// The chunks that contain a range of an object; pure.
struct CoveringRuns: Hashable, Sendable {
    /// In order; empty if the range is.
    private(set) var runs: [SegmentRun] = []
    /// Bytes of the first chunk that precede the range.
    private(set) var skippedBytes: UInt32 = 0

    /// - Precondition: the range lies within the segments.
    init(_ segments: [SegmentRun], _ range: Range<UInt64>) {
        guard !range.isEmpty else { return }
        var start: UInt64 = 0
        for run in segments where start < range.upperBound {
            let end = start + run.length
            if end > range.lowerBound { self.add(run, at: start, range: range) }
            start = end
        }
        precondition(range.upperBound <= start, "The range lies within the object.")
    }

    private mutating func add(_ run: SegmentRun, at start: UInt64, range: Range<UInt64>) {
        let chunk = UInt64(run.chunkBytes)
        let lower = max(range.lowerBound, start) - start
        let upper = min(range.upperBound - start, run.length)
        let first = lower / chunk
        let last = (upper - 1) / chunk
        if self.runs.isEmpty { self.skippedBytes = UInt32(lower - first * chunk) }
        self.runs.append(run.chunks(Int(first)...Int(last)))
    }
}

extension SegmentRun {
    /// Consecutive chunks of the run.
    ///
    /// - Precondition: the run has them.
    func chunks(_ range: ClosedRange<Int>) -> SegmentRun {
        precondition(range.upperBound < self.count && range.lowerBound >= 0)
        let chunk = UInt64(self.chunkBytes)
        let start = UInt64(range.lowerBound) * chunk
        let end = min(UInt64(range.upperBound + 1) * chunk, self.length)
        return SegmentRun(
            manifest: self.manifest,
            part: self.part,
            attempt: self.attempt,
            first: self.first + UInt32(range.lowerBound),
            chunkBytes: Int(self.chunkBytes),
            length: end - start
        )
    }
}

extension [SegmentRun] {
    /// All chunks but the first.
    func droppingFirstChunk() -> [SegmentRun] {
        guard let first = self.first else { return [] }
        let rest = self.dropFirst()
        return first.count > 1 ? [first.chunks(1...(first.count - 1))] + rest : Array(rest)
    }

    /// All chunks but the last.
    func droppingLastChunk() -> [SegmentRun] {
        guard let last = self.last else { return [] }
        let rest = self.dropLast()
        return last.count > 1 ? rest + [last.chunks(0...(last.count - 2))] : Array(rest)
    }

    /// Appends runs; chunks that continue the last run become part of it.
    mutating func join(_ runs: [SegmentRun]) {
        for run in runs {
            if let last = self.last, let joined = last.joined(with: run) {
                self[self.count - 1] = joined
            } else {
                self.append(run)
            }
        }
    }
}

extension SegmentRun {
    /// Merges this run with `next`; returns nil unless `next` continues it directly.
    fileprivate func joined(with next: SegmentRun) -> SegmentRun? {
        guard next.manifest == self.manifest, next.part == self.part, next.attempt == self.attempt,
            next.chunkBytes == self.chunkBytes, self.length % UInt64(self.chunkBytes) == 0,
            UInt64(next.first) == UInt64(self.first) + UInt64(self.count)
        else { return nil }
        return SegmentRun(
            manifest: self.manifest,
            part: self.part,
            attempt: self.attempt,
            first: self.first,
            chunkBytes: Int(self.chunkBytes),
            length: self.length + next.length
        )
    }
}
