import Logging
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StoreModel
import Wire

extension ChunkReplicas {
    /// Reads some blocks of a chunk from the nearest intact copy.
    ///
    /// The local node is read first, unless its disk is slow, and then the others in turn. Each is
    /// hedged with the next.
    /// Copies missing on primary replicas are queued for repair; nodes queue their damaged ones.
    ///
    /// - Returns: the bytes of the step, decoded.
    /// - Throws: `dataUnavailable` if no node returns them.
    func read(
        _ step: ReadPlan.Step,
        as storageClass: StorageClass
    ) async throws(ClusterError) -> ByteBuffer {
        let chunk = step.chunk
        guard chunk.coded == nil else {
            return try await self.read(chunk, blocks: step.blocks) { step.bytes(in: $0) }
        }
        let holders = self.local.roundTrips.nearestFirst(
            try self.holders(of: chunk),
            among: storageClass.replicas
        )
        let own = holders.first { $0 == self.caller.own }
        let (trusted, suspects) = self.health.split(holders.filter { $0 != own }, asking: 1)
        let start = self.environment.time.now
        var nodes = trusted + suspects
        if let own { nodes.insert(own, at: await self.isOwnSlow(chunk) ? trusted.count : 0) }
        var misses = Misses()
        guard let content = await self.first(of: nodes, step: step, misses: &misses) else {
            throw self.unavailable(chunk, since: start, errors: misses.errors)
        }
        self.queueRepair(of: chunk, missingAt: misses.nodes, as: storageClass)
        return content
    }

    /// Whether the own copy of a chunk is to be read after those of other nodes.
    func isOwnSlow(_ chunk: ChunkName) async -> Bool {
        #if INJECTED_BUGS
        if self.settings.injects(.ownReadNotHedged) { return false }
        #endif
        return await self.local.isSlow(chunk)
    }

    /// What the nodes that did not return the content have answered.
    private struct Misses {
        var errors: [PeerCallError] = []
        /// Nodes that do not have the chunk.
        var nodes: [NodeID] = []

        mutating func record(_ result: Result<ByteBuffer, PeerCallError>, from node: NodeID) {
            guard case .failure(let error) = result else { return }
            self.errors.append(error)
            if case .failure(let failure) = error, failure.code == .notFound {
                self.nodes.append(node)
            }
        }
    }

    private enum ReadEvent: Sendable {
        case reply(NodeID, Result<ByteBuffer, PeerCallError>)
        case hedgeDelay
        /// The hedge delay of a read that has begun with the own node, which has no round trip.
        case ownHedgeDelay
    }

    /// Reads from one node after another until one returns the content: from the next if one fails,
    /// and also from the next after each hedge delay.
    private func first(
        of nodes: [NodeID],
        step: ReadPlan.Step,
        misses: inout Misses
    ) async -> ByteBuffer? {
        let (events, inbox) = AsyncStream.makeStream(of: ReadEvent.self)
        let own = self.caller.own
        var waiting = nodes[...]
        var hedging = HedgingPolicy(delaysWithoutReply: 1)
        func readFromNext() {
            guard let node = waiting.popFirst() else { return }
            hedging.recordRequest(to: node)
            self.environment.background.run {
                let result = await self.content(of: step, from: node)
                inbox.yield(.reply(node, result))
            }
        }
        func awaitHedgeDelay() {
            guard !waiting.isEmpty else { return }
            self.awaitHedgeDelay(of: hedging.pending, like: self.readTimes) {
                inbox.yield(.hedgeDelay)
            }
        }
        readFromNext()
        guard !hedging.pending.isEmpty else { return nil }
        var isOwnAlone = nodes.first == own
        if isOwnAlone {
            self.awaitOwnRead { inbox.yield(.ownHedgeDelay) }
        } else {
            awaitHedgeDelay()
        }
        for await event in events {
            switch event {
            case .ownHedgeDelay where !isOwnAlone: break
            case .hedgeDelay, .ownHedgeDelay:
                isOwnAlone = false
                if hedging.recordDelay(), let next = waiting.first {
                    self.logHedge(of: step.chunk, slow: hedging.pending, next: next)
                    readFromNext()
                }
                awaitHedgeDelay()
            case .reply(let node, .success(let content)):
                // One slow disk does not make the own node suspect: it avoids that disk itself.
                hedging.recordFailure(of: own)
                if node != own { self.record(hedging.recordReply(from: node)) }
                return content
            case .reply(let node, let result):
                hedging.recordFailure(of: node)
                misses.record(result, from: node)
                if hedging.pending.isEmpty { readFromNext() }
                if isOwnAlone { awaitHedgeDelay() }
                isOwnAlone = false
            }
            if hedging.pending.isEmpty { break }
        }
        return nil
    }

    private func awaitOwnRead(_ passed: @escaping @Sendable () -> Void) {
        #if INJECTED_BUGS
        if self.settings.injects(.ownReadNotHedged) { return }
        #endif
        self.ownReadTimer.start(for: nil, passed)
    }

    private func logHedge(of chunk: ChunkName, slow: [NodeID], next: NodeID) {
        self.logger.debug(
            "hedged chunk read",
            metadata: [
                "chunk": "\(chunk)", "slow": .array(slow.map { "\($0.short)" }),
                "peer": "\(next.short)",
            ]
        )
    }

    /// Reads from one node.
    private func content(
        of step: ReadPlan.Step,
        from node: NodeID
    ) async -> Result<ByteBuffer, PeerCallError> {
        do throws(PeerCallError) {
            let slice = try await self.requestBlocks(step.blocks, of: step.chunk, from: node)
            // Nodes verify blocks before sending them, so an error here means damage in transit, or
            // encrypted blocks that were forged or swapped.
            let content = await self.environment.threads.run { step.bytes(in: slice) }
            guard let content else { throw .invalid(.invalid("blocks damaged or not authentic")) }
            return .success(content)
        } catch {
            if error == .network(.timedOut) { self.health.suspect(node) }
            return .failure(error)
        }
    }

    /// Queues repairs for primary replicas that lack the chunk, after a read found an intact copy.
    private func queueRepair(
        of chunk: ChunkName,
        missingAt nodes: [NodeID],
        as storageClass: StorageClass
    ) {
        guard !nodes.isEmpty, let layout = self.layouts.layout else { return }
        let primaryReplicas = layout.primaryReplicas(of: chunk, as: storageClass)
        for node in nodes where primaryReplicas.contains(node) {
            self.repairs.add(chunk, at: node, .read)
        }
    }
}
