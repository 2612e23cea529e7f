package import Logging
package import Runtime

extension ChunkStore {
    /// Opens the store of a directory, or creates it.
    ///
    /// Recovery inserts into the index what the last process had written but not yet made durable
    /// there, erases unfinished writes, and punches dropped records again.
    ///
    /// - Parameters:
    ///   - disk: the directory of the volumes.
    ///   - engine: only the chunk store uses its column family `chunks`, and keys from 0x80 on in
    ///     `node`.
    ///   - environment: clock, randomness, background tasks and workers.
    ///   - settings: sizes and bounds.
    ///   - logger: for operators; without one nothing is logged.
    ///   - replay: gets the attachments of the records that the index lacks.
    ///   - onSync: called after each sync of a volume with the number of writers that it served.
    /// - Returns: the store, recovered.
    /// - Throws: ``ChunkStoreError`` if the directory cannot be used.
    /// - Complexity: reads the whole index and the ends of the volumes, at most
    ///   ``ChunkStoreSettings/checkpointBytes`` and the preallocated space of each.
    package static func open(
        disk: any Disk,
        engine: any KeyValueEngine,
        environment: Environment,
        settings: ChunkStoreSettings = ChunkStoreSettings(),
        logger: Logger = Logger(label: "chunks") { _ in SwiftLogNoOpLogHandler() },
        replay: @escaping RecordAttachment.Replay = { _, _ in },
        onSync: @escaping @Sendable (Int) -> Void = { _ in }
    ) async throws(ChunkStoreError) -> ChunkStore {
        let index = ChunkIndex(engine: engine)
        var recovery = Recovery(disk: disk, index: index, logger: logger, replay: replay)
        try await recovery.run()
        let state = State(recovery, settings, environment.background) { file in
            GroupCommit(file, onSync: onSync)
        }
        let store = ChunkStore(
            disk: disk,
            index: index,
            environment: environment,
            settings: settings,
            logger: logger,
            onSync: onSync,
            state: state
        )
        try await store.removeEmptyVolumes()
        return store
    }
}

extension ChunkStore.State {
    fileprivate init(
        _ recovery: Recovery,
        _ settings: ChunkStoreSettings,
        _ background: any Background,
        sync: (any DiskFile) -> GroupCommit
    ) {
        self.init(space: DiskSpaceMonitor(settings))
        self.statistics = recovery.statistics
        for number in recovery.volumes.keys.sorted() {
            guard let recovered = recovery.volumes[number] else { continue }
            let volume = Volume(
                header: recovered.header,
                sync: sync(recovered.file),
                end: recovered.end,
                preallocated: recovered.size,
                background: background
            )
            volume.added(records: recovered.liveRecords, bytes: Int64(recovered.liveBytes))
            self.volumes[number] = volume
            self.nextNumber = number + 1
            // The last volume stays active while it has space for a small record.
            let hasSpace =
                recovered.end + UInt64(RecordShape.pageBytes) <= settings.volumeBytes
            self.active = hasSpace ? number : nil
        }
    }
}
