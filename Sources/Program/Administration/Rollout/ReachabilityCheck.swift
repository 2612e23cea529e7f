import Logging
import Placement
import Runtime
import StorageNode
import StoreModel
import Synchronization

/// Keeps a node that has started from being ready until it is connected with all members that are up, in both
/// directions.
///
/// A node may come back under a new IP address, while the others still resolve its name to the old one. If the next
/// node stopped then, they would lose their quorum.
struct ReachabilityCheck: Worker {
    /// After this time the node is ready anyway: a broken link must not keep it out for good.
    ///
    /// It is longer than common caches of names last.
    private static let timeout = Duration.seconds(90)

    let name = "check-reachability"
    let relay: NodeRelay
    /// When the first check has ended.
    var since: ContinuousClock.Instant?

    mutating func step() async -> NextStep {
        let admin = self.relay.monitor.admin
        guard admin.node.hasAnnouncedRestart, let layout = admin.node.layouts.layout,
            layout.members.contains(admin.node.id)
        else { return .after(.milliseconds(50)) }

        let others = layout.nodes(besides: admin.node.id)
        let replies: [NodeID: [String]?] = await self.relay.gather(.reachable, from: others)
        var names = Self.unconnected(of: others, own: admin.node.id, replies: replies)
        let since = self.since ?? .now
        if !names.isEmpty, .now - since >= Self.timeout {
            Logger(label: "triolet.node").warning(
                "ready without connections to some members that are up: check the peer network",
                metadata: ["nodes": "\(names.joined(separator: ","))"]
            )
            names = []
        }
        self.since = since
        admin.startup.unconnected.withLock { [names] in $0 = names }
        return names.isEmpty ? .never : .after(.milliseconds(200))
    }

    /// The names of the members that do not reach this node, or that only other members reach.
    ///
    /// `replies` has the ids that each responding member reaches; nil for an older release.
    static func unconnected(of others: [LayoutNode], own: NodeID, replies: [NodeID: [String]?]) -> [String] {
        let up = Set(replies.values.flatMap { $0 ?? [] })
        return others.filter { node in
            guard let reply = replies[node.id] else { return up.contains("\(node.id)") }
            return reply?.contains("\(own)") == false
        }.map(\.name).sorted()
    }
}

extension Layout {
    /// The members, those that join and leave included, except one.
    func nodes(besides own: NodeID) -> [LayoutNode] {
        let members = Set(self.members)
        return self.record.nodes.filter { members.contains($0.id) && $0.id != own }
    }
}
