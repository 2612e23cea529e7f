import Coordinator
import MetadataClient
import NIOCore
import ObjectStore
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Concurrent changes of one key through one node, which are proposed together.
struct CombiningTests {
    /// Runs `count` concurrent clients; returns how many ended with each code, nil for success.
    private static func race(
        _ count: Int,
        _ work: @escaping @Sendable (Int) async throws -> Void
    ) async -> [ClusterError.Code?: Int] {
        await withTaskGroup(of: ClusterError.Code?.self) { group in
            for number in 0..<count {
                group.addTask { await code { try await work(number) } }
            }
            var codes: [ClusterError.Code?: Int] = [:]
            for await code in group { codes[code, default: 0] += 1 }
            return codes
        }
    }

    @Test("64 concurrent creations of one key take about one round: one succeeds, the others fail")
    func create() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            let node = cluster.nodes[0]
            let roundTrips = await cluster.roundTrips {
                let codes = await Self.race(64) { number in
                    try await node.coordinator.put(object("a"), content(100, seed: UInt64(number)), .absent)
                }
                #expect(codes == [nil: 1, .preconditionFailed: 63])
            }
            #expect(roundTrips == 3)
            let counts = node.ledger.counts
            #expect(counts["prepare object"] == 3 + 3, "The winner's, and one for all others.")
            #expect(counts["accept object"] == 3)
        }
    }

    @Test("64 concurrent overwrites of one key take one round: each returns its own version")
    func overwrite() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            let node = cluster.nodes[0]
            let roundTrips = await cluster.roundTrips {
                let codes = await Self.race(64) { number in
                    try await node.coordinator.put(object("a"), content(100, seed: UInt64(number)))
                }
                #expect(codes == [nil: 64])
            }
            #expect(roundTrips <= 4)
            #expect((node.ledger.counts["prepare object"] ?? 0) <= 6)
            #expect((node.ledger.counts["accept object"] ?? 0) <= 6)
            // All nodes return the same last version.
            let first = try await cluster[1].get(object("a"))
            #expect(try await cluster[2].get(object("a")) == first)
        }
    }

    @Test("Concurrent puts and deletes are linearizable", .slow)
    func mixed() throws {
        for seed in UInt64(1)...20 {
            try TestCluster.run(seed: seed) { cluster in
                let nodes = seed.isMultiple(of: 2) ? 2 : 1
                let codes = await Self.race(12) { number in
                    let node = cluster[number % nodes]
                    if number % 3 == 0 {
                        try await node.delete(object("a"))
                    } else {
                        try await node.put(object("a"), content(number % 3 == 1 ? 100 : 20_000, seed: UInt64(number)))
                    }
                }
                #expect(codes == [nil: 12])
                await cluster.wait(.seconds(1))
                let found = await (0..<3).asyncMap { index in
                    try? await cluster[index].get(object("a"))
                }
                #expect(found[0] == found[1] && found[1] == found[2])
                // Conflicts with another node may leave a reference to the orphan search.
                guard nodes == 1 else { return }
                _ = await cluster.collectAll()
                // Versions that were overwritten or never current have left nothing.
                let bytes = found[0]?.readableBytes ?? 0
                #expect(cluster.chunks == (bytes == 20_000 ? 3 : 0), "seed \(seed)")
            }
        }
    }

    @Test("A client that disconnects during a proposal does not affect the other clients in it")
    func cancelled() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            let node = cluster[0]
            try await node.set(.versioning(.enabled), of: photos)
            await cluster.warmUp()
            cluster.clearLedgers()
            try await withThrowingTaskGroup(of: Void.self) { group in
                // The first put takes the key, so the five others wait and are then proposed together.
                group.addTask { try await node.put(object("a"), content(100, seed: 0)) }
                await cluster.wait(.milliseconds(10))
                let cancelled = cluster.simulator.environment().background.run {
                    _ = try? await node.put(object("a"), content(100, seed: 1))
                }
                await cluster.wait(.milliseconds(10))
                for number in 2...5 {
                    group.addTask { try await node.put(object("a"), content(100, seed: UInt64(number))) }
                }
                while cluster.nodes[0].ledger.counts["accept object"] ?? 0 <= 3 {
                    await cluster.wait(.milliseconds(10))
                }
                try #require(cancelled).cancel()
                try await group.waitForAll()
            }
            await cluster.wait()
            let key = try await cluster.register(object("a")).key
            #expect(cluster.nodes[0].ledger.counts["accept object"] == 6, "The five have had one proposal.")
            let body = try #require(try await node.metadata.read(key).value?.body)
            #expect(try ObjectRecord(decoding: body).versions.count == 6, "The cancelled put was in that proposal.")
        }
    }
}

extension Sequence {
    fileprivate func asyncMap<Value>(_ body: (Element) async -> Value) async -> [Value] {
        var values: [Value] = []
        for element in self { values.append(await body(element)) }
        return values
    }
}
