import AdminAPI
package import AdminCore
import Coordinator
package import HTTPServer
import MetadataClient
import Node
package import NodeSettings
import Placement
package import S3Gateway
import StorageNode
import StoreModel

/// Requests of operators to all members.
extension ClusterNode {
    /// How long a change of keys waits for the other nodes to drop their caches.
    private static let announcementTimeout = Duration.seconds(1)

    /// The members in the order of their names; this node alone until it has a layout.
    var members: [LayoutNode] {
        guard let layout = self.storage.layouts.layout else {
            return [self.storage.description]
        }
        let members = Set(layout.members)
        return layout.record.nodes.filter { members.contains($0.id) }.sorted { $0.name < $1.name }
    }

    /// The status of each member that responds; nil if this release cannot read its report.
    func memberStatuses() async -> [NodeID: NodeStatus?] {
        await NodeRelay.gather(.status, from: self.members, by: self.coordinator.metadata.caller)
    }

    /// The free bytes of each member that responds and stores chunks.
    func freeBytesOfMembers() async -> [UInt64] {
        let statuses = await self.memberStatuses()
        return self.members.filter { $0.capacityBytes > 0 }.compactMap { statuses[$0.id]??.freeBytes }
    }

    /// Asks all nodes to drop their caches of keys and identities.
    ///
    /// A node that misses the request learns of the change when its cache expires.
    private func announceAccessChange() async {
        let nodes = (self.coordinator.layout?.nodes ?? []).filter { $0.capacityBytes > 0 }
        let _: [NodeID: Bool?] = await NodeRelay.gather(
            .accessChanged,
            from: nodes,
            by: self.coordinator.metadata.caller,
            within: Self.announcementTimeout
        )
    }

    /// Creates the administration of keys and buckets on this node.
    package func access(keys: KeyDirectory, configuration: NodeConfiguration, audit: AuditLog) -> NodeAccess {
        NodeAccess(
            store: self.coordinator,
            keyDirectory: keys,
            fileUsers: configuration.users.roster,
            hasTLS: configuration.tls != nil,
            auditLog: audit,
            describeChanges: { old, new in new.changes(since: old) },
            announceChange: { await self.announceAccessChange() }
        )
    }
}

extension UsersFile {
    var roster: [KeyRoster.FileUser] {
        self.users.map { (KeyReport.User(id: $0.id, name: $0.name, account: $0.account), $0.keys.map(\.accessKey)) }
    }
}
