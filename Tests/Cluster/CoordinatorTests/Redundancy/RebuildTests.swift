import ChunkStore
import Coordinator
import Membership
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Maintenance

/// Repair rounds of a store that is large for its disks (docs/protocol/background-work.md).
struct RebuildTests {
    private static func run(
        nodes: Int = 3,
        objects: Int,
        bugs: Set<InjectedBug> = [],
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = {
            $0.maintenance.positionPause = .zero
            $0.maintenance.injectedBugs = bugs
        }
        try TestCluster.run(nodes, disks: 2, settings: settings) { cluster in
            for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
            for number in 0..<objects {
                try await cluster[0].put(object("k\(number)"), content(20_000))
            }
            await cluster.wait()
            try await body(cluster)
        }
    }

    private static func fail(_ disk: Int, of index: Int, _ cluster: TestCluster) async {
        cluster.nodes[index].machine.dataDisks[disk].failNextSync()
        cluster.nodes[index].storage.disks.store.check()
        await cluster.wait(.seconds(1))
    }

    /// Makes each sync of the data disks of a node take this long.
    private static func slowDown(_ index: Int, by milliseconds: Int, _ cluster: TestCluster) {
        for disk in cluster.nodes[index].machine.dataDisks {
            disk.adjust { $0.syncMicroseconds = (milliseconds * 1_000)...(milliseconds * 1_000) }
        }
    }

    private static func chunks(of index: Int, _ cluster: TestCluster) -> Int {
        cluster.nodes[index].storage.chunkStatistics.chunks
    }

    @Test("A round that finds nothing sends at most 10 messages for 1,000 chunks", .slow, arguments: [3, 5])
    func quietRound(nodes: Int) throws {
        try TestCluster.run(nodes, disks: 2) { cluster in
            for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
            func messagesOfRound() async -> Int {
                await cluster.wait()
                cluster.clearLedgers()
                _ = await cluster[0].maintenance.repair.runRound()
                return cluster.nodes[0].ledger.entries.count(where: \.isRemote)
            }
            let withoutChunks = await messagesOfRound()
            for number in 0..<3_300 {
                try await cluster[0].put(object("k\(number)"), content(17_000))
            }
            let messages = await messagesOfRound() - withoutChunks
            #expect(messages <= Self.chunks(of: 0, cluster) * 10 / 1_000)
        }
    }

    @Test(
        "After a crash or an interruption the expected bytes of a rebuild are those that are left",
        .slow,
        arguments: [true, false]
    )
    func expectedBytes(isCrash: Bool) throws {
        try Self.run(objects: 1_500) { cluster in
            await Self.fail(0, of: 2, cluster)
            let first = cluster.nodes[0]
            let round = first.coordinator.maintenance.repair
            await withTaskGroup(of: Void.self) { group in
                if isCrash {
                    first.machine.environment.background.run { _ = await round.runRound() }
                } else {
                    group.addTask { _ = await round.runRound() }
                }
                while first.storage.repairRow.record.unrepaired.min()?.index ?? 0 < 128 {
                    await cluster.wait(.milliseconds(1))
                }
                group.cancelAll()
            }
            first.machine.crash()
            let cluster = try await cluster.restarted(0)
            await cluster.wait()
            let repair = cluster[0].maintenance.repair
            cluster.nodes[0].machine.environment.background.run { _ = await repair.runRound() }
            var estimates: [UInt64] = []
            while repair.status.rounds == 0 {
                if let bytes = repair.status.expectedBytes { estimates.append(bytes) }
                await cluster.wait(.milliseconds(1))
            }
            let bytes = repair.status.bytes
            let (least, most) = try #require(estimates.min().map { ($0, estimates.max() ?? $0) })
            #expect(least >= bytes * 3 / 4 && most <= bytes * 5 / 4)
            #expect(cluster.nodes[0].storage.repairRow.record.copiesLeft == 0)
        }
    }

