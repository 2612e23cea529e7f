import Logging
import NIOCore
import Runtime
import StoreModel
import Wire

/// Crash recovery: completes the index from the ends of the volumes, and erases torn writes.
///
/// A ``BackgroundScan`` reads the volumes that have to be read from their beginning, and the ends of those on a further
/// disk that is slow.
struct Recovery {
    struct RecoveredVolume {
        let header: VolumeHeader
        let disk: VolumeDisk
        let file: any DiskFile
        let size: UInt64
        /// Index rows of records before this are durable.
        var checkpoint: UInt64
        /// Offset of the next record.
        var end: UInt64
        /// Whether a background scan goes on from the checkpoint.
        var isScanning: Bool
        var liveRecords = 0
        var liveBytes: UInt64 = 0
        /// Bytes of extents behind the checkpoint that need no scan, by offset.
        var known: [UInt64: UInt64] = [:]
        /// Extents to punch.
        var holes: [Volume.Extent] = []
        /// The records of the index with the highest offsets, ascending.
        var newest: [(name: ChunkName, row: IndexRow)] = []

        var row: VolumeRow {
            VolumeRow(nonce: self.header.nonce, checkpoint: self.checkpoint, isScanning: self.isScanning)
        }

        mutating func leaveToScan() {
            self.isScanning = true
            // Later records begin behind whatever the file has.
            self.end = RecordShape.wholePages(self.size)
        }
    }

    private static let pageRows = 1_000

    /// Volumes named in one log message.
    private static let loggedVolumes = 10

    /// The newest records of a volume that must be there; writers end out of order.
    private static let provingRecords = 8

    /// One operation of this length makes a disk slow: it may end too few for the usual rule.
    private static let slowOperation = Duration.seconds(5)

    private let disks: [VolumeDisk]
    private let losses: LossLog
    private let settings: ChunkStoreSettings
    /// The disk whose files are being read or written.
    private var current: VolumeDisk?
    let index: ChunkIndex
    private let logger: Logger
    private let replay: RecordAttachment.Replay
    private(set) var volumes: [UInt32: RecoveredVolume] = [:]
    private(set) var statistics = ChunkStatistics()
    /// Changes of the last commit: checkpoints, and deletions of obsolete rows.
    private var changes = RowBatch()
    /// Index rows of missing volumes, by volume.
    private var missing: [UInt32: Int] = [:]

    /// Recovers the disks that are in service; begins again without a data disk that fails.
    static func run(
        on disks: DiskSet,
        index: ChunkIndex,
        settings: ChunkStoreSettings,
        logger: Logger,
        replay: @escaping RecordAttachment.Replay
    ) async throws(ChunkStoreError) -> Recovery {
        while true {
            var recovery = Recovery(disks: disks, index: index, settings: settings, logger: logger, replay: replay)
            do throws(ChunkStoreError) {
                try await recovery.run()
                return recovery
            } catch {
                guard let disk = recovery.current, disk.number > 0 else { throw error }
                if case .failed(let reason) = error { disk.fail(reason) }
                guard !disk.isInService else { throw error }
            }
        }
    }

    private init(
        disks: DiskSet,
        index: ChunkIndex,
        settings: ChunkStoreSettings,
        logger: Logger,
        replay: @escaping RecordAttachment.Replay
    ) {
        self.disks = disks.inService
        self.losses = disks.losses
        self.settings = settings
        self.index = index
        self.logger = logger
        self.replay = replay
    }

    private mutating func run() async throws(ChunkStoreError) {
        try await self.openVolumes()
        if try await !self.restoreCounts() {
            let isIndexIntact = try await self.readIndex()
            try await self.resetVolumes(isIndexIntact: isIndexIntact)
        }
        try await self.readTombstones()
        await self.losses.forgetDamage { [volumes = self.volumes] in
            volumes[$0]?.liveRecords ?? 0 == 0
        }
        for number in self.volumes.keys.sorted() { try await self.scan(number) }
        for number in self.volumes.keys.sorted() { try await self.punch(number) }
        // A disk may have hung in a read whose error proves nothing.
        self.current = self.disks.first { !$0.isInService }
        guard self.current == nil else { throw .full }
        try await self.index.commit(self.changes, durable: true)
        self.report()
    }

