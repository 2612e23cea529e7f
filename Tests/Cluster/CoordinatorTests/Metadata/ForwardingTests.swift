import Content
import Coordinator
import MetadataClient
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Register
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport

/// Changes that are forwarded to a key's affinity node.
struct ForwardingTests {
    /// A cluster that forwards changes after so many lost attempts.
    private static func run(
        after lost: Int,
        countsRoundTrips: Bool = false,
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        try TestCluster.run(countsRoundTrips: countsRoundTrips, settings: { $0.metadata.forwardAfter = lost }, body)
    }

    /// The number of the node that changes of a key are forwarded to.
    private static func affinity(_ cluster: TestCluster, _ name: ObjectName) async throws -> Int {
        let (key, _) = try await cluster.register(name)
        let layout = try #require(cluster.nodes[0].storage.layouts.layout)
        let first = layout.replicaSet(of: key.partition)[0]
        return try #require(cluster.nodes.firstIndex { $0.storage.id == first })
    }

    @Test("Forwarded puts, copies and deletes have the same results as local ones")
    func kinds() throws {
        try Self.run(after: 0) { cluster in
            let primaryReplica = try await Self.affinity(cluster, object("a"))
            let other = (primaryReplica + 1) % 3
            try await cluster[other].put(object("a"), content(100))
            #expect(try await cluster[primaryReplica].get(object("a")) == content(100))
            try await cluster[other].put(object("a"), content(100_000))
            #expect(try await cluster[primaryReplica].get(object("a")) == content(100_000))
            #expect(
                await code { try await cluster[other].put(object("a"), content(1), .absent) } == .preconditionFailed
            )
            try await cluster[other].delete(object("a"))
            #expect(await code { _ = try await cluster[primaryReplica].get(object("a")) } == .objectNotFound)
            let counts = cluster.nodes[primaryReplica].coordinator.writeCounts
            #expect(counts.received >= 3)
            #expect(cluster.nodes[other].ledger.counts["change"] ?? 0 >= 4)
            _ = await cluster.collectAll()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("Without contention no change is forwarded")
    func quiet() throws {
        try TestCluster.run { cluster in
            for number in 0..<10 {
                try await cluster[number].put(object("\(number % 2)"), content(100))
            }
            for node in cluster.nodes {
                #expect(node.ledger.counts["change"] == nil)
                #expect(node.coordinator.writeCounts.forwarded == 0)
            }
        }
    }

    @Test("A forwarded put takes one round trip more than a local one, and the first one two more")
    func cost() throws {
        try Self.run(after: 0, countsRoundTrips: true) { cluster in
            let primaryReplica = try await Self.affinity(cluster, object("a"))
            let node = cluster.nodes[(primaryReplica + 1) % 3]
            var costs: [Int] = []
            for _ in 1...3 {
                costs.append(
                    try await cluster.roundTrips {
                        try await node.coordinator.put(object("a"), content(100))
                    }
                )
            }
            // A promise, the incarnation; the change: two rounds on the affinity node, then one.
            #expect(costs == [5, 3, 2])
            #expect(node.ledger.counts["change"] == 4)
        }
    }

    @Test("If the affinity node does not reply, the change is made locally")
    func away() throws {
        try Self.run(after: 0) { cluster in
            let primaryReplica = try await Self.affinity(cluster, object("a"))
            cluster.nodes[primaryReplica].machine.crash()
            cluster.network.crashed(cluster.nodes[primaryReplica].storage.id)
            let other = (primaryReplica + 1) % 3
            try await cluster[other].put(object("a"), content(100))
            #expect(try await cluster[other].get(object("a")) == content(100))
        }
    }

    @Test("A forwarded request is executed at most once, and only by the incarnation it names")
    func once() throws {
        try TestCluster.run { cluster in
            let (key, generation) = try await cluster.register(object("a"))
            let sender = cluster.nodes[1].storage.id
            func request(_ number: UInt64, receiver: UInt32 = 1, late: Bool = false) throws -> ChangeRequest {
                var request = ChangeRequest(
                    sender: 1,
                    key: key,
                    generation: generation,
                    deadline: late ? 0 : .max,
                    kind: .delete,
                    change: [0, 0, 0, 0, 0, 0, 0, 0, 0, 42, 0]
                )
                (request.receiver, request.number) = (receiver, number)
                return request
            }
            let receiver = cluster[0].receiver
            try await cluster[0].put(object("a"), content(10))
            // For another incarnation, or for none: refused without effect.
            for start in [UInt32(0), 9] {
                #expect(
                    await receiver.answer(try request(1, receiver: start), from: sender) == .refused(incarnation: 1)
                )
            }
            #expect(try await cluster[0].get(object("a")) == content(10))
            let first = await receiver.answer(try request(1), from: sender)
            #expect(first == .done([0, 1]))
            try await cluster[0].put(object("a"), content(20))
            #expect(await receiver.answer(try request(1), from: sender) == first)
            #expect(try await cluster[0].get(object("a")) == content(20))
            // Refused permanently: its duplicate is refused even if it is in time.
            let late = await receiver.answer(try request(2, late: true), from: sender)
            #expect(late == .refused(incarnation: 1))
            #expect(await receiver.answer(try request(2), from: sender) == late)
            // Below the window it is not known.
            _ = await receiver.answer(try request(2_000, late: true), from: sender)
            #expect(await receiver.answer(try request(3), from: sender) == .begun)
            #expect(try await cluster[0].get(object("a")) == content(20))
        }
    }

