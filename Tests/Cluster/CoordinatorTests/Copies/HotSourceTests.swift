import Content
import Coordinator
import NIOCore
import ObjectStore
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport

/// Many concurrent copies of one object.
struct HotSourceTests {
    @Test("64 concurrent copies of one source change its manifest a few times only")
    func batching() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            await cluster.wait()
            cluster.clearLedgers()
            try await withThrowingTaskGroup(of: CopyResult.self) { group in
                for number in 0..<64 {
                    group.addTask {
                        try await cluster[0].copy(CopyRequest(source: object("s"), target: object("d\(number)")))
                    }
                }
                for try await result in group { #expect(result.mode == .reference) }
            }
            let counts = cluster.nodes[0].ledger.counts
            // Each change is one accept to each of three replicas.
            let changes = (counts["accept manifest"] ?? 0) / cluster.nodes.count
            #expect((1...8).contains(changes), "\(changes)")
        }
    }

    @Test("Waves of copies through all nodes fill each child, and cost no more once the first level is full")
    func waves() throws {
        try TestCluster.run(within: ReferenceLimits(versions: 8, children: 3)) { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            var messages: [Int] = []
            for wave in 0..<8 {
                await cluster.wait()
                cluster.clearLedgers()
                try await withThrowingTaskGroup(of: CopyResult.self) { group in
                    for number in 0..<48 {
                        let request = CopyRequest(source: object("s"), target: object("\(wave)/\(number)"))
                        group.addTask { try await cluster[number].copy(request) }
                    }
                    for try await result in group { #expect(result.mode == .reference) }
                }
                messages.append(cluster.nodes.flatMap(\.ledger.counts.values).reduce(0, +))
            }
            #expect(messages[7] <= messages[0] * 3 / 2, "\(messages)")
            await cluster.collectAll()
            #expect(await cluster.leftManifests().count <= 8 * 48 / 8 + 8)
        }
    }
}
