import Content
import Coordinator
import Maintenance
import Manifests
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Many copies of one object, deleted in random order.
struct ManyCopiesTests {
    @Test("Of a thousand copies the last is intact, and its deletion frees all space", .slow)
    func thousand() throws {
        try TestCluster.run { cluster in
            let body = content(100_000)
            try await cluster[0].put(object("0"), body)
            var random = SimulatedRuntime.SplitMix64(seed: 7)
            for number in 1...1_000 {
                // A copy of any earlier one: the first, a copy, or a copy of a copy.
                let source = Int(random.next() % UInt64(number))
                let result = try await cluster[number].copy(
                    CopyRequest(source: object("\(source)"), target: object("\(number)"))
                )
                #expect(result.mode == .reference)
            }
            await cluster.wait()
            #expect(cluster.chunks == 3)
            var names = Array(0...1_000)
            for place in names.indices.dropFirst().reversed() {
                names.swapAt(place, Int(random.next() % UInt64(place + 1)))
            }
            for name in names.dropLast() {
                try await cluster[name].delete(object("\(name)"))
            }
            await cluster.collectAll()
            #expect(cluster.chunks == 3)
            #expect(try await cluster[1].get(object("\(names[1_000])")) == body)
            try await cluster[2].delete(object("\(names[1_000])"))
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("The same holds for fifty copies, deleted in random order while nodes crash", .slow, arguments: UInt64(1)...3)
    func crashes(seed: UInt64) throws {
        try TestCluster.run(
            seed: seed,
            settings: {
                $0.manifests.references = ReferenceLimits(versions: 8)
                $0.maintenance.orphanAge = .zero
            },
            { try await Self.crashing($0, seed) }
        )
    }

    private static func crashing(_ start: TestCluster, _ seed: UInt64) async throws {
        var cluster = start
        var random = SimulatedRuntime.SplitMix64(seed: seed)
        let body = content(100_000)
        try await cluster[0].put(object("0"), body)
        func crashNow() async throws {
            let victim = Int(random.next() % 3)
            // Its operations in flight are interrupted.
            cluster.nodes[victim].machine.crash()
            cluster.network.crashed(cluster.nodes[victim].storage.id)
            await cluster.wait(.milliseconds(Int(random.next() % 300)))
            cluster = try await cluster.restarted(victim)
            await cluster.wait(.seconds(1))
        }
        for number in 1...50 {
            let source = Int(random.next() % UInt64(number))
            let request = CopyRequest(source: object("\(source)"), target: object("\(number)"))
            if random.next() % 8 == 0 {
                let node = cluster.nodes[Int(random.next() % 3)]
                node.machine.environment.background.run {
                    _ = try? await node.coordinator.copy(request)
                }
                await cluster.wait(.microseconds(Int(random.next() % 3_000)))
                try await crashNow()
            }
            try await cluster.insist { _ = try await $0.copy(request) }
        }
        var names = Array(0...50)
        for place in names.indices.dropFirst().reversed() {
            names.swapAt(place, Int(random.next() % UInt64(place + 1)))
        }
        for (index, name) in names.dropLast().enumerated() {
            if index % 10 == 9 {
                let node = cluster.nodes[index % 3]
                node.machine.environment.background.run {
                    try? await node.coordinator.delete(object("\(name)"))
                    _ = await node.coordinator.maintenance.garbage.collect()
                }
                await cluster.wait(.microseconds(Int(random.next() % 3_000)))
                try await crashNow()
            }
            try await cluster.insist { try await $0.delete(object("\(name)")) }
        }
        await cluster.tidyUp()
        let last = object("\(names[50])")
        for node in cluster.nodes { #expect(try await node.coordinator.get(last) == body) }
        try await cluster.insist { try await $0.delete(last) }
        await cluster.tidyUp()
        #expect(cluster.chunks == 0)
        #expect(await cluster.leftManifests().isEmpty)
    }
}

extension TestCluster {
    /// Repeats an operation through different nodes until it succeeds.
    func insist(_ body: (Coordinator) async throws -> Void) async throws {
        for attempt in 0..<20 {
            do { return try await body(self[attempt]) } catch {
                await self.wait(.milliseconds(500))
            }
        }
        throw TestFailure("It cannot be done.")
    }

    /// Runs garbage collection and orphan searches on all nodes until nothing is left.
    func tidyUp() async {
        for _ in 0..<12 {
            await self.wait(.seconds(60))
            for node in self.nodes {
                _ = await node.coordinator.maintenance.orphans.search()
                _ = await node.coordinator.maintenance.garbage.collect()
            }
        }
    }
}
