import Logging
import Maintenance
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StoreModel

/// The cluster format: raised after the last member of a rolling upgrade.
///
/// Source: docs/protocol/layout.md, "Cluster format".
extension Membership {
    /// Pause between two requests for the formats of all members: doubles, up to the longest.
    private static let formatPauses = (
        first: Duration.milliseconds(250), longest: Duration.seconds(5)
    )

    /// Returns once the own node writes the newest format, or the task is cancelled.
    package func negotiateFormat() async {
        var pause = Self.formatPauses.first
        while self.local.clusterFormat < .newest, !Task.isCancelled {
            await self.raiseFormat()
            guard self.local.clusterFormat < .newest else { return }
            await self.environment.time.sleep(for: pause)
            pause = min(pause * 2, Self.formatPauses.longest)
        }
    }

    /// Refuses a node that could not read the records of the cluster.
    ///
    /// A node that does not respond passes: it cannot be migrated to either.
    func checkFormat(ofNew node: LayoutNode) async throws(ClusterError) {
        guard let format = await self.newestFormat(of: node.id), format < self.local.clusterFormat
        else { return }
        throw ClusterError(
            .internalError,
            "node \(node.name) runs an older release than the cluster: upgrade it first"
        )
    }

    private func raiseFormat() async {
        guard let layout = self.metadata.layouts.layout else { return }
        let replies = await gather(
            from: layout.members,
            background: self.environment.background,
            request: { await self.newestFormat(of: $0) },
            enough: { _ in false }
        )
        let format = replies.reduce(ClusterFormat.newest) { min($0, $1.reply ?? .first) }
        guard format > self.local.clusterFormat, self.metadata.layouts.epoch == layout.epoch
        else { return }
        _ = await self.logger.attempt("raise the cluster format") {
            try await self.local.raiseClusterFormat(to: format)
            self.logger.info(
                "all members read a newer format, which this node writes from now on",
                metadata: ["cluster.format": "\(format.number)"]
            )
        }
    }

    private func newestFormat(of node: NodeID) async -> ClusterFormat? {
        await self.logger.attempt("request the format of \(node.short)") {
            try await self.metadata.caller.newestFormat(
                of: node,
                within: self.metadata.settings.registerTimeout
            )
        }
    }
}
