import Runtime
import StoreModel
import Synchronization
import Wire

/// Compaction of sparse volumes, and of all volumes of a draining disk.
///
/// Punched holes free the space of dropped chunks at once, but leave files with a few live chunks each. Compaction
/// appends those chunks to active volumes in batches, and removes the files.
///
///     write and sync the new records ──► sync the index: new rows, and tombstones ──► punch
///
/// So a crash at any point leaves each chunk readable, and nothing behind.
/// Source: docs/protocol/background-work.md.
extension ChunkStore {
    /// The dead bytes from which an active volume is sealed, so that it can be compacted.
    private static let deadBytesMin: UInt64 = 8 << 20
    /// A batch ends with the step of the reader that reaches these bytes of the volume, or records.
    private static let batchBytes: UInt64 = 16 << 20
    private static let batchRecords = 1_024
    /// The bytes of one write and its sync, for which a client of that disk may have to wait.
    private static let groupBytesMax = 9 << 20

    /// Whether ``compactSparseVolumes(within:)`` has work.
    package var hasSparseVolume: Bool {
        self.diskSet.inService.contains { self.nextSparse(on: $0) != nil || self.trapsSpace(inActiveVolumeOf: $0) }
    }

    /// Moves live chunks out of sparse volumes, and removes their files; on all disks at once.
    ///
    /// It stops without an error when a disk is full or stalled, and begins no volume after `limit`. It leaves out a
    /// disk that another call is compacting. Damaged chunks count as missing, and keep their volume until repair has
    /// replaced them.
    ///
    /// - Returns: the number of volumes removed.
    package func compactSparseVolumes(within limit: Duration? = nil) async throws(ChunkStoreError) -> Int {
        let time = self.environment.time
        let end = limit.map(time.now.advanced(by:))
        let disks = self.diskSet.inService.filter { disk in
            self.nextSparse(on: disk) != nil || self.trapsSpace(inActiveVolumeOf: disk)
                || disk.state.withLock { !$0.withUnseenRecords.isEmpty }
        }
        return try await self.onEach(of: disks) { disk throws(ChunkStoreError) in
            guard disk.compacting.tryAcquire() else { return 0 }
            defer { disk.compacting.release() }
            if self.trapsSpace(inActiveVolumeOf: disk) { await disk.sealActiveVolume() }
            var compacted = 0
            while end.map({ time.now < $0 }) ?? true, let number = self.nextSparse(on: disk),
                let volume = self.acquire(number)
            {
                defer { volume.users.leave() }
                do throws(ChunkStoreError) {
                    guard try await self.moveRecords(of: volume) else { break }
                } catch {
                    guard error == .full || error == .busy else { throw error }
                    break
                }
                // The records left are damaged: compaction is tried again when there are fewer.
                if volume.didCompact() == 0 { compacted += 1 }
            }
            if self.nextSparse(on: disk) == nil { try await self.searchUnseenRecords(on: disk) }
            return compacted
        }.reduce(0, +)
    }

    /// The first volume of a disk that is sparse; on a draining disk any with a live record.
    private func nextSparse(on disk: VolumeDisk) -> UInt32? {
        guard disk.isInService, !disk.isStalled else { return nil }
        guard disk.isDraining else { return self.shrunkVolumes(on: disk).first(where: \.isSparse)?.number }
        return self.volumes(on: disk).first { $0.number != disk.active && $0.isMovable }?.number
    }

    /// Whether a disk's active volume has space that its holes may not have freed; it may never fill up.
    private func trapsSpace(inActiveVolumeOf disk: VolumeDisk) -> Bool {
        guard disk.holes.isCoarse, !disk.isStalled,
            let volume = self.state.withLock({ state in disk.active.flatMap { state.volumes[$0] } })
        else { return false }
        return volume.isSparse && volume.live.bytes + min(Self.deadBytesMin, disk.volumeBytes / 4) <= volume.end
    }

    /// Moves all live records, found by their headers: the index has another order.
    ///
    /// - Returns: false if it has ended early, because the task or the drain was cancelled.
    private func moveRecords(of volume: Volume) async throws(ChunkStoreError) -> Bool {
        let isDrain = volume.disk.isDraining
        var reader = VolumeReader(volume, of: self, in: UInt64(VolumeHeader.byteCount)..<volume.end)
        var damaged: [VolumeScan.Found] = []
        while !reader.isAtEnd, volume.live.records > 0 {
            guard !Task.isCancelled, volume.disk.isDraining || !isDrain else { return false }
            let start = reader.position
            var batch: [VolumeScan.Found] = []
            while !reader.isAtEnd, reader.position - start < Self.batchBytes, batch.count < Self.batchRecords {
                batch += try await reader.next()
            }
            try await self.move(batch)
            for found in batch where found.chunk == nil {
                guard try await self.row(found.name) == found.row else { continue }
                let isDamaged = try await self.confirmDamage(found.name, row: found.row)
                // Further ones count as unseen, which only costs a search of the index.
                if isDamaged, damaged.count < Self.batchRecords { damaged.append(found) }
            }
        }
        // Damaged records explain nothing if they were replaced, dropped or read intact meanwhile.
        var unexplained = volume.live.records
        for found in damaged where self.diskSet.losses.isDamaged(found.row.place) {
            if try await self.row(found.name) == found.row { unexplained -= 1 }
        }
        if unexplained > 0 {
            volume.disk.state.withLock { _ = $0.withUnseenRecords.insert(volume.number) }
        }
        return true
    }

