import Content
import Coordinator
import MetadataClient
import Node
import ObjectStore
import Replication
import Runtime
import Simulation
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// The notes of replication (docs/protocol/replication.md); the simulation tests the senders.
struct ReplicationTests {
    private struct DeadTarget: ReplicaConnector {
        func open(
            _ target: ReplicationTarget,
            at remote: RemoteRecord,
            throttle: UploadThrottle?
        ) throws(RemoteError) -> any ReplicaStore {
            throw RemoteError(.sourceUnavailable, "down")
        }
    }

    private static let start = BucketSetting.document(.replication, SimulatedTarget.rules.encoded)

    private static func notes(_ cluster: TestCluster, in bucket: BucketRecord) async throws -> Int {
        try await cluster.features(0).replicator.notes(in: photos, bucket: bucket, failed: false, after: nil).notes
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

    @Test("Notes end with their replication, and with their bucket", arguments: [false, true])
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
            #expect(try await Self.notes(cluster, in: bucket) == 3)
            if deletesBucket {
                try await cluster[0].deleteBucket(photos)
            } else {
                try await cluster[0].set(.document(.replication, nil), of: photos)
            }
            await cluster.wait(.seconds(11))
            #expect(try await Self.notes(cluster, in: bucket) == 0)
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
        let mark = ReplicaMark(source: 0, version: VersionID(at: later, random: 2), time: later)
        var note = PendingReplication(created: .zero, generation: 1, at: now)
        note.compares = true
        var pages = PageSet()
        let step = ReplicationStep(
            for: note,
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
}
