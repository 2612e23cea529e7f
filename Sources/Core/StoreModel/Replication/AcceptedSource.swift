/// An administrator's consent that a bucket takes replicas: the bytes of its document.
///
///     user id text | since u64 | retention of points
///
/// Source: docs/protocol/replication.md, rule REPL-9.
package struct AcceptedSource: Hashable, Sendable, BinaryRecord {
    /// The only user that may write replicas, by its id in stored records; never root.
    package let user: String
    /// When the consent was given, or restored from a backup.
    package var since: HybridTime
    package var retention = PointRetention()

    package init(user: String, since: HybridTime) {
        self.user = user
        self.since = since
    }

    /// Differs for each bucket, and after each recovery of one.
    package func identity(of bucket: BucketID) -> UInt64 {
        StableHash.value(ofWords: bucket.encoded + self.since.encoded)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.user = try reader.readText()
        self.since = try HybridTime(from: &reader)
        self.retention = try PointRetention(from: &reader)
        guard !self.user.isEmpty else { throw .invalid("user of a source") }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.user)
        self.since.encode(into: &writer)
        self.retention.encode(into: &writer)
    }
}

extension BucketSettings {
    /// Nil unless the bucket is a target; its change has checked that the document can be decoded.
    package var acceptedSource: AcceptedSource? {
        self[.acceptedSource].flatMap { try? AcceptedSource(decoding: $0) }
    }
}
