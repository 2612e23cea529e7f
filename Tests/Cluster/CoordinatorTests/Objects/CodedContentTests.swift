import ChunkClient
import ChunkStore
import Coordinator
import Encryption
import Maintenance
import Membership
import MetadataStore
import NIOCore
import ObjectStore
import Placement
import Runtime
import Salvage
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Buckets with the code 4+2 (rules E12 to E19 and E34 to E38).
struct CodedContentTests {
    private static let mebibyte = 1 << 20
    private static let plain = bucket("plain")

    /// Runs `body` on a cluster whose default is the code; the bucket ``plain`` has replicas.
    private static func run(
        _ count: Int = 3,
        countsRoundTrips: Bool = false,
        settings: @escaping @Sendable (inout CoordinatorSettings) -> Void = { $0.partBytesMin = 0 },
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        try TestCluster.run(count, countsRoundTrips: countsRoundTrips, settings: settings) { cluster in
            for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
            _ = try await cluster[0].membership.changeLayout(.enable(.standard, isDefault: true))
            try await cluster[0].createBucket(Self.plain)
            try await cluster[0].set(.document(.code, BucketCode.replicas.encoded), of: Self.plain)
            for node in cluster.nodes { _ = try await node.coordinator.bucket(photos) }
            await cluster.wait()
            cluster.clearLedgers()
            try await body(cluster)
        }
    }

    private static func repair(_ cluster: TestCluster) async -> [Int: Int] {
        var stripes: [Int: Int] = [:]
        for _ in 0..<2 {
            stripes = [:]
            for node in cluster.nodes {
                stripes.merge(await node.coordinator.maintenance.repair.runRound().stripes, uniquingKeysWith: +)
            }
        }
        return stripes
    }

    @Test(
        "Bodies around the bounds have their chunks, and are read in ranges with a node down",
        .slow,
        arguments: [
            (256 << 10, 3), (256 << 10 + 1, 5), (512 << 10, 6), (512 << 10 + 1, 5), (1 << 20, 6), (124 << 17, 6),
            (124 << 17 + 1, 12),
        ]
    )
    func bounds(size: Int, chunks: Int) throws {
        try Self.run { cluster in
            let body = content(size)
            try await cluster[0].put(object("a"), body)
            await cluster.wait()
            #expect(cluster.chunks == chunks)
            cluster.nodes[size % 2 + 1].machine.crash()
            #expect(try await cluster[0].get(object("a")) == body)
            for range in [0..<1, 131_071..<131_073, 1_000..<size, (size - 1)..<size] {
                let found = try await cluster[0].get(object("a"), UInt64(range.lowerBound)..<UInt64(range.upperBound))
                #expect(found == body.getSlice(at: range.lowerBound, length: range.count))
            }
        }
    }

    @Test(
        "A body of unknown length is coded from the same size on, and is not cut off",
        .slow,
        arguments: [256 << 10, 256 << 10 + 1, 5 << 20]
    )
    func unknownLength(size: Int) throws {
        try Self.run { cluster in
            let request = PutRequest(
                name: object("a"),
                metadata: ObjectMetadata(),
                storageClass: .standard,
                condition: .none,
                announcedBytes: nil
            )
            _ = try await cluster[0].put(request, body: TestBody(content(size)))
            await cluster.wait()
            #expect(try await cluster[1].get(object("a")) == content(size))
            #expect(await Self.repair(cluster) == (size > 256 << 10 ? [2: 1] : [:]))
        }
    }

    @Test("A PUT takes one message and one sync for each chunk; a copy what a replicated one takes", .slow)
    func costs() throws {
        try Self.run(countsRoundTrips: true) { cluster in
            for (name, size, chunks) in [("a", Self.mebibyte, 6), ("b", 64 * Self.mebibyte, 30)] {
                // The first write of a node also syncs the header of a volume.
                try await cluster[0].put(object("first", in: Self.plain), content(20_000))
                await cluster.wait()
                cluster.clearLedgers()
                let syncs = cluster.syncs.chunks
                try await cluster[0].put(object(name), content(size))
                await cluster.wait()
                #expect(cluster.nodes[0].ledger.counts["write chunk"] == chunks)
                #expect(cluster.syncs.chunks - syncs <= chunks)
            }
            try await cluster[0].put(object("c", in: Self.plain), content(Self.mebibyte))
            var counts: [[String: Int]] = []
            for (source, target) in [(object("c", in: Self.plain), object("d")), (object("a"), object("e"))] {
                await cluster.wait()
                cluster.clearLedgers()
                _ = try await cluster[0].copy(CopyRequest(source: source, target: target))
                await cluster.wait()
                counts.append(cluster.nodes[0].ledger.counts)
            }
            #expect(counts[0] == counts[1] && cluster.nodes[0].ledger.bodyBytes == 0)
        }
    }

