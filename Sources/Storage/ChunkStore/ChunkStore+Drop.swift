import Runtime
package import StoreModel
import Synchronization

/// Deleting chunks.
extension ChunkStore {
    /// Chunks dropped in one batch.
    private static let pageRows = 512
    /// A long drop frees the space of its chunks whenever it has dropped this many.
    private static let unfreedMax = 8_192

    /// Drops the chunks of a manifest that are in none of the runs; durable on return.
    ///
    /// Waits for writes of the manifest's chunks in flight. Their space is free on return, but for pages that they
    /// share with other chunks, slow or busy disks, and unscanned volumes.
    ///
    /// Concurrent calls share their syncs (group commit).
    ///
    /// - Returns: the number of chunks dropped; 0 if there were none.
    package func drop(_ manifest: ManifestID, keeping kept: [SegmentRun] = []) async throws(ChunkStoreError) -> Int {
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
        let count = try await drop.result.value.get()
        if count > 0 { try await self.freeSpace() }
        return count
    }

    /// - Returns: the number of chunks that each drop has removed.
    private func execute(_ drops: [ManifestDrop]) async throws(ChunkStoreError) -> [Int] {
        var counts = [Int](repeating: 0, count: drops.count)
        var rows: [(name: ChunkName, row: IndexRow)] = []
        // Several nodes may request the same drop.
        var names: Set<ChunkName> = []
        var unfreed = 0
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
                    unfreed += rows.count
                    rows = []
                    names = []
                }
                if unfreed >= Self.unfreedMax {
                    try await self.freeSpace()
                    unfreed = 0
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
        // A store that was closed meanwhile has recorded its counts.
        try self.checkService()
        try await self.index.drop(rows)
        self.state.withLock { $0.statistics.chunksDropped += rows.count }
        await self.erase(rows.map(\.row))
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
        try await self.freeSpace()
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
}

/// A drop that waits for its group.
struct ManifestDrop: Sendable {
    let manifest: ManifestID
    let kept: SegmentRunIndex
    let result = AsyncPromise<Result<Int, ChunkStoreError>>()
}
