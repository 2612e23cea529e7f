import ChunkStore
import Coordinator
import Maintenance
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// The cost of work on many keys: deletions, garbage collection, and lists during a layout change.
struct BulkTests {
    private static func fill(_ cluster: TestCluster, count: Int, bytes: Int) async -> [DeleteRequest] {
        let names = (0..<count).map { object("key-\(1_000 + $0)") }
        let codes = await cluster.simulator.environment().background.map(names, width: 64) { name in
            await code { try await cluster[0].put(name, content(bytes)) }
        }
        #expect(codes.allSatisfy { $0 == .some(nil) })
        await cluster.wait(.seconds(120))
        cluster.clearLedgers()
        return names.map { DeleteRequest(name: $0, condition: .none) }
    }

    private static func messages(_ cluster: TestCluster) -> Int {
        cluster.nodes.reduce(0) { $0 + $1.ledger.entries.count(where: \.isRemote) }
    }

    @Test("The deletion of many keys shares messages and syncs", .slow)
    func deletes() throws {
        try TestCluster.run { cluster in
            let requests = await Self.fill(cluster, count: 1_000, bytes: 10)
            let syncs = cluster.syncs.rows
            for result in await cluster[1].delete(requests) { _ = try result.get() }
            await cluster.wait()
            #expect(Self.messages(cluster) <= 100)
            #expect(cluster.syncs.rows - syncs <= 150)
            #expect(try await cluster[2].list(ListRequest(bucket: photos)).entries.isEmpty)
        }
    }

    @Test("Many deletions of many keys at the same time overload no replica")
    func concurrentDeletes() throws {
        try TestCluster.run { cluster in
            let results = await cluster.simulator.environment().background.map(Array(0..<12), width: 12) { list in
                await cluster[0].delete(
                    (0..<128).map { DeleteRequest(name: object("\(list)-\($0)"), condition: .none) }
                )
            }
            for result in results.flatMap({ $0 ?? [] }) { _ = try result.get() }
        }
    }

    @Test("Garbage collection of many keys shares messages, and syncs of volumes", .slow)
    func garbage() throws {
        try TestCluster.run { cluster in
            _ = await cluster[0].delete(await Self.fill(cluster, count: 256, bytes: 17_000))
            cluster.clearLedgers()
            let syncs = cluster.syncs.chunks
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
            #expect(Self.messages(cluster) <= 2 * 256)
            #expect(cluster.syncs.chunks - syncs <= 256 / 2)
        }
    }

    /// One node with 1,000 keys, and a second that has joined without any row so far.
    private static func joint(_ body: @escaping @Sendable (TestCluster) async throws -> Void) throws {
        try TestCluster.run(1) { formed in
            _ = await Self.fill(formed, count: 1_000, bytes: 10)
            let cluster = try await formed.adding(formed.simulator.machine("n2"))
            await cluster.wait()
            let joint = try MembershipChange.add(cluster.nodes[1].storage.description).joint(
                after: try #require(cluster[0].layout)
            )
            for node in cluster.nodes { try await node.storage.adopt(joint) }
            await cluster.wait()
            cluster.clearLedgers()
            try await body(cluster)
        }
    }

    @Test("A list during a layout change reads no register that was chosen before it")
    func listDuringChange() throws {
        try Self.joint { cluster in
            try await cluster[0].put(object("key-1500"), content(20))
            await cluster.wait()
            cluster.clearLedgers()
            #expect(try await cluster[0].list(ListRequest(bucket: photos)).entries.count == 1_000)
            // As in a stable cluster of two nodes.
            #expect(cluster.nodes[0].ledger.counts.filter { $0.key != "read bucket" } == ["scan": 2])
        }
    }

    @Test("A write that only the old replicas have accepted is listed only after the new ones have it")
    func listOfUnchosen() throws {
        try Self.joint { cluster in
            let key = RegisterKey.object(try await cluster[0].metadata.bucketRecord(photos).id, object("new").key)
            let other = RegisterKey.object(try #require(key.bucket), object("key-1000").key)
            let value = try #require(try await cluster[0].metadata.read(other).value)
            let ballot = cluster[0].metadata.ballots.ballot(above: .zero, for: key)
            #expect(
                try await cluster.nodes[0].storage.register(key, .accept(ballot, value, generation: 1)) == .accepted
            )
            #expect(
                try await cluster[0].list(ListRequest(bucket: photos, prefix: Array("new".utf8))).entries.count == 1
            )
            guard case .row(_, let copied) = try await cluster.nodes[1].storage.register(key, .read) else {
                throw ClusterError(.internalError)
            }
            #expect(copied?.body == value.body)
        }
    }
}