    @Test("With a node down a stripe gets handoffs, which repair returns", arguments: [(3, 8), (4, 6)])
    func handoffs(nodes: Int, chunks: Int) throws {
        try Self.run(nodes) { cluster in
            cluster.nodes[2].machine.crash()
            try await cluster[0].put(object("a"), content(Self.mebibyte))
            await cluster.wait()
            #expect(cluster.chunks == chunks)
            let whole = try await cluster.restarted(2)
            await whole.wait()
            // The loss of any other node is survived before any repair, too.
            whole.nodes[0].machine.crash()
            #expect(try await whole[1].get(object("a")) == content(Self.mebibyte))
            let again = try await whole.restarted(0)
            await again.wait()
            // The node that has missed the manifest may be the one that is responsible for it.
            _ = await again[2].maintenance.antiEntropy.compare()
            let stripes = await Self.repair(again)
            #expect(stripes == [2: 1])
            #expect(again.chunks == 6)
        }
    }

    @Test("Repair reconstructs the chunks that a node has lost")
    func rebuild() throws {
        try Self.run { cluster in
            for size in [300_000, Self.mebibyte] {
                try await cluster[0].put(object("\(size)"), content(size))
            }
            await cluster.wait()
            cluster.nodes[1].machine.crash()
            cluster.nodes[1].machine.disk.wipe()
            let emptied = try await cluster.restarted(1)
            await emptied.wait()
            #expect(await Self.repair(emptied) == [2: 2] && emptied.chunks == 11)
            emptied.nodes[0].machine.crash()
            for size in [300_000, Self.mebibyte] {
                #expect(try await emptied[2].get(object("\(size)")) == content(size))
            }
        }
    }

