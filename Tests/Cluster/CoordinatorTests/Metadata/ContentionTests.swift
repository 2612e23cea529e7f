import Coordinator
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Many clients change one key.
@Suite(.slow)
struct ContentionTests {
    private static let workers = 4
    private static let changesEach = 100

    @Test("Without failures every change of a contended key has a known outcome", arguments: UInt64(1)...4)
    func known(seed: UInt64) throws {
        try TestCluster.run(seed: seed) { cluster in
            let body = content(100_000)
            try await cluster[0].put(object("busy"), body)
            let unknown = try await withThrowingTaskGroup(of: Int.self) { group in
                for worker in 0..<Self.workers {
                    group.addTask {
                        var unknown = 0
                        for _ in 0..<Self.changesEach {
                            let failure = await code {
                                let request = CopyRequest(source: object("busy"), target: object("busy"))
                                _ = try await cluster[worker].copy(request)
                            }
                            if failure != nil { unknown += 1 }
                        }
                        return unknown
                    }
                }
                return try await group.reduce(0, +)
            }
            #expect(unknown == 0)
            #expect(try await cluster[1].get(object("busy")) == body)
        }
    }

    @Test(
        "On a slow network concurrent changes of one key through all nodes have known outcomes",
        arguments: UInt64(1)...4
    )
    func slow(seed: UInt64) throws {
        try TestCluster.run(seed: seed) { cluster in
            let slowest = try await Self.slowest(of: 6, on: cluster) { client, round in
                let body = content(40_000, seed: UInt64(client * 100 + round))
                try await cluster[client].put(object("busy"), body)
            }
            #expect(slowest < 8_000_000_000, "\(slowest)")
        }
    }

    @Test("On a slow network many readers of a key starve neither writers nor readers", arguments: UInt64(1)...4)
    func readers(seed: UInt64) throws {
        try TestCluster.run(seed: seed) { cluster in
            try await cluster[0].put(object("busy"), content(100))
            let slowest = try await Self.slowest(of: 60, on: cluster) { client, round in
                if client < 3 {
                    let body = content(100, seed: UInt64(client * 100 + round))
                    try await cluster[client].put(object("busy"), body)
                } else {
                    _ = try await cluster[client].get(object("busy"))
                }
            }
            #expect(slowest < 4_000_000_000, "\(slowest)")
        }
    }

    /// Runs concurrent clients on a slow network; each repeats the operation six times.
    ///
    /// - Returns: the longest operation in nanoseconds, in virtual time, which the seed determines.
    private static func slowest(
        of clients: Int,
        on cluster: TestCluster,
        _ work: @escaping @Sendable (_ client: Int, _ round: Int) async throws -> Void
    ) async throws -> UInt64 {
        var faults = LinkFaults.none
        faults.delayMicroseconds = 5_000...150_000
        cluster.network.setFaults(faults)
        return try await withThrowingTaskGroup(of: UInt64.self) { group in
            for client in 0..<clients {
                group.addTask {
                    var slowest: UInt64 = 0
                    for round in 0..<6 {
                        let start = cluster.simulator.nanoseconds
                        try await work(client, round)
                        slowest = max(slowest, cluster.simulator.nanoseconds - start)
                    }
                    return slowest
                }
            }
            return try await group.reduce(0, max)
        }
    }

    /// A body that arrives when the test opens it.
    private actor LateBody: BodySource {
        let arrives = AsyncPromise<Void>()
        private var content: ByteBuffer?

        init(_ content: ByteBuffer) { self.content = content }

        func next() async throws -> ByteBuffer? {
            await self.arrives.value
            defer { self.content = nil }
            return self.content
        }
    }

    @Test("An unused promise delays no change, not even while a node is down")
    func unusedPromise() throws {
        try TestCluster.run { cluster in
            let request = PutRequest(name: object("a"), metadata: ObjectMetadata(), announcedBytes: 100)
            cluster.nodes[2].machine.crash()
            cluster.network.crashed(cluster.nodes[2].storage.id)
            let late = LateBody(content(100))
            async let summary = cluster[0].put(request, body: late)
            await cluster.wait(.milliseconds(50))
            let broken = TestBody(content(100), breaksOff: true)
            let failure = await code { _ = try await cluster[1].put(request, body: broken) }
            #expect(failure != nil)
            let start = cluster.simulator.nanoseconds
            cluster.clearLedgers()
            late.arrives.fulfil(())
            _ = try await summary
            #expect(cluster.simulator.nanoseconds - start < 100_000_000)
            let reads = cluster.nodes[0].ledger.counts["read object", default: 0]
            // It did read, from three replicas each time, but not for long.
            #expect((3...33).contains(reads))
        }
    }
}
