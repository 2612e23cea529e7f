import StoreModel

/// Decides which small runs at the end of some content are stored again as one (size-tiered compaction); pure.
///
/// Runs are merged once the first of them is at most an eighth of all. So a byte is copied at most once for each factor
/// of eight up to ``smallRunBytes``, and the number of small runs grows with the logarithm of the appends. Source:
/// docs/protocol/appends.md, rule APPEND-3.
struct TailMerge: Hashable, Sendable {
    /// A run of this length or more is never merged (1 MiB).
    static let smallRunBytes: UInt64 = 1 << 20
    /// One merge has at least this many runs, and makes the first one this many times as long.
    static let fanIn = 8
    /// The most runs that one merge reads.
    static let runsMax = 128
    /// The most bytes that one merge reads (8 MiB).
    static let bytesMax = UInt64(fanIn) * smallRunBytes

    /// The runs that stay; all of them if no merge is due.
    let runs: [SegmentRun]
    /// Where the content is in these runs; empty if it is unencrypted.
    let extents: [Extent]
    /// The bytes of content in these runs; the content after them is merged.
    let keptBytes: UInt64

    /// - Parameters:
    ///   - runs: The runs of the content, which ends with the last one unless it has extents.
    ///   - extents: Where the content is in the runs, if it is encrypted.
    ///   - skippedBytes: The bytes of the first chunk that precede content without extents.
    init(_ runs: [SegmentRun], extents: [Extent], skippedBytes: UInt64 = 0) {
        var count = runs.count
        var tailBytes: UInt64 = 0
        for index in runs.indices.suffix(Self.runsMax).reversed() {
            let length = runs[index].length
            guard length < Self.smallRunBytes, tailBytes + length <= Self.bytesMax else { break }
            tailBytes += length
            if runs.count - index >= Self.fanIn, length * UInt64(Self.fanIn) <= tailBytes { count = index }
        }
        self.runs = Array(runs[..<count])
        let end = self.runs.bytes ?? 0
        self.extents = extents.prefix { $0.storedOffset < end }.map { extent in
            var extent = extent
            extent.length = min(extent.length, end - extent.storedOffset)
            return extent
        }
        self.keptBytes = extents.isEmpty ? end - min(end, skippedBytes) : self.extents.reduce(0) { $0 + $1.length }
    }

    /// The runs and extents of the content that stays, followed by those of one further body.
    func followed(by runs: [SegmentRun], extents: [Extent]) -> (runs: [SegmentRun], extents: [Extent]) {
        assert(self.extents.isEmpty == extents.isEmpty, "Both are encrypted, or neither is.")
        let end = self.runs.bytes ?? 0
        let moved = extents.map { extent in
            var extent = extent
            extent.storedOffset += end
            return extent
        }
        return (self.runs + runs, self.extents + moved)
    }

    /// Whether content looks like an object that grows, so that further appends may soon replace its last chunks.
    static func mayReplaceEnd(of runs: [SegmentRun]) -> Bool {
        guard let last = runs.last, last.length < Self.smallRunBytes else { return false }
        return runs.contains { $0.manifest != last.manifest }
    }
}
