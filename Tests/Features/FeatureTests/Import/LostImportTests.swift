import ChunkStore
import Import
import Jobs
import Maintenance
import Manifests
import MetadataClient
import NIOCore
import Node
import ObjectStore
import PeerProtocol
import Runtime
import SimulatedRuntime
import Simulation
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Rule UP-10 of docs/protocol/imports.md: the cluster loses content during an import.
struct LostImportTests {
    private static let bytes = 30_000

    /// Fails the first of the two disks of each node.
    private static func loseDisks(of cluster: TestCluster) async {
        for node in cluster.nodes {
            node.machine.dataDisks[0].failNextSync()
            node.storage.disks.store.check()
        }
        await cluster.wait(.seconds(1))
    }

    /// Deletes the chunks of all versions of these keys from all nodes; archive pages stay.
    private static func loseContent(of keys: [String], in cluster: TestCluster) async throws {
        await cluster.wait()
        for key in keys {
            for version in try await Self.versions(of: key, in: cluster) {
                guard let manifest = SharedContent(of: version)?.manifest else { continue }
                for node in cluster.nodes {
                    _ = try await cluster[0].metadata.caller.deleteChunks(
                        of: manifest,
                        on: node.storage.id,
                        within: .seconds(5)
                    )
                }
            }
        }
    }

    private static func versions(of key: String, in cluster: TestCluster) async throws -> [Version] {
        let bucket = try await cluster[1].metadata.bucketRecord(photos)
        return try await cluster[1].manifests.archive.versions(
            of: ObjectLocation(name: object(key), bucket: bucket),
            after: nil,
            limit: 1_000,
            as: \.self
        )
    }

    /// Runs an import on nodes that have each lost an empty disk, so that runs search for losses.
    private static func run(
        hasVersions: Bool = false,
        _ body: @escaping @Sendable (TestCluster, SimulatedRemote) async throws -> Void
    ) throws {
        try ImportTests.run(hasVersions: hasVersions, disks: 2) { cluster, remote in
            await Self.loseDisks(of: cluster)
            try await body(cluster, remote)
        }
    }

    @Test("A check reports lost content, and a run fetches it again without a change for clients")
    func refetch() throws {
        try Self.run { cluster, remote in
            let keys = ["a", "b", "c", "d", "e", "f"]
            for key in keys { remote.write(content(Self.bytes), to: object(key).key) }
            try await ImportTests.complete(.copy, in: cluster)
            let snapshot = try await cluster.snapshot()
            _ = try await cluster[1].edit(object("b"), nil, .tags([Tag(key: "k", value: "v")]), ifStill: nil)
            try await cluster[1].put(object("c"), content(7))
            let before = try await Self.versions(of: "b", in: cluster)
            let chunks = cluster.chunks
            try await Self.loseContent(of: ["a", "b", "f"], in: cluster)

            let check = try await ImportTests.complete(.check, in: cluster)
            #expect(check.progress.failed.keys == 3 && check.run?.counts[.lost] == 3)
            let finish = try await ImportTests.complete(.finish, in: cluster)
            #expect(finish.state == .done && finish.run?.counts[.refetched] == 3)
            #expect(try await Self.versions(of: "b", in: cluster).map(\.comparable) == before.map(\.comparable))
            #expect(try await cluster.sizes()["c"] == 7)
            #expect(try await cluster.sizes(in: snapshot).count == keys.count)
            await cluster.collectAll()
            #expect(cluster.chunks == chunks)
        }
    }

    @Test("Archived versions are fetched again in their places, and outlast the next compaction")
    func archived() throws {
        try Self.run(hasVersions: true) { cluster, remote in
            for seed in 0..<80 as Range<UInt64> {
                remote.write(content(Self.bytes, seed: seed), to: object("a").key)
            }
            try await ImportTests.complete(.copy, in: cluster)
            try await cluster[1].put(object("a"), content(7))
            let before = try await Self.versions(of: "a", in: cluster)
            try await Self.loseContent(of: ["a"], in: cluster)

            #expect(try await ImportTests.complete(.copy, in: cluster).run?.counts[.refetched] == 80)
            await cluster.collectAll()
            let after = try await Self.versions(of: "a", in: cluster)
            #expect(after.map(\.comparable) == before.map(\.comparable))
            #expect(try await ImportTests.complete(.check, in: cluster).run?.counts[.lost] == 0)
        }
    }

