import Logging
import NIOCore
package import ObjectStore
package import PeerProtocol
import Placement
import Runtime
package import StoreModel
import Synchronization
package import Wire

/// How the replicas of a chunk get it.
package enum ChunkTransfer: Sendable {
    /// The coordinator sends it, perhaps with the creation of its manifest.
    case writeChunk(StoredChunk, ManifestCreation? = nil)
    /// The coordinator sends it once if it can, and the replicas pass it on (``ChunkRelay``).
    case relayChunk(StoredChunk)
    /// Each replica copies it from another node, unless it has an intact copy.
    case pullChunk(PullRequest)
    /// Each replica composes it of pieces of other chunks.
    case composeChunk(ComposeRequest)
}

/// Callbacks that report the writes of one chunk, including those that end after the quorum.
struct ChunkObserver: Sendable {
    /// Called when a node has the chunk durably, with the stored bytes it fetched from other nodes.
    var stored: @Sendable (NodeID, UInt64) -> Void = { _, _ in }
    /// Called exactly once, when all writes of the chunk have succeeded or failed.
    var finished: @Sendable () -> Void = {}
}

extension ChunkReplicas {
    /// What the nodes report of a chunk that they have stored.
    package struct Stored: Sendable {
        /// Stored bytes that were transferred between nodes.
        package var bytesMoved: UInt64 = 0
        /// MD5 of the content, if the nodes composed it.
        package var digest: [UInt8]?
        /// The nodes that have accepted a ``ManifestCreation``.
        package var acceptors: [NodeID] = []
        /// Whether the chunk was not sent to one of its primary replicas.
        package var hasSkippedPrimary = false
    }

    /// Stores a chunk on its replicas, and returns once as many as the class needs have it durably.
    ///
    /// Nodes that fail, or are slow for too long, are replaced by the next of the preference list (hinted handoff).
    /// Stragglers continue in the background, also if the caller is cancelled, unless their node has stopped answering
    /// (``StragglerWrites``).
    ///
    /// - Returns: what the nodes that were awaited have transferred.
    /// - Throws: `quorumUnavailable`, `storageFull`, or `dataUnavailable` if no node of those that were to pull it
    ///   found a source. Some replicas may have the chunk all the same.
    package func store(
        _ chunk: ChunkName,
        as storageClass: StorageClass,
        _ transfer: ChunkTransfer
    ) async throws(ClusterError) -> Stored {
        try await self.store(chunk, as: storageClass, transfer: transfer, observer: ChunkObserver())
    }

    func store(
        _ chunk: ChunkName,
        as storageClass: StorageClass,
        transfer: ChunkTransfer,
        observer: ChunkObserver
    ) async throws(ClusterError) -> Stored {
        let holders = ChunkHolders()
        let writes = WaitGroup {
            self.queueMissed(of: chunk, as: storageClass, storedOn: holders.nodes.withLock { $0 })
            observer.finished()
        }
        // Keep the group open until this call returns, since it may start further writes.
        defer { writes.leave() }
        let layout = try self.layout(for: chunk)
        // Leaving nodes get no new chunks.
        let candidates = layout.preferenceList(of: chunk.partition)
        let copies = min(storageClass.replicas, candidates.count)
        var needed = min(storageClass.writeQuorum, copies)
        #if INJECTED_BUGS
        if self.settings.injects(.chunkQuorumOfOne) { needed = 1 }
        #endif
        // Suspect nodes come last, and are skipped at first if the others form a write quorum.
        let (trusted, suspects) = self.health.split(candidates, asking: copies)
        var write = ChunkWrite(
            replicas: self,
            chunk: chunk,
            transfer: transfer,
            observer: observer,
            writes: writes,
            holders: holders,
            layout: layout,
            primaryReplicas: layout.primaryReplicas(of: chunk, as: storageClass),
            needed: needed,
            suspects: suspects,
            waiting: (trusted + suspects)[...]
        )
        return try await write.run(first: max(needed, min(copies, trusted.count)))
    }

