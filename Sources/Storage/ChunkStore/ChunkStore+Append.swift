import Logging
import NIOCore
import Runtime
import StoreModel
import Synchronization
import Wire

/// Appending records to the active volume.
extension ChunkStore {
    /// Zeroes that are written ahead at once, in bytes: 12 ms of a spinning disk.
    private static let zeroedBytes: UInt64 = 2 << 20
    /// Short records in a row after which further ones are expected.
    private static let shortRecordsMin = 4

    /// Records that are durable in one volume, and not in the index yet.
    struct Written: Sendable {
        let records: [PendingRecord]
        let volume: Volume

        var rows: [(name: ChunkName, row: IndexRow)] {
            self.records.map { record in
                guard let row = record.row(in: self.volume) else {
                    preconditionFailure("A record that is written has an offset.")
                }
                return (record.name, row)
            }
        }

        /// Lets the volume's checkpoint pass the records, and its file close.
        func release() {
            for record in self.records { self.volume.release(record) }
            self.volume.users.leave()
        }
    }

    /// Appends a record, syncs it, and indexes it in place of a damaged or lost `old`.
    func append(
        _ pending: PendingRecord,
        replacing old: IndexRow?,
        _ cache: CacheUse,
        _ priority: IOPriority
    ) async throws(ChunkStoreError) {
        defer { self.diskSet.endPlacement(of: pending.name) }
        let written = try await self.write(pending, cache, priority)
        do throws(ChunkStoreError) { try await self.insert(written, replacing: old) } catch {
            await self.giveUp(written)
            throw error
        }
        written.release()
        try await self.checkpointIfDue(written.volume)
        if old != nil { try await self.freeSpace() }
    }

    /// Writes a record durably; tries the next disk if one is full, fails or stalls.
    ///
    /// The caller must release the result or give it up, and end the record's placement.
    func write(
        _ pending: PendingRecord,
        _ cache: CacheUse,
        _ priority: IOPriority
    ) async throws(ChunkStoreError) -> Written {
        var tried: [UInt8] = []
        var refusal = ChunkStoreError.full
        while let disk = try await self.diskSet.place(pending, excluding: tried) {
            // A disk that has stalled may still write the record of the last attempt.
            let record = tried.isEmpty ? pending : pending.repeated
            tried.append(disk.number)
            do throws(ChunkStoreError) {
                return try await self.write([record], on: disk, after: tried, cache, priority)
            } catch {
                guard error == .full || error == .busy else { throw error }
                if error == .busy { refusal = .busy }
            }
        }
        throw refusal
    }

    /// Writes records to a disk with one sync.
    ///
    /// It waits for a stalled disk only if no fast one is left besides those that were `tried`.
    func write(
        _ records: [PendingRecord],
        on disk: VolumeDisk,
        after tried: [UInt8],
        _ cache: CacheUse,
        _ priority: IOPriority
    ) async throws(ChunkStoreError) -> Written {
        try await disk.writes.run(
            bytes: records.reduce(0) { $0 + $1.chunk.header.storedBytes },
            priority: priority,
            patience: self.diskSet.hasFastDisk(besides: tried) ? .short : .long
        ) { () async throws(ChunkStoreError) in
            let volume = try await self.allocate(for: records, on: disk, priority)
            let written = Written(records: records, volume: volume)
            do throws(ChunkStoreError) { try await self.write(records, to: volume, cache) } catch {
                await self.giveUp(written)
                throw error
            }
            return written
        } abandoned: {
            await self.giveUp($0)
        }
    }

    /// Undoes the allocation of records, and frees the space of those that the index cannot have.
    ///
    /// An error here is ignored: the next recovery may then find a whole record, which is harmless, since it is what
    /// was to be written.
    func giveUp(_ written: Written) async {
        let volume = written.volume
        var hasHoles = false
        for record in written.records {
            guard let row = record.row(in: volume), let found = try? await self.index.row(record.name),
                found != .row(row)
            else { continue }
            try? await volume.file.erase(row.extent)
            hasHoles = true
        }
        // The record of a write that its caller has left is durable, so its hole must be, too.
        if hasHoles, volume.disk.number > 0 { try? await self.sync(volume) }
        written.release()
    }

    /// Inserts a single record into the index and the statistics.
    private func insert(_ written: Written, replacing old: IndexRow?) async throws(ChunkStoreError) {
        let (name, row) = written.rows[0]
        guard let old else {
            try await self.index.insert(name, row, with: written.records[0].attachment)
            return self.countWrite(row, in: written.volume)
        }
        // A concurrent drop may have erased the old record, which must not be erased twice.
        try await self.dropping.run { () async throws(ChunkStoreError) in
            let isThere = try await self.row(name) == old
            try await self.index.insert(name, row, replacing: isThere ? old : nil)
            self.countWrite(row, in: written.volume)
            guard isThere else { return }
            await self.erase([old])
            self.reportRepair(name, row: row)
        }
    }

    func countWrite(_ row: IndexRow, in volume: Volume) {
        self.count(row, in: volume)
        self.state.withLock { $0.statistics.chunksWritten += 1 }
    }

    /// Counts a record as live in its volume and on its disk.
    func count(_ row: IndexRow, in volume: Volume) {
        volume.added(row)
        volume.disk.state.withLock { disk in
            disk.chunks += 1
            disk.recordBytes += row.recordBytes
        }
    }

