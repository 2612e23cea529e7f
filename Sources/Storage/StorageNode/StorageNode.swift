package import ChunkStore
package import Logging
import MetadataStore
package import PeerProtocol
package import Placement
import Register
package import Runtime
package import StoreModel
import Synchronization
import Wire

/// One storage node: a replica of registers, and a store of chunks.
///
/// Replies to every request, whatever its bytes. After a failed sync the state on disk is unknown: from then on each
/// reply is `outOfService`, until the node is restarted.
/// Source: docs/protocol/messages.md; docs/protocol/layout.md, "Epochs".
package final class StorageNode: PeerHandler {
    /// Requests that take longer are logged at `debug`.
    private static let slowRequest = Duration.seconds(1)

    package let id: NodeID
    /// Incremented durably at each opening.
    package let incarnation: UInt32
    /// The layout under which the node acts; nil before the first.
    package let layouts: LayoutHolder
    package let settings: StorageNodeSettings

    let rows: MetadataStore
    let chunks: ChunkStore
    let puller: ChunkPuller
    let reader: ChunkReader
    let relayed: RelayBuffer
    package let roundTrips: RoundTripTimes
    let instruments: NodeInstruments
    private let admission: AdmissionControl
    let logger: Logger
    let environment: Environment
    /// Serializes layout changes.
    let layoutLock = AsyncMutex()
    private let outage = Mutex<PeerFailure?>(nil)
    private let fullRowsLog: LogLimiter
    private let adminHandler = Mutex<(@Sendable ([UInt8]) async -> [UInt8])?>(nil)
    /// Whether a task counts the sizes of the rows.
    let isCounting = Atomic(false)
    let announcement = Mutex(RestartAnnouncement())
    let fences = FenceFetcher()
    let reserve: DiskReserve
    package let repairRow: RepairRow
    /// The rows that the node has refused for lack of space since its start.
    let refusedRows = Atomic(0)
    /// What this node has exchanged with each other one by heartbeats.
    let peers = Mutex<[NodeID: PeerDisk]>([:])
    /// Operations of the node's own coordinator, which other nodes can look up.
    package let inFlightOperations = InFlightOperations()
    /// The directory had a layout when it was opened: it may have promises to keep.
    private let hasPast: Bool

    private init(
        rows: MetadataStore,
        chunks: ChunkStore,
        reserve: DiskReserve,
        repairRow: RepairRow,
        environment: Environment,
        settings: StorageNodeSettings,
        logger: Logger
    ) {
        self.id = rows.node
        self.incarnation = rows.incarnation
        self.layouts = LayoutHolder(rows.layout.map { Layout($0) })
        self.settings = settings
        self.rows = rows
        self.chunks = chunks
        self.reserve = reserve
        self.repairRow = repairRow
        self.instruments = NodeInstruments()
        self.reader = ChunkReader(chunks)
        self.relayed = RelayBuffer(bytes: settings.relayBytesMax, environment: environment)
        self.roundTrips = RoundTripTimes(own: rows.node)
        self.puller = ChunkPuller(
            chunks,
            reader: self.reader,
            own: rows.node,
            roundTrips: self.roundTrips,
            format: { rows.clusterFormat },
            environment: environment,
            settings: settings,
            instruments: self.instruments,
            logger: logger
        )
        self.admission = AdmissionControl(settings, disks: chunks.disks.configuredCount)
        self.logger = logger
        self.environment = environment
        self.fullRowsLog = LogLimiter(environment.time, messagesMax: 1)
        self.hasPast = rows.layout != nil
    }

    /// Opens a data directory, or creates it in an empty place; `further` may have more volumes.
    ///
    /// - Throws: ``StorageNodeError`` if the directory cannot be used. Nothing is served then.
    package static func open(
        disk: any Disk,
        further: [DiskLocation] = [],
        engine: any KeyValueEngine,
        environment: Environment,
        settings: StorageNodeSettings,
        logger: Logger
    ) async throws(StorageNodeError) -> StorageNode {
        let rows: MetadataStore
        do throws(MetadataError) {
            rows = try await MetadataStore.open(
                engine: engine,
                random: environment.random,
                time: environment.time,
                settings: settings.rows,
                logger: logger
            )
        } catch { throw .rows(error) }
        let reserve = DiskReserve(disk, engine: engine, bytes: settings.chunks.reserveBytes)
        let chunks: ChunkStore
        do throws(ChunkStoreError) {
            let syncs = SyncInstruments(.chunks)
            chunks = try await ChunkStore.open(
                disk: reserve,
                further: DataDisks(further, of: rows.node),
                engine: engine,
                incarnation: rows.incarnation,
                environment: environment,
                settings: settings.chunks,
                logger: logger,
                replay: AttachedManifests.replay(into: rows, settings.rows)
            ) {
                syncs.synced(writes: $0)
            }
        } catch { throw .chunks(error) }
        let node = StorageNode(
            rows: rows,
            chunks: chunks,
            reserve: reserve,
            repairRow: await RepairRow(engine),
            environment: environment,
            settings: settings,
            logger: logger
        )
        if settings.addsDisks { await node.disks.addEmpty(further) }
        node.disks.logUnused()
        await node.heartbeats.measureSpace()
        logger.info(
            "data directory opened",
            metadata: [
                "node.id": "\(node.id)",
                "node.incarnation": "\(node.incarnation)",
                "layout.epoch": "\(node.layouts.epoch)",
                "chunks": "\(chunks.statistics.chunks)",
            ]
        )
        return node
    }

    /// Connects the node to the network: only then can it pull chunks from others.
    ///
    /// To be called before others can reach the node. A restarted node first announces its incarnation, and serves
    /// nothing until half of the other nodes have acknowledged it.
    package func attach(_ network: LoopbackNetwork) {
        let caller = PeerCaller(network: network, layouts: self.layouts)
        self.puller.use(caller)
        self.announcement.withLock { announcement in
            announcement.caller = caller
            announcement.isComplete = !self.hasPast || self.otherMembers.isEmpty
        }
        self.announceRestart()
        self.deleteForeignRows()
    }

    /// Sets the handler of forwarded changes; without one they are refused.
    package func serve(changes handler: any ChangeHandler) {
        self.reader.use(handler)
    }

    /// Sets the handler of relayed requests of operators; without one they are refused.
    package func serve(admin handler: @escaping @Sendable ([UInt8]) async -> [UInt8]) {
        self.adminHandler.withLock { $0 = handler }
    }

    /// Disconnects the network and the handlers, which keep the node in memory until then.
    package func detach() {
        self.puller.use(nil)
        self.announcement.withLock { $0.caller = nil }
        self.reader.use(nil)
        self.adminHandler.withLock { $0 = nil }
    }

    /// Refuses further writes, and stores checkpoints, so that the next start reads no index.
    package func close() async {
        guard self.isInService, let layout = self.layouts.layout else { return }
        do throws(ChunkStoreError) { try await self.chunks.close() } catch {
            self.logger.warning(
                "counts of the volumes not written: the next start reads the chunk index",
                metadata: ["error": "\(error)"]
            )
        }
        do throws(MetadataError) {
            try await self.rows.close(keeping: PartitionID.all.filter { layout.replicaSet(of: $0).contains(self.id) })
        } catch {
            self.logger.warning(
                "checkpoint not written: the next start reads all rows",
                metadata: ["error": "\(error)"]
            )
        }
    }

    /// The time of a sync of the metadata; nil unless it is that of a spinning disk.
    package var slowMetadataSync: Duration? { self.reserve.engine.slowSyncTime }

    /// The node's entry in a layout.
    package var description: LayoutNode { self.settings.node(self.id) }

    /// Why the node is out of service; nil while it is in service.
    package var outageText: String? { self.outage.withLock { $0?.text } }

    /// False once a store has failed.
    package var isInService: Bool { self.outage.withLock { $0 == nil } }

    /// Requests in flight.
    package var requestCount: Int { self.admission.count }

    package var chunkStatistics: ChunkStatistics { self.chunks.statistics }
}

