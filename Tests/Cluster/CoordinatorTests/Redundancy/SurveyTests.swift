import ChunkClient
import ChunkStore
import Coordinator
import Maintenance
import Membership
import NIOCore
import ObjectStore
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport

/// Whole nodes with two disks each and the code 4+2 lose disks (docs/protocol/redundancy.md).
struct SurveyTests {
    /// Four blocks, so that each stripe has all six chunks.
    private static let bytes = 512 << 10

    private static func run(
        zones: String = "ABC",
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = { $0.partBytesMin = 0 }
        try TestCluster.run(zones.count, zones: zones, disks: 2, settings: settings) { cluster in
            for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
            _ = try await cluster[0].membership.changeLayout(.enable(.standard, isDefault: true))
            await cluster.wait()
            try await body(cluster)
        }
    }

    private static func put(_ count: Int, _ cluster: TestCluster) async throws {
        for number in 0..<count {
            try await cluster[0].put(object("k\(number)"), content(Self.bytes, seed: UInt64(number)))
        }
        await cluster.wait()
    }

    private static func fail(_ disks: [Int], of index: Int, _ cluster: TestCluster) async {
        for disk in disks { cluster.nodes[index].machine.dataDisks[disk].failNextSync() }
        cluster.nodes[index].storage.disks.store.check()
        await cluster.wait(.seconds(1))
    }

    /// Fills disks of a node, and their preallocated space.
    private static func fill(_ disks: [Int], of index: Int, _ cluster: TestCluster) async {
        for disk in disks {
            cluster.nodes[index].machine.dataDisks[disk].adjust { $0.sizeBytes = 0 }
        }
        cluster.nodes[index].storage.disks.store.check()
        await cluster.wait(.seconds(1))
    }

    /// Runs a round on each node, and returns what may fail afterwards.
    @discardableResult
    private static func repair(_ cluster: TestCluster) async throws -> Redundancy {
        for node in cluster.nodes { _ = await node.coordinator.maintenance.repair.runRound() }
        return try #require(await cluster[0].maintenance.redundancy.check())
    }

    private static func lost(_ cluster: TestCluster) async throws -> [String] {
        var names: [String] = []
        for node in cluster.nodes {
            var marker: [UInt8]?
            repeat {
                let page = try await node.coordinator.maintenance.lostContent.page(after: marker)
                names += page.items.map { "\($0.key)" + ($0.part.map { " \($0.number)" } ?? "") }
                marker = page.next
            } while marker != nil
        }
        return names.sorted()
    }

    @Test("The parts of an open upload are repaired, so it outlasts one disk of each node")
    func openUpload() throws {
        try Self.run { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            let part = try await cluster[1].put(1, of: upload, content(Self.bytes))
            for index in 0..<3 {
                await Self.fail([0], of: index, cluster)
                #expect(await cluster[2].maintenance.redundancy.check()?.isKnown == false)
                #expect(try await Self.repair(cluster).deficit.stripes == [2: 1])
            }
            cluster.clearLedgers()
            _ = try await cluster[0].complete(upload, [part])
            #expect(!cluster.nodes[0].ledger.entries.contains { $0.request.hasPrefix("have chunks") })
            #expect(try await cluster[2].get(object("a")) == content(Self.bytes))
        }
    }

    @Test("A completion with a lost part is refused, before and after a round, until it is sent again")
    func lostPart() throws {
        try Self.run { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            var first = PutPartRequest(upload: upload, number: part(1))
            first.announcedBytes = UInt64(Self.bytes)
            let stored = try await cluster[1].putPart(first, body: TestBody(content(Self.bytes)))
            let claim = PartClaim(stored.number, etag: stored.etag)
            for index in 0..<3 { await Self.fail([0], of: index, cluster) }
            for _ in 0..<2 {
                let request = CompleteUploadRequest(upload: upload, parts: [claim])
                #expect(try await cluster[0].completeUpload(request) == .refused(.lost(claim)))
                #expect(try await Self.repair(cluster).deficit.lostBytes == UInt64(Self.bytes))
            }
            #expect(try await Self.lost(cluster) == ["a 1"])
            let again = try await cluster[1].put(1, of: upload, content(Self.bytes))
            _ = try await cluster[0].complete(upload, [again])
            #expect(try await cluster[2].get(object("a")) == content(Self.bytes))
        }
    }

    @Test("The content of an upload counts once while its parts and its manifest both list it")
    func justCompleted() throws {
        try Self.run { cluster in
            for number in 0..<12 {
                let upload = try await cluster[0].createUpload(object("k\(number)"))
                var request = PutPartRequest(upload: upload, number: part(1))
                request.announcedBytes = UInt64(Self.bytes)
                let body = TestBody(content(Self.bytes, seed: UInt64(number)))
                _ = try await cluster[0].complete(upload, [try await cluster[1].putPart(request, body: body)])
            }
            await cluster.wait()
            for index in 0..<3 { await Self.fill([0, 1], of: index, cluster) }
            await Self.fail([0, 1], of: 1, cluster)
            let weakened = try await Self.repair(cluster)
            #expect(weakened.deficit.stripes.values.reduce(0, +) == 12)
            #expect(weakened.verdict(without: [cluster.nodes[2].storage.id]) == .losesContent)
            await Self.fail([0, 1], of: 2, cluster)
            let counted = try await Self.repair(cluster).deficit.lostChunks
            let listed = try await Self.lost(cluster).count
            #expect(listed > 0 && counted == listed)
        }
    }