    private func report() {
        if !self.missing.isEmpty {
            let names = self.missing.keys.sorted().prefix(Self.loggedVolumes)
            self.logger.warning(
                "volume files missing: their chunks are replaced from other nodes",
                metadata: [
                    "volumes": "\(self.missing.count)",
                    "volume.files": "\(names.map { VolumeHeader.fileName($0) })",
                    "chunks": "\(self.missing.values.reduce(0, +))",
                ]
            )
        }
        guard self.statistics.chunksRecovered + self.statistics.recordsTorn > 0 else { return }
        self.logger.info(
            "volumes recovered after a crash",
            metadata: [
                "chunks.recovered": "\(self.statistics.chunksRecovered)",
                "writes.torn": "\(self.statistics.recordsTorn)",
            ]
        )
    }

    // MARK: Volumes

    private mutating func openVolumes() async throws(ChunkStoreError) {
        var rows = try await self.volumeRows()
        for disk in self.disks {
            self.current = disk
            for (name, number) in try await disk.volumeFiles() {
                let row = rows.removeValue(forKey: number)
                self.volumes[number] = try await Self.open(
                    name,
                    number: number,
                    on: disk,
                    row: row,
                    logger: self.logger
                )
            }
        }
        self.current = nil
        // These rows go before those of their chunks, so that a volume that returns is read whole.
        var missing = RowBatch()
        // The index may lack the last records of a disk that is absent.
        let present = self.disks.map(\.number)
        if rows.keys.contains(where: { !present.contains(VolumeDisk.number(ofVolume: $0)) }) {
            self.recordLoss(in: &missing)
        }
        for number in rows.keys.sorted() { missing.delete(.node, ChunkKey.volume(number)) }
        if !rows.isEmpty { try await self.index.commit(missing, durable: false) }
    }

    private func recordLoss(in batch: inout RowBatch) {
        self.losses.recordDiskLoss()
        self.losses.writeDiskLoss(into: &batch)
    }

    /// Checkpoints by volume.
    ///
    /// A damaged row is left out: recovery then scans its volume from the start.
    private func volumeRows() async throws(ChunkStoreError) -> [UInt32: VolumeRow] {
        var rows: [UInt32: VolumeRow] = [:]
        var start = ChunkKey.volumes
        while true {
            let page = try await onEngine { () async throws(EngineError) in
                try await self.index.engine.scan(.node, from: start, to: ChunkKey.tombstones, limit: Self.pageRows)
            }
            for (key, value) in page {
                // These rows are derived from the volumes: a damaged one counts as missing.
                guard let number = try? ChunkKey.volumeNumber(of: key) else { continue }
                rows[number] = try? VolumeRow(sealed: value, under: key)
            }
            guard page.count == Self.pageRows, let last = page.last else { return rows }
            start = last.key + [0]
        }
    }

    /// - Returns: nil if the creation of the volume was not finished; its file is removed.
    static func open(
        _ name: String,
        number: UInt32,
        on disk: VolumeDisk,
        row: VolumeRow?,
        logger: Logger
    ) async throws(ChunkStoreError) -> RecoveredVolume? {
        let (file, size, bytes) = try await disk.run { disk throws(DiskError) in
            let file = try await disk.open(name)
            let size = try await file.size()
            let count = min(Int(size), VolumeHeader.encodedBytes)
            return (file, size, try await file.read(count, at: 0))
        }
        let first = UInt64(VolumeHeader.byteCount)
        func opened(_ header: VolumeHeader, row: VolumeRow?) -> RecoveredVolume {
            let start = max(first, row?.checkpoint ?? first)
            // Without its row a volume of disk 0 may be a redo log, which has to be read now.
            let hasReturned = disk.number > 0 && size > first
            return RecoveredVolume(
                header: header,
                disk: disk,
                file: file,
                size: size,
                checkpoint: start,
                end: start,
                isScanning: row?.isScanning ?? hasReturned
            )
        }
        if let header = try? VolumeHeader(Array(bytes.readableBytesView)), header.number == number {
            // A row with another nonce belongs to an earlier volume of that number.
            return opened(header, row: row?.nonce == header.nonce ? row : nil)
        }
        if let row {
            logger.warning(
                "damaged volume header restored from the index: check the disk's health",
                metadata: ["volume.file": "\(name)"]
            )
            let header = VolumeHeader(number: number, nonce: row.nonce)
            try await onDisk { () async throws(DiskError) in
                try await file.write([ByteBuffer(bytes: header.encoded)], at: 0)
                try await file.sync()
            }
            return opened(header, row: row)
        }
        // The header is durable before space for records is preallocated.
        guard size <= first else { throw .failed("\(name) has no readable header") }
        try await disk.run { disk throws(DiskError) in
            await file.close()
            try await disk.remove(name)
        }
        return nil
    }

