import Logging
package import Runtime
package import StoreModel
import Synchronization
package import Wire

/// The chunks of one node, in append-only volume files.
///
/// The volumes are the source of truth: a record is written and synced, then inserted into the index, then
/// acknowledged. The index is not synced; after a crash, recovery completes it from the ends of the volumes. Drops free
/// space by punching holes, so live chunks are copied only when a nearly empty volume is compacted. Source:
/// docs/format/volumes.md; docs/decisions/0004-volumes.md.
package final class ChunkStore: Sendable {
    struct State {
        var volumes: [UInt32: Volume] = [:]
        /// Chunks that are being written, each by one writer.
        var writing: [ChunkName: AsyncPromise<Void>] = [:]
        var failure: String?
        var statistics = ChunkStatistics()
        /// Syncs of volumes that have been removed.
        var removedVolumeSyncs = 0

        /// Removes a volume; returns it unless it was removed before.
        mutating func remove(_ volume: Volume) -> Volume? {
            guard self.volumes.removeValue(forKey: volume.number) != nil else { return nil }
            self.removedVolumeSyncs += volume.sync.count
            return volume
        }
    }

    let diskSet: DiskSet
    let environment: Environment
    let settings: ChunkStoreSettings
    let index: ChunkIndex
    /// The disks that had unscanned volumes at the opening, or when they joined.
    let scannedDisks: Mutex<[VolumeDisk]>
    let logger: Logger
    let damageLog: LogLimiter
    let repairLog: LogLimiter
    let readErrorLog: LogLimiter
    /// Called after each sync of a volume with the number of writers that it served.
    let onSync: @Sendable (Int) -> Void

    /// Allows one drop at a time, so that each record is counted and hole-punched only once.
    let dropping = AsyncMutex()
    /// Drops that wait for ``dropping``; at most one for each request in flight.
    let drops = Mutex<[ManifestDrop]>([])
    /// Allows one scrub at a time, because all scrubs advance the same stored position.
    let scrubbing = AsyncMutex()
    /// The damaged records that the scrub has reported in its present pass.
    let scrubReports = Mutex<Set<RecordPlace>>([])
    let state: Mutex<State>

    init(
        diskSet: DiskSet,
        index: ChunkIndex,
        environment: Environment,
        settings: ChunkStoreSettings,
        logger: Logger,
        onSync: @escaping @Sendable (Int) -> Void,
        state: consuming sending State
    ) {
        self.diskSet = diskSet
        self.index = index
        self.environment = environment
        self.settings = settings
        self.logger = logger
        self.damageLog = LogLimiter(environment.time)
        self.repairLog = LogLimiter(environment.time)
        self.readErrorLog = LogLimiter(environment.time)
        self.onSync = onSync
        self.scannedDisks = Mutex(diskSet.inService.filter(\.isScanning))
        self.state = Mutex(state)
    }

    /// Statistics of the store; its event counters start at zero when the store is opened.
    package var statistics: ChunkStatistics {
        self.state.withLock { state in
            var statistics = state.statistics
            statistics.volumes = state.volumes.count

            for disk in self.diskSet.inService {
                let (chunks, bytes) = disk.state.withLock { ($0.chunks, $0.recordBytes) }
                statistics.chunks += chunks
                statistics.recordBytes += bytes
            }
            statistics.syncs = state.removedVolumeSyncs + state.volumes.values.reduce(0) { $0 + $1.sync.count }
            return statistics
        }
    }

    /// The numbers of the last loss of volumes, and of the last damage that is not replaced yet.
    ///
    /// They are 0 without one. A later loss has a higher number, also across restarts.
    package var losses: (diskLoss: UInt64, damage: UInt64) { self.diskSet.losses.numbers }

    /// Whether some volumes are not scanned yet, so that the index may lack chunks of the store.
    ///
    /// It turns true only when a disk joins. ``losses`` has a new number before it turns false.
    package var isScanning: Bool { self.scannedDisks.withLock { $0 }.contains(where: \.isScanning) }

    /// Writes a chunk; it is durable on return.
    ///
    /// Every block is verified first. Writing the same chunk again is harmless, and replaces a damaged copy. A write
    /// that overlaps a drop of its manifest may outlive it: drop again. `cache` applies to chunks of 1 MiB and more
    /// only.
    ///
    /// - Returns: whether the attachment is durable too. If false, its rows were not committed, because the chunk
    ///   already existed, the chunk or the attachment is too long, or the store has data disks.
    @discardableResult
    package func write(
        _ name: ChunkName,
        _ chunk: StoredChunk,
        _ cache: CacheUse = .kept,
        priority: IOPriority = .client,
        attaching attachment: RecordAttachment? = nil
    ) async throws(ChunkStoreError) -> Bool {
        try self.checkService()
        do throws(BlockError) {
            try await self.verify(chunk.whole)
        } catch {
            throw .refused(error)
        }
        await self.beginWriting(name)
        defer { self.endWriting(name) }
        // The row of a lost chunk counts, too: a drop may have read it, and must not delete the new one in its place.
        let existing = try await self.storedRow(name)
        if let existing, !self.diskSet.isLost(existing),
            try await self.isWorthKeeping(name, row: existing, priority, .long)
        {
            return false
        }
        let attaches = existing == nil && self.diskSet.takesAttachments
        let record = PendingRecord(name, chunk, attachment: attaches ? attachment : nil)
        try await self.append(record, replacing: existing, cache, priority)
        return record.attachment != nil
    }

    /// Manifests that have chunks here, in order.
    ///
    /// - Returns: at most `limit`, all after `after`; fewer only if there are no more.
    package func manifests(after: ManifestID?, limit: Int) async throws(ChunkStoreError) -> [ManifestID] {
        try self.checkService()
        var manifests: [ManifestID] = []
        var last = after
        while manifests.count < limit, let next = try await self.index.manifest(after: last) {
            manifests.append(next)
            last = next
        }
        return manifests
    }
}

