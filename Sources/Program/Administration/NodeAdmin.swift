import AdminAPI
import ChunkStore
import CommandSupport
import Coordinator
import Maintenance
import Membership
import MetadataClient
import Metrics
import Node
import NodeSettings
import ObjectStore
import PeerProtocol
import Placement
package import Runtime
import StorageNode
import StoreModel

/// Reports about the local node, and the layout changes that it coordinates.
package struct NodeAdmin: Sendable {
    /// Timeout of the request that decides whether a node is up.
    private static let upTimeout = Duration.seconds(1)
    let startup: NodeStartup
    /// Size and free space of the data directory's file system; nil if it does not answer.
    let diskSpace: @Sendable () -> (sizeBytes: UInt64, freeBytes: UInt64)?
    /// Connections of the S3 port and the peer port.
    private let connections: [ConnectionLimiter]
    private let gauges = NodeGauges()
    let introductions = Introductions()
    let stopClaim = StopClaim()

    package init(
        _ startup: NodeStartup,
        connections: [ConnectionLimiter],
        diskSpace: @escaping @Sendable () -> (sizeBytes: UInt64, freeBytes: UInt64)?
    ) {
        self.startup = startup
        self.connections = connections
        self.diskSpace = diskSpace
    }

    var clusterNode: ClusterNode { self.startup.node }
    var node: StorageNode { self.clusterNode.storage }
    var coordinator: Coordinator { self.clusterNode.coordinator }
    var caller: PeerCaller { self.coordinator.metadata.caller }
    /// Peer addresses at which waiting nodes may reply.
    var seeds: [String] { self.startup.configuration.peer.seeds + self.introductions.addresses }
    var connector: any SeedConnector { self.startup.connector }

    func readiness() async -> NodeReadiness { await self.startup.readiness() }

    /// The nodes of the layout, and whether they reply; this node alone until it has a layout.
    func nodes() async -> [NodeReport] {
        guard let layout = self.node.layouts.layout else {
            return [Self.report(self.node.description, isUp: true)]
        }
        let up = await self.answering(layout.members)
        return layout.record.nodes.filter { !$0.isForgotten }.map {
            Self.report($0, isUp: up.contains($0.id))
        }
    }

    func refreshMetrics() async {
        for port in self.connections { port.recordMetrics() }
        let repair = self.coordinator.maintenance.repair.status
        self.gauges.repairsWaiting.record(repair.waiting)
        self.gauges.repairsOldest.record(repair.oldestSeconds)
        self.gauges.epoch.record(Double(self.node.layouts.epoch))
        self.gauges.nodes.record(self.node.layouts.layout?.members.count ?? 0)
        self.gauges.chunks.record(self.node.chunkStatistics.chunks)
        self.gauges.chunkBytes.record(Double(self.node.chunkStatistics.recordBytes))
        self.gauges.process.refresh()
        if let skew = self.coordinator.membership.clocks.skew {
            self.gauges.clockSkew.record(skew.seconds)
            self.gauges.clockSpread.record(skew.spreadSeconds)
        }
    }

    func answering(_ nodes: [NodeID]) async -> Set<NodeID> {
        await withTaskGroup(of: NodeID?.self) { group in
            for node in nodes {
                group.addTask {
                    // Any error means that the node is not up.
                    let reply = try? await self.caller.describe(node, within: Self.upTimeout)
                    return reply == nil ? nil : node
                }
            }
            var up: Set<NodeID> = []
            for await node in group { if let node { up.insert(node) } }
            return up
        }
    }

    private static func report(_ node: LayoutNode, isUp: Bool) -> NodeReport {
        NodeReport(
            id: "\(node.id)",
            name: node.name,
            zone: node.zone,
            address: node.address,
            capacityBytes: node.capacityBytes,
            up: isUp
        )
    }
}

/// Gauges that are sampled for each scrape.
private struct NodeGauges: Sendable {
    let epoch = Gauge(label: "ring_epoch")
    let nodes = Gauge(label: "cluster_nodes")
    let chunks = Gauge(label: "chunks_stored")
    let chunkBytes = Gauge(label: "chunks_stored_bytes")
    let repairsWaiting = Gauge(label: "chunk_repairs_waiting")
    let repairsOldest = Gauge(label: "chunk_repairs_oldest_seconds")

    let clockSkew = Gauge(label: "clock_skew_seconds")
    let clockSpread = Gauge(label: "clock_spread_seconds")
    let process = ProcessMetrics()

    init() {
        Gauge(label: "build_info", dimensions: [("version", ProductVersion.text)]).record(1)
    }
}
