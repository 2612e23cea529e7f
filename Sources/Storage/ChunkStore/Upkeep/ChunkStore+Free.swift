import Runtime
import StoreModel
import Synchronization

/// Frees the space of records that have left the index: punches holes, and removes empty volumes.
///
/// The records have tombstones until their holes are durable. After a crash in between, recovery finds the tombstones
/// and punches again.
extension ChunkStore {
    /// The records of a backlog that are punched in one turn of the disk.
    private static let backlogRecords = 512

    /// Counts records that have left the index, and queues them; ``freeSpace()`` must follow.
    ///
    /// - Precondition: the caller holds ``dropping``.
    func erase(_ rows: [IndexRow]) async {
        for row in rows {
            let volume = self.state.withLock { $0.volumes[row.place.volume] }
            if volume?.hasUncountedRecords == true { continue }
            self.diskSet[row.disk]?.state.withLock { disk in
                guard disk.failure == nil else { return }
                disk.chunks -= 1
                disk.recordBytes -= row.recordBytes
                if disk.isDraining { disk.drainedBytes += row.recordBytes }
            }
            guard let volume else { continue }
            volume.removed(row)
            // A scan may just have read this record, and needs the tombstone to leave it out.
            var isLeftToScan = row.place.offset >= volume.scanPosition ?? .max
            #if INJECTED_BUGS
            if self.settings.injectedBugs.contains(.dropOvertakesScan) { isLeftToScan = false }
            #endif
            let isQueued = volume.disk.state.withLock { disk in
                disk.shrunk.insert(volume.number)
                guard !isLeftToScan else { return false }
                guard disk.unpunched.count < self.settings.unpunchedMax else {
                    disk.firstUnqueued = min(disk.firstUnqueued ?? row.place, row.place)
                    return false
                }
                disk.unpunched.append(Hole(place: row.place, bytes: UInt64(row.shape.length)))
                return true
            }
            if !isQueued { volume.countUnpunched(-1) }
        }
        await self.diskSet.losses.forgetDamage(at: rows.lazy.map(\.place))
    }

    /// Punches the queued records, and removes the files of empty volumes, on all disks at once.
    ///
    /// It leaves a data disk that is slow, busy, stalls or has a backlog to ``freeBacklog()``.
    func freeSpace() async throws(ChunkStoreError) {
        try await self.onEach(of: self.diskSet.inService.filter(self.hasSpaceToFree(on:))) {
            disk throws(ChunkStoreError) in
            guard disk.number > 0 else {
                return try await disk.scheduler.run(.upkeep, cost: Limit.seekBytes) {
                    () async throws(ChunkStoreError) in
                    try await self.freeSpace(on: disk, recordsMax: .max)
                }
            }
            if !disk.isSlow, !disk.state.withLock({ $0.hasBacklog }), disk.scheduler.admits(.upkeep),
                try await self.tryToFreeSpace(on: disk, recordsMax: .max)
            {
                return
            }
            disk.state.withLock { $0.hasBacklog = true }
        }
    }

    /// Frees a part of the space that ``freeSpace()`` has left on each disk.
    ///
    /// - Returns: whether another call would go on.
    func freeBacklog() async throws(ChunkStoreError) -> Bool {
        let disks = self.diskSet.inService.filter {
            $0.state.withLock { $0.hasBacklog || $0.firstUnqueued != nil }
        }
        return try await self.onEach(of: disks) { disk throws(ChunkStoreError) in
            try await self.queueTombstones(of: disk)
            guard try await self.tryToFreeSpace(on: disk, recordsMax: Self.backlogRecords) else { return false }
            return disk.state.withLock { state in
                state.hasBacklog = !state.unpunched.isEmpty || state.firstUnqueued != nil
                return state.hasBacklog
            }
        }.contains(true)
    }

    /// Fills a disk's empty queue with the next records for which it had no room.
    private func queueTombstones(of disk: VolumeDisk) async throws(ChunkStoreError) {
        guard disk.state.withLock({ $0.firstUnqueued != nil && $0.unpunched.isEmpty }) else { return }
        // Under this lock the tombstones of all drops and moves are durable.
        try await self.dropping.run { () async throws(ChunkStoreError) in
            guard let first = disk.state.withLock({ $0.firstUnqueued }) else { return }
            let last = RecordPlace(volume: UInt32(disk.number) << 24 | 0xFF_FFFF, offset: .max)
            var found: [Hole] = []
            try await self.index.forEachTombstone(
                from: ChunkKey.tombstone(first),
                to: ChunkKey.tombstone(last),
                pagesMax: 1
            ) { found.append(Hole(place: $0, bytes: $1)) }
            let holes = found.filter { hole in
                guard let volume = self.state.withLock({ $0.volumes[hole.place.volume] }),
                    hole.place.offset < volume.scanPosition ?? .max
                else { return false }
                volume.countUnpunched(1)
                return true
            }
            disk.state.withLock { state in
                state.unpunched += holes
                state.firstUnqueued = found.last.map {
                    RecordPlace(volume: $0.place.volume, offset: $0.extent.upperBound)
                }
            }
        }
    }

