package import Placement
package import Runtime
package import StoreModel
import Synchronization
import Wire

/// What repair keeps across restarts, in the column family `node` under 0x0D; sealed.
///
///     version u8 = 3 | last survey with all members? | is a scrub requested u8
///     | has that scrub yet to begin u8
///     | optional: survey, next partition | list of partition to repair | the urgent ones
///     | copies left u32 | optional chunk name: the search for handoffs
///     | list of (list of the orphan search u8 | position)
package struct RepairRecord: Hashable, Sendable, BinaryRecord {
    /// A count of missing copies that has not ended.
    package struct PartialCount: Hashable, Sendable {
        /// It has the parts of all its partitions, and the manifests of those before ``next``.
        package let survey: Survey
        package let next: PartitionID

        package init(_ survey: Survey, next: PartitionID) {
            self.survey = survey
            self.next = next
        }
    }

    private static let version: UInt8 = 3

    package var fullSurvey: Survey?
    /// Whether a scrub at full speed was requested and has not ended.
    package var isScrubForced = false
    /// Whether that scrub has not begun, so that the stored position belongs to an earlier pass.
    package var isScrubPending = false
    package var count: PartialCount?
    /// The partitions in which a count has found missing copies that repair has not reached yet.
    package var unrepaired: Set<PartitionID> = []
    /// Those of them with content that has no spare.
    package var urgent: Set<PartitionID> = []
    /// An estimate of the copies that an unfinished round had yet to make.
    package var copiesLeft: UInt32 = 0
    /// The last chunk that an unfinished search for handoffs has passed.
    package var handoffPosition: ChunkName?
    /// Where the orphan search is in each of its long lists, by the number of the list.
    package var orphanPositions: [UInt8: [UInt8]] = [:]

    package init() {}

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == Self.version else { throw .unsupportedVersion(version) }
        self.fullSurvey = try reader.readOptional()
        self.isScrubForced = try reader.readBool()
        self.isScrubPending = try reader.readBool()
        self.count = try reader.readOptional { reader throws(RecordError) in
            PartialCount(try Survey(from: &reader), next: try PartitionID(from: &reader))
        }
        self.unrepaired = Set(try reader.readList(limit: PartitionID.all.count, PartitionID.init(from:)))
        self.urgent = Set(try reader.readList(limit: PartitionID.all.count, PartitionID.init(from:)))
        self.copiesLeft = try reader.read()
        self.handoffPosition = try reader.readOptional()
        let positions = try reader.readList(limit: 256) { reader throws(RecordError) in
            (try reader.read(UInt8.self), try reader.readBytes(limit: ScanRequest.longestMarker))
        }
        self.orphanPositions = Dictionary(positions) { first, _ in first }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(Self.version)
        writer.writeOptional(self.fullSurvey)
        writer.write(self.isScrubForced)
        writer.write(self.isScrubPending)
        writer.writeOptional(self.count) { writer, count in
            count.survey.encode(into: &writer)
            count.next.encode(into: &writer)
        }
        writer.writeList(self.unrepaired.sorted()) { $1.encode(into: &$0) }
        writer.writeList(self.urgent.sorted()) { $1.encode(into: &$0) }
        writer.write(self.copiesLeft)
        writer.writeOptional(self.handoffPosition)
        writer.writeList(self.orphanPositions.sorted { $0.key < $1.key }) { writer, position in
            writer.write(position.key)
            writer.writeBytes(position.value)
        }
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
    /// If the engine refuses the write, the next change tries again. The older row stays true meanwhile, since its
    /// survey names the losses that it has followed.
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