    // MARK: Index

    /// Marks dropped records as known, and to be punched again.
    private mutating func readTombstones() async throws(ChunkStoreError) {
        try await self.index.forEachTombstone(from: ChunkKey.tombstones, to: ChunkKey.tombstonesEnd) { place, bytes in
            // The background scan needs the tombstones behind its position.
            if let volume = self.volumes[place.volume], volume.isScanning, place.offset >= volume.checkpoint {
                return
            }
            self.addHole(place, bytes: bytes)
            self.changes.delete(.node, ChunkKey.tombstone(place))
        }
    }

    private mutating func addHole(_ place: RecordPlace, bytes: UInt64) {
        self.volumes[place.volume]?.known[place.offset] = bytes
        self.volumes[place.volume]?.holes.append(place.offset..<(place.offset + bytes))
    }

    /// Takes the counts of all volumes from the last incarnation's clean stop.
    ///
    /// - Returns: false, with nothing changed, if the index has to be read instead.
    private mutating func restoreCounts() async throws(ChunkStoreError) -> Bool {
        let value = try await onEngine { () async throws(EngineError) in
            try await self.index.engine.get(.node, CleanStop.key)
        }
        guard let value, let stop = try? CleanStop(sealed: value, under: CleanStop.key) else { return false }
        // Any start in between may have changed the store, also one of an older release.
        var isLast = stop.incarnation &+ 1 == self.losses.incarnation
        var needsProof = true
        #if INJECTED_BUGS
        if self.settings.injectedBugs.contains(.earlierCleanStopTrusted) { isLast = true }
        if self.settings.injectedBugs.contains(.olderDiskTrusted) { needsProof = false }
        #endif
        guard isLast else { return false }
        if needsProof, await !stop.matches(self.volumes) { return false }
        for count in stop.counts {
            self.volumes[count.volume]?.liveRecords = Int(count.records)
            self.volumes[count.volume]?.liveBytes = count.bytes
        }
        return true
    }

    /// Counts the chunks of the index, and marks those behind checkpoints as known.
    ///
    /// - Returns: false if a row is damaged.
    private mutating func readIndex() async throws(ChunkStoreError) -> Bool {
        var isIntact = true
        var start: [UInt8] = []
        while true {
            let page = try await self.index.page(from: start, to: nil, limit: Self.pageRows)
            if page.isDamaged { isIntact = false }
            // Rows of missing volumes go at once: a scan may find their chunks on a disk that is back.
            var missing = RowBatch()
            for (name, row) in page.rows where !self.add(name, row) {
                missing.delete(.chunks, name.encoded)
            }
            if !missing.changes.isEmpty {
                self.recordLoss(in: &missing)
                try await self.index.commit(missing, durable: false)
            }
            guard let last = page.last else { return isIntact }
            start = last + [0]
        }
    }

    /// - Returns: false if the volume of the row is missing.
    private mutating func add(_ name: ChunkName, _ row: IndexRow) -> Bool {
        let place = row.place
        guard let volume = self.volumes[place.volume] else {
            self.missing[place.volume, default: 0] += 1
            return false
        }
        self.count(row)
        var newest = volume.newest
        if newest.count < Self.provingRecords || newest[0].row.place < place {
            newest.insert((name, row), at: newest.firstIndex { place < $0.row.place } ?? newest.count)
            self.volumes[place.volume]?.newest = newest.suffix(Self.provingRecords)
        }
        if place.offset >= volume.checkpoint, !volume.isScanning {
            self.volumes[place.volume]?.known[place.offset] = UInt64(row.shape.length)
        }
        return true
    }

