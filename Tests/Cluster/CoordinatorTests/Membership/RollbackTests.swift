import ObjectStore
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// What a node does with the mark that a new connection brings.
struct RollbackTests {
    /// Writes, and returns the mark of node 1 that node 0 remembers after a heartbeat.
    private static func mark(_ cluster: TestCluster) async throws -> NodeProgress {
        try await cluster[0].put(object("a"), content(10))
        await cluster.wait()
        await cluster.nodes[1].storage.heartbeats.measureSpace()
        await cluster.wait()
        return try #require(cluster.nodes[0].storage.progress(of: cluster.nodes[1].storage.id))
    }

    @Test("Marks grow, and a node has its own after a crash")
    func kept() throws {
        try TestCluster.run { cluster in
            let (first, second) = (try await Self.mark(cluster), try await Self.mark(cluster))
            #expect(second.follows(first))
            cluster.nodes[1].machine.crash()
            cluster.network.crashed(cluster.nodes[1].storage.id)
            let restarted = try await cluster.restarted(1)
            let (node, peer) = (restarted.nodes[1].storage, restarted.nodes[0].storage.id)
            #expect(node.confirm(second, rememberedBy: peer) && node.isInService)
            let later = NodeProgress(second.start, sequence: second.sequence + 1_000)
            #expect(!node.confirm(later, rememberedBy: peer) && !node.isInService)
        }
    }

    @Test("A node that was restored with its memory is found, however much it has written since")
    func restoredWithMemory() throws {
        try TestCluster.run { cluster in
            let sent = try await Self.mark(cluster)
            for _ in 0..<20 { try await cluster[0].put(object("b"), content(10)) }
            let (node, peer) = (cluster.nodes[1].storage, cluster.nodes[0].storage.id)
            #expect(node.confirm(sent, rememberedBy: peer))
            let forgotten = NodeProgress(sent.start, sequence: sent.sequence + 1)
            #expect(!node.confirm(forgotten, rememberedBy: peer) && !node.isInService)
        }
    }
}
