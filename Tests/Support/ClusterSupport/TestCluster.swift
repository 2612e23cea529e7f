import ChunkStore
import Coordinator
import Encryption
import Logging
import Maintenance
import Membership
import MetadataClient
import MetadataStore
import NIOCore
import Node
import ObjectStore
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization
import Testing

/// A cluster of complete nodes on simulated machines.
struct TestCluster: Sendable {
    struct Node: Sendable {
        let machine: SimulatedMachine
        let composed: ClusterNode
        /// Requests of the coordinator.
        let ledger: Ledger
        /// Requests of the storage node to others, for pulls.
        let pulls: Ledger

        var storage: StorageNode { self.composed.storage }
        var coordinator: Coordinator { self.composed.coordinator }

        /// Runs background jobs, by default all of a member, until the machine crashes.
        func start(_ workers: [any Worker]? = nil) {
            self.machine.environment.background.run {
                await self.composed.runner.run(workers ?? self.composed.workers)
            }
        }
    }

    /// Latency of a message where round trips are counted: long enough for all other delays not to count.
    static let countingDelay = Duration.milliseconds(100)

    let simulator: Simulator
    let network: SimulatedNetwork
    var nodes: [Node]
    /// Those of the nodes that are started from now on.
    var settings: CoordinatorSettings
    let featureConfiguration: FeatureConfiguration
    /// Records what the coordinators log; nil if nothing is recorded.
    let log: NodeLog?
    let teardown: Teardown

    /// Runs `body` on a cluster of `count` nodes that has formed, with a bucket "photos".
    ///
    /// `zones` has a letter for each node, and each has `disks` data disks.
    static func run(
        _ count: Int = 3,
        zones: String? = nil,
        disks: Int = 0,
        seed: UInt64 = 1,
        countsRoundTrips: Bool = false,
        bugs: Set<InjectedBug> = [],
        log: NodeLog? = nil,
        settings change: @escaping @Sendable (inout CoordinatorSettings) -> Void = { _ in },
        features configure: @escaping @Sendable (inout FeatureConfiguration) -> Void = { _ in },
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        let simulator = Simulator(seed: seed)
        let teardown = Teardown()
        defer {
            let leaked = teardown.end(simulator)
            #expect(leaked == [], "A task or a reference cycle keeps these nodes in memory.")
        }
        try simulator.run {
            var settings = CoordinatorSettings()
            settings.maintenance.releaseGrace = .zero
            // Counts must not depend on how much time passes.
            if countsRoundTrips {
                settings.metadata.bucketCacheAge = .seconds(3_600)
                settings.metadata.readHedgeDelay = .seconds(1)
                settings.hedgeDelay = .seconds(3_600)
            }
            change(&settings)
            var features = FeatureConfiguration()
            configure(&features)
            var rows = RowSettings()
            rows.injectedBugs = bugs
            // Likewise the ceiling of promises, which is written once a second.
            if countsRoundTrips { rows.ceilingStep = 3_600_000_000 }
            let network = SimulatedNetwork(simulator)
            if countsRoundTrips {
                var faults = LinkFaults.none
                faults.delayMicroseconds = 100_000...100_000
                network.setFaults(faults)
            }
            var cluster = TestCluster(
                simulator: simulator,
                network: network,
                nodes: [],
                settings: settings,
                featureConfiguration: features,
                log: log,
                teardown: teardown
            )
            try await cluster.open(count, rows: rows, zones: zones, disks: disks)
            try await cluster.form()
            try await cluster[0].createBucket(photos)
            for node in cluster.nodes { _ = try await node.coordinator.bucket(photos) }
            cluster.clearLedgers()
            try await body(cluster)
        }
    }

    /// Forms a further cluster, without a bucket, on a network of its own.
    func another(_ count: Int) async throws -> TestCluster {
        var cluster = TestCluster(
            simulator: self.simulator,
            network: SimulatedNetwork(self.simulator),
            nodes: [],
            settings: self.settings,
            featureConfiguration: self.featureConfiguration,
            log: nil,
            teardown: self.teardown
        )
        try await cluster.open(count, rows: RowSettings())
        try await cluster.form()
        return cluster
    }

    private mutating func open(_ count: Int, rows: RowSettings, zones: String? = nil, disks: Int = 0) async throws {
        for number in 1...count {
            let machine = self.simulator.machine("n\(number)")
            machine.addDisks(disks)
            let zone = zones.map { "\(Array($0)[number - 1])" }
            self.nodes.append(try await self.open(machine, rows: rows, zone: zone))
        }
    }