// MARK: - State

extension ChunkStore {
    /// - Throws: ``ChunkStoreError/failed(_:)`` once the store is out of service.
    func checkService() throws(ChunkStoreError) {
        if let failure = self.state.withLock({ $0.failure }) { throw .failed(failure) }
    }

    /// Takes the store out of service; the node logs the reason.
    func fail(_ reason: String) -> ChunkStoreError {
        self.state.withLock { $0.failure = $0.failure ?? reason }
        return .failed(reason)
    }

    /// The index row of a chunk; nil also if its disk is out of service.
    ///
    /// A damaged row takes the store out of service: the next opening rebuilds the index from the volumes.
    func row(_ name: ChunkName) async throws(ChunkStoreError) -> IndexRow? {
        try await self.storedRow(name).flatMap { self.diskSet.isLost($0) ? nil : $0 }
    }

    /// Like ``row(_:)``, but with the rows of disks that are out of service.
    private func storedRow(_ name: ChunkName) async throws(ChunkStoreError) -> IndexRow? {
        switch try await self.index.row(name) {
        case .absent: return nil
        case .row(let row): return row
        case .damaged: throw self.fail("index row of chunk \(name) is damaged")
        }
    }

    /// Waits until no other task writes the chunk, then marks it as being written.
    func beginWriting(_ name: ChunkName) async {
        while true {
            let other: AsyncPromise<Void>? = self.state.withLock { state in
                if let other = state.writing[name] { return other }
                state.writing[name] = AsyncPromise()
                return nil
            }
            guard let other else { return }
            await other.value
        }
    }

    func endWriting(_ name: ChunkName) {
        self.state.withLock { $0.writing.removeValue(forKey: name) }?.fulfil(())
    }

    /// The volumes of a disk, by number.
    ///
    /// - Complexity: looks at all volumes of the store.
    func volumes(on disk: VolumeDisk) -> [Volume] {
        self.state.withLock { $0.volumes.values.filter { $0.disk === disk } }.sorted {
            $0.number < $1.number
        }
    }

    /// Takes a disk out of service, and for disk 0 the store, if a volume's file has been deleted.
    ///
    /// An open file stays readable and takes further records, all of which the next start lacks.
    func checkFiles(of disk: VolumeDisk) async {
        let volumes = self.volumes(on: disk)
        // The next request meets the error of a disk, and reports it.
        guard let names = try? await disk.run({ disk throws(DiskError) in try await disk.list() }) else { return }
        let listed = Set(names)
        // The store removes a volume from its state before it deletes the file.
        let gone = volumes.first { volume in
            !listed.contains(VolumeHeader.fileName(volume.number))
                && self.state.withLock { $0.volumes[volume.number] === volume }
        }
        guard let gone else { return }
        let reason = "its file \(VolumeHeader.fileName(gone.number)) is gone"
        guard disk.number == 0 else { return disk.fail(reason) }
        self.diskSet.losses.recordDiskLoss()
        _ = self.fail("\(disk.path): \(reason)")
    }

    /// Runs `work` for all these disks at once.
    ///
    /// - Returns: the results in the order of the disks.
    /// - Throws: the first error in that order, after the work has ended on all disks.
    @discardableResult
    func onEach<Value: Sendable>(
        of disks: [VolumeDisk],
        _ work: @escaping @Sendable (VolumeDisk) async throws(ChunkStoreError) -> Value
    ) async throws(ChunkStoreError) -> [Value] {
        guard disks.count > 1 else {
            guard let disk = disks.first else { return [] }
            return [try await work(disk)]
        }
        let results = await withTaskGroup(of: (Int, Result<Value, ChunkStoreError>).self) { group in
            for (index, disk) in disks.enumerated() {
                group.addTask {
                    do throws(ChunkStoreError) {
                        return (index, .success(try await work(disk)))
                    } catch { return (index, .failure(error)) }
                }
            }
            return await group.reduce(into: []) { $0.append($1) }
        }
        var values: [Value] = []
        for (_, result) in results.sorted(by: { $0.0 < $1.0 }) { values.append(try result.get()) }
        return values
    }

    /// A volume whose file stays open until the caller leaves ``Volume/users``; nil if it has been removed, or its disk
    /// is out of service.
    func acquire(_ number: UInt32) -> Volume? {
        self.state.withLock { state in
            guard let volume = state.volumes[number], volume.disk.isInService else { return nil }
            volume.users.enter()
            return volume
        }
    }
}
