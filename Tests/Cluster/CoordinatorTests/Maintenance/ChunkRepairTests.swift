import ChunkStore
import Maintenance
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

@testable import ClusterSupport
@testable import Coordinator

/// Repair of copies that are missing, damaged, or on handoff nodes.
@Suite(.slow)
struct ChunkRepairTests {
    private static let large = content(3 * Limit.chunkBytes + 5)

    /// Partitions a node, in both directions.
    private static func isolate(_ index: Int, in cluster: TestCluster) {
        for other in cluster.nodes.indices where other != index {
            let (lost, rest) = (cluster.nodes[index].machine, cluster.nodes[other].machine)
            cluster.network.cut(from: lost, to: rest)
            cluster.network.cut(from: rest, to: lost)
        }
    }

    /// Chunks that each node has.
    private static func counts(_ cluster: TestCluster) -> [Int] {
        cluster.nodes.map { $0.storage.chunkStatistics.chunks }
    }

    /// One repair round on every node.
    @discardableResult
    private static func repairAll(_ cluster: TestCluster) async -> RepairSummary {
        var total = RepairSummary()
        for node in cluster.nodes {
            let summary = await node.coordinator.maintenance.repair.runRound()
            total.repaired += summary.repaired
            total.handoffsReturned += summary.handoffsReturned
            total.underReplicated += summary.underReplicated
            total.postponed += summary.postponed
            total.manifests += summary.manifests
            total.copies += summary.copies
            total.bytes += summary.bytes
        }
        return total
    }

    /// Chunks of which the node has a damaged copy.
    private static func damaged(_ node: TestCluster.Node) async -> [ChunkName] {
        var damaged: [ChunkName] = []
        while true {
            let request = PeerRequest.scrubChunks(ScrubRequest(bytes: .max))
            let message = request.message(epoch: node.storage.layouts.epoch)
            let reply = await node.storage.handle(message, from: node.storage.id)
            guard case .scrubbed(let page)? = try? PeerReply(reply) else { return damaged }
            damaged += page.damaged
            if page.isLast { return damaged }
        }
    }

    // MARK: - Missing copies

    @Test("Repair gives a node that was down during writes its chunks, without any read")
    func away() throws {
        try TestCluster.run { cluster in
            Self.isolate(2, in: cluster)
            for number in 0..<4 { try await cluster[0].put(object("\(number)"), Self.large) }
            await cluster.wait(.seconds(30))
            #expect(Self.counts(cluster) == [16, 16, 0])
            cluster.network.restoreLinks()
            await cluster.wait()
            let compared = await cluster[2].maintenance.antiEntropy.compare()
            #expect(compared.rows > 0)
            let summary = await Self.repairAll(cluster)
            #expect(Self.counts(cluster) == [16, 16, 16])
            #expect((summary.repaired, summary.underReplicated, summary.postponed) == (16, 0, 0))
            #expect((summary.manifests, summary.copies) == (4, 48))
            #expect(summary.bytes >= 4 * UInt64(Self.large.readableBytes))
            let again = await Self.repairAll(cluster)
            #expect((again.repaired, again.bytes, again.copies) == (0, 0, 48))
        }
    }

