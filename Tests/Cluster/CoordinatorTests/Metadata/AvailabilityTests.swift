import Coordinator
import Maintenance
import NIOCore
import ObjectStore
import Placement
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// One node of three is partitioned.
struct AvailabilityTests {
    /// Partitions a node, in both directions.
    private static func isolate(_ index: Int, in cluster: TestCluster) {
        for other in cluster.nodes.indices where other != index {
            let (lost, rest) = (cluster.nodes[index].machine, cluster.nodes[other].machine)
            cluster.network.cut(from: lost, to: rest)
            cluster.network.cut(from: rest, to: lost)
        }
    }

    @Test("With one node partitioned, all operations succeed through the others", .slow, arguments: 0..<3)
    func oneDown(lost: Int) throws {
        try TestCluster.run { cluster in
            let large = content(Limit.chunkBytes + 5)
            try await cluster[0].put(object("before"), large)
            Self.isolate(lost, in: cluster)
            let (first, second) = (cluster[lost + 1], cluster[lost + 2])
            #expect(try await first.get(object("before")) == large)
            try await first.put(object("small"), content(10))
            try await first.put(object("large"), large)
            #expect(try await second.get(object("large")) == large)
            _ = try await second.copy(CopyRequest(source: object("large"), target: object("c")))
            _ = try await second.copy(CopyRequest(source: object("large"), target: object("i"), mode: .independent))
            #expect(try await first.get(object("i")) == large)
            try await second.delete(object("before"))
            let listed = try await first.list(ListRequest(bucket: photos)).entries.count
            #expect(listed == 4)
            try await second.createBucket(bucket("another"))
            try await first.deleteBucket(bucket("another"))
        }
    }

    @Test("A partitioned node fails all operations; after it is connected again it misses nothing")
    func minority() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(10))
            Self.isolate(0, in: cluster)
            try await cluster[1].put(object("a"), content(20))
            for attempt in 0..<3 {
                let code = await code {
                    switch attempt {
                    case 0: _ = try await cluster[0].open(object("a"))
                    case 1: try await cluster[0].put(object("a"), content(30))
                    default: _ = try await cluster[0].list(ListRequest(bucket: photos))
                    }
                }
                #expect(code == .quorumUnavailable, "attempt \(attempt)")
            }
            cluster.network.restoreLinks()
            #expect(try await cluster[0].get(object("a")) == content(20))
        }
    }

    @Test("A node does not repeat garbage collection that others finished while it was down")
    func catchingUp() throws {
        try TestCluster.run { cluster in
            for number in 0..<5 {
                try await cluster[0].put(object("\(number)"), content(20_000))
                try await cluster[0].delete(object("\(number)"))
            }
            await cluster.wait()
            Self.isolate(2, in: cluster)
            for _ in 0..<3 {
                await cluster.wait(.seconds(120))
                for node in 0..<2 { _ = await cluster[node].maintenance.garbage.collect() }
            }
            cluster.network.restoreLinks()
            await cluster.wait(.seconds(120))
            // The first collections finish what needed all nodes, and update the own rows.
            var rows: [Int] = []
            for _ in 0..<4 {
                for node in cluster.nodes {
                    rows.append(await node.coordinator.maintenance.garbage.collect().rows)
                }
                await cluster.wait(.seconds(120))
            }
            #expect(rows.prefix(3).contains { $0 > 0 })
            #expect(rows.suffix(3) == [0, 0, 0])
            #expect(cluster.chunks == 0)
        }
    }

    @Test("Nodes that start at the same time agree on the first layout", arguments: UInt64(0)..<10)
    func formation(seed: UInt64) throws {
        try TestCluster.run(4, seed: seed) { cluster in
            let layouts = Set(cluster.nodes.map { $0.storage.layouts.layout?.record })
            #expect(layouts.count == 1)
            #expect(layouts.first??.epoch == 1)
            try await cluster[3].put(object("a"), content(10))
        }
    }
}