    private mutating func count(_ row: IndexRow) {
        self.volumes[row.place.volume]?.liveRecords += 1
        self.volumes[row.place.volume]?.liveBytes += row.recordBytes
    }

    // MARK: Volumes that the index does not match

    /// Leaves volumes to the background scan, and deletes the index rows that cannot be trusted.
    ///
    /// A damaged row may have named any volume. A volume lacks acknowledged records if its disk has returned in an
    /// earlier state, for example from a snapshot.
    private mutating func resetVolumes(isIndexIntact: Bool) async throws(ChunkStoreError) {
        var older = await self.olderVolumes()
        #if INJECTED_BUGS
        if self.settings.injectedBugs.contains(.olderDiskTrusted) { older = [] }
        #endif
        guard !isIndexIntact || !older.isEmpty else { return }
        self.report(older: older, isIndexIntact: isIndexIntact)
        var batch = RowBatch()
        self.recordLoss(in: &batch)
        for number in isIndexIntact ? older : self.volumes.keys.sorted() {
            try await self.reset(number, keepingRows: !older.contains(number), into: &batch)
        }
        self.current = nil
        // After a crash before the last deletion, the rows that are left fail the same checks.
        try await self.index.commit(batch, durable: true)
        let rowless = Set(older)
        var start: [UInt8]? = []
        while let from = start {
            let page = try await self.index.page(from: from, to: nil, limit: Self.pageRows)
            var batch = RowBatch()
            for key in page.damaged { batch.delete(.chunks, key) }
            for (name, row) in page.rows where rowless.contains(row.place.volume) {
                batch.delete(.chunks, name.encoded)
            }
            if !batch.changes.isEmpty { try await self.index.commit(batch, durable: false) }
            start = page.last.map { $0 + [0] }
        }
    }

    private func report(older: [UInt32], isIndexIntact: Bool) {
        if !isIndexIntact {
            self.logger.warning("chunk index damaged: rebuilding it from all volumes")
        }
        guard !older.isEmpty else { return }
        self.logger.warning(
            "volumes lack chunks that they had: these are replaced from other nodes",
            metadata: ["volume.files": "\(older.prefix(Self.loggedVolumes).map(VolumeHeader.fileName))"]
        )
    }

    /// Has the whole volume scanned in the background, which replays nothing.
    ///
    /// So the redo logs behind its checkpoint are replayed first, before the node votes.
    private mutating func reset(
        _ number: UInt32,
        keepingRows: Bool,
        into batch: inout RowBatch
    ) async throws(ChunkStoreError) {
        guard var volume = self.volumes[number] else { return }
        self.current = volume.disk
        var hasRedoLog = volume.disk.number == 0 && !volume.isScanning
        #if INJECTED_BUGS
        if self.settings.injectedBugs.contains(.redoLogLeftToScan) { hasRedoLog = false }
        #endif
        if hasRedoLog {
            for (name, entry) in try await Self.scanEnd(of: volume)?.attached ?? [] {
                try await self.replay(name, entry)
            }
        }
        volume.checkpoint = UInt64(VolumeHeader.byteCount)
        volume.isScanning = true
        volume.known = [:]
        if !keepingRows {
            volume.liveRecords = 0
            volume.liveBytes = 0
            volume.newest = []
        }
        self.volumes[number] = volume
        batch.put(number, volume.row)
    }

    /// The volumes that lack one of their newest records, sorted.
    ///
    /// A disk appends to one volume at a time. So below a volume that has its newest records only the lengths of the
    /// files are compared, and a start reads a few sectors of each disk.
    private func olderVolumes() async -> [UInt32] {
        var older: [UInt32] = []
        var proven: Set<UInt8> = []
        for (number, volume) in self.volumes.sorted(by: { $0.key > $1.key }) {
            guard let last = volume.newest.last?.row else { continue }
            let end = last.place.offset + UInt64(last.shape.headerBytes + last.chunk.storedBytes)
            var isWhole = end <= volume.size
            for (name, row) in volume.newest where isWhole && !proven.contains(volume.disk.number) {
                isWhole = await Self.mayHave(name, row, in: volume)
            }
            if isWhole { proven.insert(volume.disk.number) } else { older.append(number) }
        }
        return older.reversed()
    }

