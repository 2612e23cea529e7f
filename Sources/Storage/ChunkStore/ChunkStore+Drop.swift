import Runtime
package import StoreModel
import Synchronization

/// Deleting chunks and punching holes where they were.
extension ChunkStore {
    /// Chunks dropped in one batch.
    private static let pageRows = 512

    /// Drops the chunks of a manifest that are in none of the runs; durable on return.
    ///
    /// Waits for writes of the manifest's chunks in flight. Their space is free on return, but for
    /// pages that they share with other chunks.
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
    func erase(_ rows: [IndexRow]) async throws(ChunkStoreError) {
        for row in rows {
            self.diskSet[row.disk]?.state.withLock { disk in
                guard disk.failure == nil else { return }
                disk.chunks -= 1
                disk.recordBytes -= row.recordBytes
            }
        }
        await self.diskSet.losses.forgetDamage(at: rows.lazy.map(\.place))
        let places = rows.sorted { $0.place < $1.place }
        var start = places.startIndex
        while start < places.endIndex {
            let number = places[start].place.volume
            let end = places[start...].firstIndex { $0.place.volume != number } ?? places.endIndex
            if let volume = self.acquire(number) {
                defer { volume.users.leave() }
                do throws(ChunkStoreError) {
                    try await self.erase(places[start..<end], in: volume)
                } catch {
                    // The tombstones on a failed disk stay until the next start.
                    if volume.disk.isInService { throw error }
                }
            }
            start = end
        }
        try await self.removeEmptyVolumes()
    }

    private func erase(
        _ rows: ArraySlice<IndexRow>,
        in volume: Volume
    ) async throws(ChunkStoreError) {
        for extent in Self.joined(rows) {
            try await volume.disk.run { _ throws(DiskError) in
                try await volume.file.erase(extent)
            }
        }
        try await self.sync(volume)
        try await self.index.eraseTombstones(rows.map(\.place))
        let bytes = rows.reduce(0) { $0 + Int64($1.recordBytes) }
        volume.added(records: -rows.count, bytes: -bytes)
    }

    /// The extents of records; adjacent ones are joined.
    static func joined(_ rows: ArraySlice<IndexRow>) -> [Volume.Extent] {
        var extents: [Volume.Extent] = []
        for extent in rows.map(\.extent) {
            if let last = extents.last, last.upperBound == extent.lowerBound {
                extents[extents.count - 1] = last.lowerBound..<extent.upperBound
            } else {
                extents.append(extent)
            }
        }
        return extents
    }

    /// Removes the files of volumes without records, but for the active ones.
    func removeEmptyVolumes() async throws(ChunkStoreError) {
        func empty(on disk: VolumeDisk, _ state: State) -> [Volume] {
            state.volumes.values.filter {
                $0.disk === disk && $0.isEmpty && $0.number != disk.active
            }
        }
        for disk in self.diskSet.inService
        where disk.number == 0 || self.state.withLock({ !empty(on: disk, $0).isEmpty }) {
            try await disk.allocation.run { () async throws(ChunkStoreError) in
                let removed = self.state.withLock { state in
                    empty(on: disk, state).compactMap { state.remove($0) }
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
}

/// A drop that waits for its group.
struct ManifestDrop: Sendable {
    let manifest: ManifestID
    let kept: SegmentRunIndex
    let result = AsyncPromise<Result<Int, ChunkStoreError>>()
}
