import Logging
package import Register
package import Runtime
package import StoreModel
import Synchronization
import Wire

/// The rows of one node: acceptor state of its registers, and the node's own state.
///
/// Every change is durable before the reply. Requests for one register are serialized; those for different registers
/// share syncs in the engine (group commit). Source: docs/protocol/registers.md, "Acceptor"; docs/format/metadata.md.
package final class MetadataStore: Sendable {
    /// Random; drawn when the directory was created.
    package let node: NodeID
    /// Incremented durably at each opening, so that ballots are unique across restarts.
    package let incarnation: UInt32
    /// The incarnation with a random number.
    ///
    /// The number distinguishes equal incarnations of a directory that was restored to an earlier state.
    package let start: NodeIncarnation

    let engine: any KeyValueEngine
    let locks = RowLocks()
    package let tombstoneStore: TombstoneStore
    let layoutLock = AsyncMutex()
    private let floorLocks = (0..<64).map { _ in AsyncMutex() }
    let fenceLock = AsyncMutex()
    let ceilingLock = AsyncMutex()
    let startsLock = AsyncMutex()
    package let space = RowSpace()
    package let suspects = SuspectRecords()
    let digests = RowDigests()
    let usage = Mutex(UsageCounter())
    let countLock = AsyncMutex()
    let stored: Mutex<NodeState>
    let promises: PromiseMemory
    let writeClock: WriteClock?
    let settings: RowSettings
    private let logger: Logger
    /// Maximum number of known damaged rows that are logged individually.
    private static let loggedDamage = 10

    init(
        engine: any KeyValueEngine,
        identity: Identity,
        start: NodeIncarnation,
        state: consuming NodeState,
        time: (any TimeSource)?,
        settings: RowSettings,
        logger: Logger
    ) {
        self.engine = engine
        self.tombstoneStore = TombstoneStore(engine: engine, locks: self.locks)
        self.node = identity.node
        self.incarnation = identity.incarnation
        self.start = start
        var promised = state.ceiling.ballot
        #if INJECTED_BUGS
        if settings.injectedBugs.contains(.startForgetsPromises) { promised = .zero }
        #endif
        self.promises = PromiseMemory(least: promised, countMax: settings.promisesMax)
        self.stored = Mutex(state)
        self.writeClock = time.map(WriteClock.init)
        self.settings = settings
        self.logger = logger
    }

    /// The present layout; nil before the first.
    package var layout: LayoutRecord? { self.stored.withLock { $0.layout } }

    /// Executes a request as an acceptor of the register, by the rules of ``AcceptorRow``.
    ///
    /// On return an accepted value is durable, and a promise survives any restart. Reads and most prepares of objects
    /// need no sync. If the row is damaged, every request except a repair gets ``RegisterReply/corrupt``.
    ///
    /// - Throws: ``MetadataError``; after ``MetadataError/failed(_:)`` the change may have happened.
    package func execute(_ request: RegisterRequest, on key: RegisterKey) async throws(MetadataError) -> RegisterReply {
        let epoch = self.stored.withLock { $0.epoch }
        guard case .reply(let reply) = try await self.execute(request, on: key, under: epoch) else {
            throw .failed("the layout changed during the request")
        }
        return reply
    }

    /// Executes a request as an acceptor, provided that the node's layout has the sender's epoch.
    ///
    /// The epoch is compared while the row is locked, so that no request of an older layout writes after
    /// ``store(_:joining:)`` has returned.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - key: The register.
    ///   - epoch: The epoch of the sender's layout.
    ///   - isInstall: A migration installs the value; a majority of the old replica set has it.
    ///   - log: Makes a changed row durable in place of the engine's own log, if it can.
    /// - Returns: the reply, or why there is none.
    /// - Throws: ``MetadataError``; the change may have happened.
    package func execute(
        _ request: RegisterRequest,
        on key: RegisterKey,
        under epoch: UInt64,
        isInstall: Bool = false,
        log: RedoLog? = nil
    ) async throws(MetadataError) -> ReplicaReply {
        let rowKey = key.row
        if request.isRead {
            let row = try await self.wholeRow(rowKey)
            guard self.acts(under: epoch) else { return .otherLayout }
            return .reply(row?.read(unless: request.knownBallot) ?? self.reportedCorrupt(rowKey))
        }
        if case .prepare = request, PromiseTable.covers(key) {
            try await self.makeRoomForPromise(under: epoch)
        }
        return try await self.locks.run(row: rowKey) { () async throws(MetadataError) in
            guard self.acts(under: epoch) else { return .otherLayout }
            guard let row = try await self.row(rowKey) else {
                guard case .repair(let ballot, let value) = request else {
                    return .reply(self.reportedCorrupt(rowKey))
                }
                return .reply(try await self.repair(key, ballot, value))
            }
            let isChosen = isInstall && request.passesFences
            let before = self.promises.effective(row, of: key, isChosen: isChosen)
            if !isInstall, case .accept(let ballot, _, _, _) = request, before.mustAwaitFloor(ballot),
                self.isJoining(key.partition)
            {
                return .awaitsFloor
            }
            return .reply(try await self.execute(request, key: key, before: before, isInstall: isInstall, log: log))
        }
    }

    private func execute(
        _ request: RegisterRequest,
        key: RegisterKey,
        before: AcceptorRow,
        isInstall: Bool,
        log: RedoLog?
    ) async throws(MetadataError) -> RegisterReply {
        if case .erase(let tombstone) = request {
            return try await self.erase(key, before, at: tombstone)
        }
        let (request, detachedList) = self.split(request, of: key)
        var row = before
        var reply = row.apply(request, rules: self.rules(for: key))
        #if INJECTED_BUGS
        if self.injects(.creationIgnoresFloor) || self.injects(.migrationIgnoresPromises) {
            row = before
            reply = self.applyWithBugs(request, to: &row, key: key, isInstall: isInstall)
        }
        #endif
        guard self.hasDetachedList(of: row, before: before, sent: detachedList) else { return .detachedListMissing }
        // Check for damage before writing the promise, because a damaged row must not promise.
        guard let shown = try await self.whole(reply, of: key, before) else {
            return self.reportedCorrupt(key.row)
        }
        if row != before {
            if case .prepare(let ballot) = request,
                self.promises.keep(ballot, of: key, below: self.stored.withLock { $0.ceiling })
            {
                return shown
            }
            if self.space.isExhausted, self.refusesInReserve(key, from: before, to: row) {
                throw .full
            }
            if case .accept(let ballot, _, _, _) = request, !request.passesFences {
                self.stored.withLock { $0.recordAccept(at: ballot, of: key) }
            }
            try await self.replace(key, before, row, detachedList: detachedList, log)
        } else if case .repair = request {
            // The row is intact; its index entry may be damaged.
            try await self.repairIndex(key, row: row)
        }
        return shown
    }

    /// Fences a bucket: accepts for its objects with a lower generation are refused from now on.
    ///
    /// On return the fence is durable, and no accept that it forbids is in flight.
    package func fence(_ bucket: BucketID, generation: UInt64) async throws(MetadataError) {
        try await self.raise([BucketFence(bucket: bucket, generation: generation)])
    }

    /// The least generation that the fence of a bucket allows; 0 without a fence.
    package func fence(of bucket: BucketID) -> UInt64 {
        self.stored.withLock { $0.fences[bucket] ?? 0 }
    }

    /// Listed rows below this ballot are chosen, or were accepted before the present layout.
    ///
    /// The ballot is zero if the layout is stable, or has not changed since the node started.
    package var switchBallot: Ballot { self.stored.withLock { $0.switchBallot } }

    /// The format that all members are known to read.
    package var clusterFormat: ClusterFormat { self.stored.withLock { $0.format } }

    /// Records durably that all members read this format.
    ///
    /// - Precondition: one call at a time.
    package func raiseClusterFormat(to format: ClusterFormat) async throws(MetadataError) {
        guard format > self.clusterFormat else { return }
        var batch = RowBatch()
        batch.put(.node, NodeRow.format, format.sealed(under: NodeRow.format))
        try await self.commit(batch)
        self.stored.withLock { $0.format = format }
    }

    /// Marks the directory as unusable, durably: it was restored to an earlier state.
    package func retire() async throws(MetadataError) {
        var batch = RowBatch()
        batch.put(.node, NodeRow.retired, [])
        try await self.commit(batch)
    }
}