    /// How the coordinator sends a chunk of content that has this length in all, in bytes.
    func transfer(of chunk: StoredChunk, inBodyOf bytes: UInt64) -> ChunkTransfer {
        bytes > self.settings.directBodyBytes && chunk.blocks.readableBytes > self.settings.directChunkBytes
            ? .relayChunk(chunk) : .writeChunk(chunk)
    }

    /// Queues the primary replicas that a write has missed, once all its requests have ended.
    private func queueMissed(of chunk: ChunkName, as storageClass: StorageClass, storedOn nodes: [NodeID]) {
        guard !nodes.isEmpty, let layout = self.layouts.layout else { return }
        for node in layout.primaryReplicas(of: chunk, as: storageClass) where !nodes.contains(node) {
            self.repairs.add(chunk, missedAt: node, by: Copyset(needed: 1, among: [nodes]))
        }
    }

    /// Ensures that already stored chunks have a write quorum under the current layout.
    ///
    /// Each replica verifies its copy, or pulls the chunk. A coded run must be an own one.
    ///
    /// - Throws: as ``store(_:as:_:)``; `cancelled` in a cancelled task.
    package func ensureReplicated(_ run: SegmentRun, as storageClass: StorageClass) async throws(ClusterError) {
        guard run.code == nil else {
            for stripe in [run].stripes {
                guard !Task.isCancelled else {
                    throw ClusterError(.cancelled, "replicate \(stripe.stripe)")
                }
                try await self.ensureStored(stripe)
            }
            return
        }
        for first in stride(from: 0, to: run.count, by: self.settings.parallelPulls) {
            let last = min(first + self.settings.parallelPulls, run.count)
            let outcomes = await gather(
                from: (first..<last).map { run.chunk($0) },
                background: self.environment.background,
                request: { chunk -> Result<Stored, ClusterError>? in
                    await outcome { () throws(ClusterError) in
                        let sources = try self.holders(of: chunk)
                        let request = PullRequest(source: chunk, target: chunk, sources: sources)
                        return try await self.store(chunk, as: storageClass, .pullChunk(request))
                    }
                },
                enough: { _ in false }
            )
            for (chunk, outcome) in outcomes {
                // A cancelled task does not wait for all outcomes.
                guard let outcome else { throw ClusterError(.cancelled, "replicate \(chunk)") }
                _ = try outcome.get()
            }
        }
    }

    /// Sends one node the request to store a chunk.
    func send(_ transfer: ChunkTransfer, of chunk: ChunkName, to node: NodeID) async -> Result<Stored, PeerCallError> {
        switch transfer {
        case .writeChunk(let content, _), .relayChunk(let content):
            self.instruments.sent(storedBytes: content.blocks.readableBytes)
            guard node == self.caller.own else { break }
            return await self.stragglers.own.run {
                await self.call(node, with: transfer, of: chunk)
            }
        case .pullChunk, .composeChunk: break
        }
        return await self.call(node, with: transfer, of: chunk)
    }

    private func call(
        _ node: NodeID,
        with transfer: ChunkTransfer,
        of chunk: ChunkName
    ) async -> Result<Stored, PeerCallError> {
        do throws(PeerCallError) {
            let stored = try await self.request(from: node) { caller, timeout throws(PeerCallError) in
                switch transfer {
                case .writeChunk(let content, let creation?) where creation.epoch == self.layouts.epoch:
                    await self.environment.failpoint(.creationToOne)
                    let isAccepted = try await caller.writeChunk(
                        content,
                        as: chunk,
                        creating: creation.value,
                        on: node,
                        under: creation.epoch,
                        within: timeout
                    )
                    return Stored(acceptors: isAccepted ? [node] : [])
                case .writeChunk(let content, _), .relayChunk(let content):
                    try await caller.writeChunk(content, as: chunk, on: node, within: timeout)
                    return Stored()
                case .pullChunk(let request):
                    let bytes = try await caller.pullChunk(request, on: node, within: timeout)
                    return Stored(bytesMoved: bytes)
                case .composeChunk(let request):
                    let chunk = try await caller.composeChunk(request, on: node, within: timeout)
                    return Stored(bytesMoved: chunk.bytesMoved, digest: chunk.digest)
                }
            }
            return .success(stored)
        } catch { return .failure(error) }
    }
}

