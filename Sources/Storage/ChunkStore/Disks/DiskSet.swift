import Logging
import Runtime
import StoreModel
import Synchronization
import Wire

/// The disks of a chunk store, and the choice of the disk for each new record.
///
/// Problem: a node has several disks, and each can fail alone. Idea: the index and all metadata stay on disk 0, and
/// data disks hold only chunks, which repair can replace. The chunks of one stripe go to different disks.
///
/// Invariant: a store that has data disks writes no new chunks to disk 0.
///
/// Source: docs/protocol/erasure-coding.md, "Several disks".
final class DiskSet: Sendable {
    struct State {
        /// Every disk that was ever added, and disk 0 once it is drained.
        var rows: [UInt8: DiskRow] = [:]
        /// The data disks that were found or added since the start, in service or not.
        var disks: [UInt8: VolumeDisk] = [:]
        /// Why a location holds no disk of this node, by path.
        var unused: [String: String] = [:]
        /// Disks that are out of service, and whose rows have been deleted from the index.
        var purged: Set<UInt8> = []
        /// The disks that have had room ever since the last search for crowded stripes began.
        var roomy: Set<UInt8> = []
        /// The key of the index at which that search goes on; nil once it has ended.
        var searchPosition: [UInt8]?
        /// When the last probe of the disks began, or the next one begins.
        var lastProbe: MonotonicInstant?
        /// The disks of the coded chunks that are being written.
        fileprivate var placed: [ChunkName: UInt8] = [:]
    }

    /// The reason that reports give for a disk that has hung before it was in service.
    static let hangReason = "it did not answer for a minute when it was opened"
    static let absenceReason = "it is not mounted, or was never added"
    /// The reason for a disk that has failed in this process.
    static let returnReason = "it has returned: restart the node to read it"

    let first: VolumeDisk
    let further: DataDisks
    let losses: LossLog
    let state = Mutex(State())
    /// Serializes the changes of operators.
    let changing = AsyncMutex()
    /// Serializes the choices for coded chunks, so that each sees the others of its stripe.
    private let placing = AsyncMutex()
    private let index: ChunkIndex
    private let environment: Environment
    private let settings: ChunkStoreSettings
    private let logger: Logger

    init(
        _ data: any Disk,
        further: DataDisks,
        index: ChunkIndex,
        losses: LossLog,
        environment: Environment,
        settings: ChunkStoreSettings,
        logger: Logger
    ) {
        self.first = VolumeDisk(
            MonitoredDisk(data: data, environment: environment, logger: logger),
            number: 0,
            path: DiskLocation.dataPath,
            losses: losses,
            settings: settings,
            logger: logger
        )
        self.further = further
        self.losses = losses
        self.index = index
        self.environment = environment
        self.settings = settings
        self.logger = logger
    }

    // MARK: Opening

    /// Reads the rows of disks, and finds the disks by their marks, wherever they are mounted.
    ///
    /// It waits for a disk that was there before, since one that is late has to be scanned (rule DISK-10).
    func open() async throws(ChunkStoreError) {
        try await self.readRows()
        try await self.losses.open()
        let time = self.environment.time
        let end = time.now.advanced(by: self.settings.diskWait)
        var locations = self.further.locations
        for attempt in 0... {
            for location in locations {
                if let disk = try await self.find(at: location) { await self.attach(disk) }
            }
            locations = locations.filter { location in
                self.state.withLock { $0.unused[location.path] == Self.absenceReason }
            }
            guard !locations.isEmpty, time.now < end, try await self.lacksDiskWithVolumes() else { return }
            if attempt == 0 {
                self.logger.info(
                    "waiting for disks to be mounted",
                    metadata: ["disk.paths": "\(locations.map(\.path))"]
                )
            }
            await time.sleep(for: .milliseconds(250))
        }
    }

    /// A start without a disk deletes the rows of its volumes, so no later start waits for it.
    private func lacksDiskWithVolumes() async throws(ChunkStoreError) -> Bool {
        for number in self.awaited {
            let first = UInt32(number) << 24
            let rows = try await onEngine { () async throws(EngineError) in
                try await self.index.engine.scan(
                    .node,
                    from: ChunkKey.volume(first),
                    to: ChunkKey.volume(first | 0xFF_FFFF),
                    limit: 1
                )
            }
            if !rows.isEmpty { return true }
        }
        return false
    }

    private func readRows() async throws(ChunkStoreError) {
        let rows = try await onEngine { () async throws(EngineError) in
            try await self.index.engine.scan(.node, from: ChunkKey.disks, to: ChunkKey.disksEnd, limit: 256)
        }
        for (key, value) in rows where key.count == 2 {
            // A damaged row keeps its number taken, and its disk counts as missing.
            let row = (try? DiskRow(sealed: value, under: key)) ?? DiskRow(nonce: 0, path: "")
            self.state.withLock { $0.rows[key[1]] = row }
        }
        let isDraining = self.state.withLock { $0.rows[0]?.state == .draining } && self.hasFurther
        self.first.state.withLock { $0.isDraining = isDraining }
    }