    private func hasSpaceToFree(on disk: VolumeDisk) -> Bool {
        disk.state.withLock { !$0.unpunched.isEmpty || $0.isPunching } || !self.emptyVolumes(on: disk).isEmpty
    }

    /// - Returns: false if the disk stalls or fails.
    private func tryToFreeSpace(on disk: VolumeDisk, recordsMax: Int) async throws(ChunkStoreError) -> Bool {
        do throws(ChunkStoreError) {
            try await disk.writes.run(bytes: 0, priority: .upkeep, patience: .short) {
                () async throws(ChunkStoreError) in
                try await self.freeSpace(on: disk, recordsMax: recordsMax)
            }
            return true
        } catch {
            if disk.isInService, error != .busy { throw error }
            return false
        }
    }

    private func freeSpace(on disk: VolumeDisk, recordsMax: Int) async throws(ChunkStoreError) {
        try await disk.punching.run { () async throws(ChunkStoreError) in
            let rows = disk.state.withLock { state in
                let rows = Array(state.unpunched.suffix(recordsMax))
                state.unpunched.removeLast(rows.count)
                state.isPunching = true
                return rows
            }
            defer { disk.state.withLock { $0.isPunching = false } }
            let holes = Dictionary(grouping: rows, by: \.place.volume).sorted { $0.key < $1.key }.compactMap {
                number,
                rows in
                self.acquire(number).map {
                    (volume: $0, extents: rows.sorted { $0.place < $1.place }.map(\.extent))
                }
            }
            var failure: ChunkStoreError?
            do throws(ChunkStoreError) { try await self.punch(holes) } catch {
                failure = error
                // The backlog finds the others by their tombstones, unless their volume is removed.
                disk.state.withLock { state in
                    state.firstUnqueued = (rows.map(\.place) + [state.firstUnqueued]).compactMap(\.self).min()
                }
            }
            for (volume, extents) in holes {
                volume.countUnpunched(-extents.count)
                volume.users.leave()
            }
            try await self.removeEmptyVolumes(on: disk)
            if let failure { throw failure }
        }
    }

    /// Punches the sorted extents of dropped records durably, and then deletes their tombstones.
    ///
    /// The syncs follow all holes, so that the file system commits its journal once.
    ///
    /// - Throws: the first error, after the volumes without one are done.
    func punch(_ holes: [(volume: Volume, extents: [Volume.Extent])]) async throws(ChunkStoreError) {
        var failure: ChunkStoreError?
        var punched: [(volume: Volume, extents: [Volume.Extent])] = []
        for (volume, extents) in holes {
            do throws(ChunkStoreError) {
                for extent in Self.joined(extents) {
                    try await volume.disk.run { _ throws(DiskError) in
                        try await volume.file.erase(
                            extent,
                            blockBytes: volume.disk.holes.blockBytes,
                            before: volume.writtenEnd
                        )
                    }
                }
                punched.append((volume, extents))
            } catch { failure = failure ?? error }
        }
        for (volume, extents) in punched {
            try await self.sync(volume)
            await self.environment.failpoint(.batch)
            try await self.index.eraseTombstones(
                extents.map { RecordPlace(volume: volume.number, offset: $0.lowerBound) }
            )
        }
        if let failure { throw failure }
    }

    /// Joins adjacent extents.
    private static func joined(_ sorted: [Volume.Extent]) -> [Volume.Extent] {
        var extents: [Volume.Extent] = []
        for extent in sorted {
            if let last = extents.last, last.upperBound == extent.lowerBound {
                extents[extents.count - 1] = last.lowerBound..<extent.upperBound
            } else {
                extents.append(extent)
            }
        }
        return extents
    }

    // MARK: - Volumes

    /// The sealed volumes of a disk that may be empty or sparse, by number.
    ///
    /// It forgets those that are neither, until their next drop.
    func shrunkVolumes(on disk: VolumeDisk) -> [Volume] {
        self.state.withLock { store in
            disk.state.withLock { disk in
                disk.shrunk = disk.shrunk.filter { number in
                    guard let volume = store.volumes[number] else { return false }
                    return number == disk.active || !volume.isSettled || volume.isEmpty || volume.isSparse
                }
                return disk.shrunk.filter { $0 != disk.active }.sorted()
            }.compactMap { store.volumes[$0] }
        }
    }

    func emptyVolumes(on disk: VolumeDisk) -> [Volume] {
        self.shrunkVolumes(on: disk).filter(\.isEmpty)
    }
}

/// A record that has left the index, and waits to be punched.
struct Hole: Sendable {
    let place: RecordPlace
    let bytes: UInt64

    var extent: Volume.Extent { self.place.offset..<(self.place.offset + self.bytes) }
}