// MARK: - Requests

extension StorageNode {
    package func handle(_ message: PeerMessage, from node: NodeID) async -> PeerMessage {
        let reply: PeerReply
        do throws(RecordError) {
            let request = try PeerRequest(message)
            reply = await self.execute(request, under: message.epoch, from: node)
        } catch {
            let failure = PeerFailure(.badRequest, "\(error)")
            self.record(failure, of: "\(message.kind)", from: node)
            reply = .failure(failure)
        }
        return reply.message(epoch: self.layouts.epoch)
    }

    /// Executes a request of another node or of the local coordinator, with all checks and limits.
    ///
    /// `epoch` is that of the sender's layout.
    func execute(_ request: PeerRequest, under epoch: UInt64, from node: NodeID) async -> PeerReply {
        let start = self.environment.time.now
        self.instruments.received(request.kind)
        let reply = await self.reply(to: request, under: epoch, from: node)
        if case .failure(let failure) = reply {
            self.record(failure, of: "\(request.kind)", from: node)
        }
        let duration = self.environment.time.now.elapsed(since: start)
        if duration >= Self.slowRequest {
            self.logger.debug(
                "slow request",
                metadata: ["peer.id": "\(node)", "message.kind": "\(request.kind)", "duration": "\(duration)"]
            )
        }
        return reply
    }

