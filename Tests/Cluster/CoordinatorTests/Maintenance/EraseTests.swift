import Coordinator
import Maintenance
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Tombstones are erased in the end, and deleted objects never return.
struct EraseTests {
    private static func settings(
        _ bugs: Set<InjectedBug> = [],
        age: Duration = .seconds(1)
    ) -> @Sendable (inout CoordinatorSettings) -> Void {
        { settings in
            settings.metadata.tombstoneAge = age
            settings.injectedBugs = bugs
        }
    }

    private static func isAbsent(_ name: ObjectName, in cluster: TestCluster) async -> [ClusterError.Code?] {
        var codes: [ClusterError.Code?] = []
        for index in cluster.nodes.indices {
            codes.append(await code { _ = try await cluster[index].open(name) })
        }
        return codes
    }

    /// Collects garbage on all nodes until each has had its turn.
    private static func collectAll(_ cluster: TestCluster) async -> Int {
        var erased = 0
        for _ in 0..<4 {
            await cluster.wait(.seconds(60))
            for node in cluster.nodes {
                erased += await node.coordinator.maintenance.garbage.collect().erased
            }
        }
        return erased
    }

    @Test("While deletions are waiting, a pass follows the last one without a pause")
    func manyTombstones() throws {
        let change = Self.settings()
        let smallPasses: @Sendable (inout CoordinatorSettings) -> Void = { settings in
            change(&settings)
            settings.maintenance.collectionRows = 4
            settings.maintenance.collectionInterval = .seconds(300)
        }
        try TestCluster.run(settings: smallPasses) { cluster in
            for number in 0..<40 {
                try await cluster[0].put(object("\(number)"), content(10))
                try await cluster[0].delete(object("\(number)"))
            }
            let node = cluster.nodes[0]
            node.start()
            // Ten passes, and the rest of one interval.
            await cluster.wait(.seconds(500))
            let left = cluster.keys(at: 0).filter { if case .object = $0 { true } else { false } }
            #expect(left.count < 4)
        }
    }

    @Test(
        "After a deletion all rows of the object and its manifest are erased; it can be put again",
        arguments: [1, 2, 3, 5]
    )
    func noRows(count: Int) throws {
        try TestCluster.run(count, settings: Self.settings()) { cluster in
            for number in 0..<6 {
                try await cluster[number].put(object("\(number)"), content(number * 10_000))
                try await cluster[number + 1].delete(object("\(number)"))
            }
            let erased = await Self.collectAll(cluster)
            #expect(erased >= 6)
            for index in cluster.nodes.indices {
                let left = cluster.keys(at: index).filter {
                    switch $0 {
                    case .object, .upload, .part, .manifest: true
                    case .deadLetter, .bucket, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers:
                        false
                    }
                }
                #expect(left.isEmpty, "node \(index)")
            }
            let absent = await Self.isAbsent(object("3"), in: cluster)
            #expect(absent == Array(repeating: .objectNotFound, count: count))
            try await cluster[0].put(object("3"), content(20_000, seed: 7))
            for index in cluster.nodes.indices {
                let found = try await cluster[index].get(object("3"))
                #expect(found == content(20_000, seed: 7))
            }
        }
    }

    @Test("Live rows, and tombstones younger than the minimum age, are not erased")
    func age() throws {
        try TestCluster.run(settings: Self.settings(age: .seconds(600))) { cluster in
            try await cluster[0].put(object("live"), content(10))
            try await cluster[0].put(object("dead"), content(10))
            try await cluster[0].delete(object("dead"))
            #expect(await Self.collectAll(cluster) == 0)
            let (key, _) = try await cluster.register(object("dead"))
            #expect(cluster.keys(at: 0).contains(key))
            await cluster.wait(.seconds(600))
            #expect(await Self.collectAll(cluster) == 1)
            #expect(!cluster.keys(at: 0).contains(key))
            #expect(try await cluster[1].get(object("live")) == content(10))
        }
    }

