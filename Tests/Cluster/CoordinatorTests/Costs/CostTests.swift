import Coordinator
import Encryption
import Maintenance
import Membership
import NIOCore
import ObjectStore
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// What operations cost: messages by kind, round trips waited for, syncs.
///
/// All coordinators have cached the bucket, and the cache does not expire during the test: see `bucketCacheAge`.
/// Messages are sent to all three replicas, the own node included, and two replies suffice; a read is sent to the own
/// node and one more.
@Suite(.slow)
struct CostTests {
    /// The cost of one operation on a quiet cluster, stragglers included.
    private struct Cost {
        var roundTrips = 0
        /// Round trips in which replicas had to sync: consecutive syncs that it waited for.
        var syncedRoundTrips = 0
        var messages: [String: Int] = [:]
        /// Stored blocks that went through the coordinator.
        var bodyBytes = 0
        var rowSyncs = 0
        var chunkSyncs = 0
    }

    private static func cost(_ cluster: TestCluster, _ work: (Coordinator) async throws -> Void) async throws -> Cost {
        // The first chunk on a node creates a volume, which has syncs of its own.
        try await cluster[1].put(object("first chunk"), content(20_000))
        await cluster.wait()
        cluster.clearLedgers()
        let before = cluster.syncs
        let node = cluster.nodes[0]
        var cost = Cost()
        cost.roundTrips = try await cluster.roundTrips { try await work(node.coordinator) }
        await cluster.wait()
        let after = cluster.syncs
        cost.syncedRoundTrips = cluster.syncedRoundTrips(of: 0)
        cost.messages = node.ledger.counts
        cost.bodyBytes = node.ledger.bodyBytes
        cost.rowSyncs = after.rows - before.rows
        cost.chunkSyncs = after.chunks - before.chunks
        return cost
    }

