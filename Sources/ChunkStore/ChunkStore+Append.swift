import Logging
import NIOCore
import Runtime
import StoreModel
import Synchronization
import Wire

/// Appending records to the active volume.
extension ChunkStore {
    /// Longest chunk (256 KiB) that the leader of its group commit writes, with the others.
    ///
    /// Longer ones are written in parallel, and during the sync of earlier ones.
    private static let coalescedBytesMax = 256 << 10

    /// Appends a record, syncs it, and inserts it into the index.
    ///
    /// `old` is the record that the new one replaces: a damaged one, or an intact one that
    /// compaction moves. A move of a chunk that is dropped meanwhile has no effect.
    func append(
        _ name: ChunkName,
        _ chunk: StoredChunk,
        replacing old: IndexRow?,
        _ cache: CacheUse,
        isMove: Bool = false
    ) async throws(ChunkStoreError) {
        let (volume, offset) = try await self.allocate(RecordHeader.recordBytes(chunk.header))
        defer { volume.users.leave() }
        let row = IndexRow(
            place: RecordPlace(volume: volume.number, offset: offset),
            chunk: chunk.header
        )
        do throws(ChunkStoreError) {
            try await self.writeRecord(name, chunk, in: volume, at: offset, cache)
            try await self.insert(name, row, in: volume, replacing: old, isMove: isMove)
        } catch {
            await self.abandon(row, in: volume)
            volume.endRecord(at: offset)
            throw error
        }
        volume.endRecord(at: offset)
        try await self.checkpointIfDue(volume)
    }

    /// Inserts the record into the index and the statistics.
    private func insert(
        _ name: ChunkName,
        _ row: IndexRow,
        in volume: Volume,
        replacing old: IndexRow?,
        isMove: Bool
    ) async throws(ChunkStoreError) {
        guard let old else {
            try await self.index.insert(name, row, replacing: nil)
            return self.count(row, in: volume)
        }
        // A drop may have taken the old record meanwhile: each is erased once.
        try await self.dropping.run { () async throws(ChunkStoreError) in
            let isThere = try await self.row(name) == old
            guard isThere || !isMove else { return try await self.discard(row, in: volume) }
            try await self.index.insert(name, row, replacing: isThere ? old : nil)
            self.count(row, in: volume)
            guard isThere else { return }
            try await self.erase([old])
            if !isMove { self.reportRepair(name, row) }
        }
    }

    /// Erases a record that never was in the index.
    ///
    /// Its tombstone comes first, so that recovery does not find the record either.
    private func discard(_ row: IndexRow, in volume: Volume) async throws(ChunkStoreError) {
        var batch = RowBatch()
        batch.writeTombstone(row)
        try await self.index.commit(batch, durable: true)
        self.count(row, in: volume)
        try await self.erase([row])
    }

    private func count(_ row: IndexRow, in volume: Volume) {
        volume.added(records: 1, bytes: Int64(row.recordBytes))
        self.state.withLock { state in
            state.statistics.chunks += 1
            state.statistics.chunksWritten += 1
            state.statistics.recordBytes += row.recordBytes
        }
    }

    /// Writes header and blocks; the blocks are not copied.
    private func writeRecord(
        _ name: ChunkName,
        _ chunk: StoredChunk,
        in volume: Volume,
        at offset: UInt64,
        _ cache: CacheUse
    ) async throws(ChunkStoreError) {
        let header = RecordHeader(
            nonce: volume.nonce,
            offset: offset,
            name: name,
            chunk: chunk.header
        )
        let buffers = [ByteBuffer(bytes: header.encoded), chunk.blocks]
        guard chunk.blocks.readableBytes > Self.coalescedBytesMax else {
            let padded = buffers + [RecordHeader.padding(chunk.header)]
            return try await self.sync(volume, GroupCommit.Write(offset: offset, buffers: padded))
        }
        try await onDisk { () async throws(DiskError) in
            try await volume.file.write(
                buffers,
                at: offset,
                Self.cacheUse(cache, bytes: chunk.blocks.readableBytes)
            )
        }
        try await self.sync(volume)
    }

    /// Shares a sync with all writers of the volume; its failure takes the store out of service.
    func sync(_ volume: Volume, _ write: GroupCommit.Write? = nil) async throws(ChunkStoreError) {
        do throws(GroupCommit.Failure) {
            try await volume.sync.run(write)
        } catch {
            switch error {
            case .write(let error): throw ChunkStoreError(error)
            case .sync(let error): throw self.fail("sync of volume \(volume.number): \(error)")
            }
        }
    }

    /// Frees the space of a record whose write has failed.
    ///
    /// An error here is ignored: the next recovery may then find the whole record, which is
    /// harmless, since it is what was to be written.
    private func abandon(_ row: IndexRow, in volume: Volume) async {
        try? await volume.file.punchHole(at: row.place.offset, count: row.recordBytes)
    }

    /// Writes a checkpoint every ``ChunkStoreSettings/checkpointBytes``.
    private func checkpointIfDue(_ volume: Volume) async throws(ChunkStoreError) {
        try await self.checkpoint(volume, after: self.settings.checkpointBytes)
    }

