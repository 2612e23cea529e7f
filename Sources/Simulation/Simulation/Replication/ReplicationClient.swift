import Coordinator
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Starts the replication of a bucket under load, and then plays one story for each of its rules.
final class ReplicationClient: Sendable {
    /// These are written once, while the replication starts.
    static let early = ReplicationClient.names("early", count: 12)
    /// These are written, copied, renamed, tagged and deleted at random.
    static let busy = ReplicationClient.names("busy", count: 3)
    /// Each of the sources is copied to its target, and then deleted.
    static let moves = Array(
        zip(ReplicationClient.names("from", count: 4), ReplicationClient.names("to", count: 4))
    )
    /// A lifecycle rule removes these.
    static let expiring = ReplicationClient.names("expiring", count: 2)
    /// The first loses its only version, and the second the newer one of two.
    static let destroyed = ReplicationClient.names("destroyed", count: 2)
    /// A client of the target writes this one, too.
    static let shared = ReplicationClient.names("shared", count: 1)[0]
    /// A third site replicates to this one.
    static let foreign = ReplicationClient.names("foreign", count: 1)[0]
    static let all = Array(
        [early, busy, moves.map(\.0), moves.map(\.1), expiring, destroyed, [shared, foreign]]
            .joined()
    )
    static let bucket = ReplicationClient.shared.bucket.name

    let cluster: Cluster
    let history: History
    let target: SimulatedTarget
    let scenario: Scenario
    /// The keys that the target has to get, although they may be gone here.
    let promised = Mutex<[ObjectName]>([])
    /// When the deletion of each moved key was acknowledged, in virtual nanoseconds.
    let deleted = Mutex<[ObjectName: UInt64]>([:])
    private let writes = Atomic<UInt64>(0)

    init(_ cluster: Cluster, history: History, scenario: Scenario, target: SimulatedTarget) {
        self.cluster = cluster
        self.history = history
        self.scenario = scenario
        self.target = target
    }

    var simulator: Simulator { self.cluster.simulator }
    private var keepsVersions: Bool { self.scenario.seed.isMultiple(of: 2) }

    private static func names(_ prefix: String, count: Int) -> [ObjectName] {
        (0..<count).compactMap { index in
            BucketName("replicated").flatMap { bucket in
                ObjectKey("\(prefix)\(index)").map { ObjectName(bucket, $0) }
            }
        }
    }

    /// - Returns: whether the remote and the bucket exist afterwards.
    func createBucket() async -> Bool {
        var settings = BucketSettings(versioning: self.keepsVersions ? .enabled : .never)
        let rule = LifecycleRule(
            id: "soon",
            filter: .init(prefix: "expiring"),
            expiration: .days(1)
        )
        settings[.lifecycle] = LifecycleRules([rule]).encoded
        return await self.execute("create the bucket") { [settings] coordinator in
            let remote = try await coordinator.protected(SimulatedRemote.record)
            try await coordinator.changeAccessKeys { $0.remotes[SimulatedTarget.remote] = remote }
            do { try await coordinator.createBucket(Self.bucket, settings: settings) } catch let
                error as ClusterError where error.code == .bucketAlreadyOwned
            {}
        } != nil
    }

