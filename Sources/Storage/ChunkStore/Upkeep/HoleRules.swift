import Runtime

/// What a store does so that deleted space returns on a file system that frees more than a page at a time.
///
/// Holes free nothing there while a neighbour is alive. So preallocation keeps long records in extents of their own,
/// holes grow to whole blocks, and volumes of short records are compacted early.
///
/// Source: docs/format/volumes.md, "Large blocks and btrfs".
struct HoleRules: Sendable {
    /// The extent that short records share on btrfs, and the largest block; NFS reports its transfer size as one.
    private static let unitBytesMax: UInt64 = 128 << 10
    private static let pageBytes = UInt64(RecordShape.pageBytes)

    /// A multiple of a page.
    let blockBytes: UInt64
    private let freesWholeExtents: Bool

    init(_ geometry: DiskGeometry) {
        self.blockBytes = RecordShape.wholePages(min(max(1, geometry.blockBytes), Self.unitBytesMax))
        self.freesWholeExtents = geometry.freesWholeExtents
    }

    /// Whether the hole of a record may free nothing.
    var isCoarse: Bool { self.unitBytes > Self.pageBytes }

    private var unitBytes: UInt64 { self.freesWholeExtents ? Self.unitBytesMax : self.blockBytes }

    /// Whether compaction is worthwhile for a volume of `end` bytes.
    ///
    /// That is so if less than a quarter is live; or less than two thirds, if its records are too short for holes.
    func isSparse(liveRecords: Int, liveBytes: UInt64, end: UInt64) -> Bool {
        let hasShortRecords = self.isCoarse && liveBytes < UInt64(liveRecords) * 4 * self.unitBytes
        return hasShortRecords ? liveBytes * 3 < end * 2 : liveBytes * 4 < end
    }

    /// The space to preallocate for records of `bytes`, if the usual `plenty` would keep space from returning.
    func preallocation(for bytes: UInt64, priority: IOPriority, insteadOf plenty: UInt64) -> UInt64 {
        if self.freesWholeExtents { return bytes < self.unitBytes ? self.unitBytes : 0 }
        return self.isCoarse && priority == .upkeep ? 0 : plenty
    }
}