    @Test("The search for handoffs stores its position, and goes on there after a restart")
    func handoffPosition() throws {
        try Self.run(nodes: 1, objects: Limit.chunkNames + 10) { cluster in
            let first = cluster.nodes[0]
            first.machine.environment.background.run {
                _ = await first.coordinator.maintenance.repair.runRound()
            }
            // The record changes before its sync, so the crash waits until the position is cleared.
            for isSet in [true, false] {
                while (first.storage.repairRow.record.handoffPosition != nil) != isSet {
                    await cluster.wait(.microseconds(10))
                }
            }
            first.machine.crash()
            let cluster = try await cluster.restarted(0)
            await cluster.wait()
            let node = cluster.nodes[0]
            #expect(node.storage.repairRow.record.handoffPosition != nil)
            _ = await node.coordinator.maintenance.repair.runRound()
            // It lists the last page, and then both pages for the search that is due now.
            #expect(node.ledger.counts["list chunks"] == 3)
            #expect(node.storage.repairRow.record.handoffPosition == nil)
        }
    }

    @Test("A requested scrub begins at the first chunk, also if the node restarts before it does")
    func scrubAfterRestart() throws {
        try TestCluster.run(1) { cluster in
            for number in 0..<12 {
                try await cluster[0].put(object("\(number)"), content(1 << 20, seed: UInt64(number)))
            }
            await cluster.wait()
            #expect(await !cluster[0].maintenance.repair.scrubChunks())
            #expect(cluster[0].maintenance.repair.startScrub())
            await cluster[0].maintenance.repair.storeScrubRequest()
            cluster.nodes[0].machine.crash()
            let cluster = try await cluster.restarted(0)
            await cluster.wait()
            let node = cluster.nodes[0]
            let before = node.machine.disk.readBytes
            while await !node.coordinator.maintenance.repair.scrubChunks() {}
            let read = node.machine.disk.readBytes - before
            #expect(read >= node.storage.chunkStatistics.recordBytes)
            #expect(!node.storage.repairRow.record.isScrubForced)
            #expect(!node.storage.repairRow.record.isScrubPending)
        }
    }

    @Test("A requested scrub that fails stays in progress")
    func failedScrub() throws {
        try TestCluster.run(1) { cluster in
            try await cluster[0].put(object("a"), content(30_000))
            await cluster.wait()
            let repair = cluster[0].maintenance.repair
            #expect(repair.startScrub())
            cluster.nodes[0].machine.engine.failNextSync()
            await repair.storeScrubRequest()
            await repair.scrubChunks()
            #expect((repair.scrubStatus.passes, repair.scrubStatus.isForced) == (0, true))
        }
    }

    @Test("The count ends while the repair beside it still waits for a disk")
    func countDoesNotWait() throws {
        try Self.run(objects: 60) { cluster in
            await Self.fail(0, of: 2, cluster)
            let missing = 60 - Self.chunks(of: 2, cluster)
            Self.slowDown(2, by: 1_500, cluster)
            for node in cluster.nodes {
                node.machine.environment.background.run {
                    _ = await node.coordinator.maintenance.repair.runRound()
                }
            }
            await cluster.wait(.milliseconds(1_400))
            #expect(cluster.nodes[0].ledger.counts["pull chunk"] ?? 0 > 0)
            let redundancy = try #require(await cluster[0].maintenance.redundancy.check())
            #expect(redundancy.isCounted && redundancy.deficit.missingCopies == missing)
            await cluster.wait(.seconds(120))
            #expect(Self.chunks(of: 2, cluster) == 60)
            #expect(await cluster[0].maintenance.redundancy.check()?.deficit == Deficit())
        }
    }

    @Test("What has no spare goes before what the count has found earlier")
    func urgentFirst() throws {
        try Simulator.run { _ in
            let first = RepairBacklog()
            let partitions = (0..<3).map(PartitionID.init(index:))
            first.add(.init(partitions: [partitions[0], partitions[1]]), isUrgent: false)
            first.add(.init(partitions: [partitions[2]]), isUrgent: true)
            // A restart keeps the order.
            var record = RepairRecord()
            first.store(in: &record)
            let backlog = RepairBacklog()
            backlog.restore(from: try RepairRecord(decoding: record.encoded), in: Set(partitions))
            backlog.endCount()
            var order: [[PartitionID]] = []
            while let (scope, mode) = await backlog.next() {
                order.append(scope.partitions.sorted())
                #expect(mode == (order.count == 1 ? .urgent : .all))
                backlog.finish(scope, in: mode)
            }
            #expect(order == [[partitions[2]], partitions])
        }
    }

