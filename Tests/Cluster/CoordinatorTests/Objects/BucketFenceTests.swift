import Content
import MetadataClient
import ObjectStore
import Placement
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Writes that one replica has accepted, which the deletion of their bucket does not fence.
struct BucketFenceTests {
    /// Executes a write of node 0 whose accept, after `passing` others, reaches no other node.
    private static func acceptAlone(
        _ cluster: TestCluster,
        after passing: Int = 0,
        _ write: @Sendable () async throws -> Void
    ) async {
        let delays = DelayedFailpoints(of: 0, in: cluster)
        delays.arm(.accept, after: passing)
        async let result = code(write)
        await delays.reached(.accept)
        cluster.isolate(0)
        delays.open(.accept)
        #expect(await result == .outcomeUnknown)
    }

    @Test("A read does not complete a put in a bucket that is then deleted")
    func read() throws {
        try TestCluster.run { cluster in
            await Self.acceptAlone(cluster) { try await cluster[0].put(object("a"), content(100)) }
            let metadata = cluster[1].metadata
            let active = try await metadata.writableBucket(photos)
            let begin = BucketChange.beginDelete(active.id, generation: active.generation)
            guard case .deleting(let deleting) = try await metadata.writer.change(.bucket(photos), begin).outcome,
                let layout = metadata.layouts.layout
            else { preconditionFailure("Nothing else changes the bucket.") }
            _ = try await cluster[1].operations.buckets.fence(deleting, by: layout)

            // The fenced nodes have no row, so the deletion goes on to its last step.
            cluster.network.restoreLinks()
            cluster.isolate(2)
            await cluster.wait()
            let isRead = await code { _ = try await cluster[0].get(object("a")) } == nil
            let finish = BucketChange.finishDelete(deleting.id, generation: deleting.generation)
            let outcome = try await metadata.writer.change(.bucket(photos), finish).outcome
            #expect(isRead != (outcome == .deleted))
        }
    }

    @Test("A deletion that decides a completion keeps the bucket", arguments: UInt64(1)...8)
    func completion(seed: UInt64) throws {
        try TestCluster.run(seed: seed) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            let part = try await cluster[0].put(1, of: upload, content(100))
            await Self.acceptAlone(cluster, after: 1) {
                _ = try await cluster[0].complete(upload, [part])
            }
            let delays = DelayedFailpoints(of: 1, in: cluster)
            delays.arm(.prepare)
            async let deletion = code { try await cluster[1].deleteBucket(photos) }
            await delays.reached(.prepare)
            cluster.network.restoreLinks()
            await cluster.wait()
            delays.open(.prepare)
            #expect(await deletion == .bucketNotEmpty)
        }
    }
}