    private func open(
        _ machine: SimulatedMachine,
        rows: RowSettings = RowSettings(),
        zone: String? = nil
    ) async throws -> Node {
        var own = StorageNodeSettings(
            name: machine.name,
            zone: zone ?? machine.name,
            capacityBytes: 1 << 40,
            address: "\(machine.name):7332"
        )
        own.rows = rows
        own.rows.newestFormat = self.settings.membership.newestFormat
        own.rows.detachedListBytes = self.settings.metadata.detachedListBytes
        // Little space is preallocated, so that a disk without space is full at once.
        own.chunks.preallocationBytes = 1 << 20
        own.addsDisks = true
        let storage = try await StorageNode.open(
            disk: machine.disk,
            further: machine.dataDisks.enumerated().map { index, disk in
                DiskLocation(path: "/\(index)") { _ in disk }
            },
            engine: machine.engine,
            environment: machine.environment,
            settings: own,
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        )
        self.teardown.add(storage, of: machine, on: self.network)
        return Self.join(self.network, machine, storage, self.settings, self.featureConfiguration, self.log)
    }

    /// Restarts a crashed node; does not wait until it serves.
    func restarted(_ index: Int, skewSeconds: Int64 = 0) async throws -> TestCluster {
        let machine = self.nodes[index].machine
        machine.restart(skewMicroseconds: skewSeconds * 1_000_000)
        var cluster = self
        cluster.nodes[index] = try await self.open(machine)
        return cluster
    }

    /// Starts another node, on a machine of its own or on one that has lost its disk; does not wait until it serves.
    func adding(_ machine: SimulatedMachine) async throws -> TestCluster {
        var cluster = self
        let node = try await self.open(machine)
        let seeds = self.nodes.map(\.storage.settings.address).filter {
            $0 != node.storage.settings.address
        }
        let peers = self.network.join(
            machine,
            as: node.storage.id,
            address: node.storage.settings.address,
            handler: node.storage
        )
        cluster.nodes.append(node)
        machine.environment.background.run {
            try? await node.composed.join(seeds: seeds, connector: peers) { _ in
                preconditionFailure("There is a layout.")
            }
        }
        return cluster
    }

    private static func join(
        _ network: SimulatedNetwork,
        _ machine: SimulatedMachine,
        _ storage: StorageNode,
        _ settings: CoordinatorSettings,
        _ features: FeatureConfiguration,
        _ log: NodeLog?
    ) -> Node {
        let peers = network.join(machine, as: storage.id, address: storage.settings.address, handler: storage)
        let time = machine.environment.time
        let (ledger, pulls) = (Ledger(time), Ledger(time))
        var overrides = ClusterNode.Overrides()
        overrides.local = CountingStorage(node: storage, ledger: ledger)
        overrides.coordinatorNetwork = LoopbackNetwork(
            own: storage.id,
            handler: CountingHandler(handler: storage, ledger: ledger),
            remote: CountingNetwork(remote: peers, ledger: ledger)
        )
        let composed = ClusterNode(
            storage: storage,
            remote: CountingNetwork(remote: peers, ledger: pulls),
            environment: machine.environment,
            settings: settings,
            features: features,
            overrides: overrides,
            makeLogger: { log?.logger(of: machine.name, $0) ?? .disabled($0) }
        )
        return Node(machine: machine, composed: composed, ledger: ledger, pulls: pulls)
    }

