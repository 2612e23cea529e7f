import Logging
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
package import Runtime
import StoreModel

/// Automatic membership: waiting nodes join, or replace the lost member of their name.
///
/// Source: docs/protocol/layout.md, "Automatic membership".
extension Membership {
    /// The job that makes the changes; nil unless ``MembershipSettings/isAutomatic``.
    ///
    /// `addresses` returns the peer addresses at which nodes may be waiting.
    package func automaticWorker(
        connector: any SeedConnector,
        addresses: @escaping @Sendable () -> [String]
    ) -> (any Worker)? {
        guard self.settings.isAutomatic else { return nil }
        return PeriodicWorker("admit-nodes", every: .seconds(1), startsAtOnce: false) {
            await self.admitNode(at: addresses(), connector: connector)
        }
    }

    private func admitNode(at addresses: [String], connector: any SeedConnector) async {
        guard !addresses.isEmpty, let layout = self.metadata.layouts.layout, !layout.isJoint,
            layout.members.contains(self.local.id)
        else { return }
        let waiting = await self.nonMembers(at: addresses, connector: connector)
        guard !waiting.isEmpty else { return }
        let up = await self.metadata.nodesUp()
        // One member acts, so that the partitions are not migrated by all of them at once.
        guard layout.members.first(where: up.contains) == self.local.id,
            let change = MembershipChange.automatic(in: layout.record, up: up, waiting: waiting)
        else { return }

        do {
            try await self.checkFormatsOfNewMembers(change)
            // The change follows the very layout for which it was decided, or is not made at all.
            let joint = try change.joint(after: layout.record)
            let next = try await self.choose(joint, after: layout)
            await self.adopt(next)
            guard next == joint else { return }
            self.logger.info("automatic layout change", metadata: ["change": "\(change)"])
            try await self.complete(self.migration(to: Layout(joint)), of: Layout(joint), operation: "\(change)")
        } catch {
            self.logger.warning(
                "automatic layout change failed, retrying",
                metadata: ["change": "\(change)", "error": "\(error)"]
            )
        }
    }
}
