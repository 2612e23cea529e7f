import Runtime
package import StoreModel
import Synchronization

/// Deleting chunks and punching holes where they were.
extension ChunkStore {
    /// Chunks dropped in one batch.
    private static let pageRows = 512
    /// Dropped records that wait for a slow disk; further ones are punched at the next start.
    private static let unpunchedMax = 100_000

    /// Drops the chunks of a manifest that are in none of the runs; durable on return.
    ///
    /// Waits for writes of the manifest's chunks in flight. Their space is free on return, but for
    /// pages that they share with other chunks, slow disks, and unscanned volumes.
    ///
    /// Concurrent calls share their syncs (group commit).
    ///
    /// - Returns: the number of chunks dropped; 0 if there were none.
    package func drop(
        _ manifest: ManifestID,
        keeping kept: [SegmentRun] = []
    ) async throws(ChunkStoreError) -> Int {
        try self.checkService()
        await self.waitForWriters(of: manifest)
        let drop = ManifestDrop(manifest: manifest, kept: SegmentRunIndex(kept, self.settings))
        self.drops.withLock { $0.append(drop) }
        await self.dropping.run {
            // Empty if an earlier holder of the lock has executed this one, too.
            let group = self.drops.withLock { drops in
                defer { drops = [] }
                return drops
            }
            do throws(ChunkStoreError) {
                let counts = try await self.execute(group)
                for (drop, count) in zip(group, counts) { drop.result.fulfil(.success(count)) }
            } catch {
                for drop in group { drop.result.fulfil(.failure(error)) }
            }
        }
        return try await drop.result.value.get()
    }

    /// - Returns: the number of chunks that each drop has removed.
    private func execute(_ drops: [ManifestDrop]) async throws(ChunkStoreError) -> [Int] {
        var counts = [Int](repeating: 0, count: drops.count)
        var rows: [(name: ChunkName, row: IndexRow)] = []
        // Several nodes may request the same drop.
        var names: Set<ChunkName> = []
        for (place, drop) in drops.enumerated() {
            var start = drop.manifest.encoded
            let end = ChunkKey.end(ofPrefix: start)
            while true {
                let page = try await self.index.page(from: start, to: end, limit: Self.pageRows)
                guard !page.isDamaged else {
                    throw self.fail("index row of a chunk of manifest \(drop.manifest) is damaged")
                }
                let found = page.rows.filter {
                    !drop.kept.contains($0.name) && names.insert($0.name).inserted
                }
                counts[place] += found.count
                rows += found
                if rows.count >= Self.pageRows {
                    try await self.remove(rows)
                    rows = []
                    names = []
                }
                guard let last = page.last, page.rows.count == Self.pageRows else { break }
                start = last + [0]
            }
        }
        try await self.remove(rows)
        return counts
    }

    private func remove(_ rows: [(name: ChunkName, row: IndexRow)]) async throws(ChunkStoreError) {
        guard !rows.isEmpty else { return }
        try await self.index.drop(rows)
        self.state.withLock { $0.statistics.chunksDropped += rows.count }
        try await self.erase(rows.map(\.row))
    }

    /// Drops some chunks; durable on return.
    ///
    /// Waits for writes of those chunks in flight.
    ///
    /// - Returns: the number of chunks that existed and were dropped.
    package func drop(_ names: [ChunkName]) async throws(ChunkStoreError) -> Int {
        try self.checkService()
        for name in names {
            await self.state.withLock { $0.writing[name] }?.value
        }
        let dropped = try await self.dropping.run { () async throws(ChunkStoreError) in
            var rows: [(name: ChunkName, row: IndexRow)] = []
            for name in Set(names).sorted() {
                guard let row = try await self.row(name) else { continue }
                rows.append((name: name, row: row))
            }
            try await self.remove(rows)
            return rows.map(\.name)
        }
        // A handoff copy may have made two other chunks of its stripe share a disk.
        for stripe in Set(dropped.compactMap { $0.coded?.stripe }).sorted() {
            for name in stripe.chunks { try await self.disks.spread(name) }
        }
        return dropped.count
    }

    private func waitForWriters(of manifest: ManifestID) async {
        let writers = self.state.withLock { state in
            state.writing.filter { $0.key.manifest == manifest }.sorted { $0.key < $1.key }
        }
        for writer in writers { await writer.value.value }
    }

    /// Punches holes for records that have tombstones, then deletes the tombstones.
    ///
    /// After a crash in between, recovery finds the tombstones and punches again.
    ///
    /// - Precondition: the caller holds ``dropping``.
    func erase(_ rows: [IndexRow]) async throws(ChunkStoreError) {
        for row in rows {
            self.diskSet[row.disk]?.state.withLock { disk in
                guard disk.failure == nil else { return }
                disk.chunks -= 1
                disk.recordBytes -= row.recordBytes
            }
        }
        await self.diskSet.losses.forgetDamage(at: rows.lazy.map(\.place))
        for row in rows {
            guard let volume = self.state.withLock({ $0.volumes[row.place.volume] }) else {
                continue
            }
            // A scan may just have read this record, and needs the tombstone to leave it out.
            var isLeftToScan = row.place.offset >= volume.scanPosition ?? .max
            #if INJECTED_BUGS
            if self.settings.injectedBugs.contains(.dropOvertakesScan) { isLeftToScan = false }
            #endif
            let isQueued = volume.disk.state.withLock { disk in
                guard !isLeftToScan, disk.unpunched.count < Self.unpunchedMax else { return false }
                disk.unpunched.append(row)
                return true
            }
            if !isQueued { volume.added(records: -1, bytes: -Int64(row.recordBytes)) }
        }
        try await self.freeSpace()
    }