/// The nodes that have stored a chunk, stragglers included.
private final class ChunkHolders: Sendable {
    let nodes = Mutex<[NodeID]>([])
}

/// The write of one chunk to its replicas: which nodes have it, and which are next.
private struct ChunkWrite {
    typealias Event = ChunkReplicas.Event<ChunkReplicas.Stored>

    /// Number of hedge delays to wait before hedging if no node has replied yet.
    ///
    /// All nodes may be busy in that case, and each handoff node adds load.
    private static let delaysWithoutReply = 4

    let replicas: ChunkReplicas
    let chunk: ChunkName
    let transfer: ChunkTransfer
    let observer: ChunkObserver
    /// The writes in flight.
    let writes: WaitGroup
    let holders: ChunkHolders
    let layout: Layout
    let primaryReplicas: [NodeID]
    /// Copies that the write waits for.
    let needed: Int
    let suspects: [NodeID]
    /// Nodes that have not got the chunk, best first.
    var waiting: ArraySlice<NodeID>
    var hedging = HedgingPolicy(delaysWithoutReply: Self.delaysWithoutReply)
    var tasks: [NodeID: Task<Void, Never>] = [:]
    var relay: ChunkRelay?
    var copies = 0
    var total = ChunkReplicas.Stored()
    var failures: [PeerCallError] = []
    let events = AsyncStream.makeStream(of: Event.self)

    /// How long transfers like this one have lately taken.
    private var times: TransferTimes {
        switch self.transfer {
        case .writeChunk, .relayChunk: self.replicas.writeTimes
        case .pullChunk, .composeChunk: self.replicas.pullTimes
        }
    }

    /// Sends the chunk to the first nodes, then to further ones until enough have it.
    mutating func run(first: Int) async throws(ClusterError) -> ChunkReplicas.Stored {
        let nodes = (0..<first).compactMap { _ in self.recordNext() }
        if case .relayChunk = self.transfer {
            self.relay = ChunkRelay(of: self.chunk, to: nodes, replicas: self.replicas)
        }
        for node in nodes { self.send(to: node) }
        self.awaitHedgeDelay()
        for await event in self.events.stream {
            switch event {
            case .hedgeDelay:
                if self.relay?.isOnTime != true, self.hedging.recordDelay() { self.hedge() }
                self.awaitHedgeDelay()
                continue
            case .reply(let node, .success(let stored)):
                self.replicas.record(self.hedging.recordReply(from: node))
                self.copies += 1
                self.total.bytesMoved += stored.bytesMoved
                self.total.digest = stored.digest
                self.total.acceptors += stored.acceptors
            case .reply(let node, .failure(let error)):
                self.hedging.recordFailure(of: node)
                self.failures.append(error)
                if error == .network(.timedOut) { self.replicas.health.suspect(node) }
            }
            if self.copies == self.needed {
                self.leaveStragglers()
                return self.total
            }
            while self.copies + self.hedging.pending.count < self.needed, !self.waiting.isEmpty {
                self.sendToNext()
            }
            if self.copies + self.hedging.pending.count < self.needed { break }
        }
        throw self.error
    }

    /// Takes the next primary replica, or else a handoff node, if possible of a further zone.
    private mutating func takeNext() -> NodeID? {
        guard let first = self.waiting.first, !self.primaryReplicas.contains(first) else {
            return self.waiting.popFirst()
        }
        // A slow node may still store the chunk, but only the copies that exist are certain.
        let zones = Set(self.holders.nodes.withLock { $0 }.flatMap(self.layout.zone(around:)))
        let expected = Set(self.hedging.pending.flatMap(self.layout.zone(around:)))
        let trusted = self.waiting.indices.filter { !self.suspects.contains(self.waiting[$0]) }
        let others = trusted.filter { !zones.contains(self.waiting[$0]) }
        let index = others.first { !expected.contains(self.waiting[$0]) } ?? others.first
        return self.waiting.remove(at: index ?? self.waiting.startIndex)
    }

