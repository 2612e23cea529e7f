import Logging
import Runtime
import StoreModel
import Synchronization

/// One disk of a chunk store: its active volume, its free space, and whether it is in service.
///
/// The highest byte of a volume's number is the number of its disk (rule E32). Disk 0 is that of the data directory: it
/// is never taken out of service alone, because the index lies on it.
final class VolumeDisk: Sendable {
    struct State {
        /// Nil once the disk is out of service, so that its file system can be unmounted.
        fileprivate var directory: (any Disk)?
        fileprivate(set) var failure: String?
        /// The volume that records are appended to.
        var active: UInt32?
        var nextNumber: UInt32
        var isDraining = false
        /// The bytes of records that have left the disk during its drain, since the start.
        var drainedBytes: UInt64 = 0
        var chunks = 0
        var recordBytes: UInt64 = 0
        /// The last measurement.
        fileprivate(set) var space = DiskSpaceMonitor.Space(freeBytes: 0, sizeBytes: 0)
        fileprivate var monitor: DiskSpaceMonitor
        /// The numbers of the volumes that a ``BackgroundScan`` has yet to finish, ascending.
        var unscanned: [UInt32] = []
        /// Dropped records whose holes are not punched yet.
        var unpunched: [Hole] = []
        /// No record before this place has been left out of a full ``unpunched``; nil if none has.
        var firstUnqueued: RecordPlace?
        /// Whether records have left ``unpunched``, and their holes are not durable yet.
        var isPunching = false
        /// The volumes that may be empty or sparse, so that a drop need not look at all others.
        var shrunk: Set<UInt32> = []
        /// The volumes in which compaction has not found all live records.
        var withUnseenRecords: Set<UInt32> = []
        /// How many of the last records of clients were short, without a long one in between.
        var shortRecords = 0
        /// Whether drops leave their holes to the background, because the disk was slow or busy.
        var hasBacklog = false
        fileprivate(set) var isChecking = false
    }

    let number: UInt8
    let path: String
    /// Identifies its file system, if that is known.
    let device: UInt64?
    let holes: HoleRules
    /// Serializes allocation, and changes of the disk's set of volumes.
    let allocation = AsyncMutex()
    /// Serializes the punching of holes, since packed records share pages.
    let punching = AsyncMutex()
    /// Is held while the disk's volumes are compacted.
    let compacting = AsyncMutex()
    let monitor: DiskMonitor
    let scheduler: DiskScheduler
    let reads: DiskQueue
    let writes: DiskQueue
    let state: Mutex<State>
    private let losses: LossLog
    private let settings: ChunkStoreSettings
    private let logger: Logger

    /// `stalledDisks` counts the disks that share the bound of their waiters with this one.
    init(
        _ directory: MonitoredDisk,
        number: UInt8,
        path: String,
        losses: LossLog,
        settings: ChunkStoreSettings,
        logger: Logger,
        stalledDisks: @escaping @Sendable () -> Int = { 1 }
    ) {
        var logger = logger
        if number > 0 { logger[metadataKey: "disk.path"] = "\(path)" }
        self.number = number
        self.path = path
        self.device = directory.device
        self.holes = HoleRules(directory.geometry)
        let bytes = number == 0 ? settings.waitingBytesMax : settings.waitingBytesMax / 2
        self.monitor = directory.monitor
        self.scheduler = DiskScheduler(time: directory.monitor.environment.time)
        self.reads = DiskQueue(
            bytes: bytes,
            overhead: Limit.seekBytes,
            monitor: directory.monitor,
            scheduler: self.scheduler
        )
        // About 16 writes share the seeks of one sync.
        self.writes = DiskQueue(
            bytes: bytes,
            overhead: Limit.seekBytes / 16,
            monitor: directory.monitor,
            scheduler: self.scheduler
        )
        self.losses = losses
        self.settings = settings
        self.logger = logger
        self.state = Mutex(
            State(directory: directory, nextNumber: UInt32(number) << 24 + 1, monitor: DiskSpaceMonitor(settings))
        )
        self.monitor.observe { [weak self] response in
            if response == .dead { self?.fail("the disk does not answer") }
            let sharers = max(1, stalledDisks())
            self?.reads.shed(at: response, sharingWith: sharers)
            self?.writes.shed(at: response, sharingWith: sharers)
        }
    }

    /// The number of the disk that has a volume.
    static func number(ofVolume volume: UInt32) -> UInt8 { UInt8(volume >> 24) }

    var isInService: Bool { self.state.withLock { $0.failure == nil } }
    var isDraining: Bool { self.state.withLock { $0.isDraining } }
    var active: UInt32? { self.state.withLock { $0.active } }
    var isScanning: Bool { self.state.withLock { !$0.unscanned.isEmpty && $0.failure == nil } }
    var isStalled: Bool { self.monitor.response > .timely }
    /// Whether requests avoid the disk, because it is stalled or has lately been slow.
    var isSlow: Bool { self.isStalled || self.monitor.latency.ended.isSlow }

    /// Bytes that new chunks may take, by the last measurement.
    var roomBytes: UInt64 {
        self.state.withLock { state in
            guard state.monitor.level != .full else { return 0 }
            return state.space.freeBytes - min(state.space.freeBytes, self.settings.reserveBytes)
        }
    }

