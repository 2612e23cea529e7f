import Runtime
import StoreModel
import Synchronization
import Wire

/// The number of a loss, in the column family `node`; sealed.
///
///     incarnation u32 | count in that incarnation u32
///
/// Under 0x84 it is the last loss of a disk or of volumes, and under 0x85 and the place of a record the discovery of
/// its damage. Format: docs/format/volumes.md, "Losses".
struct LossRow: Hashable, Sendable, BinaryRecord {
    let number: UInt64

    init(number: UInt64) { self.number = number }

    init(from reader: inout ByteReader) throws(RecordError) { self.number = try reader.read() }

    func encode(into writer: inout ByteWriter) { writer.write(self.number) }
}

/// Remembers, durably, that chunks were lost which the node had acknowledged.
///
/// Each loss has a number that is higher than those of all earlier ones, so other nodes can tell whether a repair round
/// has followed it. Source: docs/protocol/redundancy.md.
final class LossLog: Sendable {
    /// Damaged records that are remembered; the next scrub finds further ones again.
    private static let damagedMax = 100_000
    private static let pageRows = 1_000

    private struct State {
        var count: UInt32 = 0
        var diskLoss: UInt64 = 0
        var damage: UInt64 = 0
        var damaged: Set<RecordPlace> = []
        /// Those of them for which the disk has not answered in time; they are not stored.
        var unreadable: Set<RecordPlace> = []
    }

    private let index: ChunkIndex
    let incarnation: UInt32
    private let state = Mutex(State())

    init(index: ChunkIndex, incarnation: UInt32) {
        self.index = index
        self.incarnation = incarnation
    }

    /// The numbers of the last loss of a disk and of the last damage that is not replaced; or 0.
    var numbers: (diskLoss: UInt64, damage: UInt64) {
        self.state.withLock { ($0.diskLoss, $0.damaged.isEmpty ? 0 : $0.damage) }
    }

    private func nextNumber(_ state: inout State) -> UInt64 {
        if state.count < .max { state.count += 1 }
        return UInt64(self.incarnation) << 32 | UInt64(state.count)
    }

    /// Reads the rows; one that is damaged counts as a new loss.
    func open() async throws(ChunkStoreError) {
        var start = ChunkKey.diskLoss
        while true {
            let page = try await onEngine { () async throws(EngineError) in
                try await self.index.engine.scan(.node, from: start, to: ChunkKey.damagedEnd, limit: Self.pageRows)
            }
            self.state.withLock { state in
                for (key, value) in page {
                    let row = try? LossRow(sealed: value, under: key)
                    let number = row?.number ?? self.nextNumber(&state)
                    if key == ChunkKey.diskLoss {
                        state.diskLoss = number
                    } else if let place = try? RecordPlace(decoding: Array(key.dropFirst())) {
                        state.damaged.insert(place)
                        state.damage = max(state.damage, number)
                    }
                }
            }
            guard page.count == Self.pageRows, let last = page.last else { return }
            start = last.key + [0]
        }
    }

    // MARK: Disks

    /// Counts a loss of volumes; ``writeDiskLoss(into:)`` makes it durable.
    func recordDiskLoss() { self.state.withLock { $0.diskLoss = self.nextNumber(&$0) } }

    /// Adds the last loss to the batch that deletes the first evidence of it.
    func writeDiskLoss(into batch: inout RowBatch) {
        let row = LossRow(number: self.numbers.diskLoss)
        batch.put(.node, ChunkKey.diskLoss, row.sealed(under: ChunkKey.diskLoss))
    }

    // MARK: Damaged records

    func isDamaged(_ place: RecordPlace) -> Bool {
        self.state.withLock { $0.damaged.contains(place) }
    }

    func isUnreadable(_ place: RecordPlace) -> Bool {
        self.state.withLock { $0.unreadable.contains(place) }
    }

    /// Records that the disk has not answered in time for a damaged record.
    ///
    /// - Returns: false if the record is not known to be damaged; nothing is recorded then.
    func recordUnreadable(at place: RecordPlace) -> Bool {
        self.state.withLock { state in
            guard state.damaged.contains(place) else { return false }
            state.unreadable.insert(place)
            return true
        }
    }

    func recordDamage(at place: RecordPlace) async {
        let number: UInt64? = self.state.withLock { state in
            guard state.damaged.count < Self.damagedMax, state.damaged.insert(place).inserted else { return nil }
            state.damage = self.nextNumber(&state)
            return state.damage
        }
        guard let number else { return }
        let key = ChunkKey.damaged + place.encoded
        var batch = RowBatch()
        batch.put(.node, key, LossRow(number: number).sealed(under: key))
        // Without room for the row, the damage is known until the next start.
        try? await self.index.commit(batch, durable: true)
    }

    /// Forgets the damage of records that are erased, or intact after all.
    func forgetDamage(at places: some Sequence<RecordPlace>) async {
        let removed = self.state.withLock { state -> [RecordPlace] in
            guard !state.damaged.isEmpty else { return [] }
            let removed = places.filter { state.damaged.remove($0) != nil }
            state.unreadable.subtract(removed)
            return removed
        }
        guard !removed.isEmpty else { return }
        var batch = RowBatch()
        for place in removed { batch.delete(.node, ChunkKey.damaged + place.encoded) }
        // A row that stays only has a record verified once more.
        try? await self.index.commit(batch, durable: false)
    }

    /// Forgets the damage in volumes whose records have left the index.
    func forgetDamage(inVolumes isGone: (UInt32) -> Bool) async {
        let damaged = self.state.withLock { $0.damaged }
        await self.forgetDamage(at: damaged.filter { isGone($0.volume) }.sorted())
    }
}
