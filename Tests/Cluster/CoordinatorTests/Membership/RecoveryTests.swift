import Coordinator
import Maintenance
import Membership
import MetadataClient
import MetadataStore
import NIOCore
import ObjectStore
import Runtime
import Salvage
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Recovery of a new cluster from directories of different times.
struct RecoveryTests {
    /// A state of a key that a client was told, or that it may have had; nil is no object.
    private struct Write {
        let bytes: Int?
        /// When it was acknowledged, in microseconds; the highest number if it was not.
        let time: UInt64
    }

    /// Puts, copies and deletes, while the nodes stop for good one after another.
    ///
    /// The directory of a stopped node is a copy of that time. Objects differ in their sizes.
    private static func write(_ cluster: TestCluster, seed: UInt64) async -> [ObjectName: [Write]] {
        var random = SimulatedRuntime.SplitMix64(seed: seed)
        var history: [ObjectName: [Write]] = [:]
        let time = cluster.nodes[4].machine.environment.time
        for step in 1...120 {
            if step % 40 == 0 { cluster.nodes[step / 40 - 1].machine.crash() }
            if step % 15 == 0 {
                await cluster.collectAll(on: cluster.nodes.indices.filter { $0 >= step / 40 })
            }
            let (name, source) = (object("\(random.next() % 8)"), object("\(random.next() % 8)"))
            var bytes: Int?
            let failure = await code {
                switch random.next() % 4 {
                case 0: try await cluster[4].delete(name)
                case 1 where name != source:
                    bytes = try await cluster[4].get(source).readableBytes
                    _ = try await cluster[4].copy(CopyRequest(source: source, target: name))
                default:
                    bytes = step % 3 == 0 ? step : 20_000 + step
                    try await cluster[4].put(name, content(bytes ?? 0))
                }
            }
            history[name, default: []].append(Write(bytes: bytes, time: failure == nil ? time.wallMicroseconds : .max))
            await cluster.wait(.seconds(2))
        }
        return history
    }

    private static func salvage(_ nodes: [TestCluster.Node]) async -> Salvage {
        var sources: [SalvageSource] = []
        for node in nodes {
            node.machine.restart(skewMicroseconds: 0)
            sources.append(
                await SalvageSource(
                    name: node.machine.name,
                    rows: await OfflineRows(node.machine.engine),
                    disk: node.machine.disk
                )
            )
        }
        return await Salvage(sources)
    }

    @Test(
        "A recovered key is no older than the stated time, or is reported; nothing leaks",
        .slow,
        arguments: 1...12 as ClosedRange<UInt64>
    )
    func copiesOfDifferentTimes(seed: UInt64) throws {
        try TestCluster.run(5, seed: seed) { old in
            let history = await Self.write(old, seed: seed)
            for node in old.nodes[3...] { node.machine.crash() }
            // With odd seeds one directory is lost, too.
            let salvage = await Self.salvage(Array(old.nodes.dropLast(Int(seed % 2))))
            #expect(salvage.coverage.complete == Limit.partitions && salvage.coverage.hasSettings)
            let cutoff = try #require(salvage.coverage.cutoff).microseconds

            let new = try await old.another(3)
            var reported: Set<ObjectName> = []
            try await ClusterRecovery(into: new[0]).run(salvage) {
                reported.formUnion($1.map(\.name))
            }
            for (name, writes) in history.sorted(by: { $0.key.key < $1.key.key }) {
                let last = writes.lastIndex { $0.time <= cutoff }
                let possible = writes[(last ?? 0)...].map(\.bytes) + (last == nil ? [nil] : [])
                var found: ByteBuffer?
                let failure = await code { found = try await new[1].get(name) }
                #expect(failure == nil || failure == .objectNotFound)
                #expect(possible.contains(found?.readableBytes) || reported.contains(name), "\(name)")
                #expect(found == found.map { content($0.readableBytes) })
                // Content that others share has to stay.
                try await new[2].delete(name)
                await new.collectAll()
            }
            #expect(new.chunks == 0)
        }
    }