    /// Punches dropped records, and removes the files of empty volumes, on all disks.
    ///
    /// The caller may hold a lock that all disks need. So it leaves a disk that is slow, stalls or
    /// has a backlog to ``freeBacklog()``.
    func freeSpace() async throws(ChunkStoreError) {
        try await self.freeSpace(on: self.diskSet.first, recordsMax: .max)
        for disk in self.diskSet.inService.dropFirst() where self.hasSpaceToFree(on: disk) {
            if !disk.isSlow, !disk.state.withLock({ $0.hasBacklog }),
                try await self.tryToFreeSpace(on: disk, recordsMax: .max)
            {
                continue
            }
            disk.state.withLock { $0.hasBacklog = true }
        }
    }

    /// Frees a part of the space that ``freeSpace()`` has left on each disk.
    ///
    /// - Returns: whether another call would go on.
    func freeBacklog() async throws(ChunkStoreError) -> Bool {
        var hasMore = false
        for disk in self.diskSet.inService where disk.state.withLock({ $0.hasBacklog }) {
            guard try await self.tryToFreeSpace(on: disk, recordsMax: Self.pageRows) else {
                continue
            }
            let isLeft = disk.state.withLock { state in
                state.hasBacklog = !state.unpunched.isEmpty
                return state.hasBacklog
            }
            if isLeft { hasMore = true }
        }
        return hasMore
    }

    private func hasSpaceToFree(on disk: VolumeDisk) -> Bool {
        disk.state.withLock { !$0.unpunched.isEmpty }
            || self.state.withLock { !$0.emptyVolumes(on: disk).isEmpty }
    }

    /// - Returns: false if the disk stalls or fails.
    private func tryToFreeSpace(on disk: VolumeDisk, recordsMax: Int) async throws(ChunkStoreError)
        -> Bool
    {
        do throws(ChunkStoreError) {
            try await disk.writes.run(bytes: 0, patience: .short) {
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
                return rows
            }
            var failure: ChunkStoreError?
            let byVolume = Dictionary(grouping: rows, by: \.place.volume)
            for (number, rows) in byVolume.sorted(by: { $0.key < $1.key }) {
                guard let volume = self.acquire(number) else { continue }
                defer { volume.users.leave() }
                let extents = rows.sorted { $0.place < $1.place }.map(\.extent)
                do throws(ChunkStoreError) { try await self.punch(extents, in: volume) } catch {
                    // The next start punches them, unless the volume is removed before.
                    failure = failure ?? error
                }
                let bytes = rows.reduce(0) { $0 + Int64($1.recordBytes) }
                volume.added(records: -rows.count, bytes: -bytes)
            }
            if let failure { throw failure }
        }
        try await self.removeEmptyVolumes(on: disk)
    }

    /// Punches the sorted extents of dropped records durably, and then deletes their tombstones.
    func punch(_ extents: [Volume.Extent], in volume: Volume) async throws(ChunkStoreError) {
        for extent in Self.joined(extents) {
            try await volume.disk.run { _ throws(DiskError) in
                try await volume.file.erase(extent)
            }
        }
        try await self.sync(volume)
        try await self.index.eraseTombstones(
            extents.map { RecordPlace(volume: volume.number, offset: $0.lowerBound) }
        )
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

    /// Removes the files of volumes without records, but for the active one.
    private func removeEmptyVolumes(on disk: VolumeDisk) async throws(ChunkStoreError) {
        guard self.state.withLock({ !$0.emptyVolumes(on: disk).isEmpty }) else { return }
        try await disk.allocation.run { () async throws(ChunkStoreError) in
            let removed = self.state.withLock { state in
                state.emptyVolumes(on: disk).compactMap { state.remove($0) }
            }
            for volume in removed.sorted(by: { $0.number < $1.number }) {
                volume.users.leave()
                do throws(ChunkStoreError) {
                    try await disk.run { disk throws(DiskError) in
                        try await disk.remove(VolumeHeader.fileName(volume.number))
                    }
                } catch { if disk.isInService { throw error } }
                try await self.index.remove(volume.number)
            }
        }
    }
}

extension ChunkStore.State {
    fileprivate func emptyVolumes(on disk: VolumeDisk) -> [Volume] {
        self.volumes.values.filter { $0.disk === disk && $0.isEmpty && $0.number != disk.active }
    }
}

/// A drop that waits for its group.
struct ManifestDrop: Sendable {
    let manifest: ManifestID
    let kept: SegmentRunIndex
    let result = AsyncPromise<Result<Int, ChunkStoreError>>()
}
