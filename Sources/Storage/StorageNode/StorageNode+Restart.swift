import Logging
import MetadataStore
import PeerProtocol
import Placement
import Runtime
import StoreModel
import Synchronization

/// Progress in announcing the node's present incarnation to the others.
struct RestartAnnouncement: Sendable {
    /// Enough nodes have acknowledged it: the node serves requests.
    var isComplete = true
    var acknowledgedBy: Set<NodeID> = []
    /// Nodes that were sent the announcement at least once, with or without a reply.
    var contacted: Set<NodeID> = []
    /// Nodes with an announcement in flight or completed.
    var announcedTo: Set<NodeID> = []
    /// The operator has been warned that it takes long.
    var isDelayReported = false
    /// Another node has shown that the directory was restored to an earlier state.
    var isRetiring = false
    /// The directory is marked as unusable, too.
    var isRetired = false
    /// Connection to the other nodes; nil while there is none.
    var caller: PeerCaller?
}

extension StorageNode {
    private static let announcementTimeout = Duration.seconds(2)
    private static let pauses = (first: Duration.milliseconds(100), longest: Duration.seconds(30))
    /// Pause between two attempts from which on the operator is warned, 6 s or more after the start.
    private static let reportedPause = Duration.seconds(5)

    /// Announces this incarnation to all other nodes, until each has acknowledged it.
    ///
    /// This detects a data directory that was restored to an earlier state. It has lost promises and must not serve,
    /// and nothing in the directory shows it. The other nodes remember the newest incarnation that they have seen. So a
    /// restarted node serves nothing until half of the others have durably recorded its incarnation. They do so only if
    /// it follows the newest one seen; otherwise they return that one, and if it is not in the directory's history, the
    /// node leaves service, and its directory cannot be opened again. Incarnation numbers alone do not suffice: a
    /// restored directory increments them too, past those seen if it crashes often enough before any node replies.
    ///
    /// A snapshot of a running node has the right incarnations, and lacks only later writes. That is found when a
    /// connection is made (``confirm(_:rememberedBy:)``), so the node also waits until it has tried to reach every
    /// member once.
    ///
    /// Cost: one message per pair of nodes and restart, none per request. It protects against mistakes of operators,
    /// not against malicious nodes: the node refuses itself.
    func announceRestart() {
        self.environment.background.run {
            var pause = Self.pauses.first
            while self.layouts.layout == nil {
                guard self.announcement.withLock({ $0.caller != nil }) else { return }
                await self.environment.time.sleep(for: pause)
                pause = min(pause * 2, .seconds(1))
            }
            self.announceToMembers()
        }
    }

    /// Starts an announcement to each member that has none yet: at first all, later those added by a layout change.
    ///
    /// New members need it, too: one day they may be the only ones that remember it.
    func announceToMembers() {
        for node in self.otherMembers {
            let isNew = self.announcement.withLock { announcement in
                announcement.caller != nil && announcement.announcedTo.insert(node).inserted
            }
            if isNew { self.environment.background.runLong { await self.announce(to: node) } }
        }
        // A layout with fewer members needs fewer acknowledgements.
        self.completeIfAcknowledged()
    }

    var otherMembers: [NodeID] {
        (self.layouts.layout?.members ?? []).filter { $0 != self.id }
    }

    /// Whether the directory was found to be an old copy, which can never serve again.
    package var isRetired: Bool { self.announcement.withLock { $0.isRetired } }

    /// Whether all other nodes have acknowledged the present incarnation.
    package var isRestartAcknowledged: Bool {
        let others = self.otherMembers
        return !others.isEmpty && self.announcement.withLock { $0.acknowledgedBy.isSuperset(of: others) }
    }

    /// Whether the node serves requests, and every other node that is up can know it.
    ///
    /// All of them have been sent the present incarnation at least once.
    package var hasAnnouncedRestart: Bool {
        let others = self.otherMembers
        return self.announcement.withLock { announcement in
            announcement.isComplete && announcement.contacted.isSuperset(of: others)
        }
    }

