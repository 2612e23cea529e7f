import Runtime
package import StoreModel
import Synchronization
import Wire

/// Outcome of one step of a scrub.
package struct ScrubStep: Hashable, Sendable {
    /// Bytes of the records read.
    package var bytes: UInt64 = 0
    package var chunks = 0
    /// Chunks that are not as they were written, in order; at most ``Limit/chunkNames``.
    package var damaged: [ChunkName] = []
    /// The pass has ended.
    package var isLast = false
    /// Bytes read in the pass so far, before a restart of the node, too.
    package var passBytes: UInt64 = 0

    package init() {}
}

/// Scrub: verifies every chunk, to find latent sector errors before a second copy fails.
///
/// A pass reads all disks at once, each in the order of its volumes. If it has not met all live records of a volume, it
/// then searches the index for that volume's rows and verifies each. Source: docs/protocol/background-work.md.
extension ChunkStore {
    /// Verifies the next chunks, header and blocks.
    ///
    /// Continues where the last step ended, after a restart, too. The disks share `bytes`, and each reads at least 4
    /// MiB. The step also ends with the pass, or when about ``Limit/chunkNames`` chunks are damaged. It leaves out a
    /// stalled disk, but waits for a read that it has begun. Chunks dropped or moved meanwhile do not count as damaged.
    package func scrub(bytes: UInt64, startsOver: Bool = false) async throws(ChunkStoreError) -> ScrubStep {
        try self.checkService()
        return try await self.scrubbing.run { () async throws(ChunkStoreError) in
            var mark = startsOver ? ScrubMark() : try await self.index.scrubMark()
            if mark.isAtEnd {
                await self.checkFiles(of: self.diskSet.first)
                try self.checkService()
                mark = self.beginScrub()
            }
            let scrubber = Scrubber(store: self, mark: mark, bytes: bytes)
            try await scrubber.readDisks()
            try await scrubber.searchIndex()
            let (next, step) = scrubber.result
            self.state.withLock { $0.statistics.damagedReads += step.damaged.count }
            await self.environment.failpoint(.batch)
            try await self.index.move(next)
            return step
        }
    }

    /// Reads a record by its row; if it is damaged, it counts as missing from now on.
    ///
    /// - Returns: whether it is damaged.
    /// - Throws: ``ChunkStoreError/busy`` if its disk is stalled.
    func confirmDamage(_ name: ChunkName, row: IndexRow) async throws(ChunkStoreError) -> Bool {
        // A record that is dropped or moved at this moment fails a check, too.
        for _ in 0..<2 {
            guard try await !self.isIntact(name, row: row, .upkeep, .untilFailure), try await self.row(name) == row
            else { return false }
        }
        self.reportDamage(name, row: row)
        await self.diskSet.losses.recordDamage(at: row.place)
        return true
    }

    private func beginScrub() -> ScrubMark {
        var mark = ScrubMark()
        self.scrubReports.withLock { $0 = [] }
        for disk in self.diskSet.inService {
            let volumes = self.volumes(on: disk)
            for volume in volumes { volume.endScrub() }
            guard let first = volumes.first, let last = volumes.last else { continue }
            mark.disks.append(ScrubMark.DiskPosition(volumes: first.number...last.number))
        }
        return mark
    }
}

/// One step of a scrub, which the tasks of all disks share.
private final class Scrubber: Sendable {
    private struct State {
        var mark: ScrubMark
        var step = ScrubStep()
        /// The bytes that the step may still read.
        var budget: UInt64
    }

    private static let pageRows = 512
    /// The budget that a row of the index takes, in bytes: a disk reads these in the same time.
    private static let rowCost: UInt64 = 512
    /// A hole takes a byte of the budget for this many of its own, since no disk reads it.
    private static let holeDivisor: UInt64 = 16
    /// The reported records that a pass remembers; it may report further ones twice.
    private static let reportsMax = 100_000

    private let store: ChunkStore
    private let state: Mutex<State>

    init(store: ChunkStore, mark: ScrubMark, bytes: UInt64) {
        self.store = store
        self.state = Mutex(State(mark: mark, budget: bytes))
    }

    /// The mark from which the next step goes on, and what this one has found.
    var result: (mark: ScrubMark, step: ScrubStep) {
        self.state.withLock { state in
            var (mark, step) = (state.mark, state.step)
            mark.passBytes += step.bytes
            step.passBytes = mark.passBytes
            step.isLast = mark.isAtEnd
            // The others are remembered as damaged, so the next repair round replaces them.
            step.damaged = Array(step.damaged.sorted().prefix(Limit.chunkNames))
            return (mark, step)
        }
    }

    private var isFull: Bool {
        Task.isCancelled || self.state.withLock { $0.budget == 0 || $0.step.damaged.count >= Limit.chunkNames }
    }

    private func spend(_ bytes: UInt64) {
        self.state.withLock { $0.budget -= min($0.budget, bytes) }
    }

    // MARK: - Volumes

