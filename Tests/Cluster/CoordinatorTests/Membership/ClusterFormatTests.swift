import Coordinator
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing
import Wire

@testable import ChunkClient
@testable import ClusterSupport

/// Rolling upgrades from the first release to this one.
struct ClusterFormatTests {
    private static let old: @Sendable (inout CoordinatorSettings) -> Void = {
        $0.membership.newestFormat = .first
    }

    /// Restarts a node with a release that reads up to `format`, and starts its background jobs.
    private static func restart(_ index: Int, reading format: ClusterFormat, in cluster: inout TestCluster) async throws
    {
        if cluster.nodes[index].machine.isUp { cluster.nodes[index].machine.crash() }
        cluster.settings.membership.newestFormat = format
        cluster = try await cluster.restarted(index)
        cluster.nodes[index].start()
        await cluster.wait(.seconds(12))
    }

    @Test("A newer format is written once all members read it; then no older release starts")
    func rollingUpgrade() throws {
        try TestCluster.run(settings: Self.old) { cluster in
            var cluster = cluster
            for index in 0..<3 {
                #expect(cluster.nodes.allSatisfy { $0.storage.clusterFormat == .first })
                try await Self.restart(index, reading: .newest, in: &cluster)
            }
            #expect(cluster.nodes.allSatisfy { $0.storage.clusterFormat == .newest })

            cluster.nodes[2].machine.crash()
            try await Self.restart(0, reading: .newest, in: &cluster)
            #expect(cluster.nodes[0].storage.clusterFormat == .newest, "The format is durable.")
            await #expect(throws: StorageNodeError.self) {
                try await Self.restart(2, reading: .first, in: &cluster)
            }
        }
    }

    @Test("Chunks are written in zstd only once all members read it, and both kinds stay readable")
    func codec() throws {
        try TestCluster.run(settings: Self.old) { cluster in
            var cluster = cluster
            let body = ByteBuffer(repeating: 7, count: 300_000)
            for (index, codec) in [BlockCodec.deflate, .deflate, .zstd].enumerated() {
                try await Self.restart(index, reading: .newest, in: &cluster)
                let known = cluster.manifests()
                try await cluster[0].put(object("\(index)"), body)
                await cluster.wait()
                let manifest = try #require(cluster.manifests().first { !known.contains($0) })
                let slice = try await cluster[0].metadata.caller.readChunk(
                    ChunkPlace(manifest: manifest, storageClass: .standard).chunk(0),
                    blocks: nil,
                    on: cluster.nodes[1].storage.id,
                    within: .seconds(1)
                )
                #expect(slice.header.table.map(\.codec) == [codec, codec, codec])
            }
            for index in 0..<3 { #expect(try await cluster[2].get(object("\(index)")) == body) }
        }
    }

    @Test("A node adopts the format of another member while a third one is down")
    func adoption() throws {
        try TestCluster.run { cluster in
            await cluster[0].membership.raiseFormat()
            cluster.nodes[2].machine.crash()
            #expect(cluster.nodes[1].storage.clusterFormat == .first)
            await cluster[1].membership.raiseFormat()
            #expect(cluster.nodes[1].storage.clusterFormat == .newest)
        }
    }

    @Test("A node that has not learned the format yet finds the sign-outs and the servers that others have stored")
    func unknownFormat() throws {
        try TestCluster.run { cluster in
            await cluster[0].membership.raiseFormat()
            let session = SignOutsRecord.Entry(accessKey: "root", session: 7, expiry: 100)
            try await cluster[0].signOut(session, at: 1)
            try await cluster[0].changeServers { $0.webhooks["hook"] = WebhookRecord(url: "http://hook", buckets: []) }
            cluster.nodes[0].machine.crash()
            #expect(try await cluster[1].signOuts().contains(session))
            #expect(try await cluster[1].servers().webhooks.keys.sorted() == ["hook"])
            #expect(cluster.nodes[1].storage.clusterFormat == .first)

            cluster.nodes[2].machine.crash()
            await #expect(throws: ClusterError.self) { try await cluster[1].signOuts() }
            await #expect(throws: ClusterError.self) { try await cluster[1].servers() }
        }
    }

    @Test("A member that responds as the first release is known, also while another one is down")
    func olderMember() throws {
        try TestCluster.run(settings: Self.old) { cluster in
            var cluster = cluster
            try await Self.restart(0, reading: .newest, in: &cluster)
            cluster.nodes[2].machine.crash()
            #expect(await cluster[0].metadata.hasOlderMember())
            try await Self.restart(1, reading: .newest, in: &cluster)
            #expect(await !cluster[0].metadata.hasOlderMember())
            #expect(try await cluster[0].metadata.jobs().isEmpty)
        }
    }

    @Test("A node of an older release is not added to the layout")
    func oldNode() throws {
        try TestCluster.run { cluster in
            var cluster = cluster
            cluster.settings.membership.newestFormat = .first
            let old = try await cluster.adding(cluster.simulator.machine("n4")).nodes[3].storage.description
            let error = await #expect(throws: ClusterError.self) {
                try await cluster[0].membership.beginLayoutChange(.add(old), waiting: .seconds(5))
            }
            #expect(error?.detail == "node n4 runs an older release: upgrade it")
            #expect(cluster[0].layout?.epoch == 1)
        }
    }
}
