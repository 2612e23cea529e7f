import Logging
import MetadataStore
import PeerProtocol
import Placement
import Runtime
package import StoreModel
import Synchronization

/// The heartbeats between the own node and one other member.
struct PeerDisk: Sendable {
    /// The last heartbeat that the member has acknowledged, and when.
    var acknowledged: (heartbeat: Heartbeat, at: MonotonicInstant)?
    /// The mark that is sent until the member acknowledges it.
    ///
    /// It is not raised meanwhile. So the member remembers this mark or an acknowledged one, even
    /// if a node that was restored with its memory has written past what it had reported.
    var pending: NodeProgress?
    var serial: UInt64 = 0
    var isInFlight = false
    /// The member may have restarted, and then does not know whether the own disk is full.
    var hasReconnected = false
    /// The last heartbeat has not reached it.
    var isDown = false
    /// The member's newest heartbeat.
    var received: Heartbeat?
}

/// Heartbeats: members remember each other's progress, and know which disks are full.
///
/// Source: docs/protocol/registers.md, "Rollback detection"; docs/internals/full-disk.md.
extension StorageNode {
    private static let heartbeatInterval = Duration.seconds(1)
    private static let heartbeatTimeout = Duration.seconds(2)
    /// An unchanged heartbeat is repeated after this time.
    private static let heartbeatRefresh = Duration.seconds(30)

    /// Measures the disk and sends heartbeats once a second, until the task is cancelled.
    package func runHeartbeats() async {
        while !Task.isCancelled {
            await self.measureSpace()
            if self.reserve.isFull, self.isInService {
                self.environment.background.runLong {
                    await self.reserve.compactIfWorthwhile(self.rows.space)
                }
            }
            await self.environment.time.sleep(for: Self.heartbeatInterval)
        }
    }

    /// Measures the free space, and starts a heartbeat to each member that lacks news.
    package func measureSpace() async {
        await self.reserve.measure(for: self.rows.space)
        self.sendHeartbeats()
    }

    /// Measures the free space if many rows were written since the last measurement.
    func measureSpaceIfDue() async {
        guard self.reserve.claimMeasurement(of: self.rows.space) else { return }
        let wasFull = self.reserve.isFull
        await self.reserve.measure(for: self.rows.space)
        if self.reserve.isFull != wasFull { self.sendHeartbeats() }
    }

    /// Bytes of the disk: free for new data and the reserve, and in all.
    package func diskSpace() async -> (freeBytes: UInt64, sizeBytes: UInt64)? {
        try? await self.reserve.space()
    }

    package func hasRoom(on replicas: [NodeID]) -> Bool {
        let isOwnFull = self.reserve.isFull
        return self.peers.withLock { peers in
            func isFull(_ node: NodeID) -> Bool {
                node == self.id ? isOwnFull : peers[node]?.received?.isFull ?? false
            }
            guard replicas.contains(where: isFull) else { return true }
            return replicas.count { !isFull($0) && peers[$0]?.isDown != true } > replicas.count / 2
        }
    }

    // MARK: Sending

    private func sendHeartbeats() {
        guard self.isInService, let caller = self.announcement.withLock({ $0.caller }) else {
            return
        }
        let (progress, isFull) = (self.rows.progress, self.reserve.isFull)
        let now = self.environment.time.now
        for node in self.otherMembers {
            let heartbeat: Heartbeat? = self.peers.withLock { peers in
                var peer = peers[node] ?? PeerDisk()
                defer { peers[node] = peer }
                let isKnown = peer.acknowledged.map { last, time in
                    last.progress == progress && last.isFull == isFull
                        && now.elapsed(since: time) < Self.heartbeatRefresh
                }
                let hasNews = isKnown != true || peer.hasReconnected || peer.pending != nil
                guard hasNews, !peer.isInFlight else { return nil }
                let mark = peer.pending ?? progress
                (peer.pending, peer.isInFlight, peer.hasReconnected) = (mark, true, false)
                peer.serial += 1
                return Heartbeat(mark, serial: peer.serial, isFull: isFull)
            }
            guard let heartbeat else { continue }
            // The heartbeat belongs to no request of a client.
            RequestContext.$current.withValue(nil) {
                _ = self.environment.background.run {
                    await self.send(heartbeat, to: node, by: caller)
                }
            }
        }
    }

    private func send(_ heartbeat: Heartbeat, to node: NodeID, by caller: PeerCaller) async {
        var failure: PeerCallError?
        do throws(PeerCallError) {
            try await caller.send(heartbeat, to: node, within: Self.heartbeatTimeout)
        } catch { failure = error }
        let now = self.environment.time.now
        self.peers.withLock { peers in
            peers[node]?.isInFlight = false
            peers[node]?.isDown = if case .network? = failure { true } else { false }
            guard failure == nil else { return }
            peers[node]?.acknowledged = (heartbeat, now)
            peers[node]?.pending = nil
        }
    }

    // MARK: Receiving

    func receive(_ heartbeat: Heartbeat, from node: NodeID) async throws(PeerFailure) -> PeerReply {
        // Only members are recorded: the number of other nodes has no bound.
        guard self.layouts.layout?.index(of: node) != nil else { return .done(0) }
        self.peers.withLock { peers in
            guard peers[node]?.received.map(heartbeat.follows) ?? true else { return }
            peers[node, default: PeerDisk()].received = heartbeat
        }
        try await self.onRows { () async throws(MetadataError) in
            try await self.rows.remember(heartbeat.progress, of: node)
        }
        return .done(0)
    }

    // MARK: New connections

    package func progress(of node: NodeID) -> NodeProgress? { self.rows.progress(of: node) }

    package func confirm(_ progress: NodeProgress?, rememberedBy node: NodeID) -> Bool {
        let peer = self.peers.withLock { peers in
            peers[node]?.hasReconnected = true
            peers[node]?.isDown = false
            return peers[node]
        }
        guard let progress else { return true }
        let isKnown =
            progress.start == self.rows.start
            ? progress == peer?.pending
                || progress.sequence <= peer?.acknowledged?.heartbeat.progress.sequence ?? 0
            : self.rows.hasHistory(of: progress)
        if !isKnown { self.retire(progress, by: node) }
        return isKnown
    }
}
