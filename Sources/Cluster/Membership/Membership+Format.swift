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

    /// Requests the formats of all members until the local node writes the newest one.
    struct FormatWorker: Worker {
        let name = "negotiate-format"
        let retryPauseMax = Duration.seconds(5)
        /// Its steps fail during each rolling upgrade, which has a warning of its own.
        let warnsOfFailures = false
        let membership: Membership

        func step() async throws -> NextStep {
            await self.membership.raiseFormat()
            guard self.membership.local.clusterFormat < self.membership.settings.newestFormat else { return .never }
            throw ClusterError(.notReady, "a member is down, or runs an older release")
        }
    }

    /// Refuses a change after which a member may be unable to read the records of the cluster.
    func checkFormatsOfNewMembers(_ change: MembershipChange) async throws(ClusterError) {
        guard let layout = self.metadata.layouts.layout, !change.isDone(in: layout.record) else { return }
        if case .enable = change { try await self.checkFormatsOfMembers(of: layout) }
        for node in change.members(after: layout.record) where !layout.members.contains(node.id) {
            guard let formats = await self.formats(of: node.id) else {
                throw ClusterError(.notReady, "node \(node.name) does not respond")
            }
            guard formats.newest >= self.settings.newestFormat else {
                throw ClusterError(.notReady, "node \(node.name) runs an older release: upgrade it")
            }
        }
    }

    /// Throws `notReady`, with the name of a member, unless all of them are known to read codes.
    private func checkFormatsOfMembers(of layout: Layout) async throws(ClusterError) {
        await self.raiseFormat()
        guard self.local.clusterFormat < .second else { return }
        for node in layout.record.nodes where node.capacityBytes > 0 {
            guard await self.formats(of: node.id)?.newest ?? .first < .second else { continue }
            throw ClusterError(.notReady, "node \(node.name) is down or runs an older release")
        }
        throw ClusterError(.notReady, "the formats of the members are not known yet")
    }

    /// Adopts the format that all members read, or that one of them knows all to read.
    package func raiseFormat() async {
        guard self.local.clusterFormat < self.settings.newestFormat, let layout = self.metadata.layouts.layout else {
            return
        }
        let replies = await gather(
            from: layout.members,
            background: self.environment.background,
            request: { await self.formats(of: $0) },
            enough: { $0.last?.reply?.cluster == self.settings.newestFormat }
        )
        let read = replies.map { $0.reply?.newest ?? .first }.min() ?? .first
        let known = replies.compactMap { $0.reply?.cluster }.max() ?? .first
        let format = min(max(read, known), self.settings.newestFormat)
        guard format > self.local.clusterFormat, format != .interim, self.metadata.layouts.epoch == layout.epoch
        else { return }
        _ = await self.logger.attempt("raise the cluster format") {
            try await self.local.raiseClusterFormat(to: format)
            self.logger.info(
                "all members read a newer format, which this node writes from now on",
                metadata: ["cluster.format": "\(format.number)"]
            )
        }
    }

    private func formats(of node: NodeID) async -> (newest: ClusterFormat, cluster: ClusterFormat)? {
        await self.logger.attempt("request the format of \(node.short)") {
            try await self.metadata.caller.formats(of: node, within: self.metadata.settings.registerTimeout)
        }
    }
}
