import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StoreModel
import Synchronization
import Wire

/// The write of one stripe: sends the requests that ``StripePlacement`` decides.
///
/// Problem: erasure coding saves disk space, but a write that waited for all chunks of a stripe would wait for the
/// slowest node. Idea: the write ends once any one further node may fail. Writes that the acknowledgement does not need
/// go on in the background, and primary locations that miss their chunk are queued for repair.
///
///     add each chunk ─► wait (acknowledged, or failed) ─► end
///
/// Invariant: a stripe is acknowledged only if it stays readable after the loss of any single node (rule E12).
///
/// Source: docs/protocol/erasure-coding.md.
final class StripeWrite: Sendable {
    private typealias Request = StripePlacement.Request

    /// Hedge delays after which a request is late even if its node answers others.
    private static let delaysMax = 8

    private struct State {
        var placement: StripePlacement
        /// Chunks that no node has yet, each with the group that frees its memory.
        var chunks: [Int: (chunk: StoredChunk, users: WaitGroup)] = [:]
        var tasks: [Request: Task<Void, Never>] = [:]
        var errors: [PeerCallError] = []
        var hasTimer = false
        var isOver = false
        /// Whether the stripe is acknowledged, and its missed locations are not queued yet.
        var owesRepairs = false
    }

    private let stripe: Stripe
    private let replicas: ChunkReplicas
    private let observer: ChunkObserver
    /// The requests in flight, and the write itself until it is over.
    private let requests: WaitGroup
    private let result = AsyncPromise<ClusterError?>()
    private let state: Mutex<State>

    /// ``end(_:)`` must follow, unless ``wait(dataChunks:)`` does.
    init(_ stripe: Stripe, by layout: Layout, replicas: ChunkReplicas, observer: ChunkObserver) {
        guard let locations = layout.locations(of: stripe) else {
            preconditionFailure("The layout has the code \(stripe.code).")
        }
        let candidates = layout.preferenceList(of: stripe)
        let health = replicas.health
        // A handoff costs more here than for replicas, so a node that is merely slow keeps its chunks.
        let suspects = health.split(candidates, asking: candidates.count).suspects.filter {
            !health.isHeard($0, within: health.hedgeDelay)
        }
        self.stripe = stripe
        self.replicas = replicas
        self.observer = observer
        self.requests = WaitGroup(observer.finished)
        self.state = Mutex(
            State(
                placement: StripePlacement(
                    of: stripe.code,
                    by: layout,
                    locations: locations,
                    candidates: candidates,
                    suspects: suspects
                )
            )
        )
    }

    /// Sends a chunk; calls `release` once it is no longer needed in memory.
    func add(_ chunk: StoredChunk, at place: Int, release: @escaping @Sendable () -> Void) {
        let isAdded = self.state.withLock { state in
            guard !state.isOver else { return false }
            state.chunks[place] = (chunk, WaitGroup(release))
            state.placement.add(place)
            return true
        }
        if isAdded { self.advance() } else { release() }
    }

    /// Has the nodes verify, or pull, the chunks of a stripe that was written before.
    func addStored(_ places: [Int]) {
        self.state.withLock { state in for place in places { state.placement.add(place) } }
    }

    /// Returns once the loss of any single node leaves the stripe readable.
    ///
    /// - Precondition: all chunks were added.
    /// - Throws: as ``ChunkReplicas/store(_:as:_:)``.
    func wait(dataChunks: Int) async throws(ClusterError) {
        self.state.withLock { $0.placement.dataChunks = dataChunks }
        self.advance()
        if let error = await self.result.value { throw error }
    }

    /// Sends no further request; `error` is nil if the stripe is acknowledged.
    func end(_ error: ClusterError?) {
        let last: State? = self.state.withLock { state in
            guard !state.isOver else { return nil }
            state.owesRepairs = error == nil
            defer {
                state.isOver = true
                state.chunks = [:]
            }
            return state
        }
        guard let last else { return }
        for (_, held) in last.chunks.sorted(by: { $0.key < $1.key }) { held.users.leave() }
        let placement = last.placement
        assert(error != nil || self.isAcknowledged(placement), "The stripe has its spare chunk.")
        for (request, _) in placement.pending {
            self.replicas.stragglers.add(last.tasks[request], to: request.node)
        }
        self.queueMissed()
        self.result.fulfil(error)
        self.requests.leave()
    }

