import Content
import Coordinator
import MetadataClient
import Node
import ObjectStore
import PeerProtocol
import Replication
import Runtime
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Simulation

/// The pending replications of replication (docs/protocol/replication.md); the simulation tests the senders.
struct ReplicationTests {
    private struct DeadTarget: TargetConnector {
        func open(
            _ target: ReplicationTarget,
            at remote: RemoteRecord,
            throttle: UploadThrottle?
        ) throws(RemoteError) -> any TargetStore {
            throw RemoteError(.sourceUnavailable, "down")
        }
    }

    private final class Connector: TargetConnector {
        let target = Mutex<SimulatedTarget?>(nil)

        func open(_ place: ReplicationTarget, at remote: RemoteRecord, throttle: UploadThrottle?)
            async throws(RemoteError) -> any TargetStore
        {
            guard let target = self.target.withLock({ $0 }) else { throw RemoteError(.sourceUnavailable, "down") }
            return try await target.open(place, at: remote, throttle: throttle)
        }
    }

    private static let start = BucketSetting.document(.replication, SimulatedTarget.rules.encoded)

    private static func entries(_ cluster: TestCluster, in bucket: BucketRecord) async throws -> Int {
        try await cluster.features(0).replicator.entries(in: photos, bucket: bucket, failed: false, after: nil).entries
            .count
    }

