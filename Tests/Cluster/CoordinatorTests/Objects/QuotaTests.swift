import Coordinator
import Membership
import MetadataClient
import MetadataStore
import NIOCore
import ObjectStore
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Sizes of buckets, and quotas.
struct QuotaTests {
    private static func limit(_ cluster: TestCluster, bytes: UInt64) async throws {
        #expect(try await cluster[0].metadata.set(Quota(of: .bucket(photos), bytes: bytes)))
        for node in cluster.nodes { try await node.coordinator.metadata.measureQuotas() }
    }

    /// Puts 1,000 bytes through each of these nodes at the same time; returns how many are stored.
    private static func put(through nodes: [Int], _ cluster: TestCluster, _ prefix: String = "") async -> Int {
        let codes = await cluster.simulator.environment().background.map(Array(nodes.enumerated()), width: nodes.count)
        { number, node in
            await code { try await cluster[node].put(object("\(prefix)\(number)"), content(1_000)) }
        }
        #expect(codes.allSatisfy { $0 == .some(nil) || $0 == .quotaExceeded })
        return codes.count { $0 == .some(nil) }
    }

    @Test("One node never exceeds a quota; each other adds at most the room that it saw")
    func bound() throws {
        try TestCluster.run { cluster in
            try await Self.limit(cluster, bytes: 10_000)
            #expect(await Self.put(through: Array(repeating: 0, count: 6), cluster, "a") == 6)
            await cluster.wait()
            for node in cluster.nodes { try await node.coordinator.metadata.measureQuotas() }
            #expect(await Self.put(through: Array(repeating: 0, count: 30), cluster, "b") == 4)
            #expect(await Self.put(through: (0..<30).map { $0 % 3 }, cluster, "c") == 8)
            await cluster.wait()
            for node in cluster.nodes { try await node.coordinator.metadata.measureQuotas() }
            #expect(await Self.put(through: [0, 1, 2], cluster, "d") == 0)
        }
    }

    @Test("The retry of a put that has taken the last room gets its answer; other content does not")
    func retry() throws {
        try TestCluster.run { cluster in
            try await Self.limit(cluster, bytes: 30_000)
            func put(_ bytes: Int) async -> ClusterError.Code? {
                var request = PutRequest(name: object("a"), metadata: ObjectMetadata(), announcedBytes: UInt64(bytes))
                request.token = ClientToken("one", accessKey: "alice")
                return await code {
                    _ = try await cluster[0].put(request, body: TestBody(content(bytes)))
                }
            }
            #expect(await [put(20_000), put(20_000), put(20_001)] == [nil, nil, .quotaExceeded])
            await cluster.collectAll()
            #expect(try await cluster[1].get(object("a")) == content(20_000))
        }
    }

    @Test("A put that finds its cached bucket deleted and created again counts against the quota")
    func recreatedBucket() throws {
        try TestCluster.run { cluster in
            try await Self.limit(cluster, bytes: 1_500)
            #expect(await code { _ = try await cluster[0].open(object("a")) } == .objectNotFound)
            try await cluster[1].deleteBucket(photos)
            try await cluster[1].createBucket(photos)
            #expect(await Self.put(through: [0], cluster, "a") == 1)
            #expect(await Self.put(through: [0], cluster, "b") == 0)
        }
    }