    /// Returns the disk of this node at a location, not attached yet; or notes why there is none.
    func find(at location: DiskLocation) async throws(ChunkStoreError) -> VolumeDisk? {
        func unused(_ reason: String) -> VolumeDisk? {
            self.state.withLock { $0.unused[location.path] = reason }
            return nil
        }
        let (directory, found): (MonitoredDisk, DiskMark?)
        do throws(DiskError) {
            directory = try await MonitoredDisk(
                location,
                isNew: false,
                environment: self.environment,
                logger: self.logger
            )
            found = try await DiskMark(in: directory)
        } catch {
            if case .notFound = error { return unused(Self.absenceReason) }
            return unused(error == DiskMonitor.failure ? Self.hangReason : "it cannot be read (\(error.text))")
        }
        guard let mark = found else { return unused("it has no intact file \(DiskLocation.markName)") }
        guard mark.node == self.further.node else { return unused("it belongs to node \(mark.node.short)") }
        guard var row = self.row(of: mark) else { return unused("it was forgotten; triolet disk add takes it back") }
        if let other = self[mark.number] {
            return unused(other.isInService ? "it is a copy of disk \(mark.number)" : Self.returnReason)
        }
        if row.path != location.path {
            row.path = location.path
            try await self.store(row, as: mark.number)
        }
        return self.disk(in: directory, as: mark.number, row)
    }

    /// The row of the disk that has a mark of this node, if the disk was forgotten.
    func forgottenRow(of mark: DiskMark) -> DiskRow? {
        let row = self.state.withLock { $0.rows[mark.number] }
        return row?.nonce == mark.nonce && row?.state == .forgotten ? row : nil
    }

    /// The row of the disk that has a mark of this node; nil if it was forgotten or never stored.
    func row(of mark: DiskMark) -> DiskRow? {
        let row = self.state.withLock { $0.rows[mark.number] }
        return mark.number > 0 && row?.nonce == mark.nonce && row?.state != .forgotten ? row : nil
    }

    func disk(in directory: MonitoredDisk, as number: UInt8, _ row: DiskRow) -> VolumeDisk {
        let disk = VolumeDisk(
            directory,
            number: number,
            path: row.path,
            losses: self.losses,
            settings: self.settings,
            logger: self.logger
        ) { [weak self] in self?.inService.count(where: \.isStalled) ?? 1 }
        disk.state.withLock { $0.isDraining = row.state == .draining }
        return disk
    }

    /// Puts a disk into service.
    func attach(_ disk: VolumeDisk) async {
        // A failure takes the disk out of service.
        _ = try? await disk.space()
        self.state.withLock {
            $0.disks[disk.number] = disk
            $0.unused[disk.path] = nil
        }
    }

    /// Writes the row of a disk durably.
    func store(_ row: DiskRow, as number: UInt8) async throws(ChunkStoreError) {
        let key = ChunkKey.disks + [number]
        var batch = RowBatch()
        batch.put(.node, key, row.sealed(under: key))
        try await self.index.commit(batch, durable: true)
        self.state.withLock { $0.rows[number] = row }
    }

    // MARK: Lookups

    subscript(number: UInt8) -> VolumeDisk? {
        number == 0 ? self.first : self.state.withLock { $0.disks[number] }
    }

    /// The data disks that were added, are not forgotten, and were not found since the start; sorted.
    var awaited: [UInt8] {
        self.state.withLock { state in
            state.rows.filter { $0 > 0 && $1.state != .forgotten && state.disks[$0] == nil }.keys.sorted()
        }
    }

    /// All disks that are in service, by number.
    var inService: [VolumeDisk] {
        let further = self.state.withLock { $0.disks.values.sorted { $0.number < $1.number } }
        return [self.first] + further.filter(\.isInService)
    }

    /// Whether the directory at a path has hung or failed since the start.
    func hasFailed(at path: String) -> Bool {
        let (reason, disks) = self.state.withLock { ($0.unused[path], Array($0.disks.values)) }
        return reason == Self.hangReason || disks.contains { $0.path == path && !$0.isInService }
    }

    /// Whether a data disk was added and not forgotten, in service or not.
    var hasFurther: Bool {
        self.state.withLock { $0.rows.contains { $0.key > 0 && $0.value.state != .forgotten } }
    }

    /// The data disks that get new chunks.
    var accepting: [VolumeDisk] { self.inService.filter { $0.number > 0 && !$0.isDraining } }

    /// Whether a data disk besides these has room, and is not slow.
    func hasFastDisk(besides others: [UInt8]) -> Bool {
        others != [0]
            && self.accepting.contains {
                !others.contains($0.number) && $0.roomBytes > 0 && !$0.isSlow
            }
    }

