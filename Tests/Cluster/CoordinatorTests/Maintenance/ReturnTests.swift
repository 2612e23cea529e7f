import ChunkClient
import ChunkStore
import Maintenance
import Membership
import NIOCore
import Node
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// A node that was down is repaired soon after it is up, without requests.
struct ReturnTests {
    private static let objects = 20
    /// Between bodies in rows and those of several chunks.
    private static let body = content(30_000)

    /// Runs the nodes' maintenance.
    private static func start(_ indices: some Sequence<Int>, of cluster: TestCluster) {
        for index in indices {
            let node = cluster.nodes[index]
            node.start()
        }
    }

    private static func put(_ numbers: Range<Int>, through node: Int, _ cluster: TestCluster) async throws {
        for number in numbers { try await cluster[node].put(object("\(number)"), Self.body) }
    }

    private static func chunks(_ cluster: TestCluster) -> [Int] {
        cluster.nodes.map { $0.storage.chunkStatistics.chunks }
    }

    /// Of objects whose rows and chunks are on all nodes.
    private static func rows(_ cluster: TestCluster) -> [Int] {
        cluster.nodes.indices.map { cluster.keys(at: $0).count }
    }

    @Test("A node that was down only briefly, between two checks, gets its missed chunks soon")
    func shortAbsence() throws {
        try TestCluster.run { cluster in
            Self.start(0...2, of: cluster)
            await cluster.wait(.seconds(61))
            cluster.nodes[2].machine.crash()
            try await Self.put(0..<Self.objects, through: 0, cluster)
            // The coordinators have lost their repair queues.
            cluster.nodes[0].machine.crash()
            let cluster = try await cluster.restarted(0).restarted(2)
            Self.start([0, 2], of: cluster)
            await cluster.wait(.seconds(60))
            #expect(Self.chunks(cluster) == Array(repeating: Self.objects, count: 3))
        }
    }

    @Test("A round fetches the manifests that its node has missed, without anti-entropy")
    func lateRows() throws {
        try TestCluster.run { cluster in
            Self.start(0...1, of: cluster)
            cluster.nodes[2].machine.crash()
            try await Self.put(0..<Self.objects, through: 0, cluster)
            cluster.nodes[0].machine.crash()
            let cluster = try await cluster.restarted(0).restarted(2)
            Self.start([0], of: cluster)
            let node = cluster.nodes[2]
            node.machine.environment.background.run {
                await node.composed.runner.run(node.coordinator.maintenance.repair.workers)
            }
            await cluster.wait(.seconds(25))
            #expect(Self.chunks(cluster) == Array(repeating: Self.objects, count: 3))
        }
    }

    @Test("A former member that has restarted returns its chunks")
    func formerMember() throws {
        try TestCluster.run(4) { cluster in
            try await Self.put(0..<Self.objects, through: 0, cluster)
            _ = try await cluster[0].membership.changeLayout(.remove(cluster.nodes[3].storage.id))
            await cluster.wait()
            #expect(Self.chunks(cluster)[3] > 0)
            cluster.nodes[3].machine.crash()
            let cluster = try await cluster.restarted(3)
            Self.start([3], of: cluster)
            await cluster.wait(.seconds(30))
            #expect(Self.chunks(cluster) == Array(repeating: Self.objects, count: 3) + [0])
        }
    }

    enum Absence: CaseIterable {
        case cutOff, stoodStill
        /// Like a virtual machine during a migration.
        case both
    }

    @Test("A node that was partitioned or paused gets all rows and chunks soon", .slow, arguments: Absence.allCases)
    func withoutStart(absence: Absence) throws {
        try TestCluster.run { cluster in
            Self.start(0...2, of: cluster)
            await cluster.wait(.seconds(62))
            if absence != .cutOff { cluster.nodes[2].machine.pause(for: .seconds(18)) }
            if absence != .stoodStill { cluster.isolate(2) }
            try await Self.put(0..<Self.objects, through: 0, cluster)
            await cluster.wait(.seconds(15))
            cluster.network.restoreLinks()
            await cluster.wait(.seconds(60))
            #expect(Self.chunks(cluster) == Array(repeating: Self.objects, count: 3))
            #expect(Set(Self.rows(cluster)).count == 1)
        }
    }

    @Test("Copies that the repair queue had no room for are made by a repair round")
    func fullQueue() throws {
        try TestCluster.run { cluster in
            try await Self.put(0..<Self.objects, through: 0, cluster)
            await cluster.wait()
            let repairs = cluster[0].maintenance.repair.queue
            let monitor = cluster[2].maintenance.redundancy
            let manifest = ManifestID(partition: PartitionID(index: 1), creationBallot: cluster.ballot())
            for number in 0...RepairQueue.entriesMax {
                if number == RepairQueue.entriesMax {
                    #expect(repairs.incompleteWrites.lastDropped == 0)
                }
                repairs.add(
                    ChunkName(manifest: manifest, part: 0, attempt: 0, index: UInt32(number)),
                    missedAt: cluster.nodes[1].storage.id,
                    by: Copyset(needed: 1, among: [[cluster.nodes[0].storage.id]])
                )
            }
            #expect(await monitor.check()?.hasDroppedWrite(after: nil) == true, "Every node learns it.")
        }
    }
}
