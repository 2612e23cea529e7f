import ChunkStore
import Coordinator
import Encryption
import Jobs
import Logging
import Membership
import MetadataClient
import MetadataStore
import Node
import ObjectStore
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization
import Wire

/// One node of the simulated cluster: a machine with a storage node and a coordinator.
///
/// Composed as in `triolet serve`, in a simulated environment.
final class Member: Sendable {

    private struct State {
        /// The node between two crashes.
        var running: ClusterNode?
        /// Nodes of all incarnations.
        var nodes: [StorageNode] = []
        /// The coordinators of all incarnations, each with its features.
        var composed: [ClusterNode] = []
        /// The last node id, running or not.
        var id: NodeID?
        var isReady = false
        var isMember = true
        var failure: String?
        var isRetired = false
        var isScrapped = false
        /// Register writes of earlier coordinators.
        var writes = WriteCounts()
        /// Rows of manifests that only volumes had durably at a crash since the last recovery.
        var rowsToReplay: [[UInt8]] = []
        var forgottenRows: [[UInt8]] = []
        /// Whether the first data disk is not mounted at the next start.
        var missesDisk = false
        var corruptsReplies = false
    }

    let machine: SimulatedMachine
    let address: String
    let zone: String
    private let state = Mutex(State())

    /// `disks` is the number of data disks.
    init(_ machine: SimulatedMachine, zone: String, disks: Int) {
        machine.addDisks(disks)
        self.machine = machine
        self.address = "\(machine.name):7332"
        self.zone = zone
    }

    var name: String { self.machine.name }

    /// Id of the node on its disk; nil before the first start.
    var id: NodeID? { self.state.withLock { $0.id } }

    /// Whether the layout should contain it.
    var isMember: Bool {
        get { self.state.withLock { $0.isMember } }
        set { self.state.withLock { $0.isMember = newValue } }
    }

    /// The disk of its chunks that faults affect: the first further one, if it has any.
    var faultyDisk: SimulatedDisk { self.machine.dataDisks.first ?? self.machine.disk }

    /// Leaves the first data disk unmounted at the next start, or mounts it late.
    func missDiskOnce() { self.state.withLock { $0.missesDisk = true } }

    /// Whether a bit flips in each reply with coded blocks, after the node has verified them.
    var corruptsReplies: Bool {
        get { self.state.withLock { $0.corruptsReplies } }
        set { self.state.withLock { $0.corruptsReplies = newValue } }
    }

    /// Deletes everything on its disk.
    ///
    /// - Precondition: The machine is down.
    func wipe() {
        self.machine.disk.wipe()
        for disk in self.machine.dataDisks { disk.wipe() }
        self.machine.engine.wipe()
        self.state.withLock { $0.rowsToReplay = [] }
    }

    /// Nil while it is down or starting.
    var readyNode: ClusterNode? { self.state.withLock { $0.isReady ? $0.running : nil } }

    var coordinator: Coordinator? { self.readyNode?.coordinator }

    /// Nil while it is down.
    var node: StorageNode? { self.state.withLock { $0.running?.storage } }

    /// Nil while it is down.
    var keyring: Keyring? { self.state.withLock { $0.running?.coordinator.metadata.keyring } }

    /// Register writes through this node so far.
    var writes: WriteCounts {
        self.state.withLock { state in
            state.writes + (state.running?.coordinator.writeCounts ?? WriteCounts())
        }
    }

    /// Error of the last failed start.
    var failure: String? { self.state.withLock { $0.failure } }

    /// Rows of manifests that were lost in a crash, and that recovery has not brought back.
    var forgottenRows: [[UInt8]] { self.state.withLock { $0.forgottenRows } }

    /// Whether its disk was rolled back or emptied: the node must never serve again.
    var isRetired: Bool { self.state.withLock { $0.isRetired } }

    /// Whether the machine was removed after its node left the layout.
    var isScrapped: Bool { self.state.withLock { $0.isScrapped } }

    func scrap() { self.state.withLock { $0.isScrapped = true } }

    func retire() { self.state.withLock { $0.isRetired = true } }

