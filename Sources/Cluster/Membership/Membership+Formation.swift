import Content
import Logging
import Maintenance
import MetadataClient
package import ObjectStore
import PeerProtocol
import Placement
import Register
package import Runtime
package import StoreModel

/// Forming a cluster, and joining one after a restart.
extension Membership {
    /// Returns once this node has a layout, which need not include it: see ``isMember``.
    ///
    /// A node that has a layout on its disk keeps it. Otherwise it takes that of any node which has one. If all
    /// configured nodes respond and none has a layout, they choose the first one in the layout's register, of which all
    /// of them are replicas.
    ///
    /// - Parameters:
    ///   - seeds: Addresses of all configured nodes but this one.
    ///   - own: This node as the layout will list it.
    ///   - connector: Finds the node at an address.
    ///   - plan: Computes the first layout; depends only on the set of nodes.
    /// - Throws: `notReady` if the task is cancelled first.
    package func formCluster(
        seeds: [String],
        own: LayoutNode,
        connector: any SeedConnector,
        plan: @escaping @Sendable ([LayoutNode]) throws -> LayoutRecord
    ) async throws(ClusterError) {
        while self.metadata.layouts.layout == nil {
            guard !Task.isCancelled else { throw ClusterError(.notReady, "join the cluster") }
            let nodes = await self.describeSeeds(seeds, connector: connector)
            if let layout = nodes.compactMap(\.layout).max(by: { $0.epoch < $1.epoch }) {
                await self.adopt(layout)
            } else if nodes.count == seeds.count {
                try await self.chooseFirstLayout(nodes.map(\.node) + [own], plan)
            }
            if self.metadata.layouts.layout == nil {
                await self.environment.time.sleep(for: Self.formationPause)
            }
        }
        self.recordLayout()
        try await self.waitUntilConfirmed(seeds, connector: connector)
        if let index = self.metadata.layouts.layout?.index(of: self.local.id) {
            self.metadata.ballots.become(node: index)
        }
    }

    private func chooseFirstLayout(
        _ nodes: [LayoutNode],
        _ plan: @escaping @Sendable ([LayoutNode]) throws -> LayoutRecord
    ) async throws(ClusterError) {
        let founders = nodes.sorted { $0.id < $1.id }
        guard Set(founders.map(\.id)).count == founders.count else {
            throw ClusterError(.internalError, "join the cluster: two seeds are the same node")
        }
        let layout = await self.logger.attempt("choose the first layout") {
            try await self.chooseFirst(plan(founders), founders: founders.map(\.id))
        }
        if let layout { await self.adopt(layout) }
    }

    /// Has the founders choose the first layout: this one, or the one that they have chosen.
    private func chooseFirst(_ layout: LayoutRecord, founders: [NodeID]) async throws(RegisterError) -> LayoutRecord {
        guard let index = founders.firstIndex(of: self.local.id) else { throw .noLayout }
        self.metadata.ballots.become(node: UInt16(index))
        var replicas = self.metadata.proposer.replicas
        replicas.founders = founders
        let changed = try await RegisterProposer(replicas: replicas).change(
            .layout,
            operation: self.metadata.writer.newOperation(),
            generation: 0,
            deadline: self.metadata.settings.registerTimeout,
            FirstLayoutChange(layout)
        )
        return changed.outcome
    }

    /// Waits until enough other members have recorded the incarnation of the local node.
    ///
    /// Before that the incarnation may be an earlier one, and ballots with it would not be unique.
    private func waitUntilConfirmed(_ seeds: [String], connector: any SeedConnector) async throws(ClusterError) {
        var searched = self.environment.time.now
        while !Task.isCancelled {
            if self.environment.time.now.elapsed(since: searched) >= Self.layoutSearchPause {
                await self.adoptNewerLayout(seeds, connector: connector)
                searched = self.environment.time.now
            }
            do throws(PeerCallError) {
                _ = try await self.local.register(.layout, .read)
                return
            } catch {
                switch error {
                case .failure(let failure) where failure.code == .unconfirmed: break
                // The layout has changed meanwhile.
                case .staleLayout: break
                default: throw ClusterError(.internalError, "join the cluster", cause: error)
                }
            }
            await self.environment.time.sleep(for: Self.formationPause / 5)
        }
        throw ClusterError(.notReady, "join the cluster")
    }

    /// Pause between two searches of a node whose restart is not acknowledged.
    private static let layoutSearchPause = Duration.seconds(5)

    /// Asks members and seeds for their layouts: the nodes that this one waits for may have been replaced while it was
    /// down.
    private func adoptNewerLayout(_ seeds: [String], connector: any SeedConnector) async {
        let members = await self.metadata.describeMembers()
        let layouts = (members + (await self.describeSeeds(seeds, connector: connector))).compactMap(\.layout)
        // A seed may belong to another cluster by now.
        let own = layouts.filter { $0.nodes.contains { $0.id == self.local.id } }
        guard let newest = own.max(by: { $0.epoch < $1.epoch }), newest.epoch > self.metadata.layouts.epoch else {
            return
        }
        await self.adopt(newest)
    }

    /// The seeds that respond; as soon as one of them has a layout, the others are not waited for.
    private func describeSeeds(_ seeds: [String], connector: any SeedConnector) async -> [NodeDescription] {
        let replies = await gather(
            from: seeds,
            background: self.environment.background,
            request: { await self.describe($0, connector: connector) },
            enough: { replies in replies.contains { $0.reply?.layout != nil } }
        )
        return replies.compactMap(\.reply)
    }

    /// Describes the node at an address; nil if none responds.
    func describe(_ address: String, connector: any SeedConnector) async -> NodeDescription? {
        await self.logger.attempt("connect to \(address)") {
            let node = try await connector.connect(to: address)
            return try await self.metadata.caller.describe(node, within: self.metadata.settings.registerTimeout)
        }
    }
}
