import Coordinator
import Maintenance
import ObjectStore
import PeerProtocol
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Anti-entropy updates a node that was down; damaged rows are repaired and never served.
@Suite(.slow)
struct CatchUpTests {
    /// Writes rows on two of three nodes, as a coordinator would.
    private static func write(_ count: Int, missedBy lost: Int, in cluster: TestCluster) async throws {
        let (some, generation) = try await cluster.register(object("0"))
        guard case .object(let bucket, _) = some else { return }
        let ballot = cluster.ballot()
        for number in 0..<count {
            let key = RegisterKey.object(bucket, object("missed \(number)").key)
            let value = RegisterValue(
                changeNumber: 1,
                recentOperations: [OperationID(UInt64(number))],
                body: [1, 2, 3],
                hasGarbage: false
            )
            for index in cluster.nodes.indices where index != lost {
                let accept = RegisterRequest.accept(ballot, value, generation: generation)
                await cluster.ask(index, accept, about: key)
            }
        }
    }

    private static func sums(_ cluster: TestCluster) async -> [[RowDigest]] {
        var sums: [[RowDigest]] = []
        for index in cluster.nodes.indices {
            if case .digests(let digests)? = await cluster.ask(index, .digests(nil)) {
                sums.append(digests)
            }
        }
        return sums
    }

    private static func areEqual(_ cluster: TestCluster) async -> Bool {
        let sums = await Self.sums(cluster)
        return sums.count == cluster.nodes.count && sums.allSatisfy { $0 == sums[0] }
    }

    /// Nodes compete for the first layout, so one of them may lack the last ballot of its register.
    private static func converge(_ cluster: TestCluster) async {
        await cluster.wait()
        for node in cluster.nodes { _ = await node.coordinator.maintenance.antiEntropy.compare() }
        await cluster.wait()
        #expect(await Self.areEqual(cluster))
    }

    @Test("Anti-entropy gives a node that missed 10,000 writes all of them in one comparison")
    func missedWrites() throws {
        try TestCluster.run { cluster in
            await Self.converge(cluster)
            try await Self.write(10_000, missedBy: 2, in: cluster)
            #expect(await !Self.areEqual(cluster))
            let summary = await cluster[2].maintenance.antiEntropy.compare()
            #expect(summary.rows == 10_000)
            #expect(summary.postponed == 0)
            #expect(await Self.areEqual(cluster))
            #expect(cluster.keys(at: 2).count == cluster.keys(at: 0).count)
            // Now one message compares all rows.
            cluster.clearLedgers()
            #expect(await cluster[2].maintenance.antiEntropy.compare() == AntiEntropySummary())
            #expect(cluster.nodes[2].ledger.counts == ["digests": 4])
        }
    }

    @Test("After anti-entropy a node has the same rows as the others, whatever it missed", arguments: UInt64(0)..<5)
    func everything(seed: UInt64) throws {
        try TestCluster.run(4, seed: seed) { cluster in
            for number in 0..<10 {
                try await cluster[0].put(object("\(number)"), content(number * 4_000))
            }
            await cluster.wait()
            cluster.isolate(3)
            var random = SimulatedRuntime.SplitMix64(seed: seed)
            for _ in 0..<30 {
                let name = object("\(random.number(in: 0...14))")
                let node = random.number(in: 0...2)
                if random.chance(permille: 300) {
                    _ = try? await cluster[node].delete(name)
                } else {
                    _ = try? await cluster[node].put(name, content(random.number(in: 0...30_000)))
                }
            }
            cluster.network.restoreLinks()
            await cluster.wait()
            for _ in 0..<3 {
                for node in cluster.nodes {
                    _ = await node.coordinator.maintenance.antiEntropy.compare()
                }
            }
            // In a replica set of three, each pair has the same rows.
            for index in cluster.nodes.indices {
                let summary = await cluster[index].maintenance.antiEntropy.compare()
                #expect(summary == AntiEntropySummary(), "node \(index)")
            }
        }
    }

    @Test("A minority's value in a bucket that is being deleted is not completed")
    func fenced() throws {
        // In some runs the deletion finds the value, which is no valid object, and fails.
        let missed = try (1...8).count { try Self.deletesBucket(seed: UInt64($0)) }
        #expect(missed > 0)
    }

    /// - Returns: false if the deletion has found the minority's value.
    private static func deletesBucket(seed: UInt64) throws -> Bool {
        do {
            try TestCluster.run(seed: seed) { cluster in
                let (key, generation) = try await cluster.register(object("a"))
                let value = RegisterValue(changeNumber: 1, recentOperations: [], body: [1], hasGarbage: false)
                let accept = RegisterRequest.accept(cluster.ballot(), value, generation: generation)
                #expect(await cluster.ask(1, accept, about: key) == .accepted)
                try await cluster[0].deleteBucket(photos)
                // The bucket is deleted: rows that are left must not be listed.
                try await cluster[0].createBucket(photos)
                for index in 0..<3 { _ = await cluster[index].maintenance.antiEntropy.compare() }
                let listed = try await cluster[2].list(ListRequest(bucket: photos)).entries
                #expect(listed.isEmpty)
            }
        } catch let error as ClusterError where error.code == .internalError { return false }
        return true
    }

