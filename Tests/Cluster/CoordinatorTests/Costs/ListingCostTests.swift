import Coordinator
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// The cost of listings, and their results when rows or nodes are missing.
struct ListingCostTests {
    private static func key(_ number: Int) -> String {
        String(repeating: "0", count: 4 - "\(number)".count) + "\(number)"
    }

    private static func fill(_ cluster: TestCluster, _ keys: [String]) async throws {
        for (number, key) in keys.enumerated() {
            try await cluster[number].put(object(key), content(10))
        }
        await cluster.wait()
    }

    /// Lists page by page through one node, and checks each page's messages.
    private static func list(
        _ cluster: TestCluster,
        _ request: ListRequest,
        costs: [String: Int] = ["read bucket": 2, "scan": 3]
    ) async throws -> [ListPage] {
        var request = request
        var pages: [ListPage] = []
        repeat {
            cluster.clearLedgers()
            let page = try await cluster[0].list(request)
            await cluster.wait()
            #expect(cluster.nodes[0].ledger.counts == costs, "page \(pages.count + 1)")
            pages.append(page)
            request.after = page.next
        } while request.after != nil
        return pages
    }

    @Test("A page takes one scan of each node, and no reads of keys on which replicas agree")
    func plain() throws {
        try TestCluster.run { cluster in
            let keys = (0..<25).map(Self.key)
            try await Self.fill(cluster, keys)
            let pages = try await Self.list(cluster, ListRequest(bucket: photos, limit: 10))
            #expect(pages.map(\.entries.count) == [10, 10, 5])
        }
    }

    @Test("A page of a thousand keys takes one scan of each node", .slow)
    func thousand() throws {
        try TestCluster.run { cluster in
            let keys = (0..<(Limit.listEntries + 1)).map(Self.key)
            try await Self.fill(cluster, keys)
            let pages = try await Self.list(cluster, ListRequest(bucket: photos))
            #expect(pages.map(\.entries.count) == [Limit.listEntries, 1])
        }
    }

    @Test("A page of common prefixes takes as many, however many keys are below them")
    func delimiter() throws {
        try TestCluster.run { cluster in
            let keys = (0..<120).map { "group\($0 / 20)/\(Self.key($0))" } + ["a", "z"]
            try await Self.fill(cluster, keys)
            let request = ListRequest(bucket: photos, delimiter: Array("/".utf8), limit: 3)
            let pages = try await Self.list(cluster, request)
            #expect(pages.map(\.entries.count) == [3, 3, 2])
        }
    }

    /// The cost of a page in each node's storage engine.
    private static func walked(
        _ cluster: TestCluster,
        _ request: ListRequest
    ) async throws -> (page: ListPage, costs: [IterationCounts]) {
        let before = cluster.nodes.map(\.machine.engine.iterationCounts)
        let page = try await cluster[0].list(request)
        await cluster.wait()
        let costs = zip(cluster.nodes, before).map { $0.machine.engine.iterationCounts - $1 }
        return (page, costs)
    }

    @Test("A page of keys takes one iteration on each node, over its rows and three more")
    func iterate() throws {
        try TestCluster.run { cluster in
            try await Self.fill(cluster, (0..<40).map(Self.key))
            let request = ListRequest(bucket: photos, limit: 10)
            let (page, costs) = try await Self.walked(cluster, request)
            #expect(page.entries.count == 10)
            // One more shows whether there is a next page, one is requested in case that a key is deleted, and one
            // shows that it is not the last.
            #expect(costs == Array(repeating: IterationCounts(iterations: 1, rows: 13), count: 3))
        }
    }

    @Test("A page of common prefixes takes one iteration on each node, with one seek per group")
    func leaps() throws {
        try TestCluster.run { cluster in
            let keys = (0..<240).map { "group\(Self.key($0 / 20))/\(Self.key($0))" }
            try await Self.fill(cluster, keys)
            var request = ListRequest(bucket: photos, delimiter: Array("/".utf8), limit: 4)
            let (page, costs) = try await Self.walked(cluster, request)
            #expect(page.entries.count == 4)
            // One row is read and two are skipped in each of five groups; one of the sixth is read, and one more shows
            // that it is not the last.
            let few = IterationCounts(iterations: 1, rows: 3 * 5 + 2, seeks: 5)
            #expect(costs == Array(repeating: few, count: 3))
            request.limit = Limit.listEntries
            let (all, whole) = try await Self.walked(cluster, request)
            #expect(all.entries.count == 12)
            let twelve = IterationCounts(iterations: 1, rows: 3 * 12, seeks: 12)
            #expect(whole == Array(repeating: twelve, count: 3))
        }
    }

    @Test("Only keys with an outdated replica are read, and only until read repair has finished")
    func behind() throws {
        try TestCluster.run { cluster in
            let keys = (0..<20).map(Self.key)
            try await Self.fill(cluster, keys)
            cluster.isolate(2)
            for number in [3, 11, 17] {
                try await cluster[0].put(object(Self.key(number)), content(30))
            }
            cluster.network.restoreLinks()
            // The majority that replies is the coordinator's own node and the outdated one.
            cluster.isolate(1)
            let request = ListRequest(bucket: photos)
            cluster.clearLedgers()
            let page = try await cluster[0].list(request)
            await cluster.wait()
            let counts = cluster.nodes[0].ledger.counts
            #expect(counts["scan"] == 3)
            #expect(counts["read object"] == 3 * 3, "Three keys, read from three replicas.")
            #expect(page.entries.count == keys.count)
            for case .object(let key, let summary) in page.entries {
                let isNew = ["0003", "0011", "0017"].contains(key.description)
                #expect(summary.size == (isNew ? 30 : 10))
            }
            cluster.clearLedgers()
            #expect(try await cluster[0].list(request).entries.count == keys.count)
            await cluster.wait()
            #expect(cluster.nodes[0].ledger.counts["read object"] == nil)
        }
    }

    @Test("A page fails if one partition has no majority, even if most nodes have replied")
    func missingPartition() throws {
        try TestCluster.run(5) { cluster in
            try await Self.fill(cluster, (0..<20).map(Self.key))
            var request = ListRequest(bucket: photos, limit: 10)
            request.after = try await cluster[0].list(request).next
            cluster.isolate(3)
            #expect(try await cluster[0].list(request).entries.count == 10)
            cluster.isolate(4)
            let layout = try #require(cluster.nodes[0].storage.layouts.layout)
            let lost = Set([3, 4].map { cluster.nodes[$0].storage.id })
            let isMissing = PartitionID.all.contains { partition in
                layout.replicaSet(of: partition).count { lost.contains($0) } > 1
            }
            #expect(isMissing, "Some partition has two of its three replicas on them.")
            // The last page, too: it may miss entries of the lost partition.
            for after in [nil, request.after, Array("9".utf8)] {
                request.after = after
                let failure = await code { _ = try await cluster[0].list(request) }
                #expect(failure == .quorumUnavailable)
            }
            cluster.network.restoreLinks()
            await cluster.wait()
            request.after = nil
            #expect(try await cluster[0].list(request).entries.count == 10)
        }
    }
}
