import Logging
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StoreModel
import Synchronization
import Wire

/// A read of the own node, which another task takes over if it is late.
private final class OwnRead: Sendable {
    typealias Events = (
        stream: AsyncStream<ChunkReplicas.Event<ByteBuffer>>,
        continuation: AsyncStream<ChunkReplicas.Event<ByteBuffer>>.Continuation
    )

    private enum State {
        case running(hedge: @Sendable (Events) -> Void)
        case hedged(Events)
        /// The timer keeps this object for a while, so it must not keep the content.
        case ended
    }

    private let state: Mutex<State>

    init(hedge: @escaping @Sendable (Events) -> Void) { self.state = Mutex(.running(hedge: hedge)) }

    /// Calls the hedge, unless the read has ended.
    func hedge() {
        let late: (hedge: @Sendable (Events) -> Void, events: Events)? = self.state.withLock {
            guard case .running(let hedge) = $0 else { return nil }
            let events = AsyncStream.makeStream(of: ChunkReplicas.Event<ByteBuffer>.self)
            $0 = .hedged(events)
            return (hedge, events)
        }
        if let late { late.hedge(late.events) }
    }

    /// - Returns: the events of the task that has taken the read over; nil if none has.
    func end() -> Events? {
        self.state.withLock { state in
            defer { state = .ended }
            guard case .hedged(let events) = state else { return nil }
            return events
        }
    }
}

extension ChunkReplicas {
    typealias ReadCompletion = @Sendable (Result<ByteBuffer, ClusterError>) -> Void

    /// Reads some blocks of a chunk from the nearest intact copy.
    ///
    /// The local node is read first, unless its disk is slow, and then the others in turn. Each is hedged with the
    /// next. Copies missing on primary replicas are queued for repair; nodes queue their damaged ones.
    ///
    /// The caller's task reads the own node, which saves a task, and may wait for its disk long after the result is
    /// known. `completion` is called once: with the decoded bytes of the step, or with `dataUnavailable` if no node
    /// returns them.
    func read(_ step: ReadPlan.Step, as storageClass: StorageClass, completion: @escaping ReadCompletion) async {
        let chunk = step.chunk
        let holders: [NodeID]
        do throws(ClusterError) {
            guard chunk.coded == nil else {
                let bytes = try await self.read(chunk, blocks: step.blocks) { step.bytes(in: $0) }
                return completion(.success(bytes))
            }
            holders = self.local.roundTrips.nearestFirst(try self.holders(of: chunk), among: storageClass.replicas)
        } catch { return completion(.failure(error)) }
        let own = self.caller.own
        let (trusted, suspects) = self.health.split(holders.filter { $0 != own }, asking: 1)
        var search = Search(
            step: step,
            storageClass: storageClass,
            start: self.environment.time.now,
            nodes: trusted + suspects
        )
        guard holders.contains(own) else { return completion(await self.run(search)) }
        guard await !self.isOwnSlow(chunk) else {
            search.nodes.insert(own, at: trusted.count)
            return completion(await self.run(search))
        }
        let read = OwnRead { [search] events in
            self.environment.background.run { completion(await self.run(search, afterOwn: events)) }
        }
        self.awaitOwnRead { read.hedge() }
        let result = await self.content(of: step, from: own)
        if let events = read.end() {
            events.continuation.yield(.reply(own, result))
        } else if case .success(let content) = result {
            completion(.success(content))
        } else {
            search.misses.record(result, from: own)
            completion(await self.run(search))
        }
    }

    /// The search for an intact copy of the blocks of one step.
    private struct Search {
        let step: ReadPlan.Step
        let storageClass: StorageClass
        let start: MonotonicInstant
        /// The nodes that have not been asked yet, best first.
        var nodes: [NodeID]
        var misses = Misses()
    }

    /// `afterOwn` gets the reply of the own node, if that is late and still awaited.
    private func run(_ search: Search, afterOwn: OwnRead.Events? = nil) async -> Result<ByteBuffer, ClusterError> {
        let chunk = search.step.chunk
        var misses = search.misses
        guard let content = await self.first(of: search.nodes, step: search.step, afterOwn: afterOwn, misses: &misses)
        else {
            return .failure(self.unavailable(chunk, since: search.start, errors: misses.errors))
        }
        self.queueRepair(of: chunk, missingAt: misses.nodes, as: search.storageClass)
        return .success(content)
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

    /// Reads from one node after another until one returns the content: from the next if one fails, and also from the
    /// next after each hedge delay.
    private func first(
        of nodes: [NodeID],
        step: ReadPlan.Step,
        afterOwn: OwnRead.Events?,
        misses: inout Misses
    ) async -> ByteBuffer? {
        let (events, inbox) = afterOwn ?? AsyncStream.makeStream(of: Event<ByteBuffer>.self)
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
        if afterOwn != nil { hedging.recordRequest(to: own) }
        readFromNext()
        guard !hedging.pending.isEmpty else { return nil }
        awaitHedgeDelay()
        for await event in events {
            switch event {
            case .hedgeDelay:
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
                if hedging.pending.allSatisfy({ $0 == own }) { readFromNext() }
            }
            if hedging.pending.isEmpty { break }
        }
        return nil
    }

    private func awaitOwnRead(_ passed: @escaping @Sendable () -> Void) {
        #if INJECTED_BUGS
        if self.settings.injects(.ownReadNotHedged) { return }
        #endif
        self.ownReadTimer.start(passed)
    }

    private func logHedge(of chunk: ChunkName, slow: [NodeID], next: NodeID) {
        self.logger.debug(
            "hedged chunk read",
            metadata: ["chunk": "\(chunk)", "slow": .array(slow.map { "\($0.short)" }), "peer": "\(next.short)"]
        )
    }

    /// Reads from one node.
    private func content(of step: ReadPlan.Step, from node: NodeID) async -> Result<ByteBuffer, PeerCallError> {
        do throws(PeerCallError) {
            let slice = try await self.requestBlocks(step.blocks, of: step.chunk, from: node)
            // Nodes verify blocks before sending them, so an error here means damage in transit, or encrypted blocks
            // that were forged or swapped.
            let content = await self.environment.threads.run { step.bytes(in: slice) }
            guard let content else { throw .invalid(.invalid("blocks damaged or not authentic")) }
            return .success(content)
        } catch {
            if error == .network(.timedOut) { self.health.suspect(node) }
            return .failure(error)
        }
    }

    /// Queues repairs for primary replicas that lack the chunk, after a read found an intact copy.
    private func queueRepair(of chunk: ChunkName, missingAt nodes: [NodeID], as storageClass: StorageClass) {
        guard !nodes.isEmpty, let layout = self.layouts.layout else { return }
        let primaryReplicas = layout.primaryReplicas(of: chunk, as: storageClass)
        for node in nodes where primaryReplicas.contains(node) {
            self.repairs.add(chunk, at: node, .read)
        }
    }
}