    @Test("A deletion or a write of a client during the download wins, and no chunk is left over")
    func overtaken() throws {
        try Self.run { cluster, remote in
            for key in ["a", "b"] { remote.write(content(Self.bytes), to: object(key).key) }
            try await ImportTests.complete(.copy, in: cluster)
            try await Self.loseContent(of: ["a", "b"], in: cluster)
            remote.withState { $0.bodyDelay = 3_000_000_000 }
            let job = try await cluster.features(0).imports.start(ImportRun(.finish), into: photos)
            while remote.withState({ $0.opened.count }) < 4 {
                await cluster.wait(.milliseconds(100))
            }
            try await cluster[1].delete(object("a"))
            try await cluster[1].put(object("b"), content(7))
            #expect(try await cluster.end(of: job).state == .done)
            #expect(try await cluster.sizes() == ["b": 7])
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("Lost content that the source does not have holds up a finish, until its loss is accepted")
    func notAtSource() throws {
        try Self.run { cluster, remote in
            remote.write(content(Self.bytes), to: object("vanished").key)
            try await ImportTests.complete(.copy, in: cluster)
            remote.write(nil, to: object("vanished").key)
            try await cluster[1].put(object("own"), content(Self.bytes))
            try await Self.loseContent(of: ["own", "vanished"], in: cluster)

            let refused = try await cluster.features(0).imports.start(ImportRun(.finish), into: photos)
            let finish = try await cluster.end(of: refused, as: .failed)
            #expect(finish.failure == .keysFailed && finish.run?.counts[.lost] == 2)
            var run = ImportRun(.finish)
            run.acceptsLoss = true
            let accepted = try await cluster.features(0).imports.start(run, into: photos)
            #expect(try await cluster.end(of: accepted).state == .done)
        }
    }

    @Test("A disk or node that fails behind the search makes a finish fail", arguments: [true, false])
    func lossDuringSearch(isDisk: Bool) throws {
        try Self.run { cluster, remote in
            for key in "abcdef" { remote.write(content(Self.bytes), to: object("\(key)").key) }
            try await ImportTests.complete(.copy, in: cluster)
            try await Self.loseContent(of: ["f"], in: cluster)
            remote.withState { $0.bodyDelay = 3_000_000_000 }
            let job = try await cluster.features(0).imports.start(ImportRun(.finish), into: photos)
            while remote.withState({ $0.opened.count }) < 7 {
                await cluster.wait(.milliseconds(100))
            }
            if isDisk {
                cluster.nodes[2].machine.dataDisks[1].failNextSync()
                cluster.nodes[2].storage.disks.store.check()
            } else {
                cluster.isolate(2)
            }
            #expect(try await cluster.end(of: job, as: .failed).failure == .lossUnknown)
        }
    }

    @Test("Lost content that a client renames to a key behind the search holds up a finish")
    func renamedBehindSearch() throws {
        try Self.run { cluster, remote in
            for key in "bcdefghijk" { remote.write(content(Self.bytes), to: object("\(key)").key) }
            try await ImportTests.complete(.copy, in: cluster)
            try await Self.loseContent(of: ["b", "k"], in: cluster)
            for node in cluster.nodes { _ = await node.coordinator.maintenance.repair.runRound() }
            remote.withState { $0.bodyDelay = 3_000_000_000 }
            let job = try await cluster.features(0).imports.start(ImportRun(.finish), into: photos)
            while remote.withState({ $0.opened.count }) < 11 {
                await cluster.wait(.milliseconds(100))
            }
            _ = try await cluster[1].rename(RenameRequest(object("k").key, to: object("a").key, in: photos))
            let finish = try await cluster.end(of: job, as: .failed)
            #expect(finish.progress.report.contains { $0.problem == .contentLost })
        }
    }
}
