import NIOCore
import Runtime
import StoreModel
import Synchronization

/// One volume file: where its next record goes, and how much of it is live.
final class Volume: Sendable {
    /// The bytes of a volume that a record takes.
    typealias Extent = Range<UInt64>

    private struct State {
        /// Offset of the next record: the start of a page.
        var end: UInt64
        /// Space of records that have no offset yet, in bytes.
        var reserved: UInt64 = 0
        /// Length of the file.
        var preallocated: UInt64
        /// Offsets of records whose index rows are not committed yet, in order.
        var inFlight: [UInt64] = []
        /// The index rows of records before this offset are durable.
        var checkpoint: UInt64
        var liveRecords = 0
        var liveBytes: Int64 = 0
        /// Live records that the last compaction could not move; nil before the first.
        var recordsAfterCompaction: Int?
        var scanPosition: UInt64?
        var hasUncountedRecords = false
        /// Dropped records that wait for their holes.
        var unpunched = 0
        /// The end of the space that has been filled with zeroes ahead of the records.
        var zeroedEnd: UInt64 = 0
        /// Nil unless the scrubber is in this volume.
        var scrub: VolumeScrub?

        var isWriting: Bool { self.reserved > 0 || !self.inFlight.isEmpty }
        var isSettled: Bool { !self.isWriting && self.unpunched == 0 && self.scanPosition == nil }
    }

    let number: UInt32
    let nonce: UInt64
    let disk: VolumeDisk
    let sync: GroupCommit
    /// Users of the file, which is closed after the last one.
    ///
    /// The store is one of them until it removes the volume.
    let users: WaitGroup
    private let state: Mutex<State>

    /// `end` is the offset of the next record, `preallocated` the length of the file.
    init(
        header: VolumeHeader,
        on disk: VolumeDisk,
        sync: GroupCommit,
        end: UInt64,
        preallocated: UInt64,
        background: any Background
    ) {
        self.number = header.number
        self.nonce = header.nonce
        self.disk = disk
        self.sync = sync
        self.users = WaitGroup { background.run { await sync.file.close() } }
        self.state = Mutex(State(end: end, preallocated: max(preallocated, end), checkpoint: end))
    }

    var file: any DiskFile { self.sync.file }
    var end: UInt64 { self.state.withLock { $0.end } }
    /// An upper bound of the end offset once all pending records are written.
    var reservedEnd: UInt64 { self.state.withLock { $0.end + $0.reserved } }
    var preallocated: UInt64 { self.state.withLock { $0.preallocated } }

    /// The offset from which a ``BackgroundScan`` has yet to read; nil for an ordinary volume.
    var scanPosition: UInt64? {
        get { self.state.withLock { $0.scanPosition } }
        set { self.state.withLock { $0.scanPosition = newValue } }
    }

    /// Whether the file has a record although the volume counts none; only the next start can count it again.
    var hasUncountedRecords: Bool { self.state.withLock { $0.hasUncountedRecords } }

    /// Treats the volume like one that has yet to be scanned, so that nothing in it is changed.
    func keepUntilScanned() {
        self.state.withLock { state in
            state.hasUncountedRecords = true
            state.scanPosition = UInt64(VolumeHeader.byteCount)
        }
    }

    /// The number of live records, and their bytes.
    var live: (records: Int, bytes: UInt64) {
        self.state.withLock { ($0.liveRecords, UInt64(max(0, $0.liveBytes))) }
    }

    /// Whether no record is being written or punched, and none may be unknown.
    var isSettled: Bool { self.state.withLock { $0.isSettled } }

    /// Whether the volume is settled and has no live record.
    var isEmpty: Bool { self.state.withLock { $0.isSettled && $0.liveRecords == 0 } }

    /// Whether the index has every record of the volume, and a checkpoint at its end says so.
    var isCheckpointed: Bool {
        self.state.withLock { !$0.isWriting && $0.scanPosition == nil && $0.checkpoint == $0.end }
    }

    var zeroedEnd: UInt64 {
        get { self.state.withLock { $0.zeroedEnd } }
        set { self.state.withLock { $0.zeroedEnd = newValue } }
    }

    /// The offset before which every record is written completely.
    var writtenEnd: UInt64 { self.state.withLock { $0.inFlight.first ?? $0.end } }

    /// Whether it has live records, none is being written, and the last compaction did not fail on the same ones.
    var isMovable: Bool {
        self.state.withLock { state in
            state.liveRecords > 0 && !state.isWriting && state.scanPosition == nil
                && state.recordsAfterCompaction != state.liveRecords
        }
    }

    /// Whether compaction is possible and worthwhile.
    var isSparse: Bool {
        let live = self.live
        return self.isMovable
            && self.disk.holes.isSparse(liveRecords: live.records, liveBytes: live.bytes, end: self.end)
    }

