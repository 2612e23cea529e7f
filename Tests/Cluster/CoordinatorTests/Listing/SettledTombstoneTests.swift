import Content
import Maintenance
import MetadataClient
import NIOCore
import ObjectStore
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Listings over tombstones that cannot be erased, since a node is down.
struct SettledTombstoneTests {
    /// Deletes 50 keys before the last one while the third node is away; then some nodes settle.
    private static func run(
        settling nodes: [Int],
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        try TestCluster.run { cluster in
            let names = (100...150).map { object("\($0)") }
            for name in names { try await cluster[0].put(name, content(10)) }
            await cluster.wait()
            cluster.isolate(2)
            for name in names.dropLast() { try await cluster[0].delete(name) }
            for node in nodes + nodes { await cluster[node].maintenance.tombstones.settle() }
            await cluster.wait()
            cluster.clearLedgers()
            try await body(cluster)
        }
    }

    private static func firstKey(_ coordinator: Coordinator) async throws -> String? {
        let page = try await coordinator.list(ListRequest(bucket: photos, limit: 1))
        guard case .object(let key, _)? = page.entries.first else { return nil }
        return key.description
    }

    @Test("A listing skips settled tombstones in one round")
    func settled() throws {
        try Self.run(settling: [0, 1]) { cluster in
            let first = try await Self.firstKey(cluster[0])
            #expect(first == "150")
            #expect(cluster.nodes[0].ledger.counts["scan"] == 3)
        }
    }

    @Test("Tombstones that only one node has settled are compared, not read one by one")
    func compared() throws {
        try Self.run(settling: [1]) { cluster in
            let first = try await Self.firstKey(cluster[0])
            #expect(first == "150")
            let counts = cluster.nodes[0].ledger.counts
            #expect(counts["compare rows"] == 3 && counts["read object"] == nil)
        }
    }

    @Test("A node that has missed the deletions brings no object back; a put does")
    func stale() throws {
        try Self.run(settling: [0, 1]) { cluster in
            cluster.network.restoreLinks()
            cluster.isolate(0)
            #expect(try await Self.firstKey(cluster[2]) == "150")
            try await cluster[2].put(object("120"), content(10))
            #expect(try await Self.firstKey(cluster[1]) == "120")
            #expect(cluster.nodes[1].machine.engine.keys(of: .deleted).count == 49)
        }
    }

    @Test("Settled tombstones are erased like others")
    func erased() throws {
        try Self.run(settling: [0, 1]) { cluster in
            cluster.network.restoreLinks()
            await cluster.wait(.seconds(700))
            await cluster.collectAll()
            #expect(cluster.nodes.allSatisfy { $0.machine.engine.keys(of: .deleted).isEmpty })
            #expect(cluster.keys(at: 0).count { $0.bucket != nil } == 1)
        }
    }
}
