/// Cluster version, as in etcd: the newest format of records that every member can read.
///
///     number u8
///
/// A coordinator writes a newer format only after all members have stated that they read it, so
/// nodes can be upgraded one by one. Source: docs/protocol/layout.md, "Cluster format".
package struct ClusterFormat: Hashable, Comparable, Sendable, BinaryRecord {
    /// That of release 0.1.0.
    package static let first = ClusterFormat(1)
    /// Register values with recent requests, and uploads with an idempotency key.
    package static let recentRequests = ClusterFormat(2)
    /// Archive pages of old versions, and a register for each upload.
    package static let archives = ClusterFormat(3)
    /// Manifests that travel with their chunk, and volume records that have both.
    package static let attachments = ClusterFormat(4)
    /// Parts that list their replaced chunks, and quotas of buckets per user.
    package static let replacedParts = ClusterFormat(5)
    /// The newest one that this release reads.
    package static let newest = replacedParts

    package let number: UInt8

    package init(_ number: UInt8) { self.number = number }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.number = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) { writer.write(self.number) }

    package static func < (left: Self, right: Self) -> Bool { left.number < right.number }
}
