package import AdminCore
package import ArgumentParser
import Coordinator
package import RemotesAPI
package import Replication

/// The S3 operations and admin endpoints of replication, for the bucket that sends and for its target.
///
/// The gateway itself stores remote copies, like any other write. Source: docs/reference/replication.md.
package struct ReplicationFeature: FeatureAPI {
    package static var commands: [any ParsableCommand.Type] { [ReplicationCommand.self] }

    let replicator: Replicator
    let remotes: RemotesFeature
    let access: NodeAccess
    /// Requests the status of each member that responds.
    let statuses: @Sendable () async -> [ReplicationStatus]

    package init(
        replicator: Replicator,
        remotes: RemotesFeature,
        access: NodeAccess,
        statuses: @escaping @Sendable () async -> [ReplicationStatus]
    ) {
        self.replicator = replicator
        self.remotes = remotes
        self.access = access
        self.statuses = statuses
    }

    var store: Coordinator { self.access.store }
}