    @Test("A replicated put takes two round trips and one sync per replica, as any put does")
    func cost() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[0].set(Self.start, of: photos)
            try await cluster[0].put(object("first"), content(100))
            await cluster.wait(.seconds(2))
            cluster.clearLedgers()
            let before = cluster.syncs.rows
            #expect(try await cluster.roundTrips { try await cluster[0].put(object("a"), content(100)) } == 2)
            #expect(cluster.nodes[0].ledger.counts == ["prepare object": 3, "accept object": 3])
            #expect(cluster.syncs.rows - before == 3)
            #expect(try await cluster[0].open(object("a")).summary.replicationStatus == .pending)
        }
    }

    @Test("Pending replications end with their replication, and with their bucket", arguments: [false, true])
    func cleanup(deletesBucket: Bool) throws {
        let configure: @Sendable (inout FeatureConfiguration) -> Void = { $0.replicationTargets = DeadTarget() }
        try TestCluster.run(features: configure) { cluster in
            try await cluster[0].set(Self.start, of: photos)
            let bucket = try await cluster[0].metadata.bucketRecord(photos)
            for key in ["a", "b", "c"] {
                try await cluster[0].put(object(key), content(100))
                try await cluster[0].delete(object(key), condition: .none)
            }
            for node in cluster.nodes { node.start(node.composed.features.replicator.workers) }
            await cluster.wait(.seconds(11))
            #expect(try await Self.entries(cluster, in: bucket) == 3)
            if deletesBucket {
                try await cluster[0].deleteBucket(photos)
            } else {
                try await cluster[0].set(.document(.replication, nil), of: photos)
            }
            await cluster.wait(.seconds(11))
            #expect(try await Self.entries(cluster, in: bucket) == 0)
        }
    }

    @Test("A cluster from a backup leaves later replicas alone", arguments: [Versioning.never, .enabled])
    func restored(versioning: Versioning) throws {
        let old = HybridTime(microseconds: 1_000)
        let later = old.next
        let now = later.next
        var settings = BucketSettings()
        settings.set(Self.start)
        settings.pauseReplication(at: now)
        let rules = try #require(settings.replication)
        let version = Version(
            id: VersionID(at: old, random: 1),
            etag: "a",
            size: 0,
            modified: old,
            checksums: [],
            content: .inline([]),
            attributes: ObjectAttributes(metadata: ObjectMetadata())
        )
        let mark = RemoteCopyMark(source: 0, version: VersionID(at: later, random: 2), time: later)
        var pending = PendingReplication(created: .zero, generation: 1, at: now)
        pending.compares = true
        var pages = PageSet()
        let step = ReplicationStep(
            for: pending,
            of: ObjectRecord(versions: [version], garbage: [], modified: old),
            in: .init(
                of: object("a").key,
                by: rules,
                versioning: versioning,
                target: .replica(mark),
                targetKeepsVersions: true
            ),
            pages: &pages
        )
        #expect(rules.isPaused && step.action == nil && step.rest?.problem == .newerAtTarget)
    }

    /// Runs the senders of "photos" to a target without faults.
    private static func runWithTarget(_ body: @escaping @Sendable (TestCluster, SimulatedTarget) async throws -> Void)
        throws
    {
        let connector = Connector()
        try TestCluster.run(
            features: { $0.replicationTargets = connector },
            { cluster in
                let target = SimulatedTarget(cluster.simulator, isTriolet: true, keepsVersions: false)
                target.hasFaults.store(false, ordering: .relaxed)
                let id = try await cluster[0].bucket(photos).id
                target.ids.withLock { $0[photos] = id }
                connector.target.withLock { $0 = target }
                await cluster.warmUp()
                try await cluster[0].changeServers { $0.remotes[SimulatedTarget.remote] = SimulatedRemote.record }
                defer { for node in cluster.nodes { node.composed.features.replicator.stop() } }
                try await body(cluster, target)
            }
        )
    }

    private static func startSenders(of cluster: TestCluster) {
        for node in cluster.nodes { node.start(node.composed.features.replicator.workers) }
    }

    @Test("A replica's list of pending replications has a key whose row is damaged, so that a quorum decides it")
    func damagedRow() throws {
        try TestCluster.run { cluster in
            try await cluster[0].set(Self.start, of: photos)
            try await cluster[0].put(object("a"), content(100))
            await cluster.wait()
            let key = try await cluster.register(object("a")).key
            try await cluster.damage(key, at: 0)
            let bucket = try #require(key.bucket)
            let page = try await cluster[0].metadata.local.scan(
                ScanRequest(.unreplicated(bucket, failed: false), after: nil, limit: 9)
            )
            #expect(page.rows.map(\.content) == [.corrupt])
        }
    }

    @Test("An unreadable record keeps the count incomplete, and holds deletions until an operator releases them")
    func unreadableRecord() throws {
        try Self.runWithTarget { cluster, target in
            try await cluster[0].set(Self.start, of: photos)
            try await cluster[0].put(object("old"), content(100))
            Self.startSenders(of: cluster)
            await cluster.wait(.seconds(20))
            target.isDown.store(true, ordering: .relaxed)
            _ = try await cluster[0].copy(CopyRequest(source: object("old"), target: object("new")))
            await cluster.wait()
            let key = try await cluster.register(object("new")).key
            for index in 0..<3 { try await cluster.damage(key, at: index) }
            try await cluster[0].delete(object("old"))
            target.isDown.store(false, ordering: .relaxed)
            await cluster.wait(.seconds(60))
            #expect(target.log(of: object("old")).count == 1, "The target keeps the only readable copy.")

            let bucket = try await cluster[0].metadata.bucketRecord(photos)
            var rules = try #require(bucket.settings.replication)
            let (count, isComplete) = try await cluster.features(0).replicator.count(
                in: photos,
                bucket: bucket,
                by: rules
            )
            #expect(!isComplete && count.held == 1 && count.error?.contains("\"new\"") == true)

            rules.released = cluster[0].metadata.ballots.now()
            try await cluster[0].set(.document(.replication, rules.encoded), of: photos)
            await cluster.wait(.seconds(60))
            #expect(target.log(of: object("old")).count == 2)
        }
    }

    @Test("An initial sync sends the keys behind an unreadable record, and ends only when that record can be read")
    func unreadableDuringSync() throws {
        try Self.runWithTarget { cluster, target in
            for key in ["a", "b", "c"] { try await cluster[0].put(object(key), content(100)) }
            await cluster.wait()
            let key = try await cluster.register(object("b")).key
            let body = try await cluster.overwrite(key)
            try await cluster[0].set(Self.start, of: photos)
            Self.startSenders(of: cluster)
            func isComplete() async throws -> Bool {
                await cluster.wait(.seconds(30))
                let settings = try await cluster[0].metadata.bucketRecord(photos).settings
                return settings.resync(of: try #require(settings.replication)).isComplete
            }
            #expect(try await !isComplete())
            #expect(["a", "b", "c"].map { target.log(of: object($0)).count } == [1, 0, 1])
            try await cluster.overwrite(key, with: body)
            #expect(try await isComplete())
            #expect(target.log(of: object("b")).count == 1)
        }
    }

    @Test("The runner lists the workers of a bucket for as long as the node sends that bucket")
    func workers() throws {
        try Self.runWithTarget { cluster, _ in
            func names() async -> [String] {
                await cluster.wait(.seconds(10))
                return cluster.nodes.flatMap { $0.composed.runner.statuses.map(\.name) }.filter {
                    $0.hasSuffix("(photos)")
                }
            }
            try await cluster[0].set(Self.start, of: photos)
            Self.startSenders(of: cluster)
            #expect(
                await names()
                    == ["replicate-changes", "replicate-failed-keys", "resync-target"].map { "\($0) (photos)" }
            )
            try await cluster[0].set(.document(.replication, nil), of: photos)
            #expect(await names() == [])
        }
    }
}