    @Test("A rename needs room exactly if a snapshot keeps its source, also one that overtakes it")
    func rename() throws {
        try TestCluster.runWithSnapshots { cluster in
            @Sendable func rename(_ source: String, to target: String) async -> ClusterError.Code? {
                let request = RenameRequest(object(source).key, to: object(target).key, in: photos)
                return await code { _ = try await cluster[0].rename(request) }
            }
            try await cluster.put(["old": 30_000])
            try await cluster.snapshot()
            try await cluster.put(["new": 30_000])
            try await cluster.limitOwner(bytes: 60_000)
            #expect(await rename("old", to: "a") == .quotaExceeded)
            #expect(await rename("new", to: "b") == nil)

            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.reference)
            async let overtaken = rename("b", to: "c")
            await failpoints.reached(.reference)
            try await cluster.snapshot(at: 1)
            failpoints.open(.reference)
            #expect(await overtaken == .quotaExceeded)
            #expect(try await cluster.sizes() == ["old": 30_000, "b": 30_000])
        }
    }

    @Test("A node that starts admits no write before it knows the quotas")
    func start() throws {
        try TestCluster.run { cluster in
            cluster[0].metadata.quotaLedger.refuseUntilMeasured()
            #expect(await code { try await cluster[0].put(object("a"), content(1)) } == .notReady)
            try await cluster[0].metadata.measureQuotas()
            try await cluster[0].put(object("a"), content(1))
        }
    }

    @Test("A refused write reads only what it would replace, and a failed one gives its room back")
    func refusal() throws {
        try TestCluster.run { cluster in
            try await Self.limit(cluster, bytes: 100_000)
            func put(_ bytes: Int, announced: UInt64?, breaksOff: Bool = false) async -> ClusterError.Code? {
                let request = PutRequest(name: object("a"), metadata: ObjectMetadata(), announcedBytes: announced)
                return await code {
                    _ = try await cluster[0].put(request, body: TestBody(content(bytes), breaksOff: breaksOff))
                }
            }
            cluster.clearLedgers()
            #expect(await put(100_001, announced: 100_001) == .quotaExceeded)
            #expect(cluster.nodes[0].ledger.counts == ["read object": 2])
            #expect(await put(100_001, announced: nil) == .quotaExceeded)
            #expect(await put(50_000, announced: 100_000, breaksOff: true) == .bodyInvalid)
            #expect(await put(100_000, announced: 100_000) == nil)
        }
    }

    @Test(
        "Sizes and quotas are right after crashes, also with a replica that has missed writes",
        arguments: 1...5 as ClosedRange<UInt64>
    )
    func crashes(seed: UInt64) throws {
        try TestCluster.run(seed: seed) { formed in
            try await Self.limit(formed, bytes: 20_000)
            #expect(await Self.put(through: Array(repeating: 0, count: 12), formed, "a") == 12)
            await formed.wait()
            formed.nodes[2].machine.crash()
            #expect(await Self.put(through: Array(repeating: 0, count: 5), formed, "b") == 5)
            try await formed[0].delete(object("a0"))
            var cluster = formed
            for index in 0..<2 { formed.nodes[index].machine.crash() }
            for index in 0..<3 { cluster = try await cluster.restarted(index) }
            for index in 0..<3 { try await cluster.join(index) }
            await cluster.wait()
            let usage = try await cluster[2].usage(of: photos)
            #expect(usage.objects == 16 && usage.bytes == 16_000)
            try await cluster[2].metadata.measureQuotas()
            #expect(await Self.put(through: Array(repeating: 2, count: 9), cluster, "c") == 4)
        }
    }

    @Test("A count of many pages is exact while rows change, and a clean stop keeps it", .slow)
    func recount() throws {
        try TestCluster.run(1) { formed in
            _ = await Self.put(through: Array(repeating: 0, count: 500), formed, "a")
            for prefix in 0..<10 {
                _ = await Self.put(through: Array(repeating: 0, count: 500), formed, "m\(prefix)-")
            }
            async let written = Self.put(through: Array(repeating: 0, count: 300), formed, "m5-x")
            async let deleted = formed[0].delete(
                (0..<500).map { DeleteRequest(name: object("m3-\($0)"), condition: .none) }
            )
            _ = try? await formed[0].usage(of: photos)
            _ = await (written, deleted)
            await formed.wait()
            #expect(try await formed[0].usage(of: photos).objects == 5_300)

            await formed.nodes[0].storage.close()
            formed.nodes[0].machine.crash()
            let cluster = try await formed.restarted(0)
            try await cluster.join(0)
            // One request would not count so many rows.
            #expect(try await cluster[0].usage(of: photos).objects == 5_300)
        }
    }
}