    @Test("A completed upload keeps the parity of its parts, and loses that of others")
    func uploads() throws {
        try Self.run { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            try await cluster[0].put(1, of: upload, content(400_000, seed: 7))
            try await cluster[0].put(2, of: upload, content(400_000, seed: 8))
            let part = try await cluster[1].put(1, of: upload, content(400_000))
            _ = try await cluster[2].complete(upload, [part])
            await cluster.collectAll()
            for node in cluster.nodes { _ = await node.coordinator.maintenance.orphans.search() }
            #expect(cluster.chunks == 3)
            try await cluster[0].delete(object("a"))
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("Copies that move bytes work between both forms with a node down, also without the key")
    func independentCopies() throws {
        try Self.run { cluster in
            cluster.nodes[2].machine.crash()
            let (body, key) = (
                content(5 * Self.mebibyte + 1), try #require(CustomerKey([UInt8](repeating: 7, count: 32)))
            )
            let names = [object("a", in: Self.plain), object("b"), object("c"), object("d", in: Self.plain)]
            try await cluster[0].put(names[0], body, encryption: .customer(key))
            for (source, target) in zip(names, names.dropFirst()) {
                var request = CopyRequest(source: source, target: target, mode: .independent)
                request.keepsCustomerKey = true
                #expect(try await cluster[0].copy(request).mode == .independent)
                let reader = try await cluster[1].open(target).read(0..<UInt64(body.readableBytes), key: key)
                var found = ByteBuffer()
                while var piece = try await reader.next() { found.writeBuffer(&piece) }
                #expect(found == body)
            }
            // The first object has two chunks on two nodes, and the last the four of its source on two nodes. The two
            // others have a stripe with its handoffs.
            await cluster.wait()
            #expect(cluster.chunks == 4 + 8 + 2 * 8)
        }
    }

    @Test(
        "Part copies of any range share the stripes of their source, or copy with a node down",
        .slow,
        arguments: [CopyRequest.Mode.automatic, .independent]
    )
    func partCopies(mode: CopyRequest.Mode) throws {
        try Self.run { cluster in
            let body = content(9 * Self.mebibyte)
            try await cluster[0].put(object("a"), body)
            cluster.nodes[2].machine.crash()
            let (upload, before) = (try await cluster[0].createUpload(object("b")), cluster.chunks)
            var parts: [PartSummary] = []
            for range: Range<UInt64> in [0..<100, 100..<8_000_000, 8_000_000..<UInt64(body.readableBytes)] {
                let request = CopyPartRequest(
                    source: object("a"),
                    upload: upload,
                    number: part(parts.count + 1),
                    range: range,
                    mode: mode
                )
                parts.append(try await cluster[1].copyPart(request).part)
            }
            _ = try await cluster[0].complete(upload, parts)
            #expect((cluster.chunks == before) == (mode == .automatic))
            #expect(try await cluster[1].get(object("b")) == body)
        }
    }

    @Test("More uploads than have parity buffers take turns", .slow)
    func parityMemory() throws {
        let small: @Sendable (inout CoordinatorSettings) -> Void = {
            ($0.chunks.parityBytes, $0.chunks.uploadBytes) = (1 << 20, 1 << 20)
        }
        try Self.run(settings: small) { cluster in
            try await withThrowingTaskGroup(of: Void.self) { group in
                for number in 0..<10 {
                    group.addTask {
                        try await cluster[0].put(object("\(number)"), content(Self.mebibyte))
                    }
                }
                try await group.waitForAll()
            }
        }
    }

    @Test("Slow clients of one user leave parity memory to the others", .slow)
    func parityShares() throws {
        /// A body that stalls for a minute after its first chunk.
        struct SlowBody: BodySource {
            let sender: String? = "slow"
            let start = TestBody(content(1 << 19))
            let time: any TimeSource

            func next() async throws -> ByteBuffer? {
                if let bytes = try await self.start.next() { return bytes }
                await self.time.sleep(for: .seconds(60))
                throw TestBody.BrokenOff()
            }
        }
        let small: @Sendable (inout CoordinatorSettings) -> Void = {
            $0.chunks.parityBytes = 4 << 20
        }
        try Self.run(settings: small) { cluster in
            let time = cluster.simulator.environment().time
            try await withThrowingTaskGroup(of: Void.self) { group in
                for number in 0..<20 {
                    let request = PutRequest(
                        name: object("\(number)"),
                        metadata: ObjectMetadata(),
                        storageClass: .standard,
                        condition: .none,
                        announcedBytes: UInt64(Self.mebibyte)
                    )
                    group.addTask {
                        _ = try? await cluster[0].put(request, body: SlowBody(time: time))
                    }
                }
                await time.sleep(for: .seconds(20))
                try await cluster[0].put(object("other"), content(Self.mebibyte))
            }
        }
    }

    @Test("Any two directories of three restore coded objects, as coded; one alone reports them", .slow)
    func recovery() throws {
        try Self.run { old in
            let body = content(5 * Self.mebibyte)
            try await old[0].put(object("a"), body)
            let upload = try await old[0].createUpload(object("b"))
            let copied = try await old[0].copyPart(
                CopyPartRequest(source: object("a"), upload: upload, number: part(1))
            )
            _ = try await old[0].complete(upload, [copied.part])
            await old.wait()
            var sources: [SalvageSource] = []
            for node in old.nodes { node.machine.crash() }
            for machine in old.nodes.map(\.machine) {
                machine.restart()
                sources.append(
                    await SalvageSource(name: machine.name, rows: OfflineRows(machine.engine), disk: machine.disk)
                )
            }
            for kept in [[0, 1], [0, 2], [1, 2], [0]] {
                let new = try await old.another(3)
                let summary = try await ClusterRecovery(into: new[0]).run(Salvage(kept.map { sources[$0] }))
                await new.wait()
                #expect(summary.losses == (kept.count == 2 ? 0 : 2))
                guard kept.count == 2 else { continue }
                #expect(new.chunks == 6)
                for name in ["a", "b"] { #expect(try await new[1].get(object(name)) == body) }
            }
        }
    }
}
