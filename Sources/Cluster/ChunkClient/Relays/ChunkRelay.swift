import Logging
import NIOCore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization
import Wire

/// Relayed replication of one chunk: one replica gets it, and the others pull it from there.
///
/// Problem: the link of a coordinator that sends each chunk to every replica limits an upload to a half or a third of
/// its rate. Idea: the replicas have links, too.
///
///     coordinator ─ chunk ─► relay ─ chunk ─► followers
///          └──── "pull it", or else the chunk ───▲
///
/// Invariant: only a node's own reply counts for its copy (rule RELAY-1). So the write of the chunk decides as if it
/// had sent the chunk to each. Source: docs/protocol/relays.md.
final class ChunkRelay: Sendable {
    typealias Reply = Result<ChunkReplicas.Stored, PeerCallError>

    private let relay: NodeID
    private let followers: [NodeID]
    /// The near replicas, excluded ones too, whose writes show what is usual.
    private let candidates: [NodeID]
    private let name: ChunkName
    private let replicas: ChunkReplicas
    /// How long the relay has taken to store the chunk; nil if it has failed or is late.
    private let firstHop = AsyncPromise<Duration?>()
    private let isFirstHopOver = Atomic(false)
    /// The transfers that are in flight and not late yet.
    private let onTime: Atomic<Int>

    /// Chooses a relay among the nodes that get a chunk; nil if all get it directly.
    init?(of name: ChunkName, to nodes: some Sequence<NodeID>, replicas: ChunkReplicas) {
        // A suspect node that is probed has to be able to answer first.
        let others = nodes.filter { $0 != replicas.caller.own && replicas.health.isTrusted($0) }
        guard others.count > 1, replicas.local.clusterFormat >= .second else { return nil }
        self.candidates = replicas.local.roundTrips.split(others).near
        guard let relay = replicas.relays.takeTurn(among: self.candidates) else { return nil }
        self.relay = relay
        self.followers = others.filter { $0 != relay }
        self.name = name
        self.replicas = replicas
        self.onTime = Atomic(others.count)
    }

    /// Whether a transfer has a hedge of its own still to come, so that a handoff would be early.
    var isOnTime: Bool { self.onTime.load(ordering: .relaxed) > 0 }

    private var time: any TimeSource { self.replicas.environment.time }

    /// Gets the chunk to one node; it must be called once for each node of the initializer.
    func send(_ chunk: StoredChunk, to node: NodeID) async -> Reply {
        if node == self.relay { return await self.sendToRelay(chunk) }
        if self.followers.contains(node) { return await self.send(chunk, toFollower: node) }
        return await self.replicas.send(.writeChunk(chunk), of: self.name, to: node)
    }

    // MARK: First hop

    private func sendToRelay(_ chunk: StoredChunk) async -> Reply {
        let start = self.time.now
        let hedge = self.replicas.environment.background.run { await self.hedge(since: start) }
        defer { hedge?.cancel() }
        self.replicas.instruments.sent(storedBytes: chunk.blocks.readableBytes)
        do throws(PeerCallError) {
            try await self.replicas.request(from: self.relay) { caller, timeout throws(PeerCallError) in
                try await caller.relayChunk(
                    chunk,
                    as: self.name,
                    forPulls: self.followers.count,
                    on: self.relay,
                    within: timeout
                )
            }
        } catch {
            self.endFirstHop(after: nil)
            return .failure(error)
        }
        let duration = self.time.now.elapsed(since: start)
        self.replicas.relays.update(self.relay) { $0.writes.record(duration) }
        self.endFirstHop(after: duration)
        return .success(ChunkReplicas.Stored())
    }

    /// Ends the first hop once it has taken much longer than recent ones of the best candidate.
    ///
    /// That time is read again after each sleep: it grows while a burst of uploads fills the link.
    private func hedge(since start: MonotonicInstant) async {
        while !Task.isCancelled {
            let delay = self.hedgeDelay(usual: self.usualFirstHop, of: self.relay)
            let left = delay - self.time.now.elapsed(since: start)
            guard left >= .milliseconds(1) else { break }
            await self.time.sleep(for: min(left, self.replicas.health.hedgeDelay))
        }
        self.endFirstHop(after: nil)
    }

