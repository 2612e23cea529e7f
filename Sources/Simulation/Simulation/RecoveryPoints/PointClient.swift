import Coordinator
import Membership
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Replication
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Writes a bucket that sends recovery points to a second cluster, and checks each point.
///
/// A point has to show what the snapshot of its round has shown, and a request for a point has to be answered by one
/// with all earlier writes. Source: docs/protocol/replication.md.
final class PointClient: Sendable {
    /// The ETag and the tags of each key.
    typealias Contents = [String]

    /// Its name at both sites.
    static let bucket: BucketName = {
        guard let name = BucketName("mirrored") else { preconditionFailure("The name is valid.") }
        return name
    }()

    /// The keys that are written more than once, and so may have archive pages.
    static let rewritten = ((0...5).map { "busy\($0)" } + ["late", "other", "slow", "newer", "behind", "after"]).map(
        PointClient.name
    )

    let cluster: Cluster
    let target: ClusterTarget
    /// The target of the second cluster, after its promotion.
    let thirdSite: SimulatedTarget
    let history: History
    let seed: UInt64
    /// What the source's snapshot has shown, by the ticket of its epoch.
    private let expected = Mutex<[UInt64: Contents]>([:])
    /// The generation of the oldest point that was seen.
    let firstPoint = Mutex<UInt64?>(nil)
    private let writes = Atomic<UInt64>(0)

    init(_ cluster: Cluster, target: ClusterTarget, thirdSite: SimulatedTarget, history: History, seed: UInt64) {
        self.cluster = cluster
        self.target = target
        self.thirdSite = thirdSite
        self.history = history
        self.seed = seed
        target.observer.withLock { $0.client = self }
    }

    /// The second cluster of a run: three nodes, with the faults that this client causes.
    static func secondSite(
        _ simulator: Simulator,
        _ scenario: Scenario,
        settings: CoordinatorSettings,
        features: FeatureConfiguration,
        thirdSite: SimulatedTarget,
        log: EventLog
    ) -> Cluster {
        var plain = scenario
        plain.nodes = 3
        plain.zones = nil
        plain.dataDisks = 0
        plain.skewsFromStart = false
        plain.faults = .none
        plain.hasSnapshots = true
        var settings = settings
        settings.membership.isAutomatic = false
        var features = features
        features.replicationTargets = thirdSite
        return Cluster(simulator, plain, settings: settings, features: features, log: log, prefix: "m")
    }

    var simulator: Simulator { self.cluster.simulator }
    var site2: Cluster { self.target.cluster }
    var keepsVersions: Bool { self.seed.isMultiple(of: 2) }

    static func name(_ text: String) -> ObjectName {
        guard let key = ObjectKey(text) else { preconditionFailure("The key is not empty.") }
        return ObjectName(Self.bucket, key)
    }

    /// - Returns: whether both buckets exist afterwards.
    func createBuckets() async -> Bool {
        guard await self.site2.waitUntilReady(within: .seconds(60)) else { return false }
        var source = AcceptedSource(user: "source", since: HybridTime(microseconds: 1))
        source.retention = PointRetention(last: 2, hourly: 24, daily: 30) ?? source.retention
        var there = BucketSettings(versioning: self.seed % 5 < 3 ? .enabled : .never)
        there[.acceptedSource] = source.encoded
        var rules = ReplicationSettings(
            to: ReplicationTarget(remote: ClusterTarget.remote, bucket: Self.bucket.text),
            allowsDeletions: true,
            at: HybridTime(microseconds: 1)
        )
        rules.scope = .mirror
        rules.pointSeconds = UInt32(1 + self.seed % 3)
        var here = BucketSettings(versioning: self.keepsVersions ? .enabled : .never)
        here[.replication] = rules.encoded
        for (site, settings, remote) in [
            (self.site2, there, SimulatedTarget.remote), (self.cluster, here, ClusterTarget.remote),
        ] {
            let created = await site.attempt("points: create the bucket") { coordinator in
                let record = try await coordinator.protected(SimulatedRemote.record)
                try await coordinator.changeServers { $0.remotes[remote] = record }
                do { try await coordinator.createBucket(Self.bucket, settings: settings) } catch let error
                    as ClusterError where error.code == .bucketAlreadyOwned
                {}
            }
            guard case .success? = created else { return false }
        }
        return true
    }

