import ChunkClient
package import Logging
package import Maintenance
package import Manifests
import MetadataClient
package import ObjectStore
package import PeerProtocol
import Placement
package import Runtime
import StoreModel

/// Membership: forms a cluster, changes its layout, and recovers interrupted changes.
///
///     formCluster ─► layout 1 ─► changeLayout ─► joint layout ─► migration ─► stable layout
///                                                      ▲
///                                   RecoveryWorker ────┘ if the executing node is gone
///
/// Source: docs/protocol/layout.md.
package final class Membership: Sendable {
    let environment: Environment
    let metadata: MetadataClient
    let chunks: ChunkReplicas
    /// The rows and the layout of the local node.
    let local: any LocalStorage
    let repair: ChunkRepair
    let antiEntropy: AntiEntropy
    let settings: MembershipSettings
    let logger: Logger
    let log: LayoutChangeLog
    package let clocks: ClockMonitor

    /// `local` is the local node; `logger` writes nothing by default.
    package init(
        manifests: ManifestStore,
        local: any LocalStorage,
        maintenance: Maintenance,
        settings: MembershipSettings,
        logger: Logger = .disabled("triolet.membership")
    ) {
        self.environment = manifests.metadata.environment
        self.metadata = manifests.metadata
        self.chunks = manifests.chunks
        self.local = local
        self.repair = maintenance.repair
        self.antiEntropy = maintenance.antiEntropy
        self.settings = settings
        self.logger = logger
        self.log = LayoutChangeLog(logger, self.environment.time)
        self.clocks = ClockMonitor(metadata: manifests.metadata, logger: logger)
    }

    /// The background jobs of a member.
    package var workers: [any Worker] {
        [
            FormatWorker(membership: self),
            RecoveryWorker(self),
            PeriodicWorker("compare-clocks", every: ClockMonitor.interval, startsAtOnce: true) {
                await self.clocks.measure()
            },
        ]
    }

    /// Pause between two checks of the local node's layout.
    static let formationPause = Duration.milliseconds(250)

    /// Whether the present layout includes this node.
    ///
    /// It does not if the node's directory is new, or not the one that the cluster knows. Then the node is no replica,
    /// and its coordinator answers nothing but `notReady`, since it has no number that makes its ballots unique.
    package var isMember: Bool {
        self.metadata.layouts.layout?.index(of: self.local.id) != nil
    }

    /// The progress of the present layout change, if this node executes it.
    package var progress: MigrationProgress? { self.log.progress }

    /// Returns once a layout includes this node.
    ///
    /// - Throws: `notReady` if the task is cancelled first.
    package func waitForMembership() async throws(ClusterError) {
        while !Task.isCancelled {
            if let index = self.metadata.layouts.layout?.index(of: self.local.id) {
                return self.metadata.ballots.become(node: index)
            }
            await self.environment.time.sleep(for: Self.formationPause)
        }
        throw ClusterError(.notReady, "join the cluster")
    }

    /// Switches the local node to a newer layout, durably, and sends it to the other members.
    func adopt(_ layout: LayoutRecord) async {
        let previous = self.metadata.layouts.layout?.members ?? []
        do throws(PeerCallError) { try await self.local.adopt(layout) } catch {
            // `staleLayout`: the node has a newer one.
            if error != .staleLayout {
                self.logger.debug("layout not adopted, retrying", metadata: ["error": "\(error)"])
            }
        }
        self.recordLayout()
        // Nodes that have left earlier may not exist any more.
        let informed = Set(previous + Layout(layout).members)
        for node in layout.nodes where node.id != self.local.id && informed.contains(node.id) {
            self.environment.background.run {
                // A node that misses it gets it with the next request.
                _ = await self.logger.attempt("push layout to \(node.name)") {
                    try await self.metadata.caller.pushLayout(
                        layout,
                        on: node.id,
                        within: self.metadata.settings.registerTimeout
                    )
                }
            }
        }
    }

    /// Logs the local node's layout if it is new.
    func recordLayout() {
        if let layout = self.metadata.layouts.layout { self.log.record(layout) }
    }
}
