import AdminAPI
import ChunkStore
import Coordinator
import Maintenance
import Placement
import StorageNode
import StoreModel
import Synchronization

/// Body of `POST /v1/stop-claim`.
package struct StopRequest: Codable, Sendable {
    /// Whether the node may also stop if all others that are up are waiting to stop.
    let orAll: Bool?

    package init(orAll: Bool) { self.orAll = orAll }
}

/// Whether a node may stop without making anything unavailable.
package struct StopReport: Codable, Equatable, Sendable {
    package let mayStop: Bool
    /// Why it may not; null if it may.
    package var reason: String?
    /// What its stop costs, if it may stop only because waiting would not help; otherwise null.
    package var warning: String?

    /// The line for a node that may stop.
    package var permission: String { "may stop" + (self.warning.map { "; warning: \($0)" } ?? "") }
}

/// A node's intent to stop, by which nodes that want to stop at the same time take turns.
///
/// A node raises its claim first, and then reads the claims of the others; it withdraws its claim if it may not stop.
/// So of two nodes at least one sees the claim of the other one.
final class StopClaim: Sendable {
    enum Intent: String, Codable, Sendable {
        case staying
        /// It was refused a moment ago, and will ask again.
        case waiting
        /// It is asking, or has been allowed to stop.
        case claiming
    }

    /// What a node tells the others.
    struct Report: Codable, Sendable {
        let isReady: Bool
        let intent: Intent
    }

    private let state = Mutex((intent: Intent.staying, expiry: ContinuousClock.now))

    var intent: Intent { self.state.withLock { .now < $0.expiry ? $0.intent : .staying } }

    /// A claim expires after a minute, in case the node is not stopped after all.
    func set(_ intent: Intent) {
        self.state.withLock { $0 = (intent, .now + .seconds(intent == .claiming ? 60 : 15)) }
    }
}

extension StopReport {
    /// `replies` has the other members that respond, nil for an old release.
    init(of own: NodeID, by redundancy: Redundancy, replies: [NodeID: StopClaim.Report?], orAll: Bool) {
        let layout = redundancy.layout
        let staying = Self.staying(among: replies)
        let missing = layout.nodes(besides: own).filter { !staying.contains($0.id) }
        // A member that is starting counts for no quorum yet, and is worth waiting for.
        let before = FaultTolerance(of: layout, up: Set(replies.keys).union([own]))
        let after = FaultTolerance(of: layout, up: staying)
        let lost = after.unavailablePartitions - before.unavailablePartitions
        let verdict =
            lost > 0 ? .losesQuorum(partitions: lost) : redundancy.verdict(without: redundancy.up.subtracting(staying))

        func names(_ nodes: [LayoutNode]) -> String {
            nodes.map(\.name).sorted().joined(separator: ", ")
        }
        func names(of ids: [NodeID]) -> String {
            names(layout.record.nodes.filter { ids.contains($0.id) })
        }
        let absent = missing.isEmpty ? "" : " (down, not ready or stopping: \(names(missing)))"
        let cost: String? =
            switch verdict {
            case .safe: nil
            case .unknown where redundancy.isScanning:
                "a disk is being scanned, and its chunks are unknown until then: see triolet disk"
            case .unknown: "whether all content is readable without this node is unknown, checking"
            case .losesQuorum(let count): "\(count) partitions would lose their quorum"
            case .needsImpaired(let nodes):
                "a quorum would need \(names(of: nodes)), which is full or has damaged rows"
            case .needsStalled(let nodes):
                "a disk of \(names(of: nodes)) does not answer: see triolet disk"
            case .losesWrites(let nodes):
                "writes would need \(names(of: nodes)), which has no disk in service with room"
            case .losesContent: "some content is unreadable without this node until it is repaired"
            }
        let areAllStopping = replies.values.allSatisfy { $0.map { $0.intent != .staying } ?? false }
        // One or two nodes always lose a quorum: only a missing node is a reason to wait.
        guard let cost, !(orAll && areAllStopping), !(missing.isEmpty && lost > 0) else {
            let silent = replies.filter { $0.value == nil }.map(\.key)
            let doubt = "nodes of release 0.2.0 do not report whether they lack content: \(names(of: silent))"
            self.init(mayStop: true, warning: cost ?? (silent.isEmpty ? nil : doubt))
            return
        }
        self.init(mayStop: false, reason: cost + absent)
    }

    /// The members that are ready, and not about to stop.
    static func staying(among replies: [NodeID: StopClaim.Report?]) -> Set<NodeID> {
        Set(replies.filter { $0.value.map { $0.isReady && $0.intent != .claiming } ?? true }.keys)
    }
}

extension StopClaim.Report {
    /// The report of the local node.
    ///
    /// It probes the disks first, so that the check of the redundancy that follows sees a stall.
    init(of admin: NodeAdmin) async {
        await admin.node.disks.store.probe()
        self.init(isReady: await admin.readiness() == .ready, intent: admin.stopClaim.intent)
    }
}

extension ClusterOperations {
    /// Judges whether this node may stop now; changes nothing.
    func mayStop(orAll: Bool = false) async -> StopReport {
        let node = self.relay.monitor.admin.node
        guard let layout = node.layouts.layout, layout.members.contains(node.id) else {
            return StopReport(mayStop: true)
        }
        let replies: [NodeID: StopClaim.Report?] = await self.relay.gather(
            .stopIntent,
            from: layout.nodes(besides: node.id)
        )
        let staying = StopReport.staying(among: replies)
        let redundancy = await self.relay.monitor.admin.redundancy.check(within: NodeAdmin.checkTimeout) {
            $0.verdict(without: $0.up.subtracting(staying)) != .unknown
        }
        guard let redundancy else { return StopReport(mayStop: true) }
        return StopReport(of: node.id, by: redundancy, replies: replies, orAll: orAll)
    }

    /// Like ``mayStop(orAll:)``; if the node may stop, the others count it as down from now on.
    func claimStop(_ request: StopRequest) async -> StopReport {
        let claim = self.relay.monitor.admin.stopClaim
        claim.set(.claiming)
        let report = await self.mayStop(orAll: request.orAll == true)
        claim.set(report.mayStop ? .claiming : .waiting)
        return report
    }
}
