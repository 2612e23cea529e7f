import AdminAPI
import ChunkStore
import Coordinator
import Maintenance
import Membership
import Metrics
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StorageNode
import StoreModel

/// Data source of the admin port of this node.
struct NodeAdmin: AdminSource {
    /// Timeout of the request that decides whether a node is up.
    private static let upTimeout = Duration.seconds(1)
    /// Start of the readiness reason that only a layout change resolves.
    static let notMember = "not a member of the cluster"

    let node: StorageNode
    let coordinator: Coordinator
    private let membership: MembershipService
    let caller: PeerCaller
    let directory: DataDirectory
    /// Peer addresses at which waiting nodes may reply.
    var seeds: [String] { self.membership.seeds + self.introductions.addresses }
    var connector: any SeedConnector { self.membership.connector }
    /// Connections of the S3 port and the peer port.
    private let connections: [ConnectionLimiter]
    private let gauges = NodeGauges()
    let introductions = Introductions()

    init(
        node: StorageNode,
        coordinator: Coordinator,
        caller: PeerCaller,
        directory: DataDirectory,
        membership: MembershipService,
        connections: [ConnectionLimiter]
    ) {
        self.node = node
        self.coordinator = coordinator
        self.membership = membership
        self.caller = caller
        self.directory = directory
        self.connections = connections
    }

    /// Ready if this node is a member with a usable clock, has announced its restart, and a quorum
    /// replies.
    ///
    /// A quorum read of a bucket that does not exist proves the latter. In a rolling restart the
    /// next node may stop once this one is ready.
    func readiness() async -> NodeReadiness {
        await Self.readiness(self.node, self.membership)
    }

    static func readiness(
        _ node: StorageNode,
        _ membership: MembershipService
    ) async -> NodeReadiness {
        let readiness = await self.ownReadiness(node, membership)
        guard readiness != .ready, membership.isSecretRefused() else { return readiness }
        return .notReady(
            "the other nodes refuse this node's cluster secret: correct peer.secret_file"
        )
    }

    private static func ownReadiness(_ node: StorageNode, _ membership: MembershipService) async
        -> NodeReadiness
    {
        let coordinator = membership.coordinator
        if let outage = node.outageText {
            return .notReady("out of service, the data directory has failed: \(outage)")
        }
        guard node.layouts.layout != nil else {
            return .notReady("waiting for the other nodes to form the cluster")
        }
        guard coordinator.membership.isMember else {
            return .notReady("\(Self.notMember): the data directory is a new one")
        }
        guard node.layouts.layout?.members.contains(node.id) == true else {
            return .notReady("removed from the cluster: stop this node")
        }
        guard node.hasAnnouncedRestart else {
            return .notReady("announcing the restart to the other nodes")
        }
        guard let probe = BucketName("triolet-readiness-probe") else { return .ready }
        do throws(ClusterError) {
            _ = try await coordinator.bucket(probe)
        } catch  where error.code != .bucketNotFound {
            return .notReady("no quorum of nodes answers")
        } catch {}
        guard let skew = coordinator.membership.clocks.skew else {
            return .notReady("comparing the clock with the other nodes")
        }
        guard skew.level < .excessive else {
            let direction = skew.seconds > 0 ? "ahead of" : "behind"
            return .notReady(
                "the clock is \(abs(skew.wholeSeconds)) s \(direction) the other nodes: "
                    + "run timedatectl set-ntp true"
            )
        }
        guard membership.startup.isComplete else {
            return .notReady("negotiating the cluster format, creating buckets and reading quotas")
        }
        return .ready
    }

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
        let space = try? self.directory.space()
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
