import AdminAPI
import ChunkStore
import Configuration
import Coordinator
import Maintenance
import Membership
import Metrics
import Node
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StorageNode
import StoreModel

/// Reports about the local node, and the layout changes that it coordinates.
package struct NodeAdmin: Sendable {
    /// Timeout of the request that decides whether a node is up.
    private static let upTimeout = Duration.seconds(1)
    let startup: NodeStartup
    /// Size and free space of the data directory's file system; nil if it does not answer.
    private let diskSpace: @Sendable () -> (sizeBytes: UInt64, freeBytes: UInt64)?
    /// Connections of the S3 port and the peer port.
    private let connections: [ConnectionLimiter]
    private let gauges = NodeGauges()
    let introductions = Introductions()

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

    func cluster() async -> ClusterReport {
        guard let layout = self.node.layouts.layout else {
            return ClusterReport(
                version: ProductVersion.text,
                node: self.node.settings.name,
                epoch: 0,
                nodes: [Self.report(self.node.description, isUp: true)]
            )
        }
        let record = layout.record
        let up = await self.answering(layout.members)
        return ClusterReport(
            version: ProductVersion.text,
            node: self.node.settings.name,
            epoch: record.epoch,
            nodes: record.nodes.filter { !$0.isForgotten }.map {
                Self.report($0, isUp: up.contains($0.id))
            }
        )
    }

    func refreshMetrics() async {
        for port in self.connections { port.recordMetrics() }
        // The other gauges are recorded also if the file system does not answer.
        let space = self.diskSpace()
        self.gauges.record(
            epoch: self.node.layouts.epoch,
            nodes: self.node.layouts.layout?.members.count ?? 0,
            chunks: self.node.chunkStatistics.chunks,
            chunkBytes: self.node.chunkStatistics.recordBytes,
            repairState: self.coordinator.maintenance.repair.status,
            space: space
        )
        if let skew = self.coordinator.membership.clocks.skew { self.gauges.record(skew) }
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
    private let epoch = Gauge(label: "ring_epoch")
    private let nodes = Gauge(label: "cluster_nodes")
    private let chunks = Gauge(label: "chunks_stored")
    private let chunkBytes = Gauge(label: "chunks_stored_bytes")
    private let repairsWaiting = Gauge(label: "chunk_repairs_waiting")
    private let repairsOldest = Gauge(label: "chunk_repairs_oldest_seconds")
    private let diskFree = Gauge(label: "disk_free_bytes")
    private let diskSize = Gauge(label: "disk_size_bytes")
    private let clockSkew = Gauge(label: "clock_skew_seconds")
    private let clockSpread = Gauge(label: "clock_spread_seconds")
    private let process = ProcessMetrics()

    init() {
        Gauge(label: "build_info", dimensions: [("version", ProductVersion.text)]).record(1)
    }

    func record(_ skew: ClockSkew) {
        self.clockSkew.record(skew.seconds)
        self.clockSpread.record(skew.spreadSeconds)
    }

    func record(
        epoch: UInt64,
        nodes: Int,
        chunks: Int,
        chunkBytes: UInt64,
        repairState: RepairStatus,
        space: (sizeBytes: UInt64, freeBytes: UInt64)?
    ) {
        self.repairsWaiting.record(repairState.waiting)
        self.repairsOldest.record(repairState.oldestSeconds)
        self.epoch.record(Double(epoch))
        self.nodes.record(nodes)
        self.chunks.record(chunks)
        self.chunkBytes.record(Double(chunkBytes))
        if let space {
            self.diskFree.record(Double(space.freeBytes))
            self.diskSize.record(Double(space.sizeBytes))
        }
        self.process.refresh()
    }
}
