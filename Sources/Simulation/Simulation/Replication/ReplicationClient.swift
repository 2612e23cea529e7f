import Coordinator
import NIOCore
import ObjectStore
import Replication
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
    /// Each source is copied to its target, and then deleted; the last one leaves its bucket.
    static let moves = Array(
        zip(
            ReplicationClient.names("from", count: 5),
            ReplicationClient.names("to", count: 4) + ReplicationClient.names("to", count: 1, in: "replicated-too")
        )
    )
    /// Each is written before its predecessor is deleted, while the target refuses them.
    static let dumps = ReplicationClient.names("dump", count: 4)
    /// The target refuses its first version for a while, and would take the second.
    static let overwritten = ReplicationClient.names("overwritten", count: 1)[0]
    /// A lifecycle rule removes these.
    static let expiring = ReplicationClient.names("expiring", count: 2)
    /// The first loses its only version, and the second the newer one of two.
    static let destroyed = ReplicationClient.names("destroyed", count: 2)
    /// A client of the target writes this one, too; the conflict holds the deletions of its bucket.
    static let shared = ReplicationClient.names("shared", count: 1, in: "replicated-too")[0]
    /// A third site replicates to this one.
    static let foreign = ReplicationClient.names("foreign", count: 1)[0]
    static let all = Array(
        [early, busy, moves.map(\.0), moves.map(\.1), dumps, expiring, destroyed, [overwritten, shared, foreign]]
            .joined()
    )
    static let bucket = ReplicationClient.foreign.bucket.name
    /// It has its target from the start.
    static let otherBucket = ReplicationClient.shared.bucket.name

    let cluster: Cluster
    let history: History
    let target: SimulatedTarget
    let scenario: Scenario
    /// The keys that the target has to get, although they may be gone here.
    let promised = Mutex<[ObjectName]>([])
    /// When the deletion of each moved key was acknowledged, in virtual nanoseconds.
    let deleted = Mutex<[ObjectName: UInt64]>([:])
    /// The ETag of the first version of ``overwritten``, once that is acknowledged.
    let refusedETag = Mutex<String?>(nil)
    private let writes = Atomic<UInt64>(0)

    init(_ cluster: Cluster, history: History, scenario: Scenario, target: SimulatedTarget) {
        self.cluster = cluster
        self.history = history
        self.scenario = scenario
        self.target = target
    }

    var simulator: Simulator { self.cluster.simulator }
    private var keepsVersions: Bool { self.scenario.seed.isMultiple(of: 2) }

    private static func names(_ prefix: String, count: Int, in bucket: String = "replicated") -> [ObjectName] {
        (0..<count).compactMap { index in
            BucketName(bucket).flatMap { bucket in
                ObjectKey("\(prefix)\(index)").map { ObjectName(bucket, $0) }
            }
        }
    }

    /// - Returns: whether the remote and the buckets exist afterwards.
    func createBucket() async -> Bool {
        var settings = BucketSettings(versioning: self.keepsVersions ? .enabled : .never)
        let rule = LifecycleRule(id: "soon", filter: .init(prefix: "expiring"), expiration: .days(1))
        settings[.lifecycle] = LifecycleRules([rule]).encoded
        return await self.execute("create the bucket") { [settings] coordinator in
            let remote = try await coordinator.protected(SimulatedRemote.record)
            try await coordinator.changeServers { $0.remotes[SimulatedTarget.remote] = remote }
            var other = settings
            other[.replication] = SimulatedTarget.rules.encoded
            for (name, settings) in [(Self.bucket, settings), (Self.otherBucket, other)] {
                do { try await coordinator.createBucket(name, settings: settings) } catch let error as ClusterError
                    where error.code == .bucketAlreadyOwned
                {}
                let id = try await coordinator.bucket(name).id
                self.target.ids.withLock { $0[name] = id }
            }
        } != nil
    }

    /// Plays until about `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        let background = self.simulator.environment().background
        let results = await background.map(Array(0...Self.early.count), width: Self.early.count + 1) { index in
            await self.sleep(upTo: 300)
            if index < Self.early.count { return await self.put(Self.early[index]) != nil }
            return await self.execute("start") {
                try await $0.set(.document(.replication, SimulatedTarget.rules.encoded), of: Self.bucket)
            } != nil
        }
        guard results.last == true else { return }
        _ = await background.map(Array(0..<6 + Self.moves.count), width: 16) { story in
            switch story {
            case 0: while self.simulator.nanoseconds < end { await self.writeBusyKey() }
            case 1: while self.simulator.nanoseconds < end { await self.writeAtBothSites() }
            case 2: await self.destroyVersions()
            case 3: await self.writeDuringOutage()
            case 4: await self.rotateDumps()
            case 5: await self.overwriteRefusedVersion()
            default: await self.move(Self.moves[story - 6])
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
        // The copy in another bucket has a sender of its own, which must not be simply the faster.
        let slow = pair.target.bucket == pair.source.bucket ? [] : [pair.target]
        await self.refusing(slow, outlasting: 20) { await self.copyAndDelete(pair) }
    }

    private func rotateDumps() async {
        guard await self.put(Self.dumps[0]) != nil else { return }
        // The failures of the other stories would hold these deletions, too.
        await self.simulator.sleep(nanoseconds: 14_000_000_000)
        await self.refusing(Array(Self.dumps.dropFirst())) {
            for (old, new) in zip(Self.dumps, Self.dumps.dropFirst()) {
                guard await self.put(new) != nil else { return }
                await self.execute("delete \(old)") { try await $0.delete(old, condition: .none) }
                await self.simulator.sleep(nanoseconds: 1_200_000_000)
            }
        }
    }

    private func overwriteRefusedVersion() async {
        guard self.keepsVersions, self.target.profile.keepsVersions else { return }
        await self.refusing([Self.overwritten], outlasting: 0) {
            guard let etag = await self.put(Self.overwritten)?.etag else { return }
            self.refusedETag.withLock { $0 = etag }
            _ = self.target.refused.withLock { $0.etags.insert(etag) }
        }
        await self.put(Self.overwritten)
        await self.sleep(upTo: 6_000)
        self.target.refused.withLock { $0.etags = [] }
    }

    /// Lets the target refuse some keys during a story, and for some `seconds` after it.
    private func refusing(_ objects: [ObjectName], outlasting seconds: UInt64 = 8, story: () async -> Void) async {
        let names = objects.map(self.target.name)
        self.target.refused.withLock { $0.names.formUnion(names) }
        await story()
        if !names.isEmpty { await self.simulator.sleep(nanoseconds: seconds * 1_000_000_000) }
        self.target.refused.withLock { $0.names.subtract(names) }
    }

    private func copyAndDelete(_ pair: (source: ObjectName, target: ObjectName)) async {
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
            request.replica = RemoteCopyAttributes(of: source, source: 0, replacing: nil)
        }
        return await self.execute("put \(name)") { [request] in
            try await $0.put(request, body: PiecewiseBody(body, self.simulator, pauseMicroseconds: 0))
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
        try? await self.cluster.attempt("replication: " + title, work)?.get()
    }
}

#if INJECTED_BUGS
extension Scenario {
    mutating func exposeReplicationBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .replicaSentOn, .unmarkedObjectReplaced, .destructionPassedOn, .resyncRestoresOldVersion,
            .deletionOvertakesWrites, .copyTrustsName, .unsentWriteLeavesNoGap, .deletionOvertakesFailure,
            .deletionOvertakesCopy, .refusedVersionDropped, .newTargetNotCompared:
            break
        case .unsentVersionExpires: self.expiresObjects = true
        case .acknowledgementIgnoresChange, .replicaSentUnconditionally:
            self.delay(at: .job, 800, 200_000...1_500_000)
        case .initialSyncWithoutBarrier: self.delay(at: .accept, 300, 1_000_000...2_500_000)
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
