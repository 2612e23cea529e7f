package import Placement
package import Runtime
package import StoreModel
import Synchronization
import Wire

/// What repair keeps across restarts, in the column family `node` under 0x0D; sealed.
///
///     version u8 = 1 | last survey with all members? | is a scrub requested u8
package struct RepairRecord: Hashable, Sendable, BinaryRecord {
    package var fullSurvey: Survey?
    /// Whether a scrub at full speed was requested and has not ended.
    package var isScrubForced = false

    package init() {}

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.fullSurvey = try reader.readOptional(Survey.init(from:))
        self.isScrubForced = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        writer.writeOptional(self.fullSurvey) { $1.encode(into: &$0) }
        writer.write(self.isScrubForced)
    }
}

/// The row in which repair keeps its ``RepairRecord``.
package final class RepairRow: Sendable {
    private static let key: [UInt8] = [0x0D]

    private let engine: any KeyValueEngine
    private let state: Mutex<(record: RepairRecord, stored: RepairRecord)>
    /// Serializes the writes, so that the last one has the newest record.
    private let writing = AsyncMutex()

    /// Reads the row; without an intact one the record is empty, which claims nothing.
    package init(_ engine: any KeyValueEngine) async {
        let value = try? await engine.get(.node, Self.key)
        let record = value.flatMap { try? RepairRecord(sealed: $0, under: Self.key) }
        self.engine = engine
        self.state = Mutex((record ?? RepairRecord(), record ?? RepairRecord()))
    }

    package var record: RepairRecord { self.state.withLock { $0.record } }

    /// Changes the record at once, and then syncs it.
    ///
    /// If the engine refuses the write, the next change tries again. The older row stays true
    /// meanwhile, since its survey names the losses that it has followed.
    package func change(_ change: @Sendable (inout RepairRecord) -> Void) async {
        self.state.withLock { change(&$0.record) }
        await self.writing.run {
            let (record, stored) = self.state.withLock { $0 }
            guard record != stored else { return }
            var batch = RowBatch()
            batch.put(.node, Self.key, record.sealed(under: Self.key))
            guard (try? await self.engine.commit(batch, durable: true)) != nil else { return }
            self.state.withLock { $0.stored = record }
        }
    }
}