    /// Plays until about `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        _ = await self.simulator.environment().background.map(Array(0..<4), width: 4) { story in
            while self.simulator.nanoseconds < end {
                switch story {
                case 0: await self.disturbSecondSite()
                case 1: await self.writeAndWait(seconds: 5)
                default: await self.writeBusyKey()
                }
            }
        }
    }

    private func writeBusyKey() async {
        let (choice, name, other) = self.simulator.draw {
            ($0.number(in: 0...8), Self.name("busy\($0.number(in: 0...5))"), Self.name("busy\($0.number(in: 0...5))"))
        }
        let tag = Tag(key: "at", value: "\(self.simulator.nanoseconds)")
        if choice > 5 { await self.put(name) }
        _ = await self.cluster.attempt("points: change \(name)") { coordinator in
            switch choice {
            case 0, 1: _ = try await coordinator.delete(DeleteRequest(name: name))
            case 2: _ = try await coordinator.copy(CopyRequest(source: other, target: name))
            case 3:
                _ = try await coordinator.rename(RenameRequest(other.key, to: name.key, in: Self.bucket))
            case 4: _ = try await coordinator.edit(name, nil, .tags([tag]), ifStill: nil)
            case 5: try await Self.destroyNewest(of: name, through: coordinator)
            default: break
            }
        }
        await self.sleep(upTo: 500)
    }

    static func destroyNewest(of name: ObjectName, through coordinator: Coordinator) async throws {
        guard let version = try await coordinator.newestVersion(of: name) else { return }
        _ = try await coordinator.delete(DeleteRequest(name: name, version: version.name))
    }

    private func disturbSecondSite() async {
        await self.sleep(upTo: 8_000)
        let member = self.simulator.draw { $0.pick(self.site2.members) }
        _ = member.crash(self.site2.network)
        await self.sleep(upTo: 2_000)
        self.restart(member)
    }

    func restart(_ member: Member) {
        member.machine.restart(skewMicroseconds: 0)
        self.site2.start(member)
    }

    /// Writes a new key, and takes the answer to a request for a point at its word.
    @discardableResult
    func writeAndWait(seconds: Int) async -> Bool {
        let name = Self.name("awaited\(self.simulator.nanoseconds)")
        let isWritten = await self.put(name)
        await self.simulator.sleep(nanoseconds: 1_000_000)
        guard await self.waitForPoint(seconds: seconds) else { return false }
        if isWritten, let point = await self.newestPoint(), !point.contains(where: { $0.hasPrefix("\(name.key) ") }) {
            self.report("a wait has ended although no point has \(name)")
        }
        return true
    }

    /// Does what `status --wait` does; false if no point answers in time.
    func waitForPoint(seconds: Int, meanwhile: () async -> Void = {}) async -> Bool {
        var request: UInt64?
        for _ in 0..<seconds * 4 {
            let result = await self.cluster.attempt("points: wait") { [request] coordinator -> UInt64? in
                let bucket = try await coordinator.metadata.bucketRecord(Self.bucket)
                guard let rules = bucket.settings.replication else {
                    throw ClusterError(.cancelled)
                }
                let rounds = bucket.settings.rounds(of: rules)
                guard let request, request <= rounds.requested else {
                    return try await self.cluster.features(of: coordinator).replicator.requestPoint(
                        of: Self.bucket,
                        bucket: bucket,
                        by: rules
                    )
                }
                return rounds.answered >= request ? nil : request
            }
            if case .success(let open)? = result {
                guard let open else { return true }
                if request == nil { await meanwhile() }
                request = open
            }
            await self.simulator.sleep(nanoseconds: 250_000_000)
        }
        return false
    }

    /// Reads the snapshot of a round before its point is requested; it throws if that fails.
    func expect(_ request: RoundRequest) async throws {
        let ticket = request.epoch.ticket
        if self.expected.withLock({ $0[ticket] }) == nil {
            let shown = await self.cluster.attempt("points: read the round") { coordinator in
                let bucket = try await coordinator.metadata.bucketRecord(Self.bucket)
                guard let rules = bucket.settings.replication, bucket.settings.rounds(of: rules).epoch == request.epoch,
                    case .confirming(let snapshot) = bucket.phase(of: rules)
                else { throw ClusterError(.cancelled) }
                return try await Self.contents(at: snapshot.generation, through: coordinator)
            }
            guard case .success(let contents)? = shown else {
                throw RemoteError(.sourceUnavailable, "the checker cannot read the round")
            }
            self.expected.withLock { $0[ticket] = contents }
        }
    }

    func checkPoints() async {
        for (snapshot, contents) in await self.points() {
            self.firstPoint.withLock { $0 = $0 ?? snapshot.generation }
            let wanted = self.expected.withLock { $0[snapshot.point?.ticket ?? 0] }
            guard contents != wanted else { continue }
            self.report("\(snapshot.label) shows \(contents), and its round \(wanted ?? [])")
        }
    }

    /// Oldest first; none if they cannot be read now.
    func points() async -> [(snapshot: Snapshot, contents: Contents)] {
        let result = await self.site2.attempt("points: read the points") { coordinator in
            var points: [(snapshot: Snapshot, contents: Contents)] = []
            for point in try await coordinator.bucket(Self.bucket).snapshots.points {
                points.append((point, try await Self.contents(at: point.generation, through: coordinator)))
            }
            return points
        }
        return (try? result?.get()) ?? []
    }

    func newestPoint() async -> Contents? { await self.points().last?.contents }

    /// Those of a snapshot, or with nil the present ones.
    static func contents(at snapshot: UInt64?, through coordinator: Coordinator) async throws -> Contents {
        var request = ListRequest(bucket: Self.bucket)
        request.snapshot = snapshot
        var contents: Contents = []
        repeat {
            let page = try await coordinator.list(request)
            for case .object(let key, _) in page.entries {
                let name = ObjectName(Self.bucket, key, snapshot: snapshot)
                let object = try await coordinator.open(name, version: nil).summary
                contents.append("\(key) \(object.etag) \(object.tags.map(\.value))")
            }
            request.after = page.next
        } while request.after != nil
        return contents
    }

    /// Writes a body that no other write has.
    @discardableResult
    func put(_ name: ObjectName, at site: Cluster? = nil) async -> Bool {
        let body = ByteBuffer(integer: self.writes.add(1, ordering: .relaxed).newValue)
        let request = PutRequest(name: name, metadata: ObjectMetadata(), announcedBytes: 8)
        let result = await (site ?? self.cluster).attempt("points: put \(name)") {
            try await $0.put(request, body: PiecewiseBody(body, self.simulator, pauseMicroseconds: 0))
        }
        return (try? result?.get()) != nil
    }

    func report(_ fault: String) { self.history.report(Violation(.wrongReplica, fault)) }

    private func sleep(upTo milliseconds: Int) async {
        await self.simulator.sleep(
            nanoseconds: UInt64(self.simulator.draw { $0.number(in: 1...milliseconds) }) * 1_000_000
        )
    }
}
