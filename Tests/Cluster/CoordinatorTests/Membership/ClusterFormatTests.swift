import Coordinator
import Membership
import ObjectStore
import Placement
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

/// Rolling upgrades to a later release, which reads one more format.
struct ClusterFormatTests {
    private static let next = ClusterFormat(ClusterFormat.newest.number + 1)

    private static let upgraded: @Sendable (inout CoordinatorSettings) -> Void = {
        $0.membership.newestFormat = Self.next
    }

    /// Restarts a node with a release that reads up to `format`, and starts its background jobs.
    private static func restart(
        _ index: Int,
        reading format: ClusterFormat,
        in cluster: inout TestCluster
    ) async throws {
        if cluster.nodes[index].machine.isUp { cluster.nodes[index].machine.crash() }
        cluster.settings.membership.newestFormat = format
        cluster = try await cluster.restarted(index)
        cluster.nodes[index].start()
        await cluster.wait(.seconds(12))
    }

    @Test("A newer format is written once all members read it; then no older release starts")
    func rollingUpgrade() throws {
        try TestCluster.run { cluster in
            var cluster = cluster
            for index in 0..<3 {
                #expect(cluster.nodes.allSatisfy { $0.storage.clusterFormat == .newest })
                try await Self.restart(index, reading: Self.next, in: &cluster)
            }
            #expect(cluster.nodes.allSatisfy { $0.storage.clusterFormat == Self.next })

            cluster.nodes[2].machine.crash()
            try await Self.restart(0, reading: Self.next, in: &cluster)
            #expect(cluster.nodes[0].storage.clusterFormat == Self.next, "The format is durable.")
            await #expect(throws: StorageNodeError.self) {
                try await Self.restart(2, reading: .newest, in: &cluster)
            }
        }
    }

    @Test("A node adopts the format of another member while a third one is down")
    func adoption() throws {
        try TestCluster.run(settings: Self.upgraded) { cluster in
            await cluster[0].membership.raiseFormat()
            cluster.nodes[2].machine.crash()
            #expect(cluster.nodes[1].storage.clusterFormat == .newest)
            await cluster[1].membership.raiseFormat()
            #expect(cluster.nodes[1].storage.clusterFormat == Self.next)
        }
    }

    @Test("A node of an older release is not added to the layout")
    func oldNode() throws {
        try TestCluster.run(settings: Self.upgraded) { cluster in
            var cluster = cluster
            cluster.settings.membership.newestFormat = .newest
            let old = try await cluster.adding(cluster.simulator.machine("n4")).nodes[3].storage
                .description
            let error = await #expect(throws: ClusterError.self) {
                try await cluster[0].membership.beginLayoutChange(.add(old), waiting: .seconds(5))
            }
            #expect(error?.detail == "node n4 runs an older release: upgrade it")
            #expect(cluster[0].layout?.epoch == 1)
        }
    }
}