    /// The duration of recent first hops to the best candidate.
    ///
    /// Until one has ended, each chunk that shares the local link counts as one hedge delay.
    private var usualFirstHop: Duration {
        let recent = self.candidates.compactMap { self.replicas.relays[$0].writes.value }
        if let best = recent.min() { return best }
        let chunks = (self.replicas.uploads.total - self.replicas.uploads.left) / Limit.chunkBytes
        return self.replicas.health.hedgeDelay * max(1, chunks)
    }

    /// Lets the followers go on; only the first call has an effect.
    private func endFirstHop(after duration: Duration?) {
        guard !self.isFirstHopOver.exchange(true, ordering: .relaxed) else { return }
        if duration == nil { self.excludeRelay(afterHop: 1) }
        self.onTime.subtract(1, ordering: .relaxed)
        self.firstHop.fulfil(duration)
    }

    // MARK: Second hop

    private func send(_ chunk: StoredChunk, toFollower node: NodeID) async -> Reply {
        var pulled: Reply?
        if let duration = await self.firstHop.value {
            pulled = await self.pull(on: node, firstHop: duration)
        }
        self.onTime.subtract(1, ordering: .relaxed)
        switch pulled {
        case .success(let stored)?: return .success(stored)
        case .failure(.failure(let failure))? where failure.code == .full:
            return .failure(.failure(failure))
        case .failure?, nil: break
        }
        guard !Task.isCancelled else { return .failure(.network(.cancelled)) }
        let reply = await self.replicas.send(.writeChunk(chunk), of: self.name, to: node)
        guard case .failure(let error)? = pulled, case .success = reply else { return reply }
        // The follower is up, so the relay or the link between the two has failed. After a timeout the follower may be
        // the slow one, and must not remain as the only relay.
        self.excludeRelay(afterHop: 2)
        if error == .network(.timedOut) { self.replicas.relays.exclude(node) }
        return reply
    }

    private func pull(on node: NodeID, firstHop: Duration) async -> Reply {
        #if INJECTED_BUGS
        if self.replicas.settings.injects(.relayAnswersForFollowers) {
            return .success(ChunkReplicas.Stored())
        }
        #endif
        await self.replicas.environment.failpoint(.relay)
        var request = PullRequest(source: self.name, target: self.name, sources: [self.relay])
        request.kind = .relayed
        let recent = self.replicas.relays[node].pulls.value ?? self.replicas.health.hedgeDelay
        let usual = max(firstHop * self.followers.count, recent)
        let timeout = self.hedgeDelay(usual: usual, of: node)
        let start = self.time.now
        do throws(PeerCallError) {
            let bytes = try await self.replicas.request(from: node) { caller, _ throws(PeerCallError) in
                try await caller.pullChunk(request, on: node, within: timeout)
            }
            let duration = self.time.now.elapsed(since: start)
            self.replicas.relays.update(node) { $0.pulls.record(duration) }
            self.replicas.instruments.relayed(storedBytes: bytes)
            return .success(ChunkReplicas.Stored())
        } catch { return .failure(error) }
    }

    /// The time after which a transfer is late; `usual` is the duration of a comparable one.
    private func hedgeDelay(usual: Duration, of node: NodeID) -> Duration {
        min(self.replicas.idleWriteTime(to: node) + usual * 3, self.replicas.settings.chunkTimeout / 2)
    }

    private func excludeRelay(afterHop hop: Int) {
        self.replicas.relays.exclude(self.relay)
        self.replicas.instruments.bypassedRelay()
        self.replicas.logger.debug(
            "relay bypassed: it has failed or is late",
            metadata: ["chunk": "\(self.name)", "peer": "\(self.relay.short)", "hop": "\(hop)"]
        )
    }
}
