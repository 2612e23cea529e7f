import ChunkClient
import ChunkStore
import Maintenance
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import Placement
import Runtime
import SimulatedRuntime
import Simulation
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// What a cluster makes of disks that hang or are being scanned (docs/protocol/disks.md).
struct BadDiskTests {
    private static let body = content(300_000)

    private static func error(_ body: () async throws -> Void) async -> ClusterError? {
        do { try await body() } catch { return error as? ClusterError }
        return nil
    }

    @Test("Only the first read waits for an own disk that hangs, and only for the hedge delay")
    func ownRead() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), Self.body)
            await cluster.wait()
            cluster.nodes[0].machine.disk.hang(for: .seconds(100))
            for limit in [500, 100, 100] {
                let time = try await cluster.time { _ = try await cluster[0].get(object("a")) }
                #expect(time < .milliseconds(limit))
            }
        }
    }

    @Test("Writes that hang on the own disk give their memory back, and are repaired afterwards")
    func ownWrites() throws {
        try TestCluster.run(
            settings: { $0.chunks.uploadBytes = 4 << 20 },
            { cluster in
                cluster.nodes[0].machine.disk.hang(for: .seconds(100))
                for key in 0..<40 { try await cluster[0].put(object("\(key)"), Self.body) }
                #expect(cluster.nodes[0].machine.disk.isHanging)
                await cluster.wait(.seconds(100))
                await cluster[0].maintenance.repair.drainQueue()
                #expect(cluster.chunks == 3 * 40)
            }
        )
    }

    @Test("Reads and copies of content that is not scanned yet fail only temporarily")
    func unscannedContent() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), Self.body)
            let cluster = try await cluster.withDamagedIndexes(on: [0, 1, 2])
            let read = await Self.error { _ = try await cluster[0].get(object("a")) }
            #expect(read?.code == .dataUnavailable && read?.isTemporary == true)
            let request = CopyTests.request("a", "b") { $0.storageClass = .reducedRedundancy }
            #expect(await code { _ = try await cluster[0].copy(request) } == .quorumUnavailable)
            await cluster.scanDisks()
            #expect(try await cluster[0].get(object("a")) == Self.body)
        }
    }

    @Test("A layout change gives up no chunk that a scan may find")
    func layoutChange() throws {
        try TestCluster.run(
            settings: { $0.membership.contentTimeout = .seconds(5) },
            { cluster in
                try await cluster[0].put(object("a"), Self.body)
                let cluster = try await cluster.withDamagedIndexes(on: [0, 1, 2]).adding(
                    cluster.simulator.machine("n4")
                )
                await cluster.wait(.seconds(1))
                cluster.nodes[0].start(cluster[0].membership.workers)
                let stable = try await cluster[0].membership.beginLayoutChange(
                    .replace(cluster.nodes[2].storage.id, by: cluster.nodes[3].storage.description),
                    waiting: .seconds(30)
                )
                await cluster[0].membership.giveUpContent(of: try #require(cluster[0].metadata.layouts.layout))
                await cluster.wait(.seconds(10))
                #expect(stable == nil && cluster[0].layout?.isJoint == true)
                await cluster.scanDisks()
                await cluster.wait(.seconds(30))
                #expect(cluster[0].metadata.layouts.layout?.isJoint == false)
                #expect(cluster.nodes[3].storage.chunkStatistics.chunks == 1)
            }
        )
    }

}
