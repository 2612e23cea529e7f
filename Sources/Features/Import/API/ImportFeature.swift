package import AdminCore
package import ArgumentParser
import Coordinator
package import Import
package import RemotesAPI

/// The admin endpoints of imports from other stores; imports have no S3 operation.
///
/// Source: docs/reference/import.md.
package struct ImportFeature: FeatureAPI {
    package static var commands: [any ParsableCommand.Type] { [ImportCommand.self] }

    let registry: ImportRegistry
    let remotes: RemotesFeature
    let access: NodeAccess
    /// Requests the free bytes of each member that responds and stores chunks.
    let freeBytes: @Sendable () async -> [UInt64]

    package init(
        registry: ImportRegistry,
        remotes: RemotesFeature,
        access: NodeAccess,
        freeBytes: @escaping @Sendable () async -> [UInt64]
    ) {
        self.registry = registry
        self.remotes = remotes
        self.access = access
        self.freeBytes = freeBytes
    }

    var store: Coordinator { self.access.store }
}