    /// Plays until about `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        let background = self.simulator.environment().background
        let results = await background.map(Array(0...Self.early.count), width: Self.early.count + 1)
        { index in
            await self.sleep(upTo: 300)
            if index < Self.early.count { return await self.put(Self.early[index]) != nil }
            return await self.execute("start") {
                try await $0.set(
                    .document(.replication, SimulatedTarget.rules.encoded),
                    of: Self.bucket
                )
            } != nil
        }
        guard results.last == true else { return }
        _ = await background.map(Array(0..<4 + Self.moves.count), width: 8) { story in
            switch story {
            case 0: while self.simulator.nanoseconds < end { await self.writeBusyKey() }
            case 1: while self.simulator.nanoseconds < end { await self.writeAtBothSites() }
            case 2: await self.destroyVersions()
            case 3: await self.writeDuringOutage()
            default: await self.move(Self.moves[story - 4])
            }
        }
    }

    private func writeBusyKey() async {
        let (choice, name, other) = self.simulator.draw {
            ($0.number(in: 0...6), $0.pick(Self.busy), $0.pick(Self.busy))
        }
        switch choice {
        case 0: await self.execute("delete \(name)") { try await $0.delete(name, condition: .none) }
        case 1, 2:
            await self.execute("copy to \(name)") {
                try await $0.copy(CopyRequest(source: other, target: name))
            }
        case 3:
            await self.execute("rename to \(name)") {
                try await $0.rename(RenameRequest(other.key, to: name.key, in: Self.bucket))
            }
        case 4:
            let tag = Tag(key: "at", value: "\(self.simulator.nanoseconds)")
            await self.execute("tag \(name)") {
                try await $0.edit(name, nil, .tags([tag]), ifStill: nil)
            }
        default: await self.put(name)
        }
        await self.sleep(upTo: 400)
    }

    private func writeAtBothSites() async {
        self.target.write(.empty, at: Self.shared)
        await self.put(Self.shared)
        await self.sleep(upTo: 600)
        self.target.write(.unmarked, at: Self.shared)
        await self.sleep(upTo: 1_000)
    }

    private func destroyVersions() async {
        await self.put(Self.foreign, isReplica: true)
        guard self.keepsVersions else { return }
        await self.put(Self.destroyed[1])
        for name in Self.destroyed {
            guard let version = await self.put(name)?.name else { continue }
            await self.sleep(upTo: 4_000)
            await self.execute("destroy a version of \(name)") {
                try await $0.delete(DeleteRequest(name: name, version: version))
            }
        }
    }

    private func writeDuringOutage() async {
        await self.sleep(upTo: 6_000)
        self.target.isDown.store(true, ordering: .relaxed)
        for name in Self.expiring where await self.put(name) != nil {
            self.promised.withLock { $0.append(name) }
        }
        await self.sleep(upTo: 6_000)
        self.target.isDown.store(false, ordering: .relaxed)
    }

    private func move(_ pair: (source: ObjectName, target: ObjectName)) async {
        await self.put(pair.source)
        await self.sleep(upTo: 6_000)
        await self.execute("move \(pair.source)") { coordinator in
            _ = try await coordinator.copy(CopyRequest(source: pair.source, target: pair.target))
            try await coordinator.delete(pair.source, condition: .none)
            self.deleted.withLock { $0[pair.source] = self.simulator.nanoseconds }
        }
    }

    /// Writes a body that no other write has, and that serves as its own checksum.
    @discardableResult
    private func put(_ name: ObjectName, isReplica: Bool = false) async -> ObjectSummary? {
        let body = ByteBuffer(integer: self.writes.add(1, ordering: .relaxed).newValue)
        var request = PutRequest(
            name: name,
            metadata: ObjectMetadata(),
            announcedBytes: 8,
            checksums: [Checksum(algorithm: .crc64nvme, value: Array(body.readableBytesView))]
        )
        if isReplica {
            let source = Version(
                id: .unstored,
                etag: "kept",
                size: 8,
                modified: HybridTime(microseconds: 1),
                checksums: [],
                content: .inline([]),
                attributes: request.attributes
            )
            request.replica = ReplicaAttributes(of: source, source: 0, replacing: nil)
        }
        return await self.execute("put \(name)") { [request] in
            try await $0.put(
                request,
                body: PiecewiseBody(body, self.simulator, pauseMicroseconds: 0)
            )
        }
    }

    private func sleep(upTo milliseconds: Int) async {
        await self.simulator.sleep(
            nanoseconds: UInt64(self.simulator.draw { $0.number(in: 1...milliseconds) }) * 1_000_000
        )
    }

    /// - Returns: nil unless the work has succeeded.
    @discardableResult
    func execute<Value: Sendable>(
        _ title: String,
        work: @escaping @Sendable (Coordinator) async throws -> Value
    ) async -> Value? {
        try? await self.cluster.execute("replication: " + title) {
            coordinator throws(ClusterError) in
            do { return try await work(coordinator) } catch {
                throw error as? ClusterError ?? ClusterError(.internalError, cause: error)
            }
        }?.get()
    }
}

#if INJECTED_BUGS
extension Scenario {
    mutating func exposeReplicationBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .replicaSentOn, .unmarkedObjectReplaced, .destructionPassedOn,
            .comparisonRestoresOldVersion, .deletionOvertakesWrites, .copyTrustsName:
            break
        case .unsentVersionExpires: self.expiresObjects = true
        case .acknowledgementIgnoresChange, .replicaSentUnconditionally:
            self.delay(at: .job, 800, 200_000...1_500_000)
        case .firstCopyWithoutBarrier: self.delay(at: .accept, 300, 1_000_000...2_500_000)
        default: return false
        }
        self.faults.kinds = [.lateness]
        self.replicates = true
        self.checksCleanup = false
        self.nodes = 3
        return true
    }
}
#endif
