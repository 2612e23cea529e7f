import Coordinator
import Encryption
import MetadataClient
import Node
import ObjectStore
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization

/// All nodes of a run, and the network between them.
final class Cluster: Sendable {
    let simulator: Simulator
    let network: SimulatedNetwork
    private let joined: Mutex<[Member]>
    let bucket: BucketName
    let log: EventLog
    private let keys: [ObjectKey]
    let settings: CoordinatorSettings
    let featureConfiguration: FeatureConfiguration
    /// Delays for machines that are added later.
    private let delays = Mutex<InjectedDelays?>(nil)
    /// Whether the buckets of all features have a target.
    let replicates: Bool
    private let runsJobs: Bool
    private let dataDisks: Int
    private let zones: Int?
    /// The file of cluster keys that all machines have; empty in a run without encryption.
    private let keyFile = Mutex(ClusterKeys())
    /// Whether only every other node encrypts, so that objects and parts are unencrypted and encrypted.
    private let mixesEncryption: Bool

    /// The names of the first machines begin with `prefix`.
    init(
        _ simulator: Simulator,
        _ scenario: Scenario,
        settings: CoordinatorSettings,
        features: FeatureConfiguration,
        log: EventLog,
        prefix: String = "n"
    ) {
        self.simulator = simulator
        self.network = SimulatedNetwork(simulator)
        self.joined = Mutex(
            (1...scenario.nodes).map { number in
                Member(
                    simulator.machine("\(prefix)\(number)", disk: Self.disk(of: number, seed: simulator.seed)),
                    zone: "z\(number % (scenario.zones ?? .max))",
                    disks: scenario.dataDisks
                )
            }
        )
        self.dataDisks = scenario.dataDisks
        self.zones = scenario.zones
        guard let bucket = BucketName("bucket") else { preconditionFailure("The name is valid.") }
        self.bucket = bucket
        self.keys = (0..<scenario.workload.allKeys).map { number in
            // Two of three keys share a common prefix.
            let text = number % 3 == 2 ? "k\(number)" : "g\(number / 3)/\(number)"
            guard let key = ObjectKey(text) else { preconditionFailure("The key is not empty.") }
            return key
        }
        self.settings = settings
        self.featureConfiguration = features
        self.replicates = scenario.replicates
        self.runsJobs =
            scenario.hasJobs || scenario.hasLocks || scenario.hasSnapshots || scenario.hasImports
            || !scenario.frozenJobs.isEmpty
        self.mixesEncryption = !scenario.seed.isMultiple(of: 3)
        self.log = log
        for member in self.all {
            #if INJECTED_BUGS
            settings.injectedBugs.inject(into: member.machine)
            #endif
            let lead = scenario.faults.lead(of: member)
            guard scenario.skewsFromStart || lead > 0 else { continue }
            let most = min(3_000_000, scenario.faults.skewMicroseconds)
            let skew = simulator.draw { $0.number(in: -most...most) }
            member.machine.crash()
            member.machine.restart(skewMicroseconds: lead > 0 ? lead : Int64(skew))
        }
    }

    /// All machines, including retired ones, future members and former members.
    var all: [Member] { self.joined.withLock { $0 } }

    /// Machines that may serve.
    var members: [Member] { self.all.filter { !$0.isRetired && !$0.isScrapped } }

    /// Injects delays at failpoints of all machines, also of those added later; nil for none.
    func setInjectedDelays(_ delays: InjectedDelays?) {
        self.delays.withLock { $0 = delays }
        for member in self.all {
            delays?.install(on: member) ?? member.machine.setFailpointHandler(nil)
        }
    }

    /// In every fourth run the machines have large blocks or btrfs, in turn.
    private static func disk(of number: Int, seed: UInt64) -> SimulatedDisk.Settings {
        var settings = SimulatedDisk.Settings()
        guard seed % 4 == 3 else { return settings }
        settings.geometry = number % 2 == 0 ? DiskGeometry(freesWholeExtents: true) : DiskGeometry(blockBytes: 64 << 10)
        return settings
    }

