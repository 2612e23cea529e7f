import Logging
import Runtime
import StoreModel
import Synchronization

/// Reads volumes that the index does not know into it, while the store serves.
///
/// Problem: a disk that returns, or an index that is rebuilt, needs all volumes read, which takes days. Idea: each such
/// volume has a position that is stored with the rows found before it. What lies behind the position is unknown.
/// Invariant: nothing behind a position is punched, and the volume is neither appended to, nor compacted, nor removed.
///
/// Source: docs/protocol/disks.md, "Scans".
struct BackgroundScan {
    /// The records of one step, which inserts them under the lock of drops.
    private static let recordsMax = 1_024
    /// A data disk is broken if more reads of one step fail.
    private static let mediaErrorsMax = 64

    let store: ChunkStore
    let disk: VolumeDisk

    /// Reads a part of the disk's first unscanned volume; calls for one disk must not overlap.
    ///
    /// - Returns: false if the disk has no such volume left, or is out of service.
    func step() async throws(ChunkStoreError) -> Bool {
        try self.store.checkService()
        guard let number = self.disk.state.withLock({ $0.unscanned.first }), let volume = self.store.acquire(number)
        else { return false }
        defer { volume.users.leave() }
        do throws(ChunkStoreError) { try await self.scan(volume) } catch {
            if self.disk.isInService { throw error }
        }
        return self.disk.isScanning
    }

    private func scan(_ volume: Volume) async throws(ChunkStoreError) {
        guard let start = volume.scanPosition else {
            preconditionFailure("Volume \(volume.number) is listed as unscanned.")
        }
        let scan = try await self.disk.scheduler.run(.repair, cost: Limit.seekBytes) {
            () async throws(ChunkStoreError) in try await self.read(volume, from: start)
        }
        // After a crash of the process alone, records may be in the page cache only.
        if volume.sync.count == 0 { try await self.store.sync(volume) }
        await self.store.environment.failpoint(.batch)
        let isLast = scan.position >= scan.size
        // An older state of a volume may have tombstones beyond its end.
        let holes = try await self.insert(scan.found, upTo: isLast ? .max : scan.position, of: volume)
        if !holes.isEmpty { try await self.store.punch([(volume, holes)]) }
        if isLast { try await self.finish(volume) } else { try await self.store.freeSpace() }
    }

    private func read(_ volume: Volume, from start: UInt64) async throws(ChunkStoreError) -> VolumeScan {
        try await self.disk.run { _ throws(DiskError) in
            var scan = VolumeScan(
                file: volume.file,
                header: VolumeHeader(number: volume.number, nonce: volume.nonce),
                from: start,
                size: try await volume.file.size(),
                known: [:],
                // Disk 0 cannot be taken out of service, and its scan has to end.
                mediaErrorsMax: self.disk.number == 0 ? .max : Self.mediaErrorsMax
            )
            try await scan.run(bytes: self.store.settings.checkpointBytes, records: Self.recordsMax)
            return scan
        }
    }

    // MARK: - Rows

    /// Inserts the records before `end` into the index, and moves the volume's position there.
    ///
    /// - Returns: the extents with a tombstone: dropped records, and second copies of chunks.
    private func insert(
        _ found: [VolumeScan.Found],
        upTo end: UInt64,
        of volume: Volume
    ) async throws(ChunkStoreError) -> [Volume.Extent] {
        let names = Set(found.map(\.name)).sorted()
        for name in names { await self.store.beginWriting(name) }
        defer { for name in names { self.store.endWriting(name) } }
        return try await self.store.dropping.run { () async throws(ChunkStoreError) in
            // The rows of a failed disk are deleted under the same lock, and must not come back.
            guard self.disk.isInService, let start = volume.scanPosition else { throw .full }
            let dropped = try await self.store.index.tombstones(in: start..<end, of: volume.number)
            let changes = try await self.changes(for: found.filter { dropped[$0.row.place.offset] == nil })
            var batch = changes.batch
            let position = VolumeRow(nonce: volume.nonce, checkpoint: min(end, volume.end), isScanning: true)
            #if INJECTED_BUGS
            if self.store.settings.injectedBugs.contains(.scanPositionBeforeRows) {
                try await self.store.index.checkpoint([volume.number: position])
            }
            #endif
            batch.put(volume.number, position)
            let period = self.store.settings.checkpointBytes
            let isDue = start / period != end / period
            try await self.store.index.commit(batch, durable: isDue || !changes.replaced.isEmpty)
            volume.scanPosition = end
            for row in changes.inserted { self.store.count(row, in: volume) }
            self.store.state.withLock { $0.statistics.chunksRecovered += changes.inserted.count }
            await self.store.erase(changes.replaced)
            let holes = dropped.map { $0.key..<($0.key + $0.value) } + changes.second.map(\.extent)
            return holes.sorted { $0.lowerBound < $1.lowerBound }
        }
    }

    private struct Changes {
        var batch = RowBatch()
        var inserted: [IndexRow] = []
        /// Damaged records, in whose place a found one is inserted.
        var replaced: [IndexRow] = []
        /// Found records of chunks that the index has elsewhere.
        var second: [IndexRow] = []
    }

    private func changes(for found: [VolumeScan.Found]) async throws(ChunkStoreError) -> Changes {
        var changes = Changes()
        var entered: Set<ChunkName> = []
        for record in found {
            let existing = try await self.store.row(record.name)
            guard existing?.place != record.row.place else { continue }
            let isNeeded = existing.map { self.store.diskSet.losses.isDamaged($0.place) } ?? true
            guard isNeeded, entered.insert(record.name).inserted else {
                changes.batch.writeTombstone(record.row)
                changes.second.append(record.row)
                continue
            }
            changes.batch.put(record.name, record.row)
            changes.inserted.append(record.row)
            guard let existing else { continue }
            changes.batch.writeTombstone(existing)
            changes.replaced.append(existing)
        }
        return changes
    }

    // MARK: - The end

    /// Makes the volume an ordinary one.
    ///
    /// The end of a disk's last volume counts as a loss, which puts all surveys out of date that have not seen its
    /// chunks.
    private func finish(_ volume: Volume) async throws(ChunkStoreError) {
        let isLast = self.disk.state.withLock { $0.unscanned.count == 1 }
        var isAnnounced = isLast
        #if INJECTED_BUGS
        if self.store.settings.injectedBugs.contains(.surveyOutlastsScan) { isAnnounced = false }
        #endif
        // The lock also orders the numbers of disks whose scans end at the same time.
        try await self.store.dropping.run { () async throws(ChunkStoreError) in
            guard self.disk.isInService else { throw .full }
            var batch = RowBatch()
            batch.put(volume.number, VolumeRow(volume, checkpoint: volume.end))
            if isAnnounced {
                self.store.diskSet.losses.recordDiskLoss()
                self.store.diskSet.losses.writeDiskLoss(into: &batch)
            }
            try await self.store.index.commit(batch, durable: true)
        }
        volume.scanPosition = nil
        self.disk.state.withLock { _ = $0.unscanned.removeFirst() }
        try await self.store.freeSpace()
        guard isLast else { return }
        // The chunks that were found may share the disk with others of their stripes.
        self.store.diskSet.state.withLock { _ = $0.roomy.remove(self.disk.number) }
        self.store.logger.info("disk scanned", metadata: ["disk.path": "\(self.disk.path)"])
    }
}