    private func reply(to request: PeerRequest, under epoch: UInt64, from node: NodeID) async -> PeerReply {
        if case .admin(let bytes) = request {
            guard let handler = self.adminHandler.withLock({ $0 }) else {
                return .failure(PeerFailure(.unconfirmed, "the node is starting"))
            }
            return .admin(await handler(bytes))
        }
        if let outage = self.outage.withLock({ $0 }) { return .failure(outage) }
        if case .batch(let requests) = request {
            return await self.batchReply(requests, from: node)
        }
        if case .change(let change) = request { return await self.forward(change, from: node) }
        let reply = await self.admission.run(request) {
            if let refusal = self.refusal(of: request, epoch: epoch) { return refusal }
            do throws(PeerFailure) {
                let reply = try await self.dispatch(request, under: epoch, from: node)
                // The layout may have changed meanwhile: then the reply does not count.
                return self.refusal(of: request, epoch: epoch) ?? reply
            } catch { return PeerReply.failure(error) }
        }
        // A store may have failed meanwhile: then the outcome is unknown.
        if let outage = self.outage.withLock({ $0 }) { return .failure(outage) }
        return reply
            ?? .failure(PeerFailure(.overloaded, "\(self.settings.requestsMax) requests are in flight already"))
    }

    var changeHandler: (any ChangeHandler)? { self.reader.changeHandler }

    /// Passes a forwarded change to its handler, which has bounds of its own.
    ///
    /// It does not count against those of the node: the change waits for requests that do.
    private func forward(_ change: ChangeRequest, from node: NodeID) async -> PeerReply {
        guard self.announcement.withLock({ $0.isComplete }), let handler = self.changeHandler else {
            return .failure(PeerFailure(.unconfirmed, "the node is starting"))
        }
        return .change(await handler.answer(change, from: node))
    }

    /// Why a request is not executed: the restart is not acknowledged yet, or sender and node act under different
    /// layouts.
    private func refusal(of request: PeerRequest, epoch: UInt64) -> PeerReply? {
        switch request {
        case .describe, .format, .clock, .idleTime, .pushLayout, .announce, .heartbeat: return nil
        default: break
        }
        guard self.announcement.withLock({ $0.isComplete }) else {
            return .failure(PeerFailure(.unconfirmed, "too few nodes have acknowledged this restart"))
        }
        if case .redundancy = request { return nil }
        guard let layout = self.layouts.layout else {
            // The first layout is chosen through its register, before there is any layout.
            if case .register(.layout, _) = request, epoch == 0 { return nil }
            return .needLayout
        }
        if epoch > layout.epoch { return .needLayout }
        #if INJECTED_BUGS
        if case .register = request, self.settings.rows.injectedBugs.contains(.fenceIgnored) {
            return nil
        }
        #endif
        return epoch < layout.epoch ? .staleLayout(layout.record) : nil
    }
}

// MARK: - Failures

extension StorageNode {
    private func record(_ failure: PeerFailure, of kind: String, from node: NodeID) {
        self.instruments.failed(failure.code)
        if failure.code == .outOfService { self.leaveService(failure) }
        self.logger.debug(
            "request refused",
            metadata: [
                "peer.id": "\(node)",
                "message.kind": "\(kind)",
                "failure.code": "\(failure.code)",
                "failure.text": "\(failure.text)",
            ]
        )
    }

    /// Takes the node out of service until it is restarted.
    func leaveService(_ failure: PeerFailure) {
        let isFirst = self.outage.withLock { outage in
            defer { outage = outage ?? failure }
            return outage == nil
        }
        guard isFirst else { return }
        self.logger.critical(
            "out of service: a store has failed",
            metadata: [
                "failure.text": "\(failure.text)",
                "hint": "if the disk is damaged, replace the node: triolet layout replace",
            ]
        )
    }

    /// Calls the metadata store and maps its errors.
    func onRows<Value>(_ body: () async throws(MetadataError) -> Value) async throws(PeerFailure) -> Value {
        do throws(MetadataError) { return try await body() } catch {
            if error == .full { self.refusedRows.add(1, ordering: .relaxed) }
            if error == .full, let suppressed = self.fullRowsLog.admit() {
                self.logger.warning(
                    "disk full: this node refuses new metadata; delete objects or add space",
                    metadata: ["suppressed": "\(suppressed)"]
                )
            }
            throw PeerFailure(error)
        }
    }
}
