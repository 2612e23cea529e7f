import ChunkStore
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization
import Testing
import Wire

@testable import ChunkClient
@testable import ClusterSupport
@testable import Coordinator

/// Chunks that reach replicas through another one (rules RELAY-1 to RELAY-4).
struct RelayTests {
    private static let bytes = 20_000
    private static let key = object("a")

    /// Runs `body` with the coordinator's index and those of the other replicas of ``key``.
    ///
    /// All chunks have relays. Of more than three nodes the coordinator is no replica.
    private static func run(
        _ count: Int = 3,
        settings: @escaping @Sendable (inout CoordinatorSettings) -> Void = { _ in },
        _ body: @escaping @Sendable (TestCluster, Int, [Int]) async throws -> Void
    ) throws {
        try TestCluster.run(count) {
            $0.chunks.piggybackBytes = 0
            $0.chunks.directBodyBytes = 0
            $0.chunks.directChunkBytes = 0
            settings(&$0)
        } _: { cluster in
            await cluster.warmUp()
            let (replicas, others) = try await cluster.replicas(of: Self.key)
            let own = others.first ?? 0
            try await body(cluster, own, replicas.filter { $0 != own })
        }
    }

    /// Draws the name of a chunk that has the replicas of ``key``, in the same order.
    private static func newName(in cluster: TestCluster) async throws -> ChunkName {
        let replicas = try await cluster.replicas(of: Self.key).replicas.map {
            cluster.nodes[$0].storage.id
        }
        let manifest = cluster[0].metadata.ballots.manifest(in: .system)
        let layout = try #require(cluster[0].metadata.layouts.layout)
        let names = (0..<100_000).lazy.map {
            ChunkName(manifest: manifest, part: 0, attempt: 0, index: $0)
        }
        return try #require(names.first { layout.primaryReplicas(of: $0, as: .standard) == replicas })
    }

    /// Stores several such chunks, and returns how many of them have waited for a hedge.
    private static func put(_ times: Int, through own: Int, _ cluster: TestCluster) async throws -> Int {
        let chunk = StoredChunk.encode(content(Self.bytes), with: .raw)
        var hedged = 0
        for _ in 0..<times {
            let name = try await Self.newName(in: cluster)
            let time = try await cluster.time {
                _ = try await cluster[own].chunks.store(name, as: .standard, .relayChunk(chunk))
            }
            #expect(time < cluster.settings.chunks.chunkTimeout / 4)
            if time >= cluster.settings.hedgeDelay { hedged += 1 }
        }
        return hedged
    }

    private static func chunks(on nodes: [Int], _ cluster: TestCluster) -> [Int] {
        nodes.map { cluster.nodes[$0].storage.chunkStatistics.chunks }
    }

    @Test("The followers get a chunk if its relay crashes or hangs at any step", arguments: [3, 5], 0..<6)
    func failingRelay(count: Int, fault: Int) throws {
        try Self.run(count) { cluster, own, remote throws in
            let relay = DelayedFailpoints(of: remote[0], in: cluster)
            relay.arm(.relay, after: fault / 2)
            async let hedged = Self.put(1, through: own, cluster)
            await relay.reached(.relay)
            if fault.isMultiple(of: 2) { cluster.nodes[remote[0]].machine.crash() }
            _ = try await hedged
            await cluster.wait(.seconds(2))
            #expect(Self.chunks(on: Array(remote.dropFirst()), cluster).allSatisfy { $0 == 1 })
            relay.open(.relay)
        }
    }

    @Test("A paused relay costs one hedge, and not one for each chunk", arguments: [3, 5])
    func pausedRelay(count: Int) throws {
        try Self.run(count) { cluster, own, remote throws in
            cluster.nodes[remote[0]].machine.pause(for: .seconds(60))
            #expect(try await Self.put(20, through: own, cluster) == 1)
        }
    }

    @Test("A relay with a slow disk costs one hedge, and still gets every chunk")
    func slowRelay() throws {
        try Self.run { cluster, own, remote throws in
            #expect(try await Self.put(2, through: own, cluster) == 0)
            cluster.nodes[remote[0]].machine.disk.adjust { $0.syncMicroseconds = 500_000...500_000 }
            #expect(try await Self.put(10, through: own, cluster) == 1)
            await cluster.wait(.seconds(20))
            #expect(Self.chunks(on: remote, cluster) == [12, 12])
        }
    }

