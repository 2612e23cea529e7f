package import Register
package import StoreModel

/// Requests rows as the node has them, promises included, to migrate them.
///
///     partition u16 | keys: u32 count, byte string each | values u8
///
/// Source: docs/protocol/layout.md, "Migrating rows".
package struct HeldRowsRequest: Hashable, Sendable, BinaryRecord {
    /// Rows of one request.
    package static let keysMax = 1_000
    /// Maximum bytes of one reply, and of the rows of one ``InstallRequest``, but for the last row.
    package static let pageBytes = 2 << 20

    package let partition: PartitionID
    /// Keys of rows (``RegisterKey/row``), all of the partition.
    package let keys: [[UInt8]]
    package let withValues: Bool

    package init(partition: PartitionID, keys: [[UInt8]], withValues: Bool) {
        precondition(keys.count <= Self.keysMax)
        self.partition = partition
        self.keys = keys
        self.withValues = withValues
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.partition = try PartitionID(from: &reader)
        self.keys = try reader.readList(limit: Self.keysMax) { reader throws(RecordError) in
            try reader.readBytes(limit: RegisterKey.longestRow)
        }
        self.withValues = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        self.partition.encode(into: &writer)
        writer.writeList(self.keys) { $0.writeBytes($1) }
        writer.write(self.withValues)
    }
}

/// One row that is migrated: the accept that its old replicas have, sent once more.
///
///     row key as byte string | ballot | generation u64 | value
package struct InstalledRow: Hashable, Sendable, BinaryRecord {
    package let key: [UInt8]
    package let ballot: Ballot
    /// The generation of an accept; a chosen value has one that passes any fence.
    package let generation: UInt64
    package let value: RegisterValue

    package init(key: [UInt8], ballot: Ballot, generation: UInt64, value: RegisterValue) {
        self.key = key
        self.ballot = ballot
        self.generation = generation
        self.value = value
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.key = try reader.readBytes(limit: RegisterKey.longestRow)
        self.ballot = try Ballot(from: &reader)
        self.generation = try reader.read()
        let value = try reader.readBytes(limit: 2 * Limit.registerValueBytes)
        self.value = try RegisterValue(decoding: value)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeBytes(self.key)
        self.ballot.encode(into: &writer)
        writer.write(self.generation)
        writer.writeBytes(self.value.encoded)
    }
}

/// Installs rows of one partition on a node.
///
///     partition u16 | rows: u32 count, each
package struct InstallRequest: Hashable, Sendable, BinaryRecord {
    package let partition: PartitionID
    package let rows: [InstalledRow]

    package init(partition: PartitionID, rows: [InstalledRow]) {
        precondition(rows.count <= HeldRowsRequest.keysMax)
        self.partition = partition
        self.rows = rows
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.partition = try PartitionID(from: &reader)
        self.rows = try reader.readList(limit: HeldRowsRequest.keysMax)
    }

    package func encode(into writer: inout ByteWriter) {
        self.partition.encode(into: &writer)
        writer.writeList(self.rows)
    }
}

/// The reply to a request for fences, in order of buckets.
///
///     fences: u32 count, each | truncated u8
package struct FencePage: Hashable, Sendable, BinaryRecord {
    /// Fences of one page.
    package static let fencesMax = 10_000

    package let fences: [BucketFence]
    /// True if there may be more.
    package let isTruncated: Bool

    package init(fences: [BucketFence], isTruncated: Bool) {
        precondition(!isTruncated || !fences.isEmpty, "The next page begins after the last fence.")
        self.fences = fences
        self.isTruncated = isTruncated
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.fences = try reader.readList(limit: Self.fencesMax)
        self.isTruncated = try reader.readBool()
        guard !self.isTruncated || !self.fences.isEmpty else { throw .invalid("empty page") }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeList(self.fences)
        writer.write(self.isTruncated)
    }
}
