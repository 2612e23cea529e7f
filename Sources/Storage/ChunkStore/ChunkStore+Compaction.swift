import NIOCore
import Runtime
import StoreModel
import Synchronization
import Wire

/// Compaction of sparse volumes.
///
/// Punched holes free the space of dropped chunks at once, but leave files with a few live chunks
/// each. Compaction appends those chunks to the active volume and removes the files. A moved record
/// replaces the old one as the repair of a damaged one does: written and synced, inserted into the
/// index together with a tombstone for the old record, which is then punched. So a crash at any
/// point leaves the chunk readable, and nothing behind.
extension ChunkStore {
    /// A volume is sparse if less than 1 / this of it is live.
    private static let sparseDivisor: UInt64 = 4
    private static let windowBytes = 1 << 20

    /// Whether ``compactSparseVolumes()`` has work.
    package var hasSparseVolume: Bool { self.nextSparse() != nil }

    /// Moves live chunks out of sparse volumes, and removes their files.
    ///
    /// Stops without an error when a disk is full or stalled. Damaged chunks stay where they are,
    /// and their volume with them, until they have been replaced.
    ///
    /// - Returns: the number of volumes removed.
    package func compactSparseVolumes() async throws(ChunkStoreError) -> Int {
        try await self.compacting.run { () async throws(ChunkStoreError) in
            var compacted = 0
            while let number = self.nextSparse(), let volume = self.acquire(number) {
                defer { volume.users.leave() }
                do throws(ChunkStoreError) {
                    try await self.moveRecords(of: volume)
                } catch {
                    guard error == .full || error == .busy else { throw error }
                    return compacted
                }
                try await self.freeSpace()
                // The records left are damaged: compaction is tried again when there are fewer.
                if volume.didCompact() > 0 { continue }
                compacted += 1
            }
            return compacted
        }
    }

    /// The first volume that is sparse, or lies on a draining disk.
    private func nextSparse() -> UInt32? {
        self.state.withLock { state in
            let sparse = state.volumes.values.filter {
                $0.disk.isInService && !$0.disk.isStalled && $0.number != $0.disk.active
                    && $0.isSparse(divisor: $0.disk.isDraining ? 0 : Self.sparseDivisor)
            }
            return sparse.map(\.number).min()
        }
    }

    /// Moves all live records, found by their headers: the index has another order.
    ///
    /// After a failed read the rest of the volume stays.
    private func moveRecords(of volume: Volume) async throws(ChunkStoreError) {
        var position = UInt64(VolumeHeader.byteCount)
        while position < volume.end {
            let count = min(Self.windowBytes, Int(volume.end - position))
            guard let window = try await self.read(count, at: position, of: volume, .kept, .long)
            else { return }
            position = try await self.moveRecords(in: window, at: position, of: volume)
        }
    }

    /// - Returns: the position of the next window.
    private func moveRecords(
        in window: ByteBuffer,
        at start: UInt64,
        of volume: Volume
    ) async throws(ChunkStoreError) -> UInt64 {
        var offset = 0
        while offset < window.readableBytes {
            let position = start + UInt64(offset)
            guard RecordHeader.mayBegin(in: window, at: offset),
                let header = try? await RecordHeader(
                    at: position,
                    of: volume.file,
                    size: volume.end,
                    nonce: volume.nonce
                )
            else {
                offset += RecordShape.sectorBytes
                continue
            }
            let place = RecordPlace(volume: volume.number, offset: position)
            if let row = try await self.row(header.name), row.place == place {
                try await self.move(header.name, from: row)
            }
            offset += header.shape.length
        }
        return start + UInt64(offset)
    }

    /// Appends the chunk to the active volume and erases its old record; a damaged chunk stays.
    ///
    /// The new record needs no attachment: the move syncs the engine.
    func move(_ name: ChunkName, from row: IndexRow) async throws(ChunkStoreError) {
        let blocks = 0..<row.chunk.table.count
        await self.beginWriting(name)
        defer { self.endWriting(name) }
        guard
            try await self.row(name) == row,
            let slice = try await self.slice(row, blocks: blocks, cache: .passing, .long),
            let chunk = try? StoredChunk(header: row.chunk, blocks: slice.blocks)
        else { return }
        try await self.append(PendingRecord(name, chunk), replacing: row, .passing, isMove: true)
    }
}
