import ChunkClient
import ChunkStore
import Coordinator
import MetadataClient
import NIOCore
import ObjectStore
import Placement
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// A node is paused: it keeps its connections, but does not reply.
@Suite(.slow)
struct PausedNodeTests {
    private static let durationMax = Duration.milliseconds(500)

    private static func put(_ number: Int, _ cluster: TestCluster) async throws {
        try await cluster[number % 4].put(
            object("\(number)"),
            content(40_000, seed: UInt64(number)),
            storageClass: .reducedRedundancy
        )
    }

    @Test(
        "Content whose primary replica is paused is written to a handoff node and read from there",
        arguments: UInt64(1)...3
    )
    func standsStill(seed: UInt64) throws {
        try TestCluster.run(5, seed: seed) { cluster in
            for number in 0..<20 { try await Self.put(number, cluster) }
            cluster.nodes[4].machine.pause(for: .seconds(60))
            var slow = 0
            for number in 20..<60 {
                let time = try await cluster.time { try await Self.put(number, cluster) }
                #expect(time < Self.durationMax, "put \(number)")
                if time > .milliseconds(200) { slow += 1 }
            }
            // At each of four coordinators one write waits for the timeout; the others do not.
            #expect((1...4).contains(slow))
            for number in 0..<60 {
                let time = try await cluster.time {
                    let found = try await cluster[number % 4].get(object("\(number)"))
                    #expect(found == content(40_000, seed: UInt64(number)))
                }
                #expect(time < Self.durationMax, "get \(number)")
            }
        }
    }

    @Test("A resumed node gets chunks again, and handoffs are returned to it")
    func back() throws {
        try TestCluster.run(5, seed: 1) { cluster in
            cluster.nodes[4].machine.pause(for: .seconds(10))
            for number in 0..<20 { try await Self.put(number, cluster) }
            await cluster.wait(.seconds(30))
            let before = cluster.nodes[4].storage.chunkStatistics.chunks
            for number in 20..<60 { try await Self.put(number, cluster) }
            await cluster.wait()
            #expect(cluster.nodes[4].storage.chunkStatistics.chunks > before + 5)
            for number in 0..<60 { try await cluster[number % 4].delete(object("\(number)")) }
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("Only changes that were just forwarded wait for a paused affinity node")
    func affinity() throws {
        let change: @Sendable (inout CoordinatorSettings) -> Void = { $0.metadata.forwardAfter = 0 }
        try TestCluster.run(settings: change) { cluster in
            let name = object("a")
            let (key, _) = try await cluster.register(name)
            let layout = try #require(cluster.nodes[0].storage.layouts.layout)
            let first = layout.replicaSet(of: key.partition)[0]
            let primaryReplica = try #require(cluster.nodes.firstIndex { $0.storage.id == first })
            let other = cluster[primaryReplica + 1]
            try await other.put(name, content(100))
            cluster.nodes[primaryReplica].machine.pause(for: .seconds(60))
            await withTaskGroup { group in
                group.addTask { _ = try? await other.put(name, content(200)) }
                await cluster.wait(.milliseconds(1_500))
                for number in 1...10 {
                    let body = content(300, seed: UInt64(number))
                    let time = await cluster.time { _ = try? await other.put(name, body) }
                    #expect(time < Self.durationMax, "put \(number)")
                    let found = try? await cluster[primaryReplica + 2].get(name)
                    #expect(found == body)
                }
            }
        }
    }

    @Test("Changes of a contended key do not wait for a paused replica", arguments: UInt64(1)...4)
    func contended(seed: UInt64) throws {
        let change: @Sendable (inout CoordinatorSettings) -> Void = {
            $0.metadata.forwardAfter = 1_000
        }
        try TestCluster.run(seed: seed, settings: change) { cluster in
            let name = object("a")
            try await cluster[0].put(name, content(100))
            cluster.nodes[2].machine.pause(for: .seconds(60))
            for round in 0..<20 {
                let slowest = try await Self.slowest(of: 4, in: cluster) { number in
                    let body = content(100, seed: UInt64(round * 4 + number))
                    try await cluster[number % 2].put(name, body)
                }
                #expect(slowest < Self.durationMax, "\(slowest) in round \(round)")
            }
        }
    }

    @Test("Small bodies reserve no more memory than they need while a node is paused")
    func smallBodies() throws {
        try TestCluster.run { cluster in
            cluster.nodes[2].machine.pause(for: .seconds(60))
            let slowest = try await Self.slowest(of: 100, in: cluster) { number in
                let body = content(20_000, seed: UInt64(number))
                try await cluster[0].put(object("\(number)"), body)
            }
            #expect(slowest < Self.durationMax, "\(slowest)")
        }
    }

    @Test("Copies for an unresponsive node are given up, and free their memory for others")
    func largeBodies() throws {
        let change: @Sendable (inout CoordinatorSettings) -> Void = {
            $0.chunks.uploadBytes = 2 * Limit.chunkBytes
        }
        try TestCluster.run(settings: change) { cluster in
            cluster.nodes[2].machine.pause(for: .seconds(60))
            var slow = 0
            for number in 0..<8 {
                let body = content(Limit.chunkBytes, seed: UInt64(number))
                let time = try await cluster.time {
                    try await cluster[number % 2].put(object("\(number)"), body)
                }
                #expect(time < .seconds(2), "put \(number)")
                if time > Self.durationMax { slow += 1 }
            }
            // At each of two coordinators one put waits until the memory is free.
            #expect(slow <= 2)
        }
    }

    @Test("A chunk whose nearest source is paused is pulled from the next one")
    func source() throws {
        try TestCluster.run(5) { cluster in
            for number in 0..<6 {
                let body = content(40_000, seed: UInt64(number))
                try await cluster[0].put(object("s\(number)"), body, storageClass: .reducedRedundancy)
            }
            await cluster.wait()
            for paused in 0..<4 {
                cluster.nodes[paused].machine.pause(for: .seconds(3))
                let slowest = try await Self.slowest(of: 6, in: cluster) { number in
                    let name = object("\(paused) \(number)")
                    var request = CopyRequest(source: object("s\(number)"), target: name)
                    request.mode = .independent
                    _ = try await cluster[4].copy(request)
                }
                // Each step of the copy may wait for one hedge delay, but none for the pause.
                #expect(slowest < .seconds(2), "while \(paused) stands still: \(slowest)")
                await cluster.wait(.seconds(10))
            }
        }
    }

    /// Virtual time of the slowest of some concurrent operations.
    private static func slowest(
        of count: Int,
        in cluster: TestCluster,
        _ work: @escaping @Sendable (Int) async throws -> Void
    ) async throws -> Duration {
        try await withThrowingTaskGroup(of: Duration.self) { group in
            for number in 0..<count {
                group.addTask { try await cluster.time { try await work(number) } }
            }
            return try await group.reduce(.zero, max)
        }
    }
}
