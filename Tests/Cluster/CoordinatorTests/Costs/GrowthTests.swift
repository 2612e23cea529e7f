import Coordinator
import Node
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import Maintenance

/// Background work does not grow with the store.
struct GrowthTests {
    @Test("The orphan search finishes a list of 200 pages in little more than 60 intervals")
    func orphanSearch() throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = {
            $0.maintenance.orphanSearchRows = 1
        }
        try TestCluster.run(1, settings: settings) { cluster in
            for number in 0..<200 { try await cluster[0].put(object("\(number)"), content(17_000)) }
            let search = cluster[0].maintenance.orphans
            cluster.nodes[0].start([search])
            await cluster.wait(.seconds(59 * 60 + 30))
            #expect(search.state.chunks.pages == 59)
            await cluster.wait(.seconds(5 * 60))
            #expect(search.state.chunks.pages < 5)
        }
    }

    @Test(
        "Rows are scrubbed after a crash and daily, not after a clean stop",
        arguments: [true, false]
    )
    func scrub(isClean: Bool) throws {
        try TestCluster.run(1) { cluster in
            _ = await cluster[0].maintenance.antiEntropy.scrub()
            let first = try #require(cluster.nodes[0].storage.rowsScrubbed)
            if isClean { await cluster.nodes[0].storage.close() }
            cluster.nodes[0].machine.crash()
            let node = try await cluster.restarted(0).nodes[0]
            node.machine.environment.background.run {
                await node.composed.runner.run(node.coordinator.maintenance.antiEntropy)
            }
            await cluster.wait()
            let second = try #require(node.storage.rowsScrubbed)
            #expect((second == first) == isClean)
            await cluster.wait(.seconds(26 * 3_600))
            #expect(try #require(node.storage.rowsScrubbed) > second)
        }
    }
}