    /// Writes records durably.
    private func write(_ records: [PendingRecord], to volume: Volume, _ cache: CacheUse) async throws(ChunkStoreError) {
        if records.count == 1, records[0].isCoalesced {
            return try await self.sync(volume, records[0])
        }
        let bytes = records.reduce(0) { $0 + $1.chunk.blocks.readableBytes }
        if let error = await volume.write(records, Self.cacheUse(cache, bytes: bytes)) {
            throw volume.disk.error(error)
        }
        #if INJECTED_BUGS
        if records.count > 1, self.settings.injectedBugs.contains(.movedBatchNotSynced) { return }
        #endif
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

    /// Writes a checkpoint every ``ChunkStoreSettings/checkpointBytes``.
    func checkpointIfDue(_ volume: Volume) async throws(ChunkStoreError) {
        try await self.checkpoint(volume, after: self.settings.checkpointBytes)
    }

    /// Records how far the index is durable, if that is at least `bytes` beyond the last checkpoint.
    func checkpoint(_ volume: Volume, after bytes: UInt64) async throws(ChunkStoreError) {
        guard let checkpoint = volume.dueCheckpoint(after: bytes), volume.disk.isInService else { return }
        volume.didCheckpoint(at: checkpoint)
        try await self.index.checkpoint([volume.number: VolumeRow(volume, checkpoint: checkpoint)])
    }

    /// Allocates space for records; the caller must leave the returned volume's ``Volume/users``.
    private func allocate(
        for records: [PendingRecord],
        on disk: VolumeDisk,
        _ priority: IOPriority
    ) async throws(ChunkStoreError) -> Volume {
        let bytes = UInt64(records.reduce(0) { $0 + $1.shape.recordBytes })
        precondition(bytes + UInt64(VolumeHeader.byteCount) <= self.settings.volumeBytes)
        return try await disk.allocation.run { () async throws(ChunkStoreError) in
            try self.checkService()
            var active = self.state.withLock { state in disk.active.flatMap { state.volumes[$0] } }
            if let volume = active, volume.reservedEnd + bytes > disk.volumeBytes { active = nil }
            let volume: Volume
            if let active { volume = active } else { volume = try await self.addVolume(on: disk, priority) }
            try await self.preallocate(bytes, in: volume, priority)
            let isShort = priority == .client && records.allSatisfy(\.isCoalesced)
            if disk.number > 0 { await self.zeroAhead(of: bytes, in: volume, isShort: isShort) }
            // The disk may have failed meanwhile.
            guard self.acquire(volume.number) != nil else { throw .full }
            for record in records { volume.reserve(for: record) }
            return volume
        }
    }

    /// Writes zeroes ahead of a series of short records on a disk whose syncs are slow.
    ///
    /// A sync of space that is only preallocated also commits the journal of the file system, which costs a spinning
    /// disk four times as long as the sync of space that was written before.
    ///
    /// - Precondition: the caller holds the disk's allocation, so no record lies in that space.
    private func zeroAhead(of bytes: UInt64, in volume: Volume, isShort: Bool) async {
        let shortRecords = volume.disk.state.withLock { state in
            state.shortRecords = isShort ? state.shortRecords + 1 : 0
            return state.shortRecords
        }
        var start = volume.reservedEnd
        guard shortRecords >= Self.shortRecordsMin, start + bytes > volume.zeroedEnd,
            volume.disk.monitor.syncTime >= self.settings.slowSyncTime
        else { return }
        #if INJECTED_BUGS
        if self.settings.injectedBugs.contains(.zeroesOverRecords) {
            start = max(volume.zeroedEnd, UInt64(VolumeHeader.byteCount))
        }
        #endif
        start = max(start, volume.zeroedEnd)
        let end = min(start + Self.zeroedBytes, volume.preallocated)
        let unit = Int(Self.zeroedBytes / 2)
        let zeroes = stride(from: start, to: end, by: unit).map {
            ByteBuffer.blank(min(unit, Int(end - $0)))
        }
        volume.zeroedEnd = end
        // The record's own write meets the error of a disk, and reports it.
        try? await volume.file.write(zeroes, at: start, .kept)
    }

    /// Preallocates the space of further records of `bytes`, and more while the disk has space.
    private func preallocate(_ bytes: UInt64, in volume: Volume, _ priority: IOPriority) async throws(ChunkStoreError) {
        let (needed, present) = (volume.reservedEnd + bytes, volume.preallocated)
        guard needed > present else { return }
        let plenty = self.settings.preallocationBytes
        let step = volume.disk.holes.preallocation(for: bytes, priority: priority, insteadOf: plenty)
        let ahead = min(max(needed, present + step), volume.disk.volumeBytes)
        let space = try await volume.disk.space()
        // The metadata rows need free space too, and cannot use what a volume has preallocated.
        let hasPlenty = space.freeBytes >= self.settings.reserveBytes + 2 * (ahead - present)
        let size = hasPlenty ? ahead : needed
        try volume.disk.checkSpace(space, for: size - present, priority)
        try await volume.disk.run { _ throws(DiskError) in
            try await volume.file.preallocate(to: size)
        }
        volume.didPreallocate(to: size)
    }

    /// Creates the next volume and makes it the active one.
    ///
    /// Its header is durable before any record is.
    private func addVolume(on disk: VolumeDisk, _ priority: IOPriority) async throws(ChunkStoreError) -> Volume {
        let smallest = UInt64(VolumeHeader.byteCount)
        try disk.checkSpace(try await disk.space(), for: smallest, priority)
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
            disk.state.withLock { disk in
                disk.active = number
                disk.shrunk.insert(number)
            }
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
            metadata: ["volume.file": "\(VolumeHeader.fileName(volume.number))", "volume.bytes": "\(volume.end)"]
        )
    }
}

extension VolumeRow {
    init(_ volume: Volume, checkpoint: UInt64) {
        self.init(nonce: volume.nonce, checkpoint: checkpoint)
    }
}
