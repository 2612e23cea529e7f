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
        _ pending: PendingRecord,
        replacing old: IndexRow?,
        _ cache: CacheUse,
        isMove: Bool = false
    ) async throws(ChunkStoreError) {
        defer { self.diskSet.endPlacement(of: pending.name) }
        let (record, volume) = try await self.write(pending, cache: cache)
        defer { volume.users.leave() }
        do throws(ChunkStoreError) {
            try await self.insert(record, in: volume, replacing: old, isMove: isMove)
        } catch {
            await self.abandon(record, in: volume)
            volume.release(record)
            throw error
        }
        volume.release(record)
        try await self.checkpointIfDue(volume)
    }

    /// Writes a record durably; tries the next disk if one is full, fails or stalls.
    ///
    /// The caller must release the returned record, and leave the volume's ``Volume/users``.
    private func write(_ pending: PendingRecord, cache: CacheUse) async throws(ChunkStoreError)
        -> (PendingRecord, Volume)
    {
        var tried: [UInt8] = []
        var refusal = ChunkStoreError.full
        while let disk = try await self.diskSet.place(
            pending,
            excluding: tried,
            random: self.environment.random
        ) {
            // A disk that has stalled may still write the record of the last attempt.
            let record = tried.isEmpty ? pending : pending.repeated
            tried.append(disk.number)
            do throws(ChunkStoreError) {
                let volume = try await disk.writes.run(
                    bytes: record.chunk.header.storedBytes,
                    patience: self.diskSet.hasFastDisk(besides: tried) ? .short : .long
                ) { () async throws(ChunkStoreError) in
                    try await self.write(record, on: disk, cache: cache)
                } abandoned: {
                    await self.giveUp(record, in: $0)
                }
                return (record, volume)
            } catch {
                guard error == .full || error == .busy else { throw error }
                if error == .busy { refusal = .busy }
            }
        }
        throw refusal
    }

    private func write(_ record: PendingRecord, on disk: VolumeDisk, cache: CacheUse)
        async throws(ChunkStoreError) -> Volume
    {
        let volume = try await self.allocate(for: record, on: disk)
        do throws(ChunkStoreError) {
            try await self.write(record, to: volume, cache: cache)
            return volume
        } catch {
            await self.giveUp(record, in: volume)
            throw error
        }
    }

    /// Undoes the allocation of a record that does not enter the index.
    private func giveUp(_ record: PendingRecord, in volume: Volume) async {
        await self.abandon(record, in: volume)
        volume.release(record)
        volume.users.leave()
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
            return self.countWrite(row, in: volume)
        }
        // A concurrent drop may have erased the old record, which must not be erased twice.
        try await self.dropping.run { () async throws(ChunkStoreError) in
            let isThere = try await self.row(record.name) == old
            guard isThere || !isMove else { return try await self.discard(row, in: volume) }
            try await self.index.insert(record.name, row, replacing: isThere ? old : nil)
            self.countWrite(row, in: volume)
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
        self.countWrite(row, in: volume)
        try await self.erase([row])
    }

    private func countWrite(_ row: IndexRow, in volume: Volume) {
        self.count(row, in: volume)
        self.state.withLock { $0.statistics.chunksWritten += 1 }
    }

    /// Counts a record as live in its volume and on its disk.
    func count(_ row: IndexRow, in volume: Volume) {
        volume.added(records: 1, bytes: Int64(row.recordBytes))
        volume.disk.state.withLock { disk in
            disk.chunks += 1
            disk.recordBytes += row.recordBytes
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
        if let error = await volume.write([record], cache) { throw volume.disk.error(error) }
        try await self.sync(volume)
    }

    /// Shares a sync with all writers of the volume; its failure takes the disk out of service.
    func sync(_ volume: Volume, _ record: PendingRecord? = nil) async throws(ChunkStoreError) {
        do throws(GroupCommit.Failure) {
            try await volume.sync.run(record) { await volume.write($0, .kept) }
        } catch {
            switch error {
            case .write(let error): throw volume.disk.error(error)
            case .sync(let error) where volume.disk.number > 0:
                volume.disk.fail(error.text)
                throw .full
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
        // The record of a write that its caller has left is durable, so its hole must be, too.
        if volume.disk.number > 0 { try? await self.sync(volume) }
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
        guard let checkpoint = volume.dueCheckpoint(after: bytes), volume.disk.isInService else {
            return
        }
        volume.didCheckpoint(at: checkpoint)
        try await self.index.checkpoint([volume.number: VolumeRow(volume, checkpoint: checkpoint)])
    }

    /// Allocates space for a record; the caller must leave the returned volume's ``Volume/users``.
    private func allocate(for record: PendingRecord, on disk: VolumeDisk)
        async throws(ChunkStoreError) -> Volume
    {
        let bytes = UInt64(record.shape.recordBytes)
        precondition(bytes + UInt64(VolumeHeader.byteCount) <= self.settings.volumeBytes)
        return try await disk.allocation.run { () async throws(ChunkStoreError) in
            try self.checkService()
            var active = self.state.withLock { state in disk.active.flatMap { state.volumes[$0] } }
            if let volume = active, volume.reservedEnd + bytes > disk.volumeBytes { active = nil }
            let volume: Volume
            if let active { volume = active } else { volume = try await self.addVolume(on: disk) }
            try await self.preallocate(volume.reservedEnd + bytes, in: volume)
            // The disk may have failed meanwhile.
            guard self.acquire(volume.number) != nil else { throw .full }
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
            volume.disk.volumeBytes
        )
        let space = try await volume.disk.space()
        // The metadata rows need free space too, and cannot use what a volume has preallocated.
        let hasPlenty = space.freeBytes >= self.settings.reserveBytes + 2 * (ahead - present)
        let size = hasPlenty ? ahead : needed
        try volume.disk.checkSpace(space, for: size - present)
        try await volume.disk.run { _ throws(DiskError) in
            try await volume.file.preallocate(to: size)
        }
        volume.didPreallocate(to: size)
    }

    /// Creates the next volume and makes it the active one.
    ///
    /// Its header is durable before any record is.
    private func addVolume(on disk: VolumeDisk) async throws(ChunkStoreError) -> Volume {
        let smallest = UInt64(VolumeHeader.byteCount)
        try disk.checkSpace(try await disk.space(), for: smallest)
        let number = disk.state.withLock { state in
            defer { state.nextNumber &+= 1 }
            return state.nextNumber
        }
        guard VolumeDisk.number(ofVolume: number) == disk.number else { throw .full }
        let header = VolumeHeader(number: number, nonce: self.environment.random.next())
        let file = try await disk.run { disk throws(DiskError) in
            let file = try await disk.open(VolumeHeader.fileName(number))
            try await file.preallocate(to: smallest)
            try await file.write([ByteBuffer(bytes: header.encoded)], at: 0)
            return file
        }
        let volume = Volume(
            header: header,
            on: disk,
            sync: GroupCommit(file, onSync: self.onSync),
            end: smallest,
            preallocated: smallest,
            background: self.environment.background
        )
        try await self.sync(volume)
        try await self.index.insert(number, VolumeRow(volume, checkpoint: smallest))
        let full = self.state.withLock { state in
            let full = disk.active.flatMap { state.volumes[$0] }
            state.volumes[number] = volume
            disk.state.withLock { $0.active = number }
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