    @Test(
        "An object that is moved between the copies of two nodes returns, and one that was deleted before does not",
        arguments: [Versioning.never, .enabled]
    )
    func movedMeanwhile(versioning: Versioning) throws {
        try TestCluster.run(6) { old in
            for node in old.nodes { await node.coordinator.membership.raiseFormat() }
            if versioning == .enabled { try await old[0].set(.versioning(versioning), of: photos) }
            for number in 0..<30 { try await old[0].put(object("a/\(number)"), content(number)) }
            try await old[0].put(object("deleted"), content(1))
            try await old[0].delete(object("deleted"))
            await old.wait()
            try await old.snapshot()
            try await old[0].put(object("later"), content(1))
            await old.wait()
            var early: [SalvageSource] = []
            for node in old.nodes[..<3] {
                let rows = await OfflineRows(try await node.machine.copyOfEngine(in: old.simulator))
                early.append(await SalvageSource(name: node.machine.name, rows: rows, disk: node.machine.disk))
            }
            await old.wait()
            for number in 0..<30 {
                _ = try await old[0].copy(CopyRequest(source: object("a/\(number)"), target: object("b/\(number)")))
                try await old[0].delete(object("a/\(number)"))
            }
            await old.wait()
            for node in old.nodes { node.machine.crash() }
            let salvage = await Salvage(early + Self.salvage(Array(old.nodes[3...])).sources)
            let new = try await old.another(1)
            try await ClusterRecovery(into: new[0]).run(salvage)
            let sizes = try await new.sizes()
            #expect((0..<30).allSatisfy { (number: Int) in sizes["a/\(number)"] == number })
            #expect(sizes["deleted"] == nil)
            #expect((0..<30).contains { sizes["b/\($0)"] == nil }, "The copies lack some targets.")
        }
    }

    @Test("The stated time is that of the last write, also if the ballots are an hour ahead of the clock")
    func cutoffFollowsClock() throws {
        try TestCluster.run { old in
            let time = old.nodes[0].machine.environment.time
            let ahead = Ballot(round: time.wallMicroseconds + 3_600_000_000, node: 0, incarnation: 0, sequence: 0)
            _ = old[0].metadata.ballots.ballot(above: ahead, for: .quotas)
            try await old[0].put(object("a"), content(10))
            await old.wait(.seconds(30))
            let before = time.wallMicroseconds
            try await old[0].put(object("b"), content(10))
            await old.wait(.seconds(1))
            for node in old.nodes { node.machine.crash() }
            let after = time.wallMicroseconds
            let cutoff = try #require(await Self.salvage(old.nodes).coverage.cutoff)
            #expect((before - 1_000_000...after).contains(cutoff.microseconds))
        }
    }

    @Test("Coverage counts the partitions whose acknowledged writes may be missing")
    func coverage() throws {
        try TestCluster.run(4) { old in
            for node in old.nodes { node.machine.crash() }
            let coverage = await Self.salvage([old.nodes[0]]).coverage
            #expect((coverage.complete, coverage.partial, coverage.lost) == (0, 192, 64))
            #expect(!coverage.hasSettings)
        }
    }

    @Test("A repeated recovery lists an old version that the new cluster lacks")
    func repeatedWithGap() throws {
        try TestCluster.run { old in
            try await old[0].set(.versioning(.enabled), of: photos)
            let first = VersionName.id(try await old[0].put(object("a"), content(10)).version)
            try await old[0].put(object("a"), content(20))
            await old.wait()
            for node in old.nodes { node.machine.crash() }
            let (salvage, new) = (await Self.salvage(old.nodes), try await old.another(3))
            try await ClusterRecovery(into: new[0]).run(salvage)
            _ = try await new[0].delete(DeleteRequest(name: object("a"), version: first, condition: .none))
            var losses: [SalvageLoss] = []
            try await ClusterRecovery(into: new[0]).run(salvage) { losses += $1 }
            #expect(losses == [SalvageLoss(object("a"), .content(first))])
        }
    }

    @Test("A repeated recovery adds nothing, and keeps what a client has written since")
    func repeated() throws {
        try TestCluster.run { old in
            try await old[0].set(.versioning(.enabled), of: photos)
            for name in ["a", "a", "b"] { try await old[0].put(object(name), content(20_000)) }
            await old.wait()
            for node in old.nodes { node.machine.crash() }
            let (salvage, new) = (await Self.salvage(old.nodes), try await old.another(3))
            try await ClusterRecovery(into: new[0]).run(salvage)
            try await new[1].put(object("b"), content(5))
            var losses: [SalvageLoss] = []
            try await ClusterRecovery(into: new[2]).run(salvage) { losses += $1 }
            await new.wait()
            #expect(losses == [SalvageLoss(object("b"), .overwritten)])
            #expect(try await new[0].get(object("b")) == content(5))
            #expect(try await new[0].usage(of: photos).oldVersions == 2)
        }
    }
}

extension SimulatedMachine {
    /// The rows as a backup has them that is taken now.
    fileprivate func copyOfEngine(in simulator: Simulator) async throws -> any KeyValueEngine {
        let copy = simulator.machine("copy of \(self.name)").engine
        var batch = RowBatch()
        for family in ColumnFamily.allCases {
            for (key, value) in try await self.engine.scan(family, from: [], to: [0xFF], limit: 10_000) {
                batch.put(family, key, value)
            }
        }
        try await copy.commit(batch, durable: true)
        return copy
    }
}