    @Test("A node that is down delays the erasure; when it is up, the object stays deleted")
    func away() throws {
        try TestCluster.run(settings: Self.settings()) { cluster in
            try await cluster[0].put(object("a"), content(10))
            await cluster.wait()
            cluster.isolate(2)
            try await cluster[0].delete(object("a"))
            #expect(await Self.collectAll(cluster) == 0)
            let (key, _) = try await cluster.register(object("a"))
            #expect(cluster.keys(at: 0).contains(key) && cluster.keys(at: 1).contains(key))
            cluster.network.restoreLinks()
            #expect(await Self.collectAll(cluster) == 1)
            for index in 0..<3 { #expect(!cluster.keys(at: index).contains(key)) }
            let absent = await Self.isAbsent(object("a"), in: cluster)
            #expect(absent == [.objectNotFound, .objectNotFound, .objectNotFound])
        }
    }

    /// Puts, deletes and erases an object, and repeats the put's accept afterwards.
    private static func delayedAccept(_ bugs: Set<InjectedBug>) throws -> [ClusterError.Code?] {
        let codes = Box<[ClusterError.Code?]>([])
        try TestCluster.run(bugs: bugs, settings: Self.settings()) { cluster in
            try await cluster[0].put(object("a"), content(10))
            await cluster.wait()
            let (key, generation) = try await cluster.register(object("a"))
            guard case .row(let ballot, let value?)? = await cluster.ask(0, .read, about: key) else {
                Issue.record("no row")
                return
            }
            try await cluster[0].delete(object("a"))
            let erased = await Self.collectAll(cluster)
            #expect(erased == 1)
            for index in cluster.nodes.indices {
                let accept = RegisterRequest.accept(ballot, value, generation: generation)
                await cluster.ask(index, accept, about: key)
            }
            codes.value = await Self.isAbsent(object("a"), in: cluster)
        }
        return codes.value
    }

    @Test("An old put's accept that arrives after the erasure does not restore the object")
    func delayedAccept() throws {
        #expect(try Self.delayedAccept([]) == Array(repeating: .objectNotFound, count: 3))
        #expect(try Self.delayedAccept([.eraseWithoutFloor]) == [nil, nil, nil], "Without a floor it is accepted.")
    }

    /// Erases while one node has missed the deletion; then reads from that node and another.
    private static func eraseByMajority(_ bugs: Set<InjectedBug>) throws -> Bool {
        let isBack = Box(false)
        try TestCluster.run(settings: Self.settings(bugs)) { cluster in
            try await cluster[0].put(object("a"), content(10))
            await cluster.wait()
            cluster.isolate(2)
            try await cluster[0].delete(object("a"))
            _ = await Self.collectAll(cluster)
            cluster.network.restoreLinks()
            cluster.isolate(1)
            await cluster.wait()
            isBack.value = await code { _ = try await cluster[0].open(object("a")) } == nil
        }
        return isBack.value
    }

    @Test("A tombstone is erased once all nodes have it; with the bug the object returns")
    func eraseOnMajority() throws {
        #expect(try !Self.eraseByMajority([]))
        #expect(try Self.eraseByMajority([.eraseOnMajority]))
    }

    /// Reads twice, through different majorities, where one node has no row, one a tombstone that was never chosen, and
    /// the third the chosen value.
    private static func absentThenOld(_ bugs: Set<InjectedBug>) throws -> [ClusterError.Code?] {
        let codes = Box<[ClusterError.Code?]>([])
        try TestCluster.run(settings: Self.settings(bugs, age: .seconds(600))) { cluster in
            try await cluster[0].put(object("other"), content(10))
            await cluster.wait()
            let (other, generation) = try await cluster.register(object("other"))
            let (key, _) = try await cluster.register(object("a"))
            guard case .row(_, let value?)? = await cluster.ask(0, .read, about: other) else {
                Issue.record("no row")
                return
            }
            let tombstone = RegisterValue(changeNumber: 2, recentOperations: [], body: nil, hasGarbage: false)
            let (old, new) = (cluster.ballot(), cluster.ballot(later: 1))
            for index in [1, 2] {
                let accept = RegisterRequest.accept(old, value, generation: generation)
                await cluster.ask(index, accept, about: key)
            }
            let accept = RegisterRequest.accept(new, tombstone, generation: generation)
            await cluster.ask(1, accept, about: key)
            for lost in [2, 1] {
                cluster.network.restoreLinks()
                cluster.isolate(lost)
                codes.value.append(await code { _ = try await cluster[0].open(object("a")) })
            }
        }
        return codes.value
    }

    @Test("A missing row and a tombstone do not add up to a majority; with the bug they do")
    func absentIsTombstone() throws {
        #expect(try Self.absentThenOld([]) == [.objectNotFound, .objectNotFound])
        #expect(try Self.absentThenOld([.absentIsTombstone]) == [.objectNotFound, nil])
    }

    /// Erases a tombstone below an outstanding promise, and then sends a lower accept.
    private static func forgottenPromise(_ bugs: Set<InjectedBug>) throws -> RegisterReply? {
        let reply = Box<RegisterReply?>(nil)
        try TestCluster.run(bugs: bugs) { cluster in
            try await cluster[0].put(object("a"), content(10))
            try await cluster[0].delete(object("a"))
            await cluster.wait()
            let (key, generation) = try await cluster.register(object("a"))
            guard case .row(let tombstone, _)? = await cluster.ask(0, .read, about: key) else {
                Issue.record("no row")
                return
            }
            let (low, high) = (cluster.ballot(later: 5_000_000), cluster.ballot(later: 6_000_000))
            #expect(low > tombstone)
            await cluster.ask(0, .prepare(high), about: key)
            await cluster.ask(0, .erase(tombstone), about: key)
            let value = RegisterValue(changeNumber: 1, recentOperations: [], body: nil, hasGarbage: false)
            reply.value = await cluster.ask(0, .accept(low, value, generation: generation), about: key)
        }
        return reply.value
    }

    @Test("A promise above the tombstone survives the attempt to erase it")
    func eraseIgnoresPromise() throws {
        guard case .conflict? = try Self.forgottenPromise([]) else {
            Issue.record("the promise was forgotten")
            return
        }
        #expect(try Self.forgottenPromise([.eraseIgnoresPromise]) == .accepted)
    }

    @Test("Writes concurrent with an erasure are not lost", .slow, arguments: UInt64(0)..<20)
    func races(seed: UInt64) throws {
        try TestCluster.run(seed: seed, settings: Self.settings()) { cluster in
            for round in 0..<4 {
                try await cluster[round].put(object("a"), content(10))
                try await cluster[round].delete(object("a"))
                await cluster.wait(.seconds(3))
                let written = Box(0)
                await withTaskGroup(of: Void.self) { group in
                    for node in cluster.nodes {
                        group.addTask { _ = await node.coordinator.maintenance.garbage.collect() }
                    }
                    group.addTask {
                        let body = content(20 + round)
                        guard (try? await cluster[round].put(object("a"), body)) != nil else { return }
                        written.value = 20 + round
                    }
                }
                guard written.value > 0 else { continue }
                for index in 0..<3 {
                    let found = try await cluster[index].get(object("a"))
                    #expect(found == content(written.value))
                }
            }
        }
    }
}

/// Returns a value from a simulated run to its test.
final class Box<Value: Sendable>: @unchecked Sendable {
    // Unchecked: all access happens on the one thread of the simulation.
    var value: Value
    init(_ value: Value) { self.value = value }
}
