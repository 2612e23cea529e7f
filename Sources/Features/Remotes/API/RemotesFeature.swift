package import AdminCore
package import ArgumentParser
import Coordinator
package import S3Client

/// The admin endpoints of remotes: the other stores from which imports read, and to which replication writes.
///
/// Source: docs/reference/import.md.
package struct RemotesFeature: FeatureAPI {
    package static var commands: [any ParsableCommand.Type] { [RemoteCommand.self] }

    package let connector: S3Connector
    let access: NodeAccess

    package init(connector: S3Connector, access: NodeAccess) {
        self.connector = connector
        self.access = access
    }

    var store: Coordinator { self.access.store }
}