    /// False if neither the header nor the blocks of a record are there; damage hits only one.
    private static func mayHave(_ name: ChunkName, _ row: IndexRow, in volume: RecoveredVolume) async -> Bool {
        do throws(DiskError) {
            let header = try await RecordHeader(
                at: row.place.offset,
                of: volume.file,
                size: volume.size,
                nonce: volume.header.nonce
            )
            if header?.name == name { return true }
            let start = row.place.offset + UInt64(row.shape.headerBytes)
            let blocks = try await volume.file.read(row.chunk.storedBytes, at: start)
            return (try? StoredChunk(header: row.chunk, blocks: blocks).verify()) != nil
        } catch {
            // A read error proves nothing, and the scrubber meets it again.
            return true
        }
    }

    // MARK: Scans

    /// - Returns: nil if a data disk is slow; it has no redo logs, so the node need not wait.
    private static func scanEnd(of volume: RecoveredVolume) async throws(ChunkStoreError) -> VolumeScan? {
        var scan = VolumeScan(
            file: volume.file,
            header: volume.header,
            from: volume.checkpoint,
            size: volume.size,
            known: volume.known
        )
        while scan.position < scan.size {
            let latency = volume.disk.monitor.latency.ended
            let isSlow = latency.isSlow || latency.longest >= Self.slowOperation
            if isSlow, volume.disk.number > 0 { return nil }
            try await onDisk { () async throws(DiskError) in try await scan.run(bytes: 1) }
        }
        return scan
    }

    private mutating func scan(_ number: UInt32) async throws(ChunkStoreError) {
        guard var volume = self.volumes[number] else { return }
        self.current = volume.disk
        guard !volume.isScanning, let scan = try await Self.scanEnd(of: volume) else {
            volume.leaveToScan()
            self.volumes[number] = volume
            return self.changes.put(number, volume.row)
        }
        volume.end = RecordShape.wholePages(scan.end)
        volume.holes += scan.torn
        self.volumes[number] = volume
        self.statistics.recordsTorn += scan.torn.count
        if !scan.found.isEmpty {
            // After a crash of the process alone they may be in the page cache only.
            try await onDisk { () async throws(DiskError) in try await volume.file.sync() }
        }
        // Once a record is indexed or erased, no recovery finds its attachment again.
        for (name, entry) in scan.attached { try await self.replay(name, entry) }
        for page in stride(from: 0, to: scan.found.count, by: Self.pageRows) {
            let end = min(page + Self.pageRows, scan.found.count)
            try await self.insert(scan.found[page..<end])
        }
        self.changes.put(number, VolumeRow(nonce: volume.header.nonce, checkpoint: volume.end))
    }

    /// Inserts records into the index; a second record of the same chunk is erased.
    private mutating func insert(_ found: ArraySlice<VolumeScan.Found>) async throws(ChunkStoreError) {
        var batch = RowBatch()
        var entered: Set<ChunkName> = []
        for record in found {
            let isNew = entered.insert(record.name).inserted
            guard isNew, try await self.index.row(record.name) == .absent else {
                self.addHole(record.row.place, bytes: UInt64(record.row.shape.length))
                continue
            }
            batch.put(record.name, record.row)
            self.count(record.row)
            self.statistics.chunksRecovered += 1
        }
        try await self.index.commit(batch, durable: false)
    }

    /// Punches holes for dropped records and torn writes, durably.
    ///
    /// Tombstones are deleted only afterwards, in the last commit.
    private mutating func punch(_ number: UInt32) async throws(ChunkStoreError) {
        guard let volume = self.volumes[number], !volume.holes.isEmpty else { return }
        self.current = volume.disk
        try await onDisk { () async throws(DiskError) in
            for hole in volume.holes { try await volume.file.erase(hole) }
            try await volume.file.sync()
        }
    }
}
