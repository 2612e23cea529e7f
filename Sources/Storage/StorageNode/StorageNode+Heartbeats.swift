import MetadataStore
import PeerProtocol
import Placement
package import Runtime
package import StoreModel
import Synchronization

/// The heartbeats between the local node and one other member.
struct PeerDisk: Sendable {
    /// The last heartbeat that the member has acknowledged, and when.
    var acknowledged: (heartbeat: Heartbeat, at: MonotonicInstant)?
    /// The mark that is sent until the member acknowledges it.
    ///
    /// It is not raised meanwhile. So the member remembers this mark or an acknowledged one, even if a node that was
    /// restored with its memory has written past what it had reported.
    var pending: NodeProgress?
    var serial: UInt64 = 0
    var isInFlight = false
    /// The member may have restarted, and then does not know whether the local disk is full.
    var hasReconnected = false
    /// The last heartbeat has not reached it.
    var isDown = false
    /// The member's newest heartbeat.
    var received: Heartbeat?
}

extension StorageNode {
    package var heartbeats: Heartbeats { Heartbeats(node: self) }

    package func hasRoom(on replicas: [NodeID]) -> Bool { self.heartbeats.hasRoom(on: replicas) }

    package func progress(of node: NodeID) -> NodeProgress? { self.rows.marks.progress(of: node) }

    package func confirm(_ progress: NodeProgress?, rememberedBy node: NodeID) -> Bool {
        self.heartbeats.confirm(progress, rememberedBy: node)
    }
}

/// Heartbeats: members remember each other's progress, and know which disks are full.
///
/// Source: docs/protocol/registers.md, "Rollback detection"; docs/protocol/full-disk.md.
package struct Heartbeats: Sendable {
    fileprivate let node: StorageNode

    private static let heartbeatInterval = Duration.seconds(1)
    private static let heartbeatTimeout = Duration.seconds(2)
    /// An unchanged heartbeat is repeated after this time.
    private static let heartbeatRefresh = Duration.seconds(30)

    /// Measures the disk and sends heartbeats, once a second.
    package var worker: any Worker {
        PeriodicWorker("heartbeats", every: Self.heartbeatInterval, startsAtOnce: true) {
            await self.measureSpace()
            guard self.node.reserve.isFull, self.node.isInService else { return }
            self.node.environment.background.runLong {
                await self.node.reserve.compactIfWorthwhile(self.node.rows.space)
            }
        }
    }

    /// Measures the free space, and starts a heartbeat to each member that lacks news.
    package func measureSpace() async {
        await self.node.reserve.measure(for: self.node.rows.space)
        self.sendHeartbeats()
    }

    /// Measures the free space if many rows were written since the last measurement.
    func measureSpaceIfDue() async {
        guard self.node.reserve.claimMeasurement(of: self.node.rows.space) else { return }
        let wasFull = self.node.reserve.isFull
        await self.node.reserve.measure(for: self.node.rows.space)
        if self.node.reserve.isFull != wasFull { self.sendHeartbeats() }
    }

    /// Bytes of the disk: free for new data and the reserve, and in all.
    package func diskSpace() async -> (freeBytes: UInt64, sizeBytes: UInt64)? {
        try? await self.node.reserve.space()
    }

    /// Whether the last heartbeats show a member that is down or full, this node included.
    package var isAnyMemberDownOrFull: Bool {
        let others = self.node.otherMembers
        return self.node.reserve.isFull
            || self.node.peers.withLock { peers in
                others.contains { peers[$0]?.isDown == true || peers[$0]?.received?.isFull == true }
            }
    }

    func hasRoom(on replicas: [NodeID]) -> Bool {
        let isOwnFull = self.node.reserve.isFull
        return self.node.peers.withLock { peers in
            func isFull(_ node: NodeID) -> Bool {
                node == self.node.id ? isOwnFull : peers[node]?.received?.isFull ?? false
            }
            guard replicas.contains(where: isFull) else { return true }
            return replicas.count { !isFull($0) && peers[$0]?.isDown != true } > replicas.count / 2
        }
    }

    // MARK: Sending

    private func sendHeartbeats() {
        guard self.node.isInService, let caller = self.node.announcement.withLock({ $0.caller }) else { return }
        let progress = self.node.rows.marks.progress
        let isFull = self.node.reserve.isFull
        let now = self.node.environment.time.now
        for node in self.node.otherMembers {
            let heartbeat: Heartbeat? = self.node.peers.withLock { peers in
                var peer = peers[node] ?? PeerDisk()
                defer { peers[node] = peer }
                let isKnown = peer.acknowledged.map { last, time in
                    last.progress == progress && last.isFull == isFull
                        && now.elapsed(since: time) < Self.heartbeatRefresh
                }
                let hasNews = isKnown != true || peer.hasReconnected || peer.pending != nil
                guard hasNews, !peer.isInFlight else { return nil }
                let mark = peer.pending ?? progress
                assert(mark.start == progress.start, "A node reports only marks of its present start.")
                peer.pending = mark
                peer.isInFlight = true
                peer.hasReconnected = false
                peer.serial += 1
                return Heartbeat(mark, serial: peer.serial, isFull: isFull)
            }
            guard let heartbeat else { continue }
            // The heartbeat belongs to no request of a client.
            RequestContext.$current.withValue(nil) {
                _ = self.node.environment.background.run {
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
        let now = self.node.environment.time.now
        self.node.peers.withLock { peers in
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
        guard self.node.layouts.layout?.index(of: node) != nil else { return .done(0) }
        self.node.peers.withLock { peers in
            guard peers[node]?.received.map(heartbeat.follows) ?? true else { return }
            peers[node, default: PeerDisk()].received = heartbeat
        }
        try await self.node.onRows { () async throws(MetadataError) in
            try await self.node.rows.marks.remember(heartbeat.progress, of: node)
        }
        return .done(0)
    }

    // MARK: New connections

    func confirm(_ progress: NodeProgress?, rememberedBy node: NodeID) -> Bool {
        let peer = self.node.peers.withLock { peers in
            peers[node]?.hasReconnected = true
            peers[node]?.isDown = false
            return peers[node]
        }
        guard let progress else { return true }
        let isKnown =
            progress.start == self.node.rows.start
            ? progress == peer?.pending || progress.sequence <= peer?.acknowledged?.heartbeat.progress.sequence ?? 0
            : self.node.rows.marks.hasHistory(of: progress)
        if !isKnown { self.node.retire(progress, by: node) }
        return isKnown
    }
}