    @Test("A put of inline content takes two round trips, and one sync per replica")
    func putInline() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            let cost = try await Self.cost(cluster) { try await $0.put(object("a"), content(100)) }
            #expect(cost.roundTrips == 2)
            #expect(cost.syncedRoundTrips == 1)
            #expect(cost.messages == ["prepare object": 3, "accept object": 3])
            #expect(cost.rowSyncs == 3, "One for each replica: the accept.")
            #expect(cost.chunkSyncs == 0)
        }
    }

    @Test("A copy of encrypted content costs the same as one of plain content, at any size")
    func encrypted() throws {
        let key = try #require(CustomerKey([UInt8](repeating: 1, count: 32)))
        for size in [1 << 20, 20 << 20] {
            try TestCluster.run(countsRoundTrips: true) { cluster in
                await cluster[0].membership.raiseFormat()
                try await cluster[0].put(object("plain"), content(size))
                try await cluster[0].put(object("secret"), content(size), encryption: .customer(key))
                let plain = try await Self.cost(cluster) {
                    _ = try await $0.copy(CopyRequest(source: object("plain"), target: object("a")))
                }
                let encrypted = try await Self.cost(cluster) {
                    var copy = CopyRequest(source: object("secret"), target: object("b"))
                    (copy.sourceKey, copy.encryption) = (key, .customer(key))
                    _ = try await $0.copy(copy)
                }
                #expect(encrypted.messages == plain.messages && encrypted.bodyBytes == 0)
                #expect(encrypted.roundTrips == plain.roundTrips && encrypted.chunkSyncs == 0)
                #expect(encrypted.syncedRoundTrips == plain.syncedRoundTrips)
            }
        }
    }

    @Test("The third consecutive put to a key takes one round trip")
    func repeatedPut() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            // The second put obtains the promise for the third.
            let cost = try await Self.cost(cluster) { coordinator in
                for _ in 1...3 { try await coordinator.put(object("a"), content(100)) }
            }
            #expect(cost.roundTrips == 2 + 2 + 1)
            #expect(cost.syncedRoundTrips == 1 + 1 + 1)
            #expect(cost.messages == ["prepare object": 6, "accept object": 9])
            #expect(cost.rowSyncs == 3 + 3 + 3)
        }
    }

    @Test("A put of one chunk takes two round trips: chunk and manifest are stored during prepare")
    func putChunk() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            let cost = try await Self.cost(cluster) {
                try await $0.put(object("a"), content(Limit.chunkBytes))
            }
            #expect(cost.roundTrips == 2)
            #expect(cost.messages == ["prepare object": 3, "write chunk": 3, "accept manifest": 3, "accept object": 3])
            #expect(cost.rowSyncs == 6)
            #expect(cost.chunkSyncs == 3)
        }
    }

    @Test("A put of more than a chunk takes one more, to revalidate the bucket first")
    func putChunks() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            let cost = try await Self.cost(cluster) {
                try await $0.put(object("a"), content(Limit.chunkBytes + 1))
            }
            #expect(cost.roundTrips == 3)
            #expect(cost.messages["read bucket"] == 2)
            #expect(cost.messages["write chunk"] == 6)
        }
    }

    @Test("A get takes one round trip; content comes from the local replica if there is one")
    func get() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[1].put(object("a"), content(100))
            try await cluster[1].put(object("b"), content(Limit.chunkBytes))
            let inline = try await Self.cost(cluster) { _ = try await $0.get(object("a")) }
            #expect(inline.roundTrips == 1)
            #expect(inline.messages == ["read object": 2])
            let chunk = try await Self.cost(cluster) { _ = try await $0.get(object("b")) }
            #expect(chunk.roundTrips == 1)
            #expect(chunk.messages["read object"] == 2)
            #expect(chunk.messages["read chunk"] == 4, "A chunk in steps of 1 MiB.")
            #expect(inline.rowSyncs + chunk.rowSyncs == 0)
            // A missing object may be in a new bucket of that name.
            let missing = try await Self.cost(cluster) { coordinator in
                #expect(await code { _ = try await coordinator.get(object("missing")) } == .objectNotFound)
            }
            #expect(missing.messages == ["read bucket": 2, "read object": 2])
            #expect(
                cluster.nodes[0].ledger.entries.allSatisfy {
                    $0.request != "read chunk" || !$0.isRemote
                }
            )
        }
    }

    @Test("A copy by reference takes four round trips at any size, three of them with a sync")
    func reference() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            for length in [Limit.inlineBytes + 1, 3 * Limit.chunkBytes] {
                try await cluster[1].put(object("s"), content(length))
                let cost = try await Self.cost(cluster) {
                    let request = CopyRequest(source: object("s"), target: object("d\(length)"))
                    let copy = try await $0.copy(request)
                    #expect(copy.mode == .reference)
                }
                #expect(cost.roundTrips == 4)
                #expect(cost.syncedRoundTrips == 3)
                #expect(
                    cost.messages == [
                        "read object": 2, "prepare object": 3, "prepare manifest": 3, "accept manifest": 3,
                        "accept object": 3,
                    ]
                )
                #expect(cost.bodyBytes == 0)
                #expect(cost.chunkSyncs == 0)
                #expect(cost.rowSyncs == 9)
            }
        }
    }

    @Test("The third consecutive copy of a source takes three round trips, two of them with a sync")
    func repeatedReference() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[1].put(object("s"), content(Limit.chunkBytes))
            let cost = try await Self.cost(cluster) { coordinator in
                for number in 1...3 {
                    let target = object("d\(number)")
                    _ = try await coordinator.copy(CopyRequest(source: object("s"), target: target))
                }
            }
            #expect(cost.roundTrips == 4 + 4 + 3)
            #expect(cost.syncedRoundTrips == 3 + 3 + 2)
            #expect(
                cost.messages == [
                    "read object": 6, "prepare object": 9, "prepare manifest": 6, "accept manifest": 9,
                    "accept object": 9,
                ]
            )
            #expect(cost.rowSyncs == 9 + 9 + 6)
            #expect(cost.bodyBytes == 0)
        }
    }

    @Test("A copy of inline content takes two round trips: it prepares while it reads")
    func inlineCopy() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[1].put(object("s"), content(100))
            let cost = try await Self.cost(cluster) {
                _ = try await $0.copy(CopyRequest(source: object("s"), target: object("d")))
            }
            #expect(cost.roundTrips == 2)
            #expect(cost.syncedRoundTrips == 1)
        }
    }

    @Test("An independent copy sends each chunk from node to node, none through the coordinator")
    func independent() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[1].put(object("s"), content(3 * Limit.chunkBytes))
            let cost = try await Self.cost(cluster) {
                var request = CopyRequest(source: object("s"), target: object("d"))
                request.storageClass = .reducedRedundancy
                let copy = try await $0.copy(request)
                #expect(copy.chunksPulled == 3)
            }
            #expect(cost.messages["pull chunk"] == 6, "Three chunks, two replicas each.")
            #expect(cost.messages["read chunk"] == nil)
            #expect(cost.messages["write chunk"] == nil)
            #expect(cost.bodyBytes == 0)
            #expect(cost.chunkSyncs >= 2)
            // Every node has every chunk of the source: nothing is sent.
            #expect(cluster.nodes.allSatisfy { $0.pulls.bodyBytes == 0 })
        }
    }

    @Test("On more nodes than replicas, each pulled chunk is sent at most once per replica")
    func pulls() throws {
        try TestCluster.run(5, countsRoundTrips: true) { cluster in
            let chunkCount = 3
            try await cluster[1].put(object("s"), content(chunkCount * Limit.chunkBytes))
            let cost = try await Self.cost(cluster) {
                let request = CopyRequest(source: object("s"), target: object("d"), mode: .independent)
                _ = try await $0.copy(request)
            }
            #expect(cost.bodyBytes == 0)
            let travelled = cluster.nodes.reduce(0) { $0 + $1.pulls.bodyBytes }
            #expect(travelled > 0)
            #expect(travelled <= 3 * chunkCount * Limit.chunkBytes)
            #expect(try await cluster[3].get(object("d")) == content(chunkCount * Limit.chunkBytes))
        }
    }

    @Test("A delete takes two round trips; content is released in the background")
    func delete() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[1].put(object("a"), content(100_000))
            await cluster.wait()
            let cost = try await Self.cost(cluster) { try await $0.delete(object("a")) }
            #expect(cost.roundTrips == 2)
            #expect(cost.messages == ["read bucket": 2, "prepare object": 3, "accept object": 3])
            #expect(cluster.chunks == 3 + 3, "Reads in progress can finish.")
            let summary = await cluster.collectAll()
            #expect(summary.released == 1)
            #expect(cluster.chunks == 3)
        }
    }

    @Test("Garbage collection that finds nothing sends requests only to its own node")
    func idleCollection() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[0].put(object("a"), content(100_000))
            let cost = try await Self.cost(cluster) { _ = await $0.maintenance.garbage.collect() }
            #expect(cost.messages == ["scan": 3], "Garbage, tombstones, damage.")
            #expect(cost.roundTrips == 0)
        }
    }

    private static func smallParts(_ settings: inout CoordinatorSettings) {
        settings.partBytesMin = 0
    }

    @Test("A node that has seen no part completes in four round trips, and moves no content")
    func complete() throws {
        try TestCluster.run(countsRoundTrips: true, settings: Self.smallParts) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            let parts = [
                try await cluster[1].put(1, of: upload, content(50_000)),
                try await cluster[2].put(2, of: upload, content(60_000)),
            ]
            await cluster.wait()
            let cost = try await Self.cost(cluster) { _ = try await $0.complete(upload, parts) }
            #expect(cost.roundTrips == 4)
            #expect(
                cost.messages == [
                    "read bucket": 2, "read object": 2, "prepare object": 3, "scan": 3, "prepare manifest": 3,
                    "accept manifest": 3, "accept object": 3,
                    // The completion is entered, and the upload closed in the background.
                    "read upload": 2, "prepare upload": 6, "accept upload": 6,
                ]
            )
            #expect(cost.bodyBytes == 0)
            #expect(cost.rowSyncs == 15)
        }
    }

    @Test(
        "An upload of one part takes nine round trips, and eleven with a copied part",
        arguments: [3, 5],
        [false, true]
    )
    func onePart(nodes: Int, copies: Bool) throws {
        try TestCluster.run(nodes, countsRoundTrips: true) { cluster in
            await cluster.warmUp()
            try await cluster[1].put(object("s"), content(50_000))
            await cluster.wait()
            let node = cluster[try await cluster.replicas(of: object("a")).others.first ?? 0]
            var created: UploadName?
            var parts: [PartSummary] = []
            let ofCreation = try await cluster.roundTrips {
                created = try await node.createUpload(object("a"))
            }
            let upload = try #require(created)
            let ofPart = try await cluster.roundTrips {
                // The gateway makes the same two calls.
                let records = try await node.upload(upload).records
                if copies {
                    var request = CopyPartRequest(source: object("s"), upload: upload, number: part(1))
                    request.records = records
                    parts = [try await node.copyPart(request).part]
                } else {
                    var request = PutPartRequest(upload: upload, number: part(1))
                    request.records = records
                    parts = [try await node.putPart(request, body: TestBody(content(50_000)))]
                }
            }
            let ofCompletion = try await cluster.roundTrips {
                _ = try await node.complete(upload, parts)
            }
            #expect([ofCreation, ofPart, ofCompletion] == [2, copies ? 6 : 4, 3])
            #expect(try await cluster[2].get(object("a")) == content(50_000))
        }
    }

    @Test("Each byte of a large upload leaves the coordinator once, to each replica in turn", arguments: [3, 5])
    func relayed(nodes: Int) throws {
        try TestCluster.run(nodes, countsRoundTrips: true) { cluster in
            await cluster.warmUp()
            let bytes = 6 * Limit.chunkBytes
            try await cluster[0].put(object("a"), content(bytes))
            await cluster.wait()
            #expect(cluster.nodes[0].ledger.remoteBodyBytes == bytes)
            #expect(cluster.chunks == 3 * 6)
            for node in cluster.nodes.dropFirst() {
                if nodes == 3 { #expect(node.pulls.remoteBodyBytes == bytes / 2) }
                #expect(node.machine.disk.readBytes < Limit.blockBytes, "Relays serve from memory.")
            }
        }
    }

    @Test("A short put takes two round trips also if chunk and manifest have different replicas")
    func shortPutOnManyNodes() throws {
        try TestCluster.run(6, countsRoundTrips: true) { cluster in
            for number in 0..<20 {
                let trips = try await cluster.roundTrips {
                    try await cluster[0].put(object("\(number)"), content(20_000))
                }
                #expect(trips == 2)
            }
        }
    }

    @Test("An object of many parts is copied by reference with the same messages as any other")
    func manyParts() throws {
        try TestCluster.run(countsRoundTrips: true, settings: Self.smallParts) { cluster in
            let upload = try await cluster[0].createUpload(object("s"))
            var parts: [PartSummary] = []
            for number in 1...(Limit.inlineRuns + 1) {
                parts.append(try await cluster[0].put(number, of: upload, content(10 + number)))
            }
            _ = try await cluster[0].complete(upload, parts)
            await cluster.wait()
            let cost = try await Self.cost(cluster) {
                _ = try await $0.copy(CopyRequest(source: object("s"), target: object("d")))
            }
            #expect(cost.roundTrips == 4)
            #expect(
                cost.messages == [
                    "read object": 2, "prepare object": 3, "prepare manifest": 3, "accept manifest": 3,
                    "accept object": 3,
                ]
            )
            #expect(cost.bodyBytes == 0)
        }
    }
}