    /// Finds the records without an intact header that compaction has left on a disk.
    ///
    /// - Complexity: reads the whole index, once for all volumes that have such records.
    private func searchUnseenRecords(on disk: VolumeDisk) async throws(ChunkStoreError) {
        let volumes = disk.state.withLock { $0.withUnseenRecords }
        var start: [UInt8]? = volumes.isEmpty ? nil : []
        while let from = start {
            guard !Task.isCancelled else { return }
            let page = try await self.index.page(from: from, to: nil, limit: Self.batchRecords)
            for (name, row) in page.rows where volumes.contains(row.place.volume) {
                do throws(ChunkStoreError) {
                    // An intact record was passed over because of a passing read error.
                    if try await !self.confirmDamage(name, row: row) {
                        try await self.move(name, from: row)
                    }
                } catch {
                    guard error == .full || error == .busy else { throw error }
                    return
                }
            }
            start = page.last.map { $0 + [0] }
        }
        disk.state.withLock { $0.withUnseenRecords.subtract(volumes) }
    }

    /// Moves one chunk; a damaged one stays.
    func move(_ name: ChunkName, from row: IndexRow) async throws(ChunkStoreError) {
        let blocks = 0..<row.chunk.table.count
        guard let slice = try await self.slice(row, blocks: blocks, cache: .passing, .upkeep, .long) else { return }
        let chunk = try? StoredChunk(header: row.chunk, blocks: slice.blocks)
        try await self.move([VolumeScan.Found(name: name, row: row, chunk: chunk)])
    }

    /// Appends the intact records that the index still names, and erases their old places.
    ///
    /// The new records need no attachments: the move syncs the engine.
    private func move(_ batch: [VolumeScan.Found]) async throws(ChunkStoreError) {
        let names = Set(batch.map(\.name)).sorted()
        var failure: ChunkStoreError?
        var written: [Written] = []
        do {
            for name in names { await self.beginWriting(name) }
            defer {
                for name in names {
                    self.diskSet.endPlacement(of: name)
                    self.endWriting(name)
                }
            }
            var old: [ChunkName: IndexRow] = [:]
            var records: [PendingRecord] = []
            for found in batch {
                guard let chunk = found.chunk, try await self.row(found.name) == found.row else { continue }
                old[found.name] = found.row
                records.append(PendingRecord(found.name, chunk))
            }
            do throws(ChunkStoreError) { try await self.write(records, into: &written) } catch {
                failure = error
            }
            await self.environment.failpoint(.batch)
            do throws(ChunkStoreError) { try await self.replace(old, by: written) } catch {
                for group in written { await self.giveUp(group) }
                throw error
            }
            for group in written { group.release() }
        }
        await self.environment.failpoint(.batch)
        try await self.freeSpace()
        for group in written { try await self.checkpointIfDue(group.volume) }
        if let failure { throw failure }
    }

    /// Writes records durably, to as few disks as their stripes allow.
    ///
    /// After an error `written` has those that are durable all the same.
    private func write(_ records: [PendingRecord], into written: inout [Written]) async throws(ChunkStoreError) {
        let ticket = self.environment.random.next()
        let bytesMax = min(Self.groupBytesMax, Int(self.settings.volumeBytes / 4))
        var groups: [(disk: VolumeDisk, records: [PendingRecord], bytes: Int)] = []
        for record in records {
            guard let disk = try await self.diskSet.place(record, excluding: [], ticket: ticket) else { throw .full }
            let bytes = record.shape.recordBytes
            if let last = groups.lastIndex(where: { $0.disk === disk }), groups[last].bytes + bytes <= bytesMax {
                groups[last].records.append(record)
                groups[last].bytes += bytes
            } else {
                groups.append((disk, [record], bytes))
            }
        }
        for (disk, records, _) in groups {
            do throws(ChunkStoreError) {
                written.append(try await self.write(records, on: disk, after: [disk.number], .passing, .upkeep))
            } catch {
                guard error == .full || error == .busy else { throw error }
                // Single records may still fit, or go to another disk.
                for record in records {
                    written.append(try await self.write(record.repeated, .passing, .upkeep))
                }
            }
        }
    }

    /// Puts new records in the place of old ones, with one sync of the index.
    ///
    /// A chunk that was dropped meanwhile stays dropped: its new record gets the tombstone.
    private func replace(_ old: [ChunkName: IndexRow], by written: [Written]) async throws(ChunkStoreError) {
        guard !written.isEmpty else { return }
        try await self.dropping.run { () async throws(ChunkStoreError) in
            var batch = RowBatch()
            var erased: [IndexRow] = []
            for (name, row) in written.flatMap(\.rows) {
                // Of the two disks the one that has failed since the sync, if any, loses its copy.
                if case .row(let present) = try await self.index.row(name), present == old[name],
                    !self.diskSet.isLost(row)
                {
                    batch.put(name, row)
                    erased.append(present)
                } else {
                    erased.append(row)
                }
            }
            for row in erased { batch.writeTombstone(row) }
            var isDurable = true
            #if INJECTED_BUGS
            if self.settings.injectedBugs.contains(.holesBeforeMovedRows) { isDurable = false }
            #endif
            try await self.index.commit(batch, durable: isDurable)
            for group in written {
                for (_, row) in group.rows { self.countWrite(row, in: group.volume) }
            }
            await self.erase(erased)
        }
    }
}
