package import Logging
import NIOCore
package import ObjectStore
package import PeerProtocol
package import Placement
package import Runtime
package import StoreModel
import Synchronization
import Wire

/// The replicas of chunks: stores chunks on as many nodes as their storage class needs, and reads them from the
/// nearest.
///
/// Both hedge requests: if a node is slow, another one gets the request as well (``HedgingPolicy``). Source:
/// docs/protocol/content.md, "Repair".
package final class ChunkReplicas: Sendable {
    /// Maximum number of layouts under which one request is tried; a quick layout change produces two new layouts in a
    /// row.
    package static let layoutsMax = 4

    let caller: PeerCaller
    let layouts: LayoutHolder
    let environment: Environment
    let health: NodeHealth
    let local: any LocalStorage
    let relays: RelaySelector
    let readTimes: TransferTimes
    let writeTimes: TransferTimes
    let pullTimes: TransferTimes
    let stragglers: StragglerWrites
    /// Hedges the reads of the own node, which are too many for a sleeping task each.
    let ownReadTimer: HedgeTimer
    /// When a node has last refused a read of a chunk that it may have.
    private let lastDoubt = Mutex<MonotonicInstant?>(nil)
    /// Copies that reads and writes have found damaged or missing.
    package let repairs: RepairQueue
    package let settings: ChunkSettings
    package let instruments = ChunkInstruments()
    /// Memory for the content of all uploads in flight.
    let uploads: MemoryLimiter
    /// Memory for the read-ahead that distant replicas need beyond that of every read.
    let readAhead: MemoryLimiter
    /// Memory for parity buffers, apart from ``uploads``: one limiter would deadlock (rule E14).
    let parityMemory: ParityMemory
    /// Memory for the sources and results of degraded reads, as much as for parity buffers.
    let degradedReads: MemoryLimiter
    /// The stripe tables of recent degraded reads, which never change.
    let tables = Mutex(BoundedCache<Stripe, StripeTable>(countMax: 256))
    /// The times that this node has learned of lost disks.
    let lostDisks = Atomic<UInt64>(0)
    let logger: Logger
    private let unavailableLog: LogLimiter

    /// Without a logger nothing is logged.
    package init(
        caller: PeerCaller,
        layouts: LayoutHolder,
        environment: Environment,
        health: NodeHealth,
        local: any LocalStorage,
        settings: ChunkSettings,
        logger: Logger = Logger(label: "triolet.chunks") { _ in SwiftLogNoOpLogHandler() }
    ) {
        self.caller = caller
        self.layouts = layouts
        self.environment = environment
        self.health = health
        self.local = local
        self.relays = RelaySelector(time: environment.time, exclusion: settings.relayExclusion)
        self.readTimes = TransferTimes(own: caller.own, time: environment.time)
        self.writeTimes = TransferTimes(own: caller.own, time: environment.time)
        self.pullTimes = TransferTimes(own: caller.own, time: environment.time)
        self.stragglers = StragglerWrites(caller: caller, health: health, environment: environment, logger: logger)
        self.ownReadTimer = HedgeTimer(after: health.hedgeDelay, environment: environment)
        self.repairs = RepairQueue(time: environment.time)
        self.settings = settings
        self.uploads = MemoryLimiter(bytes: settings.uploadBytes)
        self.readAhead = MemoryLimiter(bytes: settings.readAheadBytes)
        self.degradedReads = MemoryLimiter(bytes: settings.parityBytes)
        var parity = MemoryLimiter(bytes: settings.parityBytes)
        #if INJECTED_BUGS
        if settings.injects(.parityInUploadMemory) { parity = self.uploads }
        #endif
        self.parityMemory = ParityMemory(parity)
        self.logger = logger
        self.unavailableLog = LogLimiter(environment.time)
    }

    // MARK: - Nodes

    /// All nodes that may have a chunk, most likely first; leaving nodes included.
    func holders(of chunk: ChunkName) throws(ClusterError) -> [NodeID] {
        try self.layout(for: chunk).searchList(of: chunk)
    }

    /// All nodes that may have a chunk, suspect ones last: the sources of an independent copy.
    func sources(of chunk: ChunkName) throws(ClusterError) -> [NodeID] {
        let (trusted, suspects) = self.health.split(try self.holders(of: chunk), asking: 1)
        return trusted + suspects
    }

    /// The round trip to the nearest primary replica of a chunk; zero if this node is one.
    func roundTrip(to chunk: ChunkName, as storageClass: StorageClass) -> Duration {
        let replicas = self.layouts.layout?.primaryReplicas(of: chunk, as: storageClass) ?? []
        return replicas.lazy.map { self.local.roundTrips[$0] }.min() ?? .zero
    }

    func layout(for chunk: ChunkName) throws(ClusterError) -> Layout {
        guard let layout = self.layouts.layout else {
            throw ClusterError(.notReady, "find the replicas of chunk \(chunk)")
        }
        return layout
    }

    /// Waits for the memory of one more chunk in flight; ``uploads`` has to release it.
    ///
    /// - Throws: `busy` if the nodes do not store earlier chunks in time.
    func reserveUploadMemory(_ bytes: Int, within timeout: Duration) async throws(ClusterError) {
        guard await self.uploads.take(bytes, within: timeout, self.environment) else {
            throw ClusterError(.busy, "store a body", facts: ["bytes": "\(bytes)"])
        }
    }

    // MARK: - Requests

    /// Sends a request to a node, and repeats it if the local layout was outdated.
    ///
    /// Names of chunks do not depend on the layout, so the request stays valid.
    func request<Value: Sendable>(
        from node: NodeID,
        _ send: (PeerCaller, Duration) async throws(PeerCallError) -> Value
    ) async throws(PeerCallError) -> Value {
        var layouts = 1
        while true {
            do throws(PeerCallError) {
                let value = try await send(self.caller, self.settings.chunkTimeout)
                self.health.heard(node)
                return value
            } catch {
                if case .failure = error { self.health.heard(node) }
                guard error == .staleLayout, layouts < Self.layoutsMax else { throw error }
                layouts += 1
            }
        }
    }

    /// Requests some blocks of a chunk from one node; the caller verifies them.
    func requestBlocks(
        _ blocks: Range<Int>,
        of chunk: ChunkName,
        from node: NodeID
    ) async throws(PeerCallError) -> ChunkSlice {
        let start = self.environment.time.now
        let slice: ChunkSlice
        do throws(PeerCallError) {
            slice = try await self.request(from: node) { caller, timeout throws(PeerCallError) in
                try await caller.readChunk(chunk, blocks: blocks, on: node, within: timeout)
            }
        } catch {
            if case .failure(let failure) = error, failure.code.leavesDoubt {
                self.lastDoubt.withLock { $0 = self.environment.time.now }
            }
            throw error
        }
        guard slice.header.blocks == blocks else { throw .invalid(.invalid("blocks")) }
        self.readTimes.record(with: node, since: start)
        self.instruments.received(storedBytes: slice.blocks.readableBytes)
        return slice
    }

    /// The error of a read that has begun at `start`, and has found no intact copy.
    ///
    /// It is temporary if any node has left a doubt since then. That may have been about another chunk, which only
    /// makes a client try again.
    func unavailable(_ chunk: ChunkName, since start: MonotonicInstant, errors: [PeerCallError] = []) -> ClusterError {
        var error = ClusterError(
            .dataUnavailable,
            "read chunk \(chunk)",
            facts: errors.isEmpty ? [:] : ["nodes": "\(errors.count)"],
            cause: errors.first
        )
        error.isTemporary = self.lastDoubt.withLock { $0.map { $0 >= start } ?? false }
        return error
    }

    /// Deletes a node's copies of these chunks, at most ``Limit/chunkNames``.
    ///
    /// - Returns: how many the node had.
    @discardableResult
    package func deleteCopies(of chunks: [ChunkName], on node: NodeID) async throws(PeerCallError) -> UInt64 {
        try await self.request(from: node) { caller, timeout throws(PeerCallError) in
            try await caller.deleteCopies(of: chunks, on: node, within: timeout)
        }
    }

    // MARK: - Hedging

    /// Events of one hedged operation.
    enum Event<Value: Sendable>: Sendable {
        case reply(NodeID, Result<Value, PeerCallError>)
        /// One more hedge delay has passed.
        case hedgeDelay
    }

    /// Calls `passed` after the hedge delay, and two round trips to the farthest of these nodes.
    ///
    /// It waits longer, up to half of ``ChunkSettings/chunkTimeout``, while the link is full.
    func awaitHedgeDelay(of nodes: [NodeID], like times: TransferTimes, _ passed: @escaping @Sendable () -> Void) {
        let roundTrip = self.local.roundTrips.longest(to: nodes)
        let delay = self.health.hedgeDelay + roundTrip * 2
        self.environment.background.run {
            await times.sleepUntilLate(after: delay, limit: self.settings.chunkTimeout / 2)
            passed()
        }
    }

    /// The longest time that a healthy node takes to store a chunk if nothing else is sent to it.
    ///
    /// A connection that was idle needs about ten round trips of TCP's slow start for one chunk.
    func idleWriteTime(to node: NodeID) -> Duration {
        self.health.hedgeDelay + self.local.roundTrips[node] * 10
    }

    /// Marks the replying node as trusted, and pending nodes that were asked earlier as suspect.
    func record(_ reply: HedgingPolicy.Reply) {
        self.health.trust(reply.node)
        for node in reply.slower { self.health.suspect(node) }
    }

    // MARK: - Logging

    /// Warns of content that still exists, but that no node has returned.
    package func reportUnavailable(_ error: ClusterError) {
        guard !error.isTemporary, let suppressed = self.unavailableLog.admit() else { return }
        self.logger.warning(
            "content unavailable: no node returns an intact copy; start the nodes that are down",
            metadata: ["error": "\(error)", "suppressed": "\(suppressed)"]
        )
    }
}