extension MetadataStore {

    /// Reads a row that the caller has locked, without loading its detached segment list.
    ///
    /// - Returns: an empty row if there is none, nil if there is one but it is damaged.
    func row(_ key: [UInt8]) async throws(MetadataError) -> AcceptorRow? {
        guard let value = try await self.tombstoneStore.lockedValue(of: key) else { return AcceptorRow() }
        if let row = try? AcceptorRow(sealed: value, under: key), !self.isKnownDamaged(row, key: key) {
            return row
        }
        #if INJECTED_BUGS
        if self.injects(.corruptRowIsAbsent) { return AcceptorRow() }
        #endif
        return nil
    }

    private func reportedCorrupt(_ row: [UInt8]) -> RegisterReply {
        self.reportDamage(of: row)
        return .corrupt
    }

    /// Queues a damaged row for repair, and logs it if few others are damaged.
    func reportDamage(of row: [UInt8]) {
        let (isNew, count) = self.stored.withLock { state in
            (state.recordDamage(of: row), state.damaged.count)
        }
        guard isNew, count <= Self.loggedDamage else { return }
        self.logger.warning(
            "damaged row found: this replica abstains until the row is repaired from the others",
            metadata: Self.metadata(row, damaged: count)
        )
    }

    func reportRepair(of row: [UInt8]) {
        let (wasKnown, count) = self.stored.withLock { state in
            (state.clearDamage(of: row), state.damaged.count)
        }
        guard wasKnown, count < Self.loggedDamage else { return }
        self.logger.info("damaged row repaired", metadata: Self.metadata(row, damaged: count))
    }

