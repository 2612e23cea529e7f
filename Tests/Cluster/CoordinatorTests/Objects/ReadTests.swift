import Coordinator
import Maintenance
import MetadataClient
import NIOCore
import ObjectStore
import Placement
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport

/// Replicas that a read requests: a majority first, and the others if that does not suffice.
struct ReadTests {
    /// The nodes in the order in which node 0 reads from them: itself, the second, the third.
    private static func second(_ cluster: TestCluster, _ name: ObjectName) async throws -> Int {
        let (key, _) = try await cluster.register(name)
        let layout = try #require(cluster.nodes[0].storage.layouts.layout)
        let own = cluster.nodes[0].storage.id
        let second = try #require(layout.replicaSet(of: key.partition).first { $0 != own })
        return try #require(cluster.nodes.firstIndex { $0.storage.id == second })
    }

    private static func third(_ cluster: TestCluster, _ name: ObjectName) async throws -> Int {
        3 - (try await Self.second(cluster, name))
    }

    private static func isolate(_ index: Int, in cluster: TestCluster) {
        for other in cluster.nodes.indices where other != index {
            let (lost, rest) = (cluster.nodes[index].machine, cluster.nodes[other].machine)
            cluster.network.cut(from: lost, to: rest)
            cluster.network.cut(from: rest, to: lost)
        }
    }

    /// Requests of one read by node 0, and its duration in ms.
    private static func read(
        _ cluster: TestCluster,
        _ name: ObjectName
    ) async throws -> (size: UInt64, reads: Int, others: Int, milliseconds: Double) {
        cluster.clearLedgers()
        let begin = cluster.simulator.nanoseconds
        let found = try await cluster[0].open(name)
        let time = Double(cluster.simulator.nanoseconds - begin) / 1_000_000
        await cluster.wait(.milliseconds(100))
        let counts = cluster.nodes[0].ledger.counts
        let reads = counts["read object"] ?? 0
        return (found.summary.size, reads, counts.values.reduce(0, +) - reads, time)
    }

    /// The cached bucket is never revalidated.
    private static func knowing(_ settings: inout CoordinatorSettings) {
        settings.metadata.bucketCacheAge = .seconds(3_600)
    }

    @Test("A node reads from itself and one other replica; the third gets no request")
    func quiet() throws {
        try TestCluster.run(settings: Self.knowing) { cluster in
            for number in 0..<20 {
                try await cluster[0].put(object("\(number)"), content(100))
            }
            await cluster.wait()
            for number in 0..<20 {
                let read = try await Self.read(cluster, object("\(number)"))
                #expect(read.reads == 2)
                #expect(read.others == 0)
            }
        }
    }

    @Test("Reads of rows in memory start no tasks but the hedge timer's; others one per replica")
    func tasks() throws {
        try TestCluster.run(settings: Self.knowing) { cluster in
            let name = object("a")
            try await cluster[0].put(name, content(100))
            for (missPermille, expected) in [(0, 0...10), (1_000, 200...210)] {
                for node in cluster.nodes { node.machine.engine.setMisses(permille: missPermille) }
                await cluster.wait()
                let before = cluster.simulator.tasksStarted
                for _ in 0..<100 {
                    let found = try await cluster[0].open(name)
                    #expect(found.summary.size == 100)
                }
                let tasks = Int(cluster.simulator.tasksStarted - before)
                #expect(expected.contains(tasks), "\(tasks) tasks for 100 reads")
            }
        }
    }

    @Test("A reply after the hedge delay still counts")
    func late() throws {
        try TestCluster.run(settings: Self.knowing) { cluster in
            let name = object("a")
            try await cluster[0].put(name, content(100))
            await cluster.wait()
            let second = try await Self.second(cluster, name)
            Self.isolate(3 - second, in: cluster)
            cluster.nodes[second].machine.pause(for: .milliseconds(50))
            let read = try await Self.read(cluster, name)
            #expect(read.size == 100)
            #expect(read.reads == 3, "No request is repeated.")
        }
    }

    @Test("If two replicas differ, the third decides, and nothing is written")
    func disagreement() throws {
        try TestCluster.run { cluster in
            let name = object("a")
            try await cluster[0].put(name, content(100))
            await cluster.wait()
            Self.isolate(try await Self.second(cluster, name), in: cluster)
            try await cluster[0].put(name, content(200))
            cluster.network.restoreLinks()
            let read = try await Self.read(cluster, name)
            #expect(read.size == 200)
            #expect(read.reads == 3)
            #expect(read.others == 0)
        }
    }

    @Test("An outdated replica that was not read stays outdated until anti-entropy")
    func behind() throws {
        try TestCluster.run { cluster in
            let name = object("a")
            try await cluster[0].put(name, content(100))
            await cluster.wait()
            let third = try await Self.third(cluster, name)
            Self.isolate(third, in: cluster)
            try await cluster[0].put(name, content(200))
            cluster.network.restoreLinks()
            #expect(try await Self.read(cluster, name).reads == 2)
            // It still counts for a majority: its own reads find the newer value.
            #expect(try await cluster[third].open(name).summary.size == 200)
            #expect(await cluster[third].maintenance.antiEntropy.compare().rows > 0)
        }
    }

    @Test("A node that hangs delays one read by 20 ms at most, and the next ones not at all")
    func hanging() throws {
        try TestCluster.run { cluster in
            let name = object("a")
            try await cluster[0].put(name, content(100))
            await cluster.wait()
            let second = try await Self.second(cluster, name)
            cluster.nodes[second].machine.pause(for: .seconds(3))
            let slow = try await Self.read(cluster, name)
            #expect(slow.reads == 3)
            #expect((15...21).contains(slow.milliseconds))
            for _ in 1...3 {
                let read = try await Self.read(cluster, name)
                #expect(read.reads == 2)
                #expect(read.milliseconds < 5)
            }
            await cluster.wait(.seconds(4))
            let again = try await Self.read(cluster, name)
            #expect(again.reads == 2)
            #expect(cluster.nodes[0].ledger.entries.allSatisfy { !$0.request.contains("accept") })
        }
    }

    @Test("A node that refuses connections is replaced at once")
    func down() throws {
        try TestCluster.run { cluster in
            let name = object("a")
            try await cluster[0].put(name, content(100))
            await cluster.wait()
            let second = try await Self.second(cluster, name)
            cluster.nodes[second].machine.crash()
            cluster.network.crashed(cluster.nodes[second].storage.id)
            let first = try await Self.read(cluster, name)
            #expect(first.reads == 3)
            #expect(first.milliseconds < 5)
            #expect(try await Self.read(cluster, name).reads == 2)
        }
    }

    @Test("Many reads beside a hanging node all end soon after one hedge delay")
    func many() throws {
        try TestCluster.run { cluster in
            let names = (0..<50).map { object("\($0)") }
            for name in names { try await cluster[0].put(name, content(100)) }
            await cluster.wait()
            cluster.nodes[1].machine.pause(for: .seconds(3))
            let begin = cluster.simulator.nanoseconds
            try await withThrowingTaskGroup(of: Void.self) { group in
                for name in names {
                    group.addTask { _ = try await cluster[0].open(name) }
                }
                try await group.waitForAll()
            }
            let time = Double(cluster.simulator.nanoseconds - begin) / 1_000_000
            #expect(time < 25)
        }
    }
}