    @Test("The first chunk on a slow link is not hedged while it shares that link with two others")
    func slowLink() throws {
        try Self.run(5) { cluster, own, _ throws in
            let name = try await Self.newName(in: cluster)
            let chunk = StoredChunk.encode(content(Self.bytes), with: .raw)
            cluster.network.move(cluster.nodes[own].machine, away: .seconds(2))
            #expect(cluster[own].chunks.uploads.tryTake(3 * Limit.chunkBytes))
            defer { cluster[own].chunks.uploads.release(3 * Limit.chunkBytes) }
            _ = try await cluster[own].chunks.store(name, as: .standard, .relayChunk(chunk))
            #expect(cluster.nodes[own].ledger.remoteBodyBytes == Self.bytes)
        }
    }

    @Test("A follower whose pull was late does not remain as the only relay")
    func slowFollower() throws {
        try Self.run { cluster, own, remote throws in
            cluster.nodes[remote[1]].machine.disk.adjust {
                $0.syncMicroseconds = 2_000_000...2_000_000
            }
            #expect(try await Self.put(1, through: own, cluster) == 0)
            await cluster.wait(.seconds(15))
            #expect(try await Self.put(4, through: own, cluster) == 0)
        }
    }

    @Test("Replicas that cannot reach each other get the chunks directly, until they can again")
    func cutLink() throws {
        try Self.run { cluster, own, remote throws in
            cluster.network.cut(from: cluster.nodes[remote[0]].machine, to: cluster.nodes[remote[1]].machine)
            for relayed in [2, 0] {
                cluster.clearLedgers()
                #expect(try await Self.put(2, through: own, cluster) == 0)
                await cluster.wait()
                #expect(cluster.nodes[own].ledger.counts["relay chunk", default: 0] == relayed)
            }
            #expect(Self.chunks(on: remote, cluster) == [4, 4])
            cluster.network.restoreLinks()
            await cluster.wait(cluster.settings.chunks.relayExclusion)
            cluster.clearLedgers()
            _ = try await Self.put(2, through: own, cluster)
            await cluster.wait()
            #expect(cluster.nodes[own].ledger.remoteBodyBytes == 2 * Self.bytes)
        }
    }

    @Test("The last copy is behind by at most the memory for uploads")
    func boundedLag() throws {
        try Self.run {
            $0.chunks.uploadBytes = 4 * Self.bytes
        } _: { cluster, own, remote throws in
            cluster.network.move(cluster.nodes[remote[0]].machine, away: .milliseconds(100))
            for _ in 0..<12 { await cluster.warmUp() }
            var lags: Set<Int> = []
            for stored in 1...20 {
                try await cluster[own].put(object("\(stored)"), content(Self.bytes))
                lags.insert(stored - Self.chunks(on: remote, cluster)[0])
            }
            #expect(lags.max() == 4)
            await cluster.wait()
            #expect(cluster.nodes[remote[0]].pulls.bodyBytes == 20 * Self.bytes, "It is no relay.")
        }
    }

    @Test("A full replica is sent the chunk once, as a relay, and the others get every chunk", arguments: [3, 5])
    func fullReplica(count: Int) throws {
        try Self.run(count) { cluster, own, remote throws in
            cluster.nodes[remote[0]].machine.disk.adjust { $0.sizeBytes = 0 }
            #expect(try await Self.put(6, through: own, cluster) == 0)
            await cluster.wait()
            #expect(Self.chunks(on: remote, cluster) == [0] + remote.dropFirst().map { _ in 6 })
            #expect(cluster.nodes[own].ledger.remoteBodyBytes == (5 + remote.count) * Self.bytes)
        }
    }

    @Test("A put that fails leaves no chunk on a follower that stores it late", arguments: [true, false])
    func failedPut(breaksOff: Bool) throws {
        try Self.run { cluster, own, _ throws in
            let node = DelayedFailpoints(of: own, in: cluster)
            node.arm(.relay)
            node.arm(.accept)
            let request = PutRequest(
                name: Self.key,
                metadata: ObjectMetadata(),
                condition: .absent,
                announcedBytes: nil
            )
            let body = TestBody(content(breaksOff ? Limit.chunkBytes + 1 : Self.bytes), breaksOff: breaksOff)
            async let error = code { _ = try await cluster[own].put(request, body: body) }
            await node.reached(breaksOff ? .relay : .accept)
            try await cluster[own + 1].put(Self.key, content(1))
            node.open(.accept)
            #expect(await error == (breaksOff ? .bodyInvalid : .preconditionFailed))
            await cluster.wait(.seconds(1))
            node.open(.relay)
            await cluster.wait()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("There is no relay while a member may be of release 0.2.0")
    func oldFormat() throws {
        try Self.run {
            $0.membership.newestFormat = .first
        } _: { cluster, own, _ in
            _ = try await Self.put(1, through: own, cluster)
            #expect(cluster.nodes[own].ledger.counts["write chunk"] == 3)
        }
    }
}
