package import Logging
package import Runtime
import Synchronization

extension ChunkStore {
    /// Opens the store of a directory, or creates it.
    ///
    /// Recovery inserts into the index what the last process had written but not yet made durable there, erases
    /// unfinished writes, and punches dropped records again. Volumes that have to be read whole are left to
    /// ``NodeDisks/scan(_:)``.
    ///
    /// - Parameters:
    ///   - disk: the directory of the volumes, on the disk of the engine.
    ///   - further: data disks; one that stays missing or fails is left out.
    ///   - engine: only the chunk store uses its column family `chunks`, and keys from 0x80 on in `node`.
    ///   - incarnation: grows with each opening; it numbers the losses of chunks.
    ///   - environment: clock, randomness, background tasks and workers.
    ///   - settings: sizes and bounds.
    ///   - logger: for operators; without one nothing is logged.
    ///   - replay: gets the attachments of the records that the index lacks.
    ///   - onSync: called after each sync of a volume with the number of writers that it served.
    /// - Returns: the store, recovered.
    /// - Throws: ``ChunkStoreError`` if the directory cannot be used.
    /// - Complexity: reads the ends of the volumes, at most ``ChunkStoreSettings/checkpointBytes`` and the preallocated
    ///   space of each; without a ``CleanStop`` also the whole index.
    package static func open(
        disk: any Disk,
        further: DataDisks = .none,
        engine: any KeyValueEngine,
        incarnation: UInt32 = 1,
        environment: Environment,
        settings: ChunkStoreSettings = ChunkStoreSettings(),
        logger: Logger = Logger(label: "chunks") { _ in SwiftLogNoOpLogHandler() },
        replay: @escaping RecordAttachment.Replay = { _, _ in },
        onSync: @escaping @Sendable (Int) -> Void = { _ in }
    ) async throws(ChunkStoreError) -> ChunkStore {
        let index = ChunkIndex(engine: engine)
        let disks = DiskSet(
            disk,
            further: further,
            index: index,
            losses: LossLog(index: index, incarnation: incarnation),
            environment: environment,
            settings: settings,
            logger: logger
        )
        try await disks.open()
        let recovery = try await Recovery.run(
            on: disks,
            index: index,
            settings: settings,
            logger: logger,
            replay: replay
        )
        var state = State()
        state.statistics = recovery.statistics
        for (_, volume) in recovery.volumes.sorted(by: { $0.key < $1.key }) {
            state.add(volume, environment.background, onSync: onSync)
        }
        let store = ChunkStore(
            diskSet: disks,
            index: index,
            environment: environment,
            settings: settings,
            logger: logger,
            onSync: onSync,
            state: state
        )
        #if INJECTED_BUGS
        if settings.injectedBugs.contains(.unscannedVolumeRemoved) { store.forgetScans() }
        #endif
        try await store.freeSpace()
        return store
    }

    #if INJECTED_BUGS
    private func forgetScans() {
        for volume in self.state.withLock({ $0.volumes.values }) { volume.scanPosition = nil }
        for disk in self.diskSet.inService { disk.state.withLock { $0.unscanned = [] } }
    }
    #endif
}

extension ChunkStore.State {
    /// Adds a volume; those of one disk come in the order of their numbers.
    mutating func add(
        _ recovered: Recovery.RecoveredVolume,
        _ background: any Background,
        onSync: @escaping @Sendable (Int) -> Void
    ) {
        let number = recovered.header.number
        let volume = Volume(
            header: recovered.header,
            on: recovered.disk,
            sync: GroupCommit(recovered.file, onSync: onSync),
            end: recovered.end,
            preallocated: recovered.size,
            background: background
        )
        volume.restore(records: recovered.liveRecords, bytes: recovered.liveBytes)
        if recovered.isScanning { volume.scanPosition = recovered.checkpoint }
        self.volumes[number] = volume
        // The last volume of a disk stays active while it has space for a small record.
        let hasSpace = recovered.end + UInt64(RecordShape.pageBytes) <= recovered.disk.volumeBytes
        recovered.disk.state.withLock { disk in
            disk.nextNumber = number + 1
            disk.shrunk.insert(number)
            disk.active = hasSpace && !recovered.isScanning ? number : nil
            if recovered.isScanning { disk.unscanned.append(number) }
            disk.chunks += recovered.liveRecords
            disk.recordBytes += recovered.liveBytes
        }
    }
}
