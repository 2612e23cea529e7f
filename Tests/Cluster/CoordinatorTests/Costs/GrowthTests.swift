import Coordinator
import MetadataClient
import NIOCore
import Node
import ObjectStore
import PeerProtocol
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Maintenance

/// Background work and memory do not grow with the store.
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

    @Test("The orphan search goes on in a long list after a restart", arguments: [59, 65])
    func orphanPosition(pages: Int) throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = {
            $0.maintenance.orphanSearchRows = 1
            $0.maintenance.orphanSearchInterval = .zero
        }
        try TestCluster.run(1, settings: settings) { cluster in
            for number in 0..<70 { try await cluster[0].put(object("\(number)"), content(17_000)) }
            let search = cluster[0].maintenance.orphans
            for _ in 0..<pages { _ = await search.step() }
            let position = try #require(search.state.chunks.value)
            cluster.nodes[0].machine.crash()
            let restarted = try await cluster.restarted(0)[0].maintenance.orphans
            #expect(restarted.state.chunks.value == (pages < 60 ? nil : position))
        }
    }

    @Test("A reader fetches three steps of 1 MiB ahead of its caller, whatever the object's size")
    func readAhead() throws {
        try TestCluster.run(1) { cluster in
            try await cluster[0].put(object("large"), content(9 << 20))
            let reader = try await cluster[0].open(object("large")).read(0..<(9 << 20))
            cluster.clearLedgers()
            for step in 1...9 {
                #expect(try await reader.next()?.readableBytes == 1 << 20)
                await cluster.wait()
                #expect(cluster.nodes[0].ledger.counts["read chunk"] == min(step + 3, 9))
            }
        }
    }

    @Test("A start after a crash reads the rows once for sizes and damage, and the index once")
    func startAfterCrash() throws {
        try TestCluster.run(1) { cluster in
            for number in 0..<2_500 { try await cluster[0].put(object("\(number)"), content(5)) }
            cluster.nodes[0].machine.crash()
            let node = try await cluster.restarted(0).nodes[0]
            let before = node.machine.engine.iterationCounts
            _ = try await node.storage.digests(of: nil)
            _ = try await node.coordinator.metadata.usage(of: [])
            node.start([node.coordinator.maintenance.antiEntropy])
            await cluster.wait()
            #expect(node.storage.rowsScrubbed != nil)
            #expect((5_000..<5_100).contains((node.machine.engine.iterationCounts - before).rows))
        }
    }

    @Test("A scrub of many pages of rows ends, although its position stays empty meanwhile")
    func longScrub() throws {
        try TestCluster.run(1) { cluster in
            for number in 0..<3_100 { try await cluster[0].put(object("\(number)"), content(5)) }
            #expect(await cluster[0].maintenance.antiEntropy.scrub().postponed == 0)
            #expect(cluster.nodes[0].storage.rowsScrubbed != nil)
        }
    }

    @Test("Rows are scrubbed after a crash and daily, not after a clean stop", arguments: [true, false])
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