    /// Records the end of a compaction.
    ///
    /// - Returns: the number of live records that it could not move.
    func didCompact() -> Int {
        self.state.withLock { state in
            state.recordsAfterCompaction = state.liveRecords
            return state.liveRecords
        }
    }

    /// Makes the records that the last compaction has left count again.
    func retryCompaction() { self.state.withLock { $0.recordsAfterCompaction = nil } }

    func didPreallocate(to size: UInt64) {
        self.state.withLock { $0.preallocated = max($0.preallocated, size) }
    }

    /// Reserves space for a record.
    ///
    /// ``release(_:)`` must follow, after a failure, too.
    ///
    /// - Precondition: the space is preallocated.
    func reserve(for record: PendingRecord) {
        self.state.withLock { state in
            precondition(state.scanPosition == nil, "An unscanned volume gets no records.")
            state.reserved += UInt64(record.shape.recordBytes)
            precondition(state.end + state.reserved <= state.preallocated, "Space is preallocated first.")
        }
    }

    /// Gives records consecutive offsets, in pages that no other write touches.
    ///
    /// - Precondition: packed records are last.
    /// - Returns: the offset of the first.
    private func place(_ records: [PendingRecord]) -> UInt64 {
        self.state.withLock { state in
            let start = state.end
            for record in records {
                let offset = state.end
                record.offset.withLock { $0 = offset }
                state.inFlight.append(offset)
                state.end += UInt64(record.shape.length)
                state.reserved -= UInt64(record.shape.recordBytes)
            }
            state.end = RecordShape.wholePages(state.end)
            return start
        }
    }

    /// Writes records in one call, with zeroes up to the end of the last page; not durably.
    func write(_ records: [PendingRecord], _ cache: CacheUse) async -> DiskError? {
        let records = records.filter { !$0.shape.isPacked } + records.filter(\.shape.isPacked)
        let start = self.place(records)
        var buffers: [ByteBuffer] = []
        var offset = start
        for record in records {
            buffers += record.buffers(at: offset, nonce: self.nonce)
            let used = offset + UInt64(record.shape.usedBytes)
            offset += UInt64(record.shape.length)
            let next = record === records.last ? RecordShape.wholePages(offset) : offset
            buffers.append(.blank(Int(next - used)))
        }
        do {
            try await self.file.write(buffers, at: start, cache)
            return nil
        } catch { return error }
    }

    /// Ends a record's reservation, after its index row is committed or its write has failed.
    func release(_ record: PendingRecord) {
        let offset = record.offset.withLock { $0 }
        self.state.withLock { state in
            if let offset {
                state.inFlight.removeAll { $0 == offset }
            } else {
                state.reserved -= UInt64(record.shape.recordBytes)
            }
        }
    }

    /// Sets the live records that recovery has counted.
    func restore(records: Int, bytes: UInt64) {
        self.state.withLock { state in
            state.liveRecords = records
            state.liveBytes = Int64(bytes)
        }
    }

    /// Counts a record that has entered the index.
    func added(_ row: IndexRow) {
        self.state.withLock { state in
            state.liveRecords += 1
            state.liveBytes += Int64(row.recordBytes)
            state.scrub?.added(at: row.place.offset)
        }
    }

    /// Counts a record that has left the index, and waits for its hole.
    func removed(_ row: IndexRow) {
        self.state.withLock { state in
            state.liveRecords -= 1
            state.liveBytes -= Int64(row.recordBytes)
            state.unpunched += 1
            state.scrub?.removed(at: row.place.offset)
            precondition(state.liveRecords >= 0, "More records dropped than there were.")
        }
    }

    /// Counts records that enter the disk's queue of holes; a negative number those that leave it.
    func countUnpunched(_ records: Int) { self.state.withLock { $0.unpunched += records } }

    /// Changes the state of the scrub, which begins with `stored` or else at the first record.
    func scrubbing<Value: Sendable>(from stored: VolumeScrub?, _ change: (inout VolumeScrub) -> Value) -> Value {
        self.state.withLock { state in
            var scrub = state.scrub.take() ?? stored ?? VolumeScrub(end: state.end, liveRecords: state.liveRecords)
            defer { state.scrub = scrub }
            return change(&scrub)
        }
    }

    func endScrub() { self.state.withLock { $0.scrub = nil } }

    /// The next checkpoint, if it is at least `bytes` beyond the last.
    func dueCheckpoint(after bytes: UInt64) -> UInt64? {
        self.state.withLock { state in
            let next = state.inFlight.first ?? state.end
            return next >= state.checkpoint + bytes && next > state.checkpoint ? next : nil
        }
    }

    func didCheckpoint(at offset: UInt64) {
        self.state.withLock { $0.checkpoint = max($0.checkpoint, offset) }
    }
}