    /// Whether a record lies on a disk that is out of service, and so counts as absent.
    func isLost(_ row: IndexRow) -> Bool {
        #if INJECTED_BUGS
        if self.settings.injectedBugs.contains(.lostDiskCounted) { return false }
        #endif
        return row.disk > 0 && self[row.disk]?.isInService != true
    }

    /// Whether records may carry attachments, which must not be lost with a disk (rule E33).
    var takesAttachments: Bool {
        #if INJECTED_BUGS
        if self.settings.injectedBugs.contains(.redoLogOnDataDisk) { return true }
        #endif
        return !self.hasFurther
    }

    // MARK: Choosing

    /// Chooses the disk of a record (rule E29); ``endPlacement(of:)`` must follow its insertion.
    ///
    /// Of the disks with room it considers those with the fewest chunks of the same stripe, each in proportion to its
    /// free space. A stalled disk comes last of all, and so does a slow one beside a fast one. Without a fast one all
    /// are overloaded, and stripes stay apart.
    ///
    /// Records with the same random `ticket` go to the same disk, as far as their stripes allow.
    ///
    /// - Returns: nil if every disk that gets new chunks is among `tried`.
    func place(
        _ record: PendingRecord,
        excluding tried: [UInt8],
        ticket: UInt64? = nil
    ) async throws(ChunkStoreError) -> VolumeDisk? {
        // The first data disk may have been added since the record has got its attachment.
        guard self.hasFurther, record.attachment == nil || self.takesAttachments else {
            return tried.isEmpty ? self.first : nil
        }
        let accepting = self.accepting
        let isAnyFast = accepting.contains { !$0.isStalled && $0.monitor.latency.ended.isFast }
        let avoided = accepting.filter { isAnyFast ? $0.isSlow : $0.isStalled }.map(\.number)
        let untried = accepting.filter { !tried.contains($0.number) }
        let timely = untried.filter { !avoided.contains($0.number) }
        let candidates = timely.isEmpty ? untried : timely
        assert(!candidates.contains { $0.number == 0 }, "Disk 0 is left to the metadata.")
        let ticket = ticket ?? self.environment.random.next()
        guard record.name.coded != nil else { return Self.draw(from: candidates, [:], ticket) }
        return try await self.placing.run { () async throws(ChunkStoreError) in
            let disk = Self.draw(from: candidates, try await self.siblings(of: record.name), ticket)
            self.state.withLock { state in
                state.placed[record.name] = disk?.number
                // The stripe may be crowded now, and is spread once these disks have recovered.
                state.roomy.subtract(avoided)
            }
            return disk
        }
    }

    func endPlacement(of name: ChunkName) {
        if name.coded != nil { self.state.withLock { $0.placed[name] = nil } }
    }

    /// Whether a disk with room has fewer other chunks of a chunk's stripe than its own disk.
    func isCrowded(_ name: ChunkName, on disk: UInt8) async throws(ChunkStoreError) -> Bool {
        let siblings = try await self.siblings(of: name)
        return self.accepting.contains {
            $0.roomBytes > 0 && !$0.isSlow && siblings[$0.number, default: 0] < siblings[disk, default: 0]
        }
    }

    /// Counts the other chunks of a chunk's stripe by disk, with those that are being written.
    private func siblings(of name: ChunkName) async throws(ChunkStoreError) -> [UInt8: Int] {
        #if INJECTED_BUGS
        if self.settings.injectedBugs.contains(.stripeOnOneDisk) { return [:] }
        #endif
        let others = (name.coded?.stripe.chunks ?? []).filter { $0 != name }
        // A write that ends after this line is in the index before it leaves `placed`.
        let placed = self.state.withLock { state in others.map { state.placed[$0] } }
        var counts: [UInt8: Int] = [:]
        for (other, disk) in zip(others, placed) {
            if let disk {
                counts[disk, default: 0] += 1
            } else if case .row(let row) = try await self.index.row(other) {
                counts[row.disk, default: 0] += 1
            }
        }
        return counts
    }

    private static func draw(from disks: [VolumeDisk], _ siblings: [UInt8: Int], _ ticket: UInt64) -> VolumeDisk? {
        let roomy = disks.map { (disk: $0, room: $0.roomBytes) }.filter { $0.room > 0 }
        let fewest = roomy.map { siblings[$0.disk.number, default: 0] }.min()
        let best = roomy.filter { siblings[$0.disk.number, default: 0] == fewest }
        // A disk without room may still have preallocated space, or room again.
        guard !best.isEmpty else { return disks.first }
        var ticket = ticket.multipliedFullWidth(by: best.reduce(0) { $0 + $1.room }).high
        for (disk, room) in best {
            if ticket < room { return disk }
            ticket -= room
        }
        preconditionFailure("The ticket is below the sum of the weights.")
    }
}

extension IndexRow {
    /// The number of the disk that has the record.
    var disk: UInt8 { VolumeDisk.number(ofVolume: self.place.volume) }
}
