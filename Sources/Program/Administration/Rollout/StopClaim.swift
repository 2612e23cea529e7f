import AdminAPI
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

/// Whether a node may stop without costing a partition its quorum, or a stripe too many chunks.
package struct StopReport: Codable, Equatable, Sendable {
    package let mayStop: Bool
    /// Why it may not; null if it may.
    package var reason: String?
}

/// A node's intent to stop, by which nodes that want to stop at the same time take turns.
///
/// A node raises its claim first, and then reads the claims of the others; it withdraws its claim
/// if it may not stop. So of two nodes at least one sees the claim of the other one.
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
        var hasFailedDisk = false
        /// As in the node's `RepairStatus`.
        var mayHaveDegradedStripes = false
        var isRepairingDisk = false
    }

    private let state = Mutex((intent: Intent.staying, expiry: ContinuousClock.now))

    var intent: Intent { self.state.withLock { .now < $0.expiry ? $0.intent : .staying } }

    /// A claim expires after a minute, in case the node is not stopped after all.
    func set(_ intent: Intent) {
        self.state.withLock { $0 = (intent, .now + .seconds(intent == .claiming ? 60 : 15)) }
    }
}

extension StopReport {
    /// Judges by the layout; `replies` has the other members that respond, nil for an old release.
    ///
    /// `local` is the report of the node itself.
    init(
        of own: NodeID,
        in layout: Layout,
        replies: [NodeID: StopClaim.Report?],
        local: StopClaim.Report,
        orAll: Bool
    ) {
        let staying = Set(
            replies.filter { $0.value.map { $0.isReady && $0.intent != .claiming } ?? true }.keys
        )
        let missing = layout.nodes(besides: own).filter { !staying.contains($0.id) }
        let before = FaultTolerance(of: layout, up: Set(replies.keys).union([own]))
        let after = FaultTolerance(of: layout, up: staying)
        let lost = after.unavailablePartitions - before.unavailablePartitions
        let areAllStopping = replies.values.allSatisfy { $0.map { $0.intent != .staying } ?? false }
        // A stripe that has lost a chunk with another node's disk may need those of this node.
        let others = replies.values.compactMap { $0 }
        let all = others + [local]
        let isOtherDiskLost =
            others.contains(where: \.hasFailedDisk)
            || !local.hasFailedDisk && all.contains(where: \.isRepairingDisk)
        let reason: String? =
            if orAll && areAllStopping {
                nil
            } else if !missing.isEmpty, lost != 0 {
                // One or two nodes always lose a quorum: only a missing node is a reason to wait.
                "\(lost) partitions would lose their quorum (down, not ready or stopping: "
                    + missing.map(\.name).sorted().joined(separator: ", ") + ")"
            } else if !layout.record.codes.isEmpty, isOtherDiskLost,
                all.contains(where: \.mayHaveDegradedStripes)
            {
                "coded objects may be unreadable without this node until a lost disk is repaired:"
                    + " see triolet repair status"
            } else { nil }
        self.init(mayStop: reason == nil, reason: reason)
    }
}

extension StopClaim.Report {
    /// The report of the local node.
    init(of admin: NodeAdmin) async {
        let repair = admin.coordinator.maintenance.repair.status
        self.init(
            isReady: await admin.readiness() == .ready,
            intent: admin.stopClaim.intent,
            hasFailedDisk: admin.disks().contains { $0.state == .failed },
            mayHaveDegradedStripes: repair.mayHaveDegradedStripes,
            isRepairingDisk: repair.isRepairingDisk
        )
    }
}

extension ClusterOperations {
    /// Judges whether this node may stop now; changes nothing.
    func mayStop(orAll: Bool = false) async -> StopReport {
        let node = self.relay.monitor.admin.node
        guard let layout = node.layouts.layout, layout.members.contains(node.id) else {
            return StopReport(mayStop: true)
        }
        let replies: [NodeID: StopClaim.Report?] =
            await self.relay.gather(.stopIntent, from: layout.nodes(besides: node.id))
        let local = await StopClaim.Report(of: self.relay.monitor.admin)
        return StopReport(of: node.id, in: layout, replies: replies, local: local, orAll: orAll)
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