    /// Queues the primary locations that lack their chunk, once the last request has ended.
    private func queueMissed() {
        let placement: StripePlacement? = self.state.withLock { state in
            guard state.owesRepairs, state.placement.pending.isEmpty else { return nil }
            state.owesRepairs = false
            return state.placement
        }
        guard let placement, let dataChunks = placement.dataChunks else { return }
        for place in placement.ready where !placement.durable.holders(of: place).contains(placement.locations[place]) {
            self.replicas.repairs.add(
                self.stripe.chunk(at: place),
                missedAt: placement.locations[place],
                by: placement.durable.copyset(dataChunks: dataChunks)
            )
        }
    }

    // MARK: - Requests

    private func advance() {
        let now = self.replicas.environment.time.now
        var sends: [(Request, ChunkTransfer, WaitGroup?)] = []
        var (startsTimer, outcome) = (false, Result<Void, ClusterError>?.none)
        self.state.withLock { state in
            guard !state.isOver else { return }
            let isAcknowledged = self.isAcknowledged(state.placement)
            for request in isAcknowledged ? [] : state.placement.nextRequests(at: now) {
                let held = state.chunks[request.place]
                held?.users.enter()
                self.requests.enter()
                let transfer = held.map { ChunkTransfer.writeChunk($0.chunk) } ?? self.pull(request, state.placement)
                sends.append((request, transfer, held?.users))
            }
            if isAcknowledged {
                outcome = .success(())
            } else if state.placement.dataChunks != nil, state.placement.pending.isEmpty {
                outcome = .failure(
                    ClusterError(
                        ofWrite: "store stripe \(self.stripe)",
                        failures: state.errors,
                        facts: ["stored": "\(state.placement.durable.places().count)"]
                    )
                )
            }
            startsTimer = !sends.isEmpty && !state.hasTimer
            if startsTimer { state.hasTimer = true }
        }
        for (request, transfer, users) in sends { self.send(request, transfer, users: users) }
        if startsTimer { self.replicas.environment.background.run { await self.hedge() } }
        switch outcome {
        case .success?: self.end(nil)
        case .failure(let error)?: self.end(error)
        case nil: break
        }
    }

    private func isAcknowledged(_ placement: StripePlacement) -> Bool {
        #if INJECTED_BUGS
        if self.replicas.settings.injects(.stripeWithoutSpare), let count = placement.dataChunks,
            placement.durable.places().count >= count
        {
            return true
        }
        #endif
        return placement.isAcknowledged
    }

    private func pull(_ request: Request, _ placement: StripePlacement) -> ChunkTransfer {
        let name = self.stripe.chunk(at: request.place)
        let known = placement.durable.holders(of: request.place)
        let others = self.replicas.layouts.layout?.searchList(of: name) ?? []
        return .pullChunk(
            PullRequest(source: name, target: name, sources: known + others.filter { !known.contains($0) })
        )
    }

    private func send(_ request: Request, _ transfer: ChunkTransfer, users: WaitGroup?) {
        let task = self.replicas.environment.background.run {
            defer { self.requests.leave() }
            let name = self.stripe.chunk(at: request.place)
            let result = await self.replicas.send(transfer, of: name, to: request.node)
            users?.leave()
            self.record(result, of: request)
            self.advance()
        }
        self.state.withLock { $0.tasks[request] = task }
    }

    private func record(_ result: Result<ChunkReplicas.Stored, PeerCallError>, of request: Request) {
        var reply = StripePlacement.Reply.failed
        switch result {
        case .success(let stored):
            reply = .stored
            self.replicas.health.trust(request.node)
            self.observer.stored(request.node, stored.bytesMoved)
        case .failure(.failure(let failure)) where failure.code == .sourceUnavailable:
            reply = .withoutSource
        case .failure(.network(.timedOut)): self.replicas.health.suspect(request.node)
        case .failure: break
        }
        let held: WaitGroup? = self.state.withLock { state in
            state.placement.record(reply, to: request)
            guard case .failure(let error) = result else {
                return state.chunks.removeValue(forKey: request.place)?.users
            }
            state.errors.append(error)
            return nil
        }
        held?.leave()
        self.queueMissed()
    }

    /// Marks the requests to silent nodes as late, for as long as any request is in flight.
    private func hedge() async {
        let health = self.replicas.health
        let time = self.replicas.environment.time
        var isRunning = true
        while isRunning {
            await time.sleep(for: health.hedgeDelay / 2)
            let now = time.now
            isRunning = self.state.withLock { state in
                state.placement.markLate { node, since in
                    let delays = health.isHeard(node, within: health.hedgeDelay) ? Self.delaysMax : 1
                    return now.elapsed(since: since) >= health.hedgeDelay * delays
                }
                state.hasTimer = !state.isOver && !state.placement.pending.isEmpty && !Task.isCancelled
                return state.hasTimer
            }
            self.advance()
        }
    }
}
