import Logging
import NIOCore
import Runtime
import StoreModel
import Synchronization
import Wire

/// Appending records to the active volume.
extension ChunkStore {
    /// Appends a record, syncs it, and inserts it into the index.
    ///
    /// `old` is the record that the new one replaces: a damaged one, or an intact one that
    /// compaction moves. A move of a chunk that is dropped meanwhile has no effect.
    func append(
        _ record: PendingRecord,
        replacing old: IndexRow?,
        _ cache: CacheUse,
        isMove: Bool = false
    ) async throws(ChunkStoreError) {
        let volume = try await self.allocate(for: record)
        defer { volume.users.leave() }
        do throws(ChunkStoreError) {
            try await self.write(record, to: volume, cache: cache)
            try await self.insert(record, in: volume, replacing: old, isMove: isMove)
        } catch {
            await self.abandon(record, in: volume)
            volume.release(record)
            throw error
        }
        volume.release(record)
        try await self.checkpointIfDue(volume)
    }

    /// Inserts the record into the index and the statistics.
    private func insert(
        _ record: PendingRecord,
        in volume: Volume,
        replacing old: IndexRow?,
        isMove: Bool
    ) async throws(ChunkStoreError) {
        guard let row = record.row(in: volume) else {
            preconditionFailure("A record that is written has an offset.")
        }
        guard let old else {
            try await self.index.insert(record.name, row, with: record.attachment)
            return self.count(row, in: volume)
        }
        // A concurrent drop may have erased the old record, which must not be erased twice.
        try await self.dropping.run { () async throws(ChunkStoreError) in
            let isThere = try await self.row(record.name) == old
            guard isThere || !isMove else { return try await self.discard(row, in: volume) }
            try await self.index.insert(record.name, row, replacing: isThere ? old : nil)
            self.count(row, in: volume)
            guard isThere else { return }
            try await self.erase([old])
            if !isMove { self.reportRepair(record.name, row: row) }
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

    /// Writes a record durably.
    private func write(
        _ record: PendingRecord,
        to volume: Volume,
        cache: CacheUse
    ) async throws(ChunkStoreError) {
        if record.isCoalesced { return try await self.sync(volume, record) }
        let cache = Self.cacheUse(cache, bytes: record.chunk.blocks.readableBytes)
        if let error = await volume.write([record], cache) { throw ChunkStoreError(error) }
        try await self.sync(volume)
    }

    /// Shares a sync with all writers of the volume; its failure takes the store out of service.
    func sync(_ volume: Volume, _ record: PendingRecord? = nil) async throws(ChunkStoreError) {
        do throws(GroupCommit.Failure) {
            try await volume.sync.run(record) { await volume.write($0, .kept) }
        } catch {
            switch error {
            case .write(let error): throw ChunkStoreError(error)
            case .sync(let error): throw self.fail("sync of volume \(volume.number): \(error)")
            }
        }
    }

    /// Frees the space of a record whose write has failed, unless the index may have it.
    ///
    /// An error here is ignored: the next recovery may then find the whole record, which is
    /// harmless, since it is what was to be written.
    private func abandon(_ record: PendingRecord, in volume: Volume) async {
        guard let row = record.row(in: volume), let found = try? await self.index.row(record.name),
            found != .row(row)
        else { return }
        try? await volume.file.erase(row.extent)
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

    /// Allocates space for a record; the caller must leave the returned volume's ``Volume/users``.
    private func allocate(for record: PendingRecord) async throws(ChunkStoreError) -> Volume {
        let bytes = UInt64(record.shape.recordBytes)
        precondition(bytes + UInt64(VolumeHeader.byteCount) <= self.settings.volumeBytes)
        return try await self.allocation.run { () async throws(ChunkStoreError) in
            try self.checkService()
            var active = self.state.withLock { state in
                state.active.flatMap { state.volumes[$0] }
            }
            if let volume = active, volume.reservedEnd + bytes > self.settings.volumeBytes {
                active = nil
            }
            let volume: Volume
            if let active { volume = active } else { volume = try await self.addVolume() }
            try await self.preallocate(volume.reservedEnd + bytes, in: volume)
            volume.users.enter()
            volume.reserve(for: record)
            return volume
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
        // The metadata rows need free space too, and cannot use what a volume has preallocated.
        let hasPlenty = space.freeBytes >= self.settings.reserveBytes + 2 * (ahead - present)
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