    /// Announces the incarnation to one node until it acknowledges it, with exponential backoff.
    private func announce(to node: NodeID) async {
        var pause = Self.pauses.first
        var previous = self.rows.marks.previousStart
        while let caller = self.announcement.withLock({ $0.caller }), self.isInService, self.otherMembers.contains(node)
        {
            do throws(PeerCallError) {
                let seen = try await caller.announce(
                    self.rows.start,
                    after: previous,
                    on: node,
                    within: Self.announcementTimeout
                )
                guard let seen else { return self.wasAcknowledged(by: node) }
                guard self.rows.marks.hasHistory(of: NodeProgress(seen)) else {
                    return self.retire(NodeProgress(seen), by: node)
                }
                // It missed some incarnations: the next announcement follows the one it has seen.
                let isNews = previous != seen
                previous = seen
                if isNews { continue }
            } catch {
                self.logger.debug(
                    "restart not acknowledged: trying again",
                    metadata: ["peer.id": "\(node)", "error": "\(error)"]
                )
            }
            self.announcement.withLock { _ = $0.contacted.insert(node) }
            self.completeIfAcknowledged()
            if pause >= Self.reportedPause { self.reportDelay() }
            await self.environment.time.sleep(for: pause)
            pause = min(pause * 2, Self.pauses.longest)
        }
        // The node has left the layout; if it comes back, the announcement starts again.
        self.announcement.withLock { _ = $0.announcedTo.remove(node) }
        if self.isInService, self.otherMembers.contains(node) { self.announceToMembers() }
    }

    /// Takes the node out of service for good: another node has seen a mark that is not in this directory's history.
    func retire(_ seen: NodeProgress, by node: NodeID) {
        let isFirst = self.announcement.withLock { announcement in
            defer { announcement.isRetiring = true }
            return !announcement.isRetiring
        }
        guard isFirst else { return }
        self.instruments.refusedStart()
        self.logger.error(
            "the data directory was restored to an earlier state: start with an empty one instead",
            metadata: [
                "peer.id": "\(node)",
                "incarnation": "\(self.incarnation)",
                "incarnation.seen": "\(seen.start.incarnation)",
                "sequence.seen": "\(seen.sequence)",
                "hint": "to restore all nodes from copies, run: triolet recover",
            ]
        )
        self.leaveService(
            PeerFailure(
                .outOfService,
                "the data directory was restored to an earlier state: it lacks writes of"
                    + " incarnation \(seen.start.incarnation) of node \(self.id)"
            )
        )
        self.environment.background.run { await self.markRetired() }
    }

    private func markRetired() async {
        defer { self.announcement.withLock { $0.isRetired = true } }
        do throws(MetadataError) { try await self.rows.retire() } catch {
            // The next start finds out again, from the other nodes.
            self.logger.warning(
                "the data directory could not be marked as unusable: do not start it again",
                metadata: ["error": "\(error)"]
            )
        }
    }

    private func wasAcknowledged(by node: NodeID) {
        self.announcement.withLock { announcement in
            announcement.contacted.insert(node)
            announcement.acknowledgedBy.insert(node)
        }
        self.completeIfAcknowledged()
    }

    private func completeIfAcknowledged() {
        let others = self.otherMembers
        let needed = (others.count + 1) / 2
        let isServing = self.announcement.withLock { announcement in
            guard !announcement.isComplete, announcement.acknowledgedBy.count >= needed,
                announcement.contacted.isSuperset(of: others)
            else { return false }
            announcement.isComplete = true
            return true
        }
        guard isServing else { return }
        self.logger.info(
            "restart acknowledged by the other nodes: serving requests",
            metadata: ["node.incarnation": "\(self.incarnation)"]
        )
    }

    /// Warns once if too few nodes acknowledge the restart.
    private func reportDelay() {
        let acknowledged: Int? = self.announcement.withLock { announcement in
            guard !announcement.isComplete, !announcement.isDelayReported else { return nil }
            announcement.isDelayReported = true
            return announcement.acknowledgedBy.count
        }
        guard let acknowledged else { return }
        self.logger.warning(
            "no requests are served yet: start more of the other nodes, or check the peer network",
            metadata: ["nodes.acknowledged": "\(acknowledged)", "nodes.needed": "\((self.otherMembers.count + 1) / 2)"]
        )
    }

    /// Records another node's incarnation if it follows the newest one seen.
    func observe(
        _ start: NodeIncarnation,
        after previous: NodeIncarnation?,
        of node: NodeID
    ) async throws(PeerFailure) -> PeerReply {
        // Only members are recorded: the number of other nodes has no bound.
        guard self.layouts.layout?.index(of: node) != nil else { return .done(0) }
        let seen = try await self.onRows { () async throws(MetadataError) in
            try await self.rows.marks.observe(start, after: previous, of: node)
        }
        if let seen { return .seenStart(seen) }
        self.changeHandler?.noticed(start, of: node)
        return .done(0)
    }
}