    /// Starts the node in the background; it is ready once it is a member of a layout.
    func start(
        in network: SimulatedNetwork,
        seeds: [String],
        waiting: @escaping @Sendable () -> [String],
        settings: CoordinatorSettings,
        features: FeatureConfiguration,
        keys: @escaping @Sendable () -> ClusterKeys,
        runsJobs: Bool,
        log: EventLog
    ) {
        let environment = self.machine.environment
        environment.background.run {
            do {
                let node = try await self.open(environment, settings)
                guard !Task.isCancelled else { return }
                let recovered = self.machine.engine.keys(of: .rows)
                self.state.withLock { state in
                    state.nodes.append(node)
                    state.forgottenRows += state.rowsToReplay.filter { !recovered.contains($0) }
                    state.rowsToReplay = []
                }
                let handler = BuggyNode(node: node, settings: settings) { [weak self] in
                    self?.corruptsReplies == true
                }
                let peers = network.join(self.machine, as: node.id, address: self.address, handler: handler)
                var overrides = ClusterNode.Overrides()
                overrides.handler = handler
                #if INJECTED_BUGS
                if settings.injects(.ballotsWithoutIncarnation) { overrides.incarnation = 1 }
                #endif
                let running = ClusterNode(
                    storage: node,
                    remote: peers,
                    environment: environment,
                    settings: settings,
                    features: features,
                    overrides: overrides
                )
                running.coordinator.metadata.keyring.load(keys())
                self.state.withLock { state in
                    state.running = running
                    state.composed.append(running)
                    state.id = node.id
                }
                try await running.run(
                    seeds: seeds.filter { $0 != self.address },
                    connector: peers,
                    jobPermissions: runsJobs ? AllPermissions() : nil,
                    plan: Cluster.firstLayout
                ) {
                    self.state.withLock { $0.isReady = true }
                    log.record("\(self.name) is ready, incarnation \(node.incarnation)")
                    // This starts the count of sizes beside the clients' writes; the run checks it at its end.
                    _ = try? await running.coordinator.metadata.usage(of: [])
                    let admission = running.coordinator.membership.automaticWorker(connector: peers) {
                        waiting().filter { $0 != self.address }
                    }
                    if let admission { await running.runner.run([admission]) }
                }
            } catch {
                self.state.withLock { $0.failure = "\(error)" }
                log.record("\(self.name) cannot start: \(error)")
            }
        }
    }

    private func open(_ environment: Environment, _ coordinator: CoordinatorSettings) async throws -> StorageNode {
        var settings = StorageNodeSettings(
            name: self.name,
            zone: self.zone,
            capacityBytes: 1 << 40,
            address: self.address
        )
        // The nodes of one cluster write different codecs.
        let codecs = BlockCodec.allCases
        settings.codec = codecs[Int(self.name.utf8.last ?? 0) % codecs.count]
        settings.rows.detachedListBytes = coordinator.metadata.detachedListBytes
        // Few, so that some have to be written to make room.
        settings.rows.promisesMax = 4
        #if INJECTED_BUGS
        settings.rows.injectedBugs = coordinator.injectedBugs
        #endif
        // Small volumes, so that some fill up and are compacted.
        settings.chunks = ChunkStoreSettings(
            volumeBytes: 6 << 20,
            preallocationBytes: 1 << 20,
            reserveBytes: 64 << 20,
            waitingBytesMax: 16 << 20,
            checkpointBytes: 1 << 20
        )
        settings.chunks.cleanStopChunksMin = 0
        // Most of the syncs of a simulated disk take longer.
        settings.chunks.slowSyncTime = .milliseconds(1)
        #if INJECTED_BUGS
        settings.chunks.injectedBugs = coordinator.injectedBugs
        #endif
        settings.addsDisks = true
        let missesDisk = self.state.withLock { state in
            defer { state.missesDisk = false }
            return state.missesDisk
        }
        // The mount of a missing disk comes during the start, after it, or never.
        settings.chunks.diskWait = .milliseconds(500)
        let delay = missesDisk ? [300, 1_500, 86_400_000][Int(environment.random.next() % 3)] : 0
        let mount = environment.time.now.advanced(by: .milliseconds(delay))
        let further = self.machine.dataDisks.enumerated().map { index, disk in
            DiskLocation(path: "/disk\(index + 1)") { _ throws(DiskError) in
                guard index > 0 || environment.time.now >= mount else { throw .notFound("the mount") }
                return disk
            }
        }
        return try await StorageNode.open(
            disk: self.machine.disk,
            further: further,
            engine: self.machine.engine,
            environment: environment,
            settings: settings,
            logger: Logger(label: self.name) { _ in SwiftLogNoOpLogHandler() }
        )
    }

    /// The features that stand on a coordinator; nil unless that coordinator belongs to an incarnation of this member.
    func features(of coordinator: Coordinator) -> NodeFeatures? {
        self.state.withLock { $0.composed.last { $0.coordinator === coordinator } }?.features
    }

    /// Detaches the nodes of all incarnations from the network, which breaks a reference cycle.
    ///
    /// - Precondition: The run is over.
    func detach() {
        for node in self.state.withLock({ $0.nodes }) { node.detach() }
    }

    /// The objects that use most memory, for leak checks.
    var parts: [(name: String, object: AnyObject)] {
        let nodes = self.state.withLock { $0.nodes }
        let machine: [(name: String, object: AnyObject)] = [
            ("machine", self.machine), ("disk", self.machine.disk), ("rows", self.machine.engine),
        ]
        return machine + nodes.map { (name: "node", object: $0) }
    }

    /// Cuts the machine's power.
    ///
    /// - Returns: False if it was down.
    func crash(_ network: SimulatedNetwork) -> Bool {
        guard self.machine.isUp else { return false }
        let unsynced = self.machine.engine.unsyncedKeys(of: .rows).filter {
            if case .manifest? = try? RegisterKey(row: $0) { true } else { false }
        }
        self.machine.crash()
        let id = self.state.withLock { state in
            state.rowsToReplay += unsynced
            state.writes = state.writes + (state.running?.coordinator.writeCounts ?? WriteCounts())
            state.running = nil
            state.isReady = false
            return state.id
        }
        if let id { network.crashed(id) }
        return true
    }
}
