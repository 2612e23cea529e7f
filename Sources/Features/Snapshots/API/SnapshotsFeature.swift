package import AdminCore
package import ArgumentParser
import Coordinator
import MetadataClient
import Runtime
package import S3Gateway
package import Snapshots
package import StoreModel

/// The S3 operations and admin endpoints of snapshots, rollbacks and forks; the gateway itself reads snapshots.
///
/// Source: docs/reference/snapshots.md.
package struct SnapshotsFeature: FeatureAPI {
    package static var commands: [any ParsableCommand.Type] { [SnapshotCommand.self, ForkCommand.self] }

    let registry: SnapshotRegistry
    let access: NodeAccess
    /// Is called before a report says that a rollback is done.
    ///
    /// Work that waited for the rollback, such as a promotion, is then complete when the client sees the report.
    let rollbackDidSucceed: @Sendable (BucketName) async throws -> Void

    package init(
        registry: SnapshotRegistry,
        access: NodeAccess,
        rollbackDidSucceed: @escaping @Sendable (BucketName) async throws -> Void
    ) {
        self.registry = registry
        self.access = access
        self.rollbackDidSucceed = rollbackDidSucceed
    }

    var store: Coordinator { self.access.store }

    package var operations: [S3Operation] {
        SnapshotOperations(
            store: self.store,
            snapshots: self.registry,
            credentials: self.access.keyDirectory,
            time: self.store.metadata.environment.time
        ).operations
    }
}