    /// Starts a machine that is not a member of the layout yet.
    func addMember() -> Member {
        let number = self.all.count + 1
        let member = Member(
            self.simulator.machine("n\(number)"),
            zone: "z\(number % (self.zones ?? .max))",
            disks: self.dataDisks
        )
        self.delays.withLock { $0 }?.install(on: member)
        self.joined.withLock { $0.append(member) }
        self.start(member)
        return member
    }

    func name(_ key: Int) -> ObjectName { ObjectName(self.bucket, self.keys[key]) }

    /// Replaces the key file of all machines; each running node reads it at once.
    func setKeys(_ keys: ClusterKeys) {
        self.keyFile.withLock { $0 = keys }
        for member in self.all { member.keyring?.load(keys) }
    }

    func start(_ member: Member) {
        var settings = self.settings
        settings.metadata.clusterKeys = self.keyFile.withLock { $0 }
        let isOdd = !(member.name.utf8.last ?? 0).isMultiple(of: 2)
        settings.metadata.encryptsAll = !settings.metadata.clusterKeys.isEmpty && (isOdd || !self.mixesEncryption)
        member.start(
            in: self.network,
            seeds: self.all.map(\.address),
            waiting: { self.members.map(\.address) },
            settings: settings,
            features: self.featureConfiguration,
            keys: { self.keyFile.withLock { $0 } },
            runsJobs: self.runsJobs,
            log: self.log
        )
    }

    @Sendable static func firstLayout(_ nodes: [LayoutNode]) -> LayoutRecord {
        do {
            return try LayoutPlan.first(nodes: nodes)
        } catch { preconditionFailure("no layout for \(nodes): \(error)") }
    }

    /// Waits until all nodes are ready.
    ///
    /// - Returns: False if the time limit is exceeded.
    func waitUntilReady(within limit: Duration) async -> Bool {
        for _ in 0..<(Int(limit.components.seconds) * 10) {
            if self.members.allSatisfy({ $0.coordinator != nil }) { return true }
            await self.simulator.sleep(nanoseconds: 100_000_000)
        }
        return false
    }

    /// Ends all tasks and breaks reference cycles.
    ///
    /// - Precondition: The run is over.
    /// - Returns: Reports objects still in memory, once the caller has released the cluster.
    func end(with other: Cluster? = nil) -> LeakReport {
        for member in self.all + (other?.all ?? []) { member.detach() }
        let report = LeakReport(of: self, tasks: self.simulator.unwind())
        self.network.drop()
        other?.network.drop()
        self.setInjectedDelays(nil)
        return report
    }
}

/// Delays at the failpoints of machines.
struct InjectedDelays: Sendable {
    let faults: FaultInjector
    let plan: [Failpoint: InjectedDelay]

    func install(on member: Member) {
        member.machine.setFailpointHandler { [faults, plan] failpoint in
            await faults.delay(failpoint, at: member, plan)
        }
    }
}

extension Cluster {
    /// The features of the node to which a coordinator belongs; that node may have crashed meanwhile.
    func features(of coordinator: Coordinator) -> NodeFeatures {
        guard let features = self.all.compactMap({ $0.features(of: coordinator) }).first else {
            preconditionFailure("The coordinator belongs to no node of this cluster.")
        }
        return features
    }

    /// Like ``execute(_:_:)``, for work that may throw any error.
    func attempt<Value: Sendable>(
        _ what: String,
        _ work: @escaping @Sendable (Coordinator) async throws -> Value
    ) async -> Result<Value, ClusterError>? {
        await self.execute(what) { coordinator throws(ClusterError) in
            do { return try await work(coordinator) } catch {
                throw error as? ClusterError ?? ClusterError(.internalError, cause: error)
            }
        }
    }

    /// Runs an operation on any ready node; nil if there is none, or if it crashes.
    func execute<Value: Sendable>(
        _ what: String,
        _ body: @escaping @Sendable (Coordinator) async throws(ClusterError) -> Value
    ) async -> Result<Value, ClusterError>? {
        let ready = self.members.filter { $0.coordinator != nil && !$0.isRetired }
        guard !ready.isEmpty else { return nil }
        let member = self.simulator.draw { $0.pick(ready) }
        guard let coordinator = member.coordinator else { return nil }
        self.log.record("\(what) at \(member.name)")
        return await member.machine.perform {
            await outcome { () throws(ClusterError) in try await body(coordinator) }
        }
    }
}
