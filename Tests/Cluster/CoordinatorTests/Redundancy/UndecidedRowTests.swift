import Coordinator
import Maintenance
import MetadataClient
import Node
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport

/// Rows that some replicas lack: the write of a minority, and the rows of a full node.
struct UndecidedRowTests {
    @Test("Anti-entropy decides the write of one replica, on that replica or on another", arguments: 0...2)
    func decided(comparing index: Int) throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(10))
            await cluster.wait()
            let (key, _) = try await cluster.register(object("a"))
            let value = try #require(try await cluster[0].metadata.read(key).value)
            let ballot = cluster.ballot(later: 1_000_000)
            _ = await cluster.ask(0, .register(key, .accept(ballot, value, generation: .max)))

            let summary = await cluster[index].maintenance.antiEntropy.compare()
            await cluster.wait()
            let ballots = await cluster.rows(of: key).compactMap { reply -> Ballot? in
                if case .row(let accepted, _)? = reply { accepted } else { nil }
            }
            #expect(summary.postponed == 0 && ballots.count { $0 == ballots.max() } >= 2)
            #expect(ballots.max() ?? .zero >= ballot)
        }
    }

    @Test(
        "A damaged entry of the index hides no write of one replica from a seal, or from anti-entropy",
        arguments: [false, true]
    )
    func damagedIndex(seals: Bool) throws {
        try TestCluster.run { cluster in
            await cluster.warmUp()
            try await cluster[0].put(object("a"), content(10))
            await cluster.wait()
            let (key, _) = try await cluster.register(object("a"))
            let value = try #require(try await cluster[0].metadata.read(key).value)
            let ballot = cluster.ballot(later: 1_000_000)
            _ = await cluster.ask(0, .register(key, .accept(ballot, value, generation: .max)))
            try await cluster.damageIndexEntry(of: key, at: 0)
            if seals {
                let bucket = try await cluster[1].metadata.bucketRecord(photos)
                try await SnapshotBarrier(of: bucket, name: photos, registry: cluster[1].operations.buckets)
                    .sealEarlierGenerations()
            } else {
                _ = await cluster[0].maintenance.antiEntropy.compare()
            }
            await cluster.wait()
            let decided = await cluster.rows(of: key).count {
                if case .row(let accepted, _)? = $0 { accepted >= ballot } else { false }
            }
            #expect(decided >= 2)
        }
    }

    @Test("The next replica takes the share of a full node, which catches up once it has room")
    func fullNode() throws {
        try TestCluster.run { cluster in
            for node in cluster.nodes {
                node.start(node.composed.workers + [node.storage.heartbeats.worker])
            }
            await cluster.wait(.seconds(30))
            let (full, disk) = (cluster.nodes[2].storage.id, cluster.nodes[2].machine.disk)
            disk.adjust { $0.sizeBytes = 0 }
            await cluster.wait()
            for number in 0..<10 { try await cluster[0].put(object("k\(number)"), content(20_000)) }
            await cluster.wait(.seconds(5))
            var redundancy = try #require(await cluster[1].maintenance.redundancy.check())
            #expect(redundancy.deficit.missingCopies == 10, "The copies in a queue count at once.")
            // The repair queue has given up by then.
            await cluster.wait(.seconds(85))
            redundancy = try #require(await cluster[0].maintenance.redundancy.check())
            #expect(redundancy.share(of: full).isEmpty && redundancy.deficit.missingCopies == 10)

            disk.adjust { $0 = SimulatedDisk.Settings() }
            // The other nodes repeat their incomplete rounds once a minute.
            await cluster.wait(.seconds(75))
            redundancy = try #require(await cluster[0].maintenance.redundancy.check())
            #expect(!redundancy.share(of: full).isEmpty && cluster.chunks == 30)
            #expect(cluster.keys(at: 2) == cluster.keys(at: 0))
        }
    }
}
