import ChunkStore
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing
import Wire

@testable import ChunkClient
@testable import ClusterSupport
@testable import Coordinator

/// Nodes at different distances: the choice of replicas, hedges, and the read-ahead.
struct DistanceTests {
    private static let far = Duration.milliseconds(80)

    @Test("No small request through a near node waits for a far replica", arguments: [3, 5], 0..<3)
    func oneFar(count: Int, place: Int) throws {
        // No hedge hides a wrong choice.
        try TestCluster.run(count) {
            $0.metadata.readHedgeDelay = .seconds(1)
        } _: { cluster in
            let (replicas, others) = try await cluster.replicas(of: object("a"))
            let node = cluster[others.first ?? replicas[(place + 1) % 3]]
            cluster.network.move(cluster.nodes[replicas[place]].machine, away: Self.far)
            await cluster.warmUp()
            #expect(try await cluster.time { try await node.put(object("a"), content(65_536)) } < Self.far)
            await cluster.wait()
            let read = try await cluster.time { _ = try await node.get(object("a")) }
            #expect(read < Self.far)
        }
    }

    @Test("Pulls and downloads read chunks from the nearest replica")
    func pull() throws {
        try TestCluster.run(5) { cluster in
            let distant = cluster.nodes[4].machine
            cluster.network.move(distant, away: Self.far)
            await cluster.warmUp()
            for number in 0..<20 {
                try await cluster[0].put(object("s\(number)"), content(20_000))
                await cluster.wait()
                let copy = CopyRequest(source: object("s\(number)"), target: object("t\(number)"), mode: .independent)
                #expect(try await cluster.time { _ = try await cluster[0].copy(copy) } < Self.far)
                await cluster.wait()
                #expect(try await cluster.time { _ = try await cluster[0].get(copy.target) } < Self.far)
            }
            #expect(cluster.nodes.contains { $0.pulls.remoteBodyBytes > 0 })
        }
    }

    @Test("A far node that was suspect gets all chunks again, although it never answers first")
    func farSuspect() throws {
        try TestCluster.run { cluster in
            let distant = cluster.nodes[2]
            cluster.network.move(distant.machine, away: Self.far)
            cluster[0].chunks.health.suspect(distant.storage.id)
            await cluster.wait()
            for _ in 0..<4 {
                try await cluster[0].put(object("a"), content(20_000))
                await cluster.wait(Self.far * 2)
            }
            #expect(distant.storage.chunkStatistics.chunks == 4)
        }
    }

    @Test("A read of distant replicas is hedged only after two round trips")
    func hedge() throws {
        try TestCluster.run { cluster in
            cluster.network.move(cluster.nodes[0].machine, away: Self.far)
            await cluster.warmUp()
            try await cluster[0].put(object("a"), content(10))
            await cluster.wait()
            _ = try await cluster[0].get(object("a"))
            #expect(cluster.nodes[0].ledger.counts["read object"] == 2)

            let first = try #require(await cluster.replicas(of: object("a")).replicas.first { $0 != 0 })
            cluster.nodes[first].machine.pause(for: .seconds(10))
            let time = try await cluster.time { _ = try await cluster[0].get(object("a")) }
            #expect(Int(time / Self.far) == 3)
        }
    }

    @Test("Coded reads are not hedged while all nodes are slow, as they are behind a full link")
    func fullLink() throws {
        try TestCluster.run { cluster in
            await cluster.warmUp()
            _ = try await cluster[0].membership.changeLayout(.enable(.standard, isDefault: true))
            try await cluster[0].put(object("a"), content(1 << 20))
            await cluster.wait()
            // The queue grows, which the measured distances do not show.
            for milliseconds in [200, 500, 800] {
                cluster.network.move(cluster.nodes[0].machine, away: .milliseconds(milliseconds))
                cluster.clearLedgers()
                _ = try await cluster[0].get(object("a"))
                #expect(cluster.nodes[0].ledger.counts["read chunk"] == 4)
            }
        }
    }