    @Test("After a restart anti-entropy starts without a request")
    func afterRestart() throws {
        try TestCluster.run { cluster in
            await Self.converge(cluster)
            cluster.nodes[2].machine.crash()
            cluster.network.crashed(cluster.nodes[2].storage.id)
            for number in 0..<20 {
                try await cluster[number % 2].put(object("\(number)"), content(10))
            }
            let again = try await cluster.restarted(2)
            let node = again.nodes[2]
            node.start()
            await again.wait(.seconds(120))
            #expect(await Self.areEqual(again))
        }
    }

    // MARK: - Damage

    @Test("Rows with flipped bits are never served, and read repair replaces them")
    func metDamage() throws {
        try TestCluster.run { cluster in
            for number in 0..<10 {
                try await cluster[0].put(object("\(number)"), content(50 + number))
            }
            await cluster.wait()
            for number in 0..<10 {
                let (key, _) = try await cluster.register(object("\(number)"))
                try await cluster.damage(key, at: 1)
                #expect(await cluster.ask(1, .read, about: key) == .corrupt)
            }
            for number in 0..<10 {
                for index in 0..<3 {
                    let found = try await cluster[index].get(object("\(number)"))
                    #expect(found == content(50 + number))
                }
            }
            let listed = try await cluster[1].list(ListRequest(bucket: photos)).entries
            #expect(listed.count == 10)
            // Repairs are reordered: those refused below the ceiling are repeated by a later garbage collection.
            var repaired = 0
            for _ in 0..<3 { repaired += await cluster[1].maintenance.garbage.collect().repaired }
            #expect(repaired == 10)
            for number in 0..<10 {
                let (key, _) = try await cluster.register(object("\(number)"))
                await cluster.wait(.milliseconds(100))
                let rows = await cluster.rows(of: key)
                #expect(rows[1] == rows[0])
                guard case .row(_, let value)? = rows[1] else {
                    Issue.record("not repaired")
                    continue
                }
                #expect(value?.body != nil)
            }
            // The repaired rows count: without one of the others they are part of the majority.
            cluster.isolate(0)
            for number in 0..<10 {
                let found = try await cluster[1].get(object("\(number)"))
                #expect(found == content(50 + number))
            }
        }
    }

    @Test("Damaged rows that no request reads are found by the scan of all rows")
    func coldDamage() throws {
        try TestCluster.run { cluster in
            for number in 0..<30 {
                try await cluster[0].put(object("\(number)"), content(50))
            }
            await cluster.wait()
            for number in [3, 7, 20] {
                let (key, _) = try await cluster.register(object("\(number)"))
                try await cluster.damage(key, at: 2)
            }
            #expect(await cluster[2].maintenance.garbage.collect().repaired == 0)
            let summary = await cluster[2].maintenance.antiEntropy.scrub()
            #expect(summary.repaired == 3 && summary.postponed == 0)
            #expect(await cluster[2].maintenance.antiEntropy.scrub() == AntiEntropySummary())
        }
    }

    @Test("One scrub repairs more damaged rows than a node remembers")
    func muchDamage() throws {
        try TestCluster.run { cluster in
            for number in 0..<1_100 { try await cluster[0].put(object("\(number)"), content(5)) }
            await cluster.wait()
            for number in 0..<1_100 {
                try await cluster.damage(try await cluster.register(object("\(number)")).key, at: 2)
            }
            let summary = await cluster[2].maintenance.antiEntropy.scrub()
            // Some of the parallel repairs lose against the rising ceiling, and are postponed.
            #expect(summary.repaired > 1_000, "\(summary)")
        }
    }

    @Test("The repair of a damaged row keeps the promise that only this row recorded")
    func promiseSurvivesRepair() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(10))
            await cluster.wait()
            let (key, generation) = try await cluster.register(object("a"))
            // A proposer has this promise, and continues with that of another node.
            let promised = cluster.ballot(later: 3_000_000)
            await cluster.ask(1, .prepare(promised), about: key)
            try await cluster.damage(key, at: 1)
            _ = await cluster.ask(1, .read, about: key)
            #expect(await cluster[1].maintenance.garbage.collect().repaired == 1)
            // A lower accept of another proposer must be refused there.
            let lower = Ballot(round: promised.round - 1, node: 1, incarnation: 1, sequence: 1)
            let value = RegisterValue(changeNumber: 2, recentOperations: [], body: nil, hasGarbage: false)
            let reply = await cluster.ask(1, .accept(lower, value, generation: generation), about: key)
            guard case .conflict(let newest)? = reply else {
                Issue.record("\(String(describing: reply))")
                return
            }
            #expect(newest > promised)
        }
    }

    @Test("Without enough replicas a damaged row stays unknown: neither served nor replaced")
    func noMajority() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(10))
            await cluster.wait()
            let (key, _) = try await cluster.register(object("a"))
            try await cluster.damage(key, at: 1)
            cluster.isolate(2)
            #expect(await code { _ = try await cluster[0].open(object("a")) } != nil)
            #expect(await cluster[1].maintenance.garbage.collect().repaired == 0)
            #expect(await cluster.ask(1, .read, about: key) == .corrupt)
            cluster.network.restoreLinks()
            #expect(await cluster[1].maintenance.garbage.collect().repaired == 1)
            #expect(try await cluster[0].get(object("a")) == content(10))
        }
    }
}