    /// Records how far the index is durable, if that is at least `bytes` beyond the last
    /// checkpoint.
    private func checkpoint(
        _ volume: Volume,
        after bytes: UInt64
    ) async throws(ChunkStoreError) {
        guard let checkpoint = volume.dueCheckpoint(after: bytes) else { return }
        volume.didCheckpoint(at: checkpoint)
        try await self.index.checkpoint([volume.number: VolumeRow(volume, checkpoint: checkpoint)])
    }

    /// Allocates space for a record, in a volume that the caller must leave.
    private func allocate(_ bytes: Int) async throws(ChunkStoreError) -> (Volume, UInt64) {
        let bytes = UInt64(bytes)
        precondition(bytes + UInt64(VolumeHeader.byteCount) <= self.settings.volumeBytes)
        return try await self.allocation.run { () async throws(ChunkStoreError) in
            try self.checkService()
            var active = self.state.withLock { state in
                state.active.flatMap { state.volumes[$0] }
            }
            if let volume = active, volume.end + bytes > self.settings.volumeBytes { active = nil }
            let volume: Volume
            if let active { volume = active } else { volume = try await self.addVolume() }
            try await self.preallocate(volume.end + bytes, in: volume)
            volume.users.enter()
            return (volume, volume.beginRecord(bytes: bytes))
        }
    }

    /// Preallocates the file up to `needed` at least, and further while the disk has space.
    private func preallocate(
        _ needed: UInt64,
        in volume: Volume
    ) async throws(ChunkStoreError) {
        let present = volume.preallocated
        guard needed > present else { return }
        let ahead = min(
            max(needed, present + self.settings.preallocationBytes),
            self.settings.volumeBytes
        )
        let space = try await self.space()
        let hasPlenty = space.freeBytes >= self.settings.reserveBytes + (ahead - present)
        let size = hasPlenty ? ahead : needed
        try self.checkSpace(space, for: size - present)
        try await onDisk { () async throws(DiskError) in
            try await volume.file.preallocate(to: size)
        }
        volume.didPreallocate(to: size)
    }

    private func space() async throws(ChunkStoreError) -> DiskSpaceMonitor.Space {
        let (freeBytes, sizeBytes) = try await onDisk { () async throws(DiskError) in
            try await self.disk.space()
        }
        return DiskSpaceMonitor.Space(freeBytes: freeBytes, sizeBytes: sizeBytes)
    }

    /// - Throws: ``ChunkStoreError/full`` if `bytes` more would take from the reserve.
    private func checkSpace(
        _ space: DiskSpaceMonitor.Space,
        for bytes: UInt64
    ) throws(ChunkStoreError) {
        let isRefused = space.freeBytes < self.settings.reserveBytes + bytes
        self.report(space, isRefused: isRefused)
        if isRefused { throw .full }
    }

    /// Creates the next volume and makes it the active one.
    ///
    /// Its header is durable before any record is.
    private func addVolume() async throws(ChunkStoreError) -> Volume {
        let smallest = UInt64(VolumeHeader.byteCount)
        try self.checkSpace(try await self.space(), for: smallest)
        let number = self.state.withLock { state in
            defer { state.nextNumber += 1 }
            return state.nextNumber
        }
        let header = VolumeHeader(number: number, nonce: self.environment.random.next())
        let file = try await onDisk { () async throws(DiskError) in
            let file = try await self.disk.open(VolumeHeader.fileName(number))
            try await file.preallocate(to: smallest)
            try await file.write([ByteBuffer(bytes: header.encoded)], at: 0)
            return file
        }
        let volume = Volume(
            header: header,
            sync: GroupCommit(file, onSync: self.onSync),
            end: smallest,
            preallocated: smallest,
            background: self.environment.background
        )
        try await self.sync(volume)
        try await self.index.insert(number, VolumeRow(volume, checkpoint: smallest))
        let full = self.state.withLock { state in
            let full = state.active.flatMap { state.volumes[$0] }
            state.volumes[number] = volume
            state.active = number
            return full
        }
        if let full { try await self.seal(full) }
        return volume
    }

    /// Makes the index of a full volume durable, up to the first record still being written.
    private func seal(_ volume: Volume) async throws(ChunkStoreError) {
        try await self.checkpoint(volume, after: 0)
        self.logger.debug(
            "volume sealed",
            metadata: [
                "volume.file": "\(VolumeHeader.fileName(volume.number))",
                "volume.bytes": "\(volume.end)",
            ]
        )
    }

    /// Makes the whole index durable, so that the next opening has nothing to recover.
    ///
    /// - Precondition: no other call is in flight, and none follows.
    package func close() async throws(ChunkStoreError) {
        let volumes = self.state.withLock { state in
            state.volumes.values.sorted { $0.number < $1.number }
        }
        try self.checkService()
        for volume in volumes { try await self.checkpoint(volume, after: 0) }
        _ = self.fail("closed")
        for volume in volumes { volume.users.leave() }
    }
}

extension VolumeRow {
    init(_ volume: Volume, checkpoint: UInt64) {
        self.init(nonce: volume.nonce, checkpoint: checkpoint)
    }
}
