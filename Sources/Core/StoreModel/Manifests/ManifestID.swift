/// The id of a manifest: the partition of its register, and its creation ballot.
///
/// The creation ballot is that of the one accept that may create the manifest, so an id is unique and names the node
/// that drew it.
/// Source: docs/protocol/content.md, "Creation".
package struct ManifestID: Hashable, Comparable, Sendable, BinaryRecord, CustomStringConvertible {
    package static let byteCount = 2 + Ballot.byteCount

    package let partition: PartitionID
    package let creationBallot: Ballot

    package init(partition: PartitionID, creationBallot: Ballot) {
        self.partition = partition
        self.creationBallot = creationBallot
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.partition = try PartitionID(from: &reader)
        self.creationBallot = try Ballot(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        let end = writer.bytes.count + Self.byteCount
        self.partition.encode(into: &writer)
        self.creationBallot.encode(into: &writer)
        assert(writer.bytes.count == end, "The name of a manifest has a fixed length.")
    }

    package static func < (left: Self, right: Self) -> Bool {
        (left.partition, left.creationBallot) < (right.partition, right.creationBallot)
    }

    package var description: String { "\(self.partition)/\(self.creationBallot)" }
}