    /// The largest volume file in bytes; it grows with a data disk, as each keeps a file open.
    var volumeBytes: UInt64 {
        guard self.number > 0 else { return self.settings.volumeBytes }
        let share = self.state.withLock { $0.space.sizeBytes / 1_024 }
        return max(self.settings.volumeBytes, RecordShape.wholePages(share))
    }

    /// Has the next record begin a new volume.
    func sealActiveVolume() async { await self.allocation.run { self.state.withLock { $0.active = nil } } }

    // MARK: Failures

    /// Calls the directory or one of its files, and maps errors as ``error(_:)`` does.
    func run<Value>(_ body: (any Disk) async throws(DiskError) -> Value) async throws(ChunkStoreError) -> Value {
        guard let directory = self.state.withLock({ $0.directory }) else { throw .full }
        do throws(DiskError) { return try await body(directory) } catch { throw self.error(error) }
    }

    /// The files of this disk's volumes, by number.
    func volumeFiles() async throws(ChunkStoreError) -> [(name: String, number: UInt32)] {
        let names = try await self.run { disk throws(DiskError) in try await disk.list() }
        return names.compactMap { name in VolumeHeader.number(ofFile: name).map { (name: name, number: $0) } }
            .filter { Self.number(ofVolume: $0.number) == self.number }.sorted { $0.number < $1.number }
    }

    /// Takes a data disk out of service unless it is full or the process lacks resources (E30).
    ///
    /// - Returns: ``ChunkStoreError/full`` in all cases, on which a write tries the next disk.
    func error(_ error: DiskError) -> ChunkStoreError {
        // A volume that was closed for lack of use needs a descriptor again, which may be missing.
        if self.number == 0, error.isExhaustion { return .busy }
        guard self.number > 0, error != .full else { return ChunkStoreError(error) }
        if !error.isExhaustion { self.fail(error.text) }
        return .full
    }

    func fail(_ reason: String) {
        let isFirst = self.state.withLock { state in
            defer {
                state.failure = state.failure ?? reason
                state.directory = nil
                state.unpunched = []
            }
            return state.failure == nil
        }
        guard isFirst else { return }
        self.losses.recordDiskLoss()
        self.monitor.close()
        self.logger.error(
            "disk out of service: its chunks are repaired onto the other disks",
            metadata: ["reason": "\(reason)"]
        )
    }

    /// Starts a check in the background, unless the last one has not ended.
    ///
    /// So a disk that hangs does not delay the others; its ``monitor`` notices it.
    func startCheck(_ check: @escaping @Sendable () async -> Void) {
        let isFirst = self.state.withLock { state in
            defer { state.isChecking = true }
            return !state.isChecking
        }
        guard isFirst else { return }
        self.monitor.environment.background.runLong {
            await check()
            self.state.withLock { $0.isChecking = false }
        }
    }

    /// Measures the free space of a data disk, and checks that it still delivers its mark.
    func check() async {
        // A failure takes the disk out of service.
        let hasMark = try? await self.run { disk throws(DiskError) in
            try await DiskMark.probe(in: disk)
        }
        if hasMark == false { self.fail("its files are gone") }
        if let space = try? await self.space() { self.report(space, isRefused: false) }
    }

    // MARK: Space

    @discardableResult
    func space() async throws(ChunkStoreError) -> DiskSpaceMonitor.Space {
        let (freeBytes, sizeBytes) = try await self.run { disk throws(DiskError) in
            try await disk.space()
        }
        let space = DiskSpaceMonitor.Space(freeBytes: freeBytes, sizeBytes: sizeBytes)
        self.state.withLock { $0.space = space }
        return space
    }

    /// Throws ``ChunkStoreError/full`` if `bytes` more would take from the reserve.
    ///
    /// Where only compaction frees space, it may borrow an eighth of the reserve, or a full disk would stay full.
    func checkSpace(_ space: DiskSpaceMonitor.Space, for bytes: UInt64, _ priority: IOPriority) throws(ChunkStoreError)
    {
        let needed = self.settings.reserveBytes + bytes
        self.report(space, isRefused: space.freeBytes < needed)
        let loan = priority == .upkeep && self.holes.isCoarse ? self.settings.reserveBytes / 8 : 0
        if space.freeBytes + loan < needed { throw .full }
    }

    /// Logs a change between enough, little and no free space.
    private func report(_ space: DiskSpaceMonitor.Space, isRefused: Bool) {
        let (level, monitor) = self.state.withLock { state in
            (state.monitor.update(space, isRefused: isRefused), state.monitor)
        }
        guard let level else { return }
        var metadata: Logger.Metadata = [
            "disk.free.bytes": "\(space.freeBytes)", "disk.size.bytes": "\(space.sizeBytes)",
        ]
        switch level {
        case .enough: self.logger.info("disk has enough free space again", metadata: metadata)
        case .low:
            metadata["limit.bytes"] = "\(monitor.lowBytes(ofSize: space.sizeBytes))"
            self.logger.warning(
                "disk nearly full: chunks are still written; delete objects or add capacity",
                metadata: metadata
            )
        case .full:
            metadata["reserve.bytes"] = "\(monitor.reserveBytes)"
            self.logger.warning(
                "disk full: new chunks are refused until objects are deleted or capacity is added",
                metadata: metadata
            )
        }
    }
}
