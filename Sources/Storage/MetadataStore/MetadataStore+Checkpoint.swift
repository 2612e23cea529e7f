import Register
import Runtime
package import StoreModel
import Synchronization
import Wire

/// Checkpoint of a clean shutdown: what a start would otherwise read all rows for.
///
///     incarnation u32 | scrubbed: time? | list of (partition | list of (range u16 | digest))
///     | sizes? | list of suspect registers | version u8 = 3
///
/// Only the next incarnation uses it, so none survives a crash. At most 21 MB.
/// Source: docs/protocol/registers.md, "Anti-entropy".
private struct Checkpoint: BinaryRecord {
    private static let version: UInt8 = 3

    let incarnation: UInt32
    var scrubbed: HybridTime?
    var digests: [(partition: PartitionID, ranges: [RowDigest])] = []
    var usage: UsageTable?
    var suspects: [RegisterKey] = []

    init(incarnation: UInt32) { self.incarnation = incarnation }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.incarnation = try reader.read()
        self.scrubbed = try reader.readOptional()
        self.digests = try reader.readList(limit: PartitionID.all.count) { reader throws(RecordError) in
            let partition = try PartitionID(from: &reader)
            var ranges = [RowDigest](repeating: .none, count: RowDigest.ranges)
            _ = try reader.readList(limit: RowDigest.ranges) { reader throws(RecordError) in
                let range = Int(try reader.read(UInt16.self))
                guard range < RowDigest.ranges else { throw .invalid("range of a digest") }
                ranges[range] = try RowDigest(from: &reader)
            }
            return (partition, ranges)
        }
        self.usage = try reader.readOptional()
        self.suspects = try reader.readList(limit: SuspectRecords.countMax)
        guard try reader.read(UInt8.self) == Self.version else { throw .invalid("checkpoint") }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.incarnation)
        writer.writeOptional(self.scrubbed)
        writer.writeList(self.digests) { writer, digest in
            digest.partition.encode(into: &writer)
            writer.writeList(digest.ranges.indices.filter { digest.ranges[$0] != .none }) {
                $0.write(UInt16($1))
                digest.ranges[$1].encode(into: &$0)
            }
        }
        writer.writeOptional(self.usage)
        writer.writeList(self.suspects)
        writer.write(Self.version)
    }
}

extension MetadataStore {
    /// When all rows were last read for damage; nil after a crash, until they are.
    package var scrubbed: HybridTime? {
        get { self.stored.withLock { $0.scrubbed } }
        set { self.stored.withLock { $0.scrubbed = newValue } }
    }

    /// Refuses further writes, waits for those in flight, and stores a checkpoint.
    ///
    /// `partitions` are those of the node: rows of others are deleted without locks.
    package func close(keeping partitions: [PartitionID]) async throws(MetadataError) {
        self.stored.withLock { $0.isClosed = true }
        await self.locks.drain()
        // Damaged rows are known in memory only: the next start has to find them again.
        guard self.damagedRows.isEmpty else { return }
        var checkpoint = Checkpoint(incarnation: self.incarnation)
        checkpoint.scrubbed = self.scrubbed
        checkpoint.suspects = self.suspects.keys
        if !self.sizes.needsCount, let table = self.usage.withLock({ $0.table }),
            table.entries <= UsageTable.storedEntriesMax
        {
            checkpoint.usage = table
        }
        for partition in partitions {
            guard let digest = self.digests[partition], digest.isComplete else { continue }
            checkpoint.digests.append((partition, digest.ranges))
        }
        var batch = RowBatch()
        batch.put(.node, NodeRow.checkpoint, checkpoint.sealed(under: NodeRow.checkpoint))
        try await onEngine { () async throws(EngineError) in
            try await self.engine.commit(batch, durable: true)
        }
    }

    /// Restores the checkpoint of the previous incarnation, if there is one.
    ///
    /// - Precondition: no row has been written since the start.
    func restoreCheckpoint() async throws(MetadataError) {
        let key = NodeRow.checkpoint
        let value = try await onEngine { () async throws(EngineError) in
            try await self.engine.get(.node, key)
        }
        // A damaged one counts as none.
        guard let value, let checkpoint = try? Checkpoint(sealed: value, under: key),
            checkpoint.incarnation == self.incarnation - 1
        else { return }
        self.scrubbed = checkpoint.scrubbed
        for key in checkpoint.suspects { self.suspects.insert(key) }
        self.usage.withLock { $0 = UsageCounter(checkpoint.usage) }
        // A newer release may decode these records, whose sizes are missing.
        if !checkpoint.suspects.isEmpty { self.sizes.requestRecount() }
        for (partition, ranges) in checkpoint.digests {
            self.digests.reset(partition, to: PartitionDigest(complete: ranges))
        }
    }
}
