import Logging
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// Straggler writes: chunk writes that continue after enough other replicas have the chunk.
///
/// Each keeps its chunk in memory, and its share of ``ChunkReplicas/uploads``: one paused node would soon use all of it
/// and block every upload. So a write is cancelled if its node has answered nothing for one hedge delay, and then no
/// ping for ``pingTimeout``. The node is suspect from then on, and gets few chunks.
final class StragglerWrites: Sendable {
    /// Timeout of the ping, which has to wait behind all data already sent to the node.
    private static let pingTimeout = Duration.seconds(1)

    let own: OwnWrites
    private let caller: PeerCaller
    private let health: NodeHealth
    private let environment: Environment
    private let logger: Logger
    private let hedgeTimer: HedgeTimer
    /// Writes to nodes that are being pinged: one ping decides about all writes to its node.
    private let doubtful = Mutex<[NodeID: [Task<Void, Never>]]>([:])

    init(caller: PeerCaller, health: NodeHealth, environment: Environment, logger: Logger) {
        self.caller = caller
        self.health = health
        self.environment = environment
        self.logger = logger
        self.hedgeTimer = HedgeTimer(after: health.hedgeDelay, environment: environment)
        self.own = OwnWrites(hedgeTimer: self.hedgeTimer, environment: environment)
    }

    /// Watches a write that its operation no longer waits for.
    func add(_ write: Task<Void, Never>?, to node: NodeID) {
        guard let write else { return }
        guard node != self.caller.own else { return self.own.watch(write) }
        let start = self.environment.time.now
        self.hedgeTimer.start { self.check(write, to: node, since: start) }
    }

    private func check(_ write: Task<Void, Never>, to node: NodeID, since start: MonotonicInstant) {
        if self.health.isHeard(node, since: start) { return }
        let isFirst = self.doubtful.withLock { doubtful in
            doubtful[node, default: []].append(write)
            return doubtful[node]?.count == 1
        }
        guard isFirst else { return }
        // The ping serves the writes of other requests too, so it runs without a request context.
        RequestContext.$current.withValue(nil) {
            _ = self.environment.background.run { await self.ping(node) }
        }
    }

    /// Cancels the writes to a node unless it answers.
    private func ping(_ node: NodeID) async {
        var failure: PeerCallError?
        do throws(PeerCallError) {
            _ = try await self.caller.describe(node, within: Self.pingTimeout)
        } catch { failure = error }
        let writes = self.doubtful.withLock { $0.removeValue(forKey: node) } ?? []
        guard let failure else {
            self.health.heard(node)
            return
        }
        self.health.suspect(node)
        self.logger.debug(
            "straggler writes cancelled: the node does not answer",
            metadata: ["peer": "\(node.short)", "writes": "\(writes.count)", "error": "\(failure)"]
        )
        for write in writes { write.cancel() }
    }
}