    func readDisks() async throws(ChunkStoreError) {
        let positions = self.state.withLock { $0.mark.disks }
        let disks = self.store.diskSet.inService.filter { disk in
            positions.contains { $0.disk == disk.number }
        }
        let next = try await self.store.onEach(of: disks) { disk throws(ChunkStoreError) -> ScrubMark.DiskPosition? in
            guard let position = positions.first(where: { $0.disk == disk.number }) else {
                preconditionFailure("Disk \(disk.number) was chosen for its position.")
            }
            return try await self.read(disk, from: position)
        }
        self.state.withLock { $0.mark.disks = next.compactMap(\.self) }
    }

    /// - Returns: the position of the next step; nil at the end of the disk.
    private func read(
        _ disk: VolumeDisk,
        from start: ScrubMark.DiskPosition
    ) async throws(ChunkStoreError) -> ScrubMark.DiskPosition? {
        var position = start
        var hasRead = false
        for number in self.store.volumes(on: disk).map(\.number)
        where number >= start.volume && number <= start.lastVolume {
            if number != position.volume { position.scrub = nil }
            position.volume = number
            guard !hasRead || !self.isFull else { return position }
            guard let volume = self.store.acquire(number) else { continue }
            defer { volume.users.leave() }
            let scrub = try await self.read(volume, from: position.scrub)
            hasRead = true
            position.scrub = scrub
            guard scrub.position == scrub.end else { return position }
            volume.endScrub()
            if scrub.unseen != 0 { self.state.withLock { _ = $0.mark.suspects.insert(number) } }
        }
        return nil
    }

    /// Reads a volume until its end, the end of the step, or a stall.
    private func read(_ volume: Volume, from stored: VolumeScrub?) async throws(ChunkStoreError) -> VolumeScrub {
        let extent = volume.scrubbing(from: stored) { $0.position..<$0.end }
        var reader = VolumeReader(volume, of: self.store, in: extent)
        while !reader.isAtEnd {
            let start = reader.position
            let records: [VolumeScan.Found]
            do throws(ChunkStoreError) { records = try await reader.next() } catch {
                guard error == .busy else { throw error }
                break
            }
            volume.scrubbing(from: nil) { $0.beginStep() }
            var seen: [IndexRow] = []
            for record in records where try await self.store.row(record.name) == record.row {
                if try await self.check(record) { seen.append(record.row) }
            }
            volume.scrubbing(from: nil) {
                $0.advance(to: reader.position, seeing: seen.map(\.place.offset))
            }
            let bytes = seen.reduce(0) { $0 + $1.recordBytes }
            self.spend(max(bytes, (reader.position - start) / Self.holeDivisor))
            self.state.withLock { state in
                state.step.bytes += bytes
                state.step.chunks += seen.count
            }
            if self.isFull { break }
        }
        return volume.scrubbing(from: nil) { $0 }
    }

    /// Reports a live record that the reader has found, if it is damaged.
    ///
    /// - Returns: false if that is uncertain, because its disk has stalled.
    private func check(_ record: VolumeScan.Found) async throws(ChunkStoreError) -> Bool {
        guard let chunk = record.chunk, ChunkStore.agreesWithStripe(chunk.whole, of: record.name, row: record.row)
        else { return try await self.verify(record.name, row: record.row) }
        await self.store.recordIntact(at: record.row.place)
        try await self.store.disks.spread(record.name)
        return true
    }

    // MARK: - The index

    /// Verifies the records of the suspect volumes by their rows, once all disks are read.
    func searchIndex() async throws(ChunkStoreError) {
        var mark = self.state.withLock { $0.mark }
        guard mark.disks.isEmpty else { return }
        defer { self.state.withLock { [mark] in $0.mark = mark } }
        while !mark.suspects.isEmpty, !self.isFull {
            let start = mark.last.map { $0.encoded + [0] } ?? []
            let page = try await self.store.index.page(from: start, to: nil, limit: Self.pageRows)
            guard !page.isDamaged else {
                throw self.store.fail("a row of the chunk index is damaged")
            }
            for (name, row) in page.rows {
                if mark.suspects.contains(row.place.volume) {
                    guard !self.isFull, try await self.verify(name, row: row) else { return }
                    self.spend(row.recordBytes)
                }
                mark.last = name
            }
            self.spend(UInt64(page.rows.count) * Self.rowCost)
            if page.rows.count < Self.pageRows { mark.suspects = [] }
        }
    }

    /// Reads a record by its row, and reports it if it is damaged.
    ///
    /// - Returns: false if its disk is stalled.
    private func verify(_ name: ChunkName, row: IndexRow) async throws(ChunkStoreError) -> Bool {
        guard !self.store.scrubReports.withLock({ $0.contains(row.place) }) else { return true }
        do throws(ChunkStoreError) {
            guard try await self.store.confirmDamage(name, row: row) else { return true }
        } catch {
            guard error == .busy else { throw error }
            return false
        }
        self.store.scrubReports.withLock { reports in
            if reports.count < Self.reportsMax { reports.insert(row.place) }
        }
        self.state.withLock { $0.step.damaged.append(name) }
        return true
    }
}