    @Test(
        "A node behind a full link pulls each chunk once, with credit for its size",
        arguments: [(PullRequest.Kind.ordinary, 32), (.short, 2)]
    )
    func pullOnFullLink(kind: PullRequest.Kind, blocks: Int) throws {
        try TestCluster.run { cluster in
            await cluster.warmUp()
            let manifest = cluster[0].metadata.ballots.manifest(in: .system)
            let names = (0..<4).map {
                ChunkName(manifest: manifest, part: 0, attempt: 0, index: $0)
            }
            let chunk = StoredChunk.encode(content(20_000), with: .zstd)
            _ = try await cluster[0].chunks.store(names[0], as: .standard, .writeChunk(chunk))
            await cluster.wait()
            cluster.clearLedgers()
            let puller = cluster.nodes[0]
            let sources = cluster.nodes.dropFirst().map(\.storage.id)
            for (name, milliseconds) in zip(names.dropFirst(), [200, 500, 800]) {
                cluster.network.move(puller.machine, away: .milliseconds(milliseconds))
                var request = PullRequest(source: names[0], target: name, sources: sources)
                request.kind = kind
                try await cluster[0].chunks.caller.pullChunk(request, on: puller.storage.id, within: .seconds(10))
            }
            let credits = puller.pulls.entries.map { $0.expectedReplyBytes / Limit.blockBytes }
            #expect(credits == [blocks, blocks, blocks])
        }
    }

    @Test("An upload has nine chunks in flight while they are quick, and three on a slow link")
    func uploadWindow() {
        var window = UploadWindow(ChunkSettings())
        var sizes: [Int] = []
        for milliseconds in [2_000, 100, 100, 100, 2_000, 2_000] {
            var chunks = 0
            while window.tryAdd() { chunks += 1 }
            for _ in 0..<chunks { window.remove(after: .milliseconds(milliseconds)) }
            sizes.append(chunks)
        }
        #expect(sizes == [3, 3, 9, 9, 9, 3])
    }

    @Test("A distance is the least of the last twelve probes, and a silent node comes last")
    func probes() {
        let nodes = (0..<4).map { NodeID(high: 0, low: $0) }
        let times = RoundTripTimes(own: nodes[0])
        func probe(_ milliseconds: Int?...) {
            times.record(zip(nodes.dropFirst(), milliseconds).map { ($0, $1.map { .milliseconds($0) }) })
        }
        probe(25, 20, 22)
        for _ in 0..<11 { probe(90, 60, 22) }
        #expect(times.nearestFirst(nodes, among: 4) == nodes)
        probe(90, 60, 22)
        #expect(times.nearestFirst(nodes, among: 4) == [0, 3, 2, 1].map { nodes[$0] })
        #expect(times.nearestFirst(nodes, among: 3) == [0, 1, 2, 3].map { nodes[$0] })
        probe(90, nil, 22)
        #expect(times.nearestFirst(nodes, among: 4) == [0, 3, 1, 2].map { nodes[$0] })
    }

    /// The steps of 1 MiB in the window of a client that takes one after each `pause`.
    private static func window(roundTrip: Duration, pause: Duration, _ memory: MemoryLimiter) -> Int {
        var window = ReadWindow(minimum: 24, memory: memory)
        var steps = 0
        for taken in 1...100 {
            while window.tryAdd(blocks: 8, roundTrip: roundTrip) { steps += 1 }
            window.remove(blocks: 8, at: MonotonicInstant.zero.advanced(by: pause * taken))
            steps -= 1
        }
        return steps + 1
    }

    @Test("The read-ahead grows with rate times delay, within its memory, and returns that")
    func window() {
        let memory = MemoryLimiter(bytes: 16 << 20)
        #expect(Self.window(roundTrip: .zero, pause: .milliseconds(1), memory) == 3)
        #expect(Self.window(roundTrip: .milliseconds(20), pause: .seconds(1), memory) == 3)
        #expect(Self.window(roundTrip: .milliseconds(20), pause: .milliseconds(9), memory) == 3 + 8)
        #expect(Self.window(roundTrip: .seconds(1), pause: .milliseconds(1), memory) == 3 + 16)
        #expect(memory.left == memory.total)
    }

    @Test("A coded object of 1 MiB is read in one round, and one of 40 MiB in five", .slow)
    func codedRead() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            await cluster.warmUp()
            _ = try await cluster[0].membership.changeLayout(.enable(.standard, isDefault: true))
            for (mebibytes, rounds) in [(1, 1), (40, 5)] {
                try await cluster[0].put(object("a"), content(mebibytes << 20))
                await cluster.wait()
                for node in cluster.nodes {
                    let trips = try await cluster.roundTrips {
                        _ = try await node.coordinator.get(object("a"))
                    }
                    #expect(trips <= 1 + rounds)
                }
            }
        }
    }
}