    @Test("Copies on a node that is down count as missing until it is up again")
    func underReplicated() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), Self.large)
            await cluster.wait()
            Self.isolate(1, in: cluster)
            await cluster.wait()
            var missing = 0
            for node in [0, 2] {
                missing += await cluster[node].maintenance.repair.runRound().underReplicated
            }
            #expect(missing == 4)
            cluster.network.restoreLinks()
            #expect(await Self.repairAll(cluster).underReplicated == 0)
        }
    }

    @Test("Repair refills a node that has lost all its volumes")
    func emptyNode() throws {
        try TestCluster.run { cluster in
            for number in 0..<5 { try await cluster[0].put(object("\(number)"), Self.large) }
            await cluster.wait()
            let machine = cluster.nodes[1].machine
            machine.crash()
            for file in machine.disk.fileNames { machine.disk.lose(file) }
            let cluster = try await cluster.restarted(1)
            await cluster.wait()
            #expect(Self.counts(cluster) == [20, 0, 20])
            let summary = await Self.repairAll(cluster)
            #expect((summary.repaired, summary.underReplicated) == (20, 0))
            #expect(Self.counts(cluster) == [20, 20, 20])
            #expect(await Self.damaged(cluster.nodes[1]) == [])
        }
    }

    @Test("A copy that a slow or failing primary replica missed is repaired soon, without a round")
    func straggler() throws {
        try TestCluster.run { cluster in
            Self.isolate(2, in: cluster)
            try await cluster[0].put(object("a"), Self.large)
            await cluster.wait(.seconds(12))
            cluster.network.restoreLinks()
            var repaired = 0
            for _ in 0..<8 {
                await cluster.wait(.seconds(10))
                repaired += await cluster[0].maintenance.repair.drainQueue()
            }
            #expect(repaired == 4)
            #expect(Self.counts(cluster) == [4, 4, 4])
            #expect(cluster[0].maintenance.repair.status.waiting == 0)
            #expect(cluster[0].maintenance.repair.status.repaired == 4)
        }
    }

    @Test("Chunks that are deleted during their repair leave no copy behind", arguments: UInt64(0)..<12)
    func deletedMeanwhile(seed: UInt64) throws {
        try TestCluster.run(seed: seed) { cluster in
            Self.isolate(2, in: cluster)
            for number in 0..<3 { try await cluster[0].put(object("\(number)"), Self.large) }
            await cluster.wait(.seconds(20))
            cluster.network.restoreLinks()
            await cluster.wait()
            await withTaskGroup(of: Void.self) { group in
                for node in cluster.nodes {
                    group.addTask {
                        _ = await node.coordinator.maintenance.antiEntropy.compare()
                        _ = await node.coordinator.maintenance.repair.runRound()
                        await node.coordinator.maintenance.repair.drainQueue()
                    }
                }
                group.addTask {
                    for number in 0..<3 {
                        let pause = cluster.simulator.draw { $0.number(in: 1...40_000) }
                        await cluster.wait(.microseconds(pause))
                        try? await cluster[1].delete(object("\(number)"))
                        _ = await cluster[1].maintenance.garbage.collect()
                        _ = await cluster[0].maintenance.garbage.collect()
                    }
                }
            }
            await cluster.collectAll()
            for node in cluster.nodes { await node.coordinator.maintenance.repair.drainQueue() }
            await cluster.collectAll()
            #expect(Self.counts(cluster) == [0, 0, 0])
        }
    }

    // MARK: - Damaged copies

    @Test("Flipped bits never reach a client, and reads repair them", arguments: 0..<4)
    func readRepair(seed: Int) throws {
        try TestCluster.run(seed: UInt64(seed)) { cluster in
            let bodies = (0..<6).map { content(400_000, seed: UInt64($0)) }
            for (number, body) in bodies.enumerated() {
                try await cluster[0].put(object("\(number)"), body)
            }
            await cluster.wait()
            let victim = cluster.nodes[seed % 3]
            for _ in 0..<40 { _ = victim.machine.disk.flipBit() }
            for _ in 0..<2 {
                for (number, body) in bodies.enumerated() {
                    // Through the node itself, which reads its own copies first.
                    #expect(try await victim.coordinator.get(object("\(number)")) == body)
                }
                await victim.coordinator.maintenance.repair.drainQueue()
            }
            #expect(victim.coordinator.maintenance.repair.status.repaired > 0)
            // Flips in headers are found by the scrubber: reads do not verify them.
            while await !victim.coordinator.maintenance.repair.scrubChunks() {}
            await victim.coordinator.maintenance.repair.drainQueue()
            #expect(await Self.damaged(victim) == [])
            #expect(victim.coordinator.maintenance.repair.status.waiting == 0)
        }
    }

    @Test("A damaged copy that blocks a pull is replaced by the node that has it")
    func pullRepair() throws {
        try TestCluster.run { cluster in
            let bodies = (0..<6).map { content(400_000, seed: UInt64($0)) }
            for (number, body) in bodies.enumerated() {
                try await cluster[0].put(object("\(number)"), body)
            }
            await cluster.wait()
            let victim = cluster.nodes[1]
            for _ in 0..<40 { _ = victim.machine.disk.flipBit() }
            // Each node copies what it has itself, unless that is damaged.
            for number in bodies.indices {
                _ = try await cluster[0].copy(
                    CopyRequest(source: object("\(number)"), target: object("copy of \(number)"), mode: .independent)
                )
            }
            await cluster.wait()
            #expect(cluster.nodes[0].coordinator.maintenance.repair.status.waiting == 0)
            let waiting = victim.coordinator.maintenance.repair.status.waiting
            #expect(waiting > 0)
            #expect(await victim.coordinator.maintenance.repair.drainQueue() == waiting)
            for (number, body) in bodies.enumerated() {
                #expect(try await victim.coordinator.get(object("copy of \(number)")) == body)
            }
            #expect(victim.coordinator.maintenance.repair.status.waiting == 0)
        }
    }

    @Test("The scrubber finds every damaged copy on its node, and all are repaired")
    func scrub() throws {
        try TestCluster.run { cluster in
            for number in 0..<30 {
                try await cluster[0].put(object("\(number)"), content(30_000, seed: UInt64(number)))
            }
            await cluster.wait()
            let victim = cluster.nodes[1]
            for _ in 0..<400 { _ = victim.machine.disk.flipBit() }
            let bad = await Self.damaged(victim)
            #expect(bad.count > 20)
            #expect(victim.coordinator.maintenance.repair.startScrub())
            while await !victim.coordinator.maintenance.repair.scrubChunks() {}
            #expect(victim.coordinator.maintenance.repair.status.waiting == bad.count)
            #expect(await victim.coordinator.maintenance.repair.drainQueue() == bad.count)
            #expect(await Self.damaged(victim) == [])
            let status = victim.coordinator.maintenance.repair.scrubStatus
            #expect((status.passes, status.damaged, status.isForced) == (1, bad.count, false))
        }
    }

    @Test("A chunk without an intact copy is reported as lost")
    func hopeless() throws {
        try TestCluster.run(1) { cluster in
            try await cluster[0].put(object("a"), content(30_000))
            await cluster.wait()
            for _ in 0..<30 { _ = cluster.nodes[0].machine.disk.flipBit() }
            _ = await cluster[0].maintenance.repair.scrubChunks()
            for _ in 0..<10 {
                await cluster[0].maintenance.repair.drainQueue()
                await cluster.wait(.seconds(70))
            }
            let status = cluster[0].maintenance.repair.status
            #expect((status.waiting, status.repaired, status.givenUp) == (0, 0, 1))
            let code = await code { _ = try await cluster[0].get(object("a")) }
            #expect(code == .dataUnavailable)
        }
    }

    // MARK: - Handoffs

    /// Five nodes, one of them partitioned, and an object with copies on handoff nodes.
    private static func withGuests(
        seed: UInt64,
        bugs: Set<InjectedBug> = [],
        _ body: @escaping @Sendable (TestCluster, _ away: Int) async throws -> Void
    ) throws {
        let change: @Sendable (inout CoordinatorSettings) -> Void = { $0.injectedBugs = bugs }
        try TestCluster.run(5, seed: seed, settings: change) { cluster in
            let away = 4
            Self.isolate(away, in: cluster)
            for number in 0..<12 {
                try await cluster[number % 4].put(
                    object("\(number)"),
                    content(40_000, seed: UInt64(number)),
                    storageClass: .reducedRedundancy
                )
            }
            await cluster.wait(.seconds(30))
            try await body(cluster, away)
        }
    }

    /// Handoff copies: those on other nodes than the primary replicas.
    private static func guests(_ cluster: TestCluster) async -> [ChunkName] {
        var guests: [ChunkName] = []
        for node in cluster.nodes {
            guard let layout = node.storage.layouts.layout else { continue }
            let request = PeerRequest.listChunks(after: nil, limit: Limit.chunkNames)
            let message = request.message(epoch: layout.epoch)
            let reply = await node.storage.handle(message, from: node.storage.id)
            guard case .chunkNames(let names)? = try? PeerReply(reply) else { continue }
            guests += names.filter {
                !layout.primaryReplicas(of: $0, as: .reducedRedundancy).contains(node.storage.id)
            }
        }
        return guests
    }

    @Test("Handoff copies return to the primary replica when it is up, and are then dropped")
    func returnsHandoffs() throws {
        try Self.withGuests(seed: 3) { cluster, _ in
            let before = await Self.guests(cluster).count
            #expect(before > 0)
            #expect(cluster.chunks == 24)
            let away = await Self.repairAll(cluster)
            #expect(away.handoffsReturned == 0, "Its primary replica is down: it stays.")
            #expect(await Self.guests(cluster).count == before)
            cluster.network.restoreLinks()
            await cluster.wait()
            for node in cluster.nodes {
                _ = await node.coordinator.maintenance.antiEntropy.compare()
            }
            let summary = await Self.repairAll(cluster)
            #expect((summary.handoffsReturned, summary.underReplicated) == (before, 0))
            #expect(await Self.guests(cluster).isEmpty)
            #expect(cluster.chunks == 24)
            for number in 0..<12 {
                let body = content(40_000, seed: UInt64(number))
                let found = try await cluster[4].get(object("\(number)"))
                #expect(found == body)
            }
        }
    }

    @Test(
        "A handoff copy stays as long as a primary replica is down",
        arguments: [[.handoffDroppedFirst], []] as [Set<InjectedBug>]
    )
    func staysUntilHomeIsBack(bugs: Set<InjectedBug>) throws {
        try Self.withGuests(seed: 3, bugs: bugs) { cluster, _ in
            let before = await Self.guests(cluster).count
            await Self.repairAll(cluster)
            let after = await Self.guests(cluster).count
            if bugs.isEmpty {
                #expect(after == before)
            } else {
                #expect(after < before, "The injected bug is detected.")
            }
        }
    }

    @Test(
        "A handoff copy is dropped only after the copies of all primary replicas were read",
        arguments: [[.handoffTrustsIndex], []] as [Set<InjectedBug>]
    )
    func readsBeforeItDrops(bugs: Set<InjectedBug>) throws {
        try Self.withGuests(seed: 3, bugs: bugs) { cluster, _ in
            let guests = await Self.guests(cluster)
            let layout = try #require(cluster.nodes[0].storage.layouts.layout)
            // All copies are damaged on the first node that is a primary replica of a handoff copy.
            let primaryReplica = try #require(
                guests.lazy.flatMap { layout.primaryReplicas(of: $0, as: .reducedRedundancy) }.first {
                    $0 != cluster.nodes[4].storage.id
                }
            )
            let victim = try #require(cluster.nodes.first { $0.storage.id == primaryReplica })
            for _ in 0..<600 { _ = victim.machine.disk.flipBit() }
            cluster.network.restoreLinks()
            await cluster.wait()
            for node in cluster.nodes {
                _ = await node.coordinator.maintenance.antiEntropy.compare()
            }
            await Self.repairAll(cluster)
            #expect(await Self.guests(cluster).isEmpty)
            var scarce = 0
            for chunk in guests where await Self.wholeCopies(of: chunk, cluster) < 2 { scarce += 1 }
            if bugs.isEmpty {
                #expect(scarce == 0)
            } else {
                #expect(scarce > 0, "The injected bug is detected.")
            }
        }
    }

    private static func wholeCopies(of chunk: ChunkName, _ cluster: TestCluster) async -> Int {
        var copies = 0
        for node in cluster.nodes {
            let request = PeerRequest.readChunk(chunk, blocks: nil)
            let message = request.message(epoch: node.storage.layouts.epoch)
            let reply = await node.storage.handle(message, from: node.storage.id)
            if case .blocks? = try? PeerReply(reply) { copies += 1 }
        }
        return copies
    }
}