    private func form() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for index in self.nodes.indices {
                group.addTask { try await self.join(index) }
            }
            try await group.waitForAll()
        }
    }

    /// Most tests have the same nodes, whose layout takes long to compute in a debug build.
    private static let firstLayouts = Mutex<[[LayoutNode]: LayoutRecord]>([:])

    /// Joins a node to the cluster, with the addresses of all others.
    func join(_ index: Int) async throws {
        let node = self.nodes[index]
        let address = node.storage.settings.address
        let peers = self.network.join(node.machine, as: node.storage.id, address: address, handler: node.storage)
        try await node.coordinator.membership.formCluster(
            seeds: self.nodes.map(\.storage.settings.address).filter { $0 != address },
            own: node.storage.description,
            connector: peers
        ) { members in
            if let known = Self.firstLayouts.withLock({ $0[members] }) { return known }
            guard let layout = try? LayoutPlan.first(nodes: members) else {
                preconditionFailure("No layout for \(members)")
            }
            Self.firstLayouts.withLock { $0[members] = layout }
            return layout
        }
    }

    subscript(index: Int) -> Coordinator { self.nodes[index % self.nodes.count].coordinator }

    func features(_ index: Int) -> NodeFeatures { self.nodes[index % self.nodes.count].composed.features }

    func clearLedgers() {
        for node in self.nodes {
            node.ledger.clear()
            node.pulls.clear()
        }
    }

    /// Advances virtual time; stragglers arrive.
    func wait(_ time: Duration = .seconds(5)) async {
        await self.simulator.environment().time.sleep(for: time)
    }

    /// The virtual time that `work` takes.
    func time(_ work: () async throws -> Void) async rethrows -> Duration {
        let start = self.simulator.nanoseconds
        try await work()
        return .nanoseconds(Int64(self.simulator.nanoseconds - start))
    }

    /// Round trips between machines that `work` had to wait for.
    func roundTrips(_ work: () async throws -> Void) async rethrows -> Int {
        Int(try await self.time(work) / (Self.countingDelay * 2))
    }

    /// Does what the workers of all nodes do first: raises the format, and measures the distances.
    func warmUp() async {
        for node in self.nodes {
            await node.coordinator.membership.raiseFormat()
            await node.coordinator.membership.clocks.measure()
        }
    }

    /// The indices of the nodes that are replicas of an object, and those of the others.
    func replicas(of name: ObjectName) async throws -> (replicas: [Int], others: [Int]) {
        let metadata = self[0].metadata
        let key = ObjectLocation(name: name, bucket: try await metadata.bucketRecord(name.bucket)).key
        let ids = self.nodes.map(\.storage.id)
        let layout = try #require(metadata.layouts.layout)
        let replicas = layout.replicaSet(of: key.partition).compactMap(ids.firstIndex(of:))
        return (replicas, ids.indices.filter { !replicas.contains($0) })
    }

    /// The round trips in which a replica had to sync: consecutive syncs.
    ///
    /// - Precondition: round trips are counted, and no other operation runs.
    func syncedRoundTrips(of index: Int) -> Int {
        let trip = Self.countingDelay * 2 / .nanoseconds(1)
        let entries = self.nodes[index].ledger.entries
        guard let first = entries.first else { return 0 }
        // Work between the round trips takes little time, but not none.
        let numbers = entries.filter(\.isDurable).map {
            (Double($0.nanoseconds - first.nanoseconds) / trip).rounded()
        }
        return Set(numbers).count
    }

    /// Chunks on all nodes together.
    var chunks: Int { self.nodes.reduce(0) { $0 + $1.storage.chunkStatistics.chunks } }

    /// Syncs of rows and of volumes, over all nodes.
    var syncs: (rows: Int, chunks: Int) {
        (
            rows: self.nodes.reduce(0) { $0 + $1.machine.engine.syncCount },
            chunks: self.nodes.reduce(0) { $0 + $1.storage.chunkStatistics.syncs }
        )
    }

    /// Collects garbage on every node, or on some, in its turn, until none is left.
    @discardableResult
    func collectAll(on indices: [Int]? = nil) async -> (released: Int, deleted: Int) {
        var total = (released: 0, deleted: 0)
        for _ in 0..<3 {
            await self.wait(.seconds(120))
            for node in indices?.map({ self.nodes[$0] }) ?? self.nodes {
                let summary = await node.coordinator.maintenance.garbage.collect()
                total.released += summary.released
                total.deleted += summary.manifestsDeleted
            }
        }
        return total
    }
}

/// The bucket of most tests.
let photos = bucket("photos")

func bucket(_ text: String) -> BucketName {
    guard let name = BucketName(text) else { preconditionFailure("No bucket: \(text)") }
    return name
}

func object(_ text: String, in bucket: BucketName = photos) -> ObjectName {
    guard let key = ObjectKey(text) else { preconditionFailure("No key: \(text)") }
    return ObjectName(bucket, key)
}

/// Pseudorandom content, determined by the seed.
func content(_ count: Int, seed: UInt64 = 1) -> ByteBuffer {
    ByteBuffer(randomBytes: count, seed: seed)
}

/// A body in pieces of 1 MiB; may end early.
actor TestBody: BodySource {
    struct BrokenOff: Error {}

    private var left: ByteBuffer
    private let breaksOff: Bool

    init(_ content: ByteBuffer, breaksOff: Bool = false) {
        self.left = content
        self.breaksOff = breaksOff
    }

    func next() throws -> ByteBuffer? {
        if self.left.readableBytes == 0 {
            if self.breaksOff { throw BrokenOff() }
            return nil
        }
        return self.left.readSlice(length: min(1 << 20, self.left.readableBytes))
    }
}

extension ObjectStore {
    @discardableResult
    func put(
        _ name: ObjectName,
        _ content: ByteBuffer,
        _ condition: WriteCondition = .none,
        storageClass: StorageClass = .standard,
        encryption: EncryptionRequest? = nil
    ) async throws -> ObjectSummary {
        var request = PutRequest(
            name: name,
            metadata: ObjectMetadata(),
            storageClass: storageClass,
            condition: condition,
            announcedBytes: UInt64(content.readableBytes)
        )
        request.encryption = encryption
        return try await self.put(request, body: TestBody(content))
    }

    func get(_ name: ObjectName, _ range: Range<UInt64>? = nil) async throws -> ByteBuffer {
        let found = try await self.open(name)
        let reader = found.read(range ?? 0..<found.summary.size)
        var content = ByteBuffer()
        while var piece = try await reader.next() {
            #expect(piece.readableBytes > 0)
            content.writeBuffer(&piece)
        }
        return content
    }

    func delete(_ name: ObjectName) async throws {
        try await self.delete(name, condition: .none)
    }
}

/// The code of the error that `body` throws; nil if it throws none.
func code(_ body: () async throws -> Void) async -> ClusterError.Code? {
    do {
        try await body()
        return nil
    } catch let error as ClusterError {
        return error.code
    } catch {
        Issue.record("\(error)")
        return nil
    }
}
