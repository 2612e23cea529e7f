/// Cluster version, as in etcd: the newest format of records that every member can read.
///
///     number u8
///
/// A coordinator writes a newer format only after all members have stated that they read it, so nodes can be upgraded
/// one by one. Source: docs/protocol/layout.md, "Cluster format".
package struct ClusterFormat: Hashable, Comparable, Sendable, BinaryRecord {
    /// The format of release 0.2.0; lower numbers were those of development builds.
    package static let first = ClusterFormat(6)
    /// The format of release 0.3.0, which adds zstd, jobs, locks, encryption, snapshots and codes.
    package static let second = ClusterFormat(8)
    /// The format that adds byte planes, web sites, and manifests that state what they borrow.
    package static let third = ClusterFormat(9)
    /// The format of release 0.4.0, which adds the generations of jobs, and snapshots that count in no quota.
    package static let fourth = ClusterFormat(10)
    /// The format of the builds between 0.2.0 and 0.3.0; no node writes it, and a start migrates it to ``second``.
    package static let interim = ClusterFormat(7)
    /// The newest format that this release reads.
    package static let newest = fourth

    package let number: UInt8

    package init(_ number: UInt8) { self.number = number }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.number = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) { writer.write(self.number) }

    /// The runs of one manifest that all members read: ``Limit/segmentRuns`` at most.
    package var segmentRuns: Int { self < .second ? 30_000 : Limit.segmentRuns }

    /// Whether all members read a manifest with this many runs and extents.
    package func holds(runs: Int, extents: Int) -> Bool {
        runs <= (extents == 0 ? self.segmentRuns : Limit.encryptedRuns) && extents <= Limit.extents
    }

    /// The runs that a part copy can share, so that all members read it after the completion has added one at each end.
    package var sharedPartRuns: Int { (self < .second ? 1_024 : Limit.partRuns) - 2 }

    /// The snapshots of one bucket that all members read.
    package var bucketSnapshots: Int { (self < .fourth ? 3 : 4) * Limit.snapshots }

    package static func < (left: Self, right: Self) -> Bool { left.number < right.number }
}