    private static func metadata(_ row: [UInt8], damaged: Int) -> Logger.Metadata {
        let key = (try? RegisterKey(row: row)).map { "\($0)" } ?? "unreadable key"
        return ["register": "\(key)", "rows.damaged": "\(damaged)"]
    }

    func floorLock(of partition: PartitionID) -> AsyncMutex {
        self.floorLocks[Int(partition.number) % self.floorLocks.count]
    }

    func floor(of domain: FloorDomain) -> Ballot {
        self.stored.withLock { $0.floors[domain] ?? .zero }
    }

    func rules(for key: RegisterKey) -> AcceptorRules {
        var rules = AcceptorRules(floor: self.floor(of: FloorDomain(key)))
        if let bucket = key.bucket {
            rules.leastGeneration = self.fence(of: bucket)
        }
        return rules
    }

    func commit(_ batch: RowBatch) async throws(MetadataError) {
        guard !self.stored.withLock({ $0.isClosed }) else { throw .failed("closed") }
        try await onEngine { () async throws(EngineError) in
            try await self.engine.commit(batch, durable: true)
        }
        let sequence = self.engine.syncedSequence
        self.stored.withLock { $0.syncedSequence = max($0.syncedSequence, sequence) }
    }
}

extension RegisterRequest {
    /// Whether this is an accept that no bucket fence refuses, as migration uses for chosen values.
    fileprivate var passesFences: Bool {
        if case .accept(_, _, .max, _) = self { true } else { false }
    }
}

extension RegisterRequest {
    /// The ballot of a conditional read.
    fileprivate var knownBallot: Ballot? {
        if case .readIfChanged(let known) = self { known } else { nil }
    }

    fileprivate var isRead: Bool { self == .read || self.knownBallot != nil }
}

extension AcceptorRow {
    var hasGarbage: Bool { self.value?.hasGarbage ?? false }

    mutating func apply(_ request: RegisterRequest, rules: AcceptorRules) -> RegisterReply {
        switch request {
        case .prepare(let ballot):
            self.prepare(ballot, floor: rules.floor)
        case .accept(let ballot, let value, let generation, let next):
            self.accept(ballot, value, generation: generation, next: next, rules: rules)
        case .read, .readIfChanged:
            self.read(unless: request.knownBallot)
        case .repair(let ballot, let value):
            // A chosen value passes every fence.
            self.accept(ballot, value, generation: .max, rules: rules)
        case .erase:
            preconditionFailure("An erase is no change of the row alone.")
        }
    }
}