    @Test("The nodes are probed during a long round, which gives way to a node that has restarted")
    func probesDuringRound() throws {
        try Self.run(objects: 60) { cluster in
            await Self.fail(0, of: 2, cluster)
            Self.slowDown(2, by: 1_900, cluster)
            let repair = cluster[0].maintenance.repair
            cluster.nodes[0].start(repair.workers)
            await cluster.wait(.seconds(1))
            cluster.nodes[1].machine.crash()
            let cluster = try await cluster.restarted(1)
            await cluster.wait(.seconds(3))
            let survey = try #require(cluster[0].maintenance.redundancy.lastSurvey)
            let storage = cluster.nodes[1].storage
            #expect(repair.status.isRunning && repair.status.rounds == 0)
            #expect(survey.nodes[storage.id]?.incarnation == storage.incarnation)
        }
    }

    @Test("A node that keeps restarting does not keep repair from the last partitions")
    func flappingNode() throws {
        try Self.run(objects: 150) { cluster in
            let storage = cluster.nodes[2].storage
            let chunks = try await storage.chunkNames(after: nil)
            _ = try await storage.deleteCopies(of: chunks)
            var faults = LinkFaults.none
            faults.delayMicroseconds = 100_000...100_000
            cluster.network.setFaults(faults)
            let repair = cluster[0].maintenance.repair
            let share = try #require(await repair.redundancy.check()).share(of: cluster.nodes[0].storage.id)
            cluster.nodes[0].start([RepairRoundWorker(repair)])
            for _ in 0..<60 {
                await cluster.wait(.seconds(3))
                repair.state.requestRound(.nodeRestarted)
            }
            let own = chunks.filter { share.contains($0.manifest.partition) }
            #expect(try await storage.missingChunks(among: own) == [])
        }
    }

    @Test(
        "A count goes on after a restart, unless a loss has followed its beginning",
        arguments: [(false, false), (true, false), (true, true)]
    )
    func resumedCount(hasSecondLoss: Bool, hasBug: Bool) throws {
        try Self.run(objects: 90, bugs: hasBug ? [.countResumedAcrossLoss] : []) { cluster in
            // A node without disks has no room, so the counts stay true.
            for disk in 0..<2 { await Self.fail(disk, of: 2, cluster) }
            let first = cluster.nodes[0]
            first.machine.environment.background.run {
                _ = await first.coordinator.maintenance.repair.runRound()
            }
            while first.storage.repairRow.record.count?.next.index ?? 0 < 128 {
                await cluster.wait(.milliseconds(1))
            }
            first.machine.crash()
            let cluster = try await cluster.restarted(0)
            await cluster.wait()
            for disk in 0..<2 where hasSecondLoss { await Self.fail(disk, of: 1, cluster) }
            let node = cluster.nodes[0]
            #expect(node.storage.repairRow.record.count != nil)
            node.machine.environment.background.run {
                _ = await node.coordinator.maintenance.repair.runRound()
            }
            let monitor = node.coordinator.maintenance.redundancy
            while monitor.lastSurvey == nil { await cluster.wait(.milliseconds(1)) }
            let counted = try #require(monitor.lastSurvey)
            await cluster.wait(.seconds(60))
            _ = await node.coordinator.maintenance.repair.runRound()
            let isResumed = counted.nodes[node.storage.id]?.incarnation != node.storage.incarnation
            let last = try #require(monitor.lastSurvey)
            #expect(isResumed == !hasSecondLoss)
            #expect((counted.deficit.missingCopies == last.deficit.missingCopies) == !hasBug)
        }
    }
}
