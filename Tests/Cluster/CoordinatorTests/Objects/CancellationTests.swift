import ChunkClient
import Content
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
import Placement
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Cancelled tasks do not wait for replies, and must not take missing ones for success.
///
/// Tasks are cancelled when a client disconnects, and when a node shuts down.
struct CancellationTests {
    /// Runs `body` in a task that has been cancelled before.
    private static func cancelled<Value: Sendable>(_ body: @escaping @Sendable () async -> Value) async throws -> Value
    {
        try await withThrowingTaskGroup(of: Value.self) { group in
            group.cancelAll()
            group.addTask { await body() }
            guard let value = try await group.next() else { throw TestFailure("no value") }
            return value
        }
    }

    @Test("R7: a cancelled deletion writes no tombstone before all nodes have deleted the chunks")
    func deletion() throws {
        try TestCluster.run { cluster in
            let manifests = cluster[0].manifests
            let (key, _) = try await cluster.register(object("a"))
            let manifest = cluster[0].metadata.ballots.manifest(in: key.partition)
            #expect(try await manifests.preventCreation(manifest) == .deleted(borrows: []))
            let refusal = try await Self.cancelled {
                await code { try await manifests.finishDeletion(of: manifest, borrows: []) }
            }
            #expect(refusal == .cancelled)
            #expect(try await manifests.preventCreation(manifest) == .deleted(borrows: []))
        }
    }

    @Test("A cancelled upload does not count its chunks as replicated after a layout change")
    func replication() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(20_000))
            let manifest = try #require(cluster.manifests().first)
            let run = SegmentRun(manifest: manifest, length: 20_000)
            let chunks = cluster[0].chunks
            #expect(await code { try await chunks.ensureReplicated(run, as: .standard) } == nil)
            let refusal = try await Self.cancelled {
                await code { try await chunks.ensureReplicated(run, as: .standard) }
            }
            #expect(refusal == .cancelled)
        }
    }

    @Test("A cancelled completion does not take an unread source for one that keeps nothing")
    func completion() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(20_000))
            let manifest = try #require(cluster.manifests().first)
            let manifests = cluster[0].manifests
            var lineage = Lineage()
            try await manifests.read([manifest], into: &lineage)
            #expect(lineage.keptBytes(by: [manifest]).bytes == 20_000)
            let refusal = try await Self.cancelled {
                await code {
                    var lineage = Lineage()
                    try await manifests.read([manifest], into: &lineage)
                }
            }
            #expect(refusal == .cancelled)
        }
    }

    @Test("A cancelled layout change does not count chunks as migrated")
    func migration() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(20_000))
            let manifest = try #require(cluster.manifests().first)
            let chunk = SegmentRun(manifest: manifest, length: 20_000).chunk(0)
            let layout = Layout(try #require(cluster[0].layout))
            let replicas = layout.primaryReplicas(of: chunk, as: .standard)
            let repair = cluster[0].maintenance.repair
            let missing = try await Self.cancelled {
                var (batch, summary) = (RepairBatch(), RepairSummary())
                batch.add(chunk, as: .standard, replicas)
                return await repair.repair(batch, into: &summary)
            }
            #expect(missing.map(\.chunk) == [chunk])
        }
    }
}