    /// Takes the next node, and records it as pending.
    private mutating func recordNext() -> NodeID? {
        guard let node = self.takeNext() else { return nil }
        self.hedging.recordRequest(to: node)
        return node
    }

    private mutating func sendToNext() {
        if let node = self.recordNext() { self.send(to: node) }
    }

    private mutating func send(to node: NodeID) {
        self.writes.enter()
        let replicas = self.replicas
        let chunk = self.chunk
        let transfer = self.transfer
        let relay = self.relay
        let times = self.times
        let observer = self.observer
        let writes = self.writes
        let holders = self.holders
        let inbox = self.events.continuation
        let isPrimary = self.primaryReplicas.contains(node)
        self.tasks[node] = replicas.environment.background.run {
            defer { writes.leave() }
            let start = replicas.environment.time.now
            let result =
                if let relay, case .relayChunk(let content) = transfer {
                    await relay.send(content, to: node)
                } else {
                    await replicas.send(transfer, of: chunk, to: node)
                }
            if case .success(let stored) = result {
                // A far node that is probed never answers before the quorum, and is healthy anyway.
                let duration = replicas.environment.time.now.elapsed(since: start)
                if duration < replicas.idleWriteTime(to: node) { replicas.health.trust(node) }
                // The time of a follower would include that of a slow relay.
                if relay == nil { times.record(with: node, since: start) }
                holders.nodes.withLock { $0.append(node) }
                observer.stored(node, stored.bytesMoved)
            }
            inbox.yield(.reply(node, result))
            guard case .success = result, !isPrimary else { return }
            replicas.logger.debug(
                "chunk written to handoff node",
                metadata: ["chunk": "\(chunk)", "peer": "\(node.short)"]
            )
        }
    }

    private func awaitHedgeDelay() {
        guard !self.waiting.isEmpty else { return }
        let inbox = self.events.continuation
        self.replicas.awaitHedgeDelay(of: self.hedging.pending, like: self.times) {
            inbox.yield(.hedgeDelay)
        }
    }

    /// Sends the chunk to one more node for each copy that is late.
    private mutating func hedge() {
        guard !self.waiting.isEmpty else { return }
        self.replicas.logger.debug(
            "hedged chunk write",
            metadata: ["chunk": "\(self.chunk)", "slow": .array(self.hedging.pending.map { "\($0.short)" })]
        )
        for _ in self.copies..<self.needed { self.sendToNext() }
    }

    /// Leaves the writes in flight to the background.
    private mutating func leaveStragglers() {
        self.total.hasSkippedPrimary = self.waiting.contains(where: self.primaryReplicas.contains)
        for node in self.hedging.pending {
            self.replicas.stragglers.add(self.tasks[node], to: node)
        }
    }

    private var error: ClusterError {
        ClusterError(
            ofWrite: "store chunk \(self.chunk)",
            failures: self.failures,
            facts: ["stored": "\(self.copies)", "needed": "\(self.needed)"]
        )
    }
}

extension ClusterError {
    /// The error of a write that too few nodes have executed.
    init(ofWrite operation: String, failures: [PeerCallError], facts: [String: String]) {
        let codes = failures.map { failure in
            if case .failure(let failure) = failure { return failure.code as PeerFailure.Code? }
            return nil
        }
        let code: ClusterError.Code
        if codes.contains(.full) {
            code = .storageFull
        } else if !codes.isEmpty, codes.allSatisfy({ $0 == .sourceUnavailable }) {
            code = .dataUnavailable
        } else {
            code = .quorumUnavailable
        }
        self.init(code, operation, facts: facts, cause: failures.first)
    }
}