    @Test("The affinity node raises the ceiling of a forwarded put's reference to its own ballot")
    func raisedCeiling() throws {
        try Self.run(after: 0) { cluster in
            let primaryReplica = try await Self.affinity(cluster, object("a"))
            let other = (primaryReplica + 1) % 3
            // Each replaces content whose reference has a ceiling a second above its own ballot.
            for number in 1...5 {
                let body = content(100_000, seed: UInt64(number))
                try await cluster[other].put(object("a"), body)
                #expect(try await cluster[primaryReplica].get(object("a")) == body)
            }
            // One request for the incarnation, and each change once.
            #expect(cluster.nodes[other].ledger.counts["change"] == 6)
            #expect(cluster.nodes[primaryReplica].coordinator.writeCounts.received == 5)
            _ = await cluster.collectAll()
            #expect(try await cluster[other].get(object("a")) == content(100_000, seed: 5))
            try await cluster[other].delete(object("a"))
            _ = await cluster.collectAll()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("A forwarded put whose reference is released is refused")
    func releasedReference() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(100_000, seed: 1))
            let (key, generation) = try await cluster.register(object("a"))
            let rows = await cluster.rows(of: key)
            guard case .row(_, let value)? = rows[0] else { throw TestFailure("no row") }
            let version = try #require(try ObjectRecord(value).versions.first)
            try await cluster[0].put(object("a"), content(100_000, seed: 2))
            _ = await cluster.collectAll()
            // The version's content is deleted by now; the ballot is above the reference's ceiling.
            var request = ChangeRequest(
                sender: 1,
                key: key,
                generation: generation,
                deadline: .max,
                kind: .put,
                change: PutChange(version, condition: .none).encoded
            )
            (request.receiver, request.number) = (1, 1)
            request.ceiling = Ballot(round: 1, node: 1, incarnation: 1, sequence: 1)
            let reply = await cluster[0].receiver.answer(request, from: cluster.nodes[1].storage.id)
            #expect(reply == .refused(incarnation: 1))
            #expect(try await cluster[1].get(object("a")) == content(100_000, seed: 2))
        }
    }

    @Test("A version whose size exceeds its content cannot be read", arguments: [10, 100_000])
    func wrongLength(length: Int) throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(length))
            await cluster.wait()
            let (key, generation) = try await cluster.register(object("a"))
            let rows = await cluster.rows(of: key)
            guard case .row(_, let value)? = rows[0] else { throw TestFailure("no row") }
            var version = try #require(try ObjectRecord(value).versions.first)
            version.id = VersionID(high: 1, low: 1)
            version.size += 1
            var request = ChangeRequest(
                sender: 1,
                key: key,
                generation: generation,
                deadline: .max,
                kind: .put,
                change: PutChange(version, condition: .none).encoded
            )
            (request.receiver, request.number) = (1, 1)
            let reply = await cluster[0].receiver.answer(request, from: cluster.nodes[1].storage.id)
            guard case .done = reply else { throw TestFailure("not changed: \(reply)") }
            let read = await code { _ = try await cluster[1].get(object("a")) }
            #expect(read == .internalError)
            let copy = CopyRequest(source: object("a"), target: object("b"), mode: .independent)
            #expect(await code { _ = try await cluster[1].copy(copy) } == .internalError)
        }
    }

    @Test("Concurrent changes of one key through all nodes are forwarded, and all succeed")
    func crowd() throws {
        try Self.run(after: 1) { cluster in
            await withTaskGroup(of: Void.self) { group in
                for number in 0..<30 {
                    group.addTask {
                        for round in 0..<4 {
                            let body = content(100, seed: UInt64(number * 100 + round))
                            let end = await code {
                                try await cluster[number].put(object("a"), body)
                            }
                            #expect(end == nil)
                        }
                    }
                }
            }
            let counts = cluster.nodes.map(\.coordinator.writeCounts)
            #expect(counts.reduce(0) { $0 + $1.received } > 0)
            #expect(counts.reduce(0) { $0 + $1.combined } > 0)
        }
    }
}