    @Test("Lost objects and their copies are listed, block no stop, and count until they are deleted")
    func lostObjects() throws {
        try Self.run { cluster in
            try await Self.put(2, cluster)
            try await cluster[0].put(object("inline"), content(10))
            _ = try await cluster[0].copy(CopyRequest(source: object("k1"), target: object("copy")))
            for index in 0..<3 { await Self.fail([0], of: index, cluster) }
            let redundancy = try await Self.repair(cluster)
            #expect(redundancy.deficit.lostChunks == 2 && FaultTolerance(redundancy).nodes == 1)
            #expect(try await Self.lost(cluster) == ["copy", "k0", "k1"])
            try await cluster[0].delete(object("k1"))
            #expect(try await Self.lost(cluster) == ["copy", "k0"])
            for key in ["copy", "k0"] { try await cluster[0].delete(object(key)) }
            await cluster.collectAll()
            #expect(try await Self.repair(cluster).deficit == Deficit())
        }
    }

    @Test("A write whose chunks are not stored yet is no loss")
    func unfinishedWrite() throws {
        try Self.run(zones: "ABCD") { cluster in
            for disk in cluster.nodes.flatMap(\.machine.dataDisks) { disk.hang(for: .seconds(1)) }
            let writer = cluster[3]
            cluster.nodes[3].machine.environment.background.run {
                _ = try? await writer.put(object("a"), content(100 << 10))
            }
            await cluster.wait(.milliseconds(100))
            var manifests = 0
            for node in cluster.nodes { manifests += await node.coordinator.maintenance.repair.runRound().manifests }
            #expect(manifests == 1)
            #expect(cluster.nodes.allSatisfy { $0.storage.chunkStatistics.chunks == 0 })
            #expect(await cluster[0].maintenance.redundancy.check()?.deficit == Deficit())
        }
    }

    @Test("Other nodes take the chunks for which a node has no room", arguments: ["ABC", "ABCD"])
    func noRoom(zones: String) throws {
        try Self.run(zones: zones) { cluster in
            try await Self.put(8, cluster)
            await Self.fail([0, 1], of: 1, cluster)
            #expect(cluster.nodes[1].storage.chunkStatistics.chunks == 0)
            let redundancy = try await Self.repair(cluster)
            #expect(redundancy.deficit.missingCopies > 0 && redundancy.deficit.stripes == [2: 8])
            // Of three nodes only one would be left to take chunks.
            let ids = cluster.nodes.map(\.storage.id)
            let verdict = redundancy.verdict(without: [ids[2]])
            #expect(verdict == (zones.count == 3 ? .losesWrites([ids[1]]) : .safe))

            cluster.nodes[2].machine.crash()
            for number in 0..<8 {
                let expected = content(Self.bytes, seed: UInt64(number))
                #expect(try await cluster[0].get(object("k\(number)")) == expected)
            }
        }
    }

    @Test("Without room anywhere the deficit forbids stops, also after all nodes have restarted")
    func durableDeficit() throws {
        try Self.run { cluster in
            try await Self.put(12, cluster)
            for index in 0..<3 { await Self.fill([0, 1], of: index, cluster) }
            await Self.fail([0, 1], of: 1, cluster)
            let ids = cluster.nodes.map(\.storage.id)
            #expect(try await Self.repair(cluster).verdict(without: [ids[2]]) == .losesContent)

            var cluster = cluster
            for node in cluster.nodes { node.machine.crash() }
            for index in 0..<3 { cluster = try await cluster.restarted(index) }
            await cluster.wait()
            let redundancy = try #require(await cluster[2].maintenance.redundancy.check())
            #expect(redundancy.verdict(without: [ids[2]]) != .safe)
        }
    }

    @Test("The handoffs of a full node stay in its zone, so every zone may still fail")
    func handoffsKeepZones() throws {
        try Self.run(zones: "AABBCC") { cluster in
            await Self.fill([0, 1], of: 5, cluster)
            try await Self.put(6, cluster)
            let tolerance = FaultTolerance(try await Self.repair(cluster))
            #expect(tolerance.zones.map(\.isTolerated) == [true, true, true])
            #expect(cluster.nodes.map(\.storage.chunkStatistics.chunks) == [6, 6, 6, 6, 12, 0])
        }
    }

    @Test("A write to a full zone succeeds, and the promise for the others is withdrawn at once")
    func fullZone() throws {
        try Self.run(zones: "AABBCC") { cluster in
            try await Self.repair(cluster)
            for index in [4, 5] { await Self.fill([0, 1], of: index, cluster) }
            try await Self.put(1, cluster)
            let redundancy = try #require(await cluster[3].maintenance.redundancy.check())
            let tolerance = FaultTolerance(redundancy)
            #expect(tolerance.nodes == 1 && !tolerance.zones[..<2].allSatisfy(\.isTolerated))
        }
    }
}
