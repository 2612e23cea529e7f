import Coordinator
import ObjectStore
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport

/// The exact cost of the benchmark's operations: at 1 KiB, inline in the version, and at 64 KiB, in a chunk.
///
/// On an idle cluster of three with the bucket in its caches; stragglers are included.
struct SizeCostTests {
    /// Round trips waited for, messages and frames to the two other nodes, stored blocks in all messages, and syncs of
    /// all nodes.
    fileprivate struct Cost: Hashable, CustomStringConvertible {
        var roundTrips: Int
        var remoteMessages: Int
        var frames: Int
        var bodyBytes: Int
        var rowSyncs: Int
        var chunkSyncs: Int

        var description: String {
            "\(self.roundTrips) \(self.remoteMessages) \(self.frames) \(self.bodyBytes)"
                + " \(self.rowSyncs) \(self.chunkSyncs)"
        }
    }

    private static let small = 1 << 10
    private static let large = 64 << 10

    private static func cost(_ cluster: TestCluster, _ work: (Coordinator) async throws -> Void) async throws -> Cost {
        await cluster.wait()
        cluster.clearLedgers()
        let before = cluster.syncs
        let node = cluster.nodes[0]
        let roundTrips = try await cluster.roundTrips { try await work(node.coordinator) }
        await cluster.wait()
        let after = cluster.syncs
        return Cost(
            roundTrips: roundTrips,
            remoteMessages: node.ledger.entries.count { $0.isRemote },
            frames: node.ledger.frames,
            bodyBytes: node.ledger.bodyBytes,
            rowSyncs: after.rows - before.rows,
            chunkSyncs: after.chunks - before.chunks
        )
    }

    /// A cluster in which every node has its first volume, and two objects of each size.
    private static func run(_ body: @escaping @Sendable (TestCluster) async throws -> Void) throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[1].put(object("small"), content(Self.small))
            try await cluster[1].put(object("large"), content(Self.large))
            try await body(cluster)
        }
    }

    @Test("PUT: 8 frames for 1 KiB, 14 for 64 KiB, whose chunk and manifest share message and sync")
    func put() throws {
        try Self.run { cluster in
            let small = try await Self.cost(cluster) {
                try await $0.put(object("a"), content(Self.small))
            }
            #expect(small == Cost(2, 4, 8, 0, 3, 0))
            let large = try await Self.cost(cluster) {
                try await $0.put(object("b"), content(Self.large))
            }
            #expect(large == Cost(2, 6, 14, 3 * Self.large, 3, 3))
        }
    }

    @Test("GET: 2 frames at either size, since the node has the blocks itself")
    func get() throws {
        try Self.run { cluster in
            let small = try await Self.cost(cluster) { _ = try await $0.get(object("small")) }
            #expect(small == Cost(1, 1, 2, 0, 0, 0))
            let large = try await Self.cost(cluster) { _ = try await $0.get(object("large")) }
            #expect(large == Cost(1, 1, 2, Self.large, 0, 0))
        }
    }

    @Test("HEAD: the same, and no blocks at any size")
    func head() throws {
        try Self.run { cluster in
            for name in ["small", "large"] {
                let cost = try await Self.cost(cluster) { _ = try await $0.open(object(name)) }
                #expect(cost == Cost(1, 1, 2, 0, 0, 0))
            }
        }
    }

    @Test("A replica that has the reader's own row replies with one byte, not with the value")
    func conditionalRead() throws {
        try Self.run { cluster in
            // After a miss of the memory a replica may send the value.
            for node in cluster.nodes { node.machine.engine.setMisses(permille: 0) }
            _ = try await Self.cost(cluster) { _ = try await $0.get(object("small")) }
            let remote = cluster.nodes[0].ledger.entries.filter(\.isRemote)
            #expect(remote.map(\.replyHeadBytes) == [1])
        }
    }

    @Test("COPY: 10 frames for 1 KiB, and no blocks for 64 KiB, which are copied by reference")
    func copy() throws {
        try Self.run { cluster in
            let small = try await Self.cost(cluster) {
                _ = try await $0.copy(CopyRequest(source: object("small"), target: object("a")))
            }
            #expect(small == Cost(2, 5, 10, 0, 3, 0))
            let large = try await Self.cost(cluster) {
                _ = try await $0.copy(CopyRequest(source: object("large"), target: object("b")))
            }
            #expect(large == Cost(4, 9, 18, 0, 9, 0))
        }
    }

    @Test("UPLOAD of one part: 76 frames in three requests at either size")
    func upload() throws {
        try Self.run { cluster in
            for bytes in [Self.small, Self.large] {
                var upload: UploadName?
                var part: PartSummary?
                let create = try await Self.cost(cluster) {
                    upload = try await $0.createUpload(object("u"))
                }
                let opened = try #require(upload)
                #expect(create == Cost(2, 7, 14, 0, 6, 0))
                let store = try await Self.cost(cluster) {
                    part = try await $0.put(1, of: opened, content(bytes))
                }
                let stored = try #require(part)
                #expect(store == Cost(4, 9, 20, 3 * bytes, 6, 3))
                let complete = try await Self.cost(cluster) {
                    _ = try await $0.complete(opened, [stored])
                }
                #expect(complete == Cost(3, 21, 42, 0, 15, 0))
            }
        }
    }

    @Test("LIST: 6 frames for a page")
    func list() throws {
        try Self.run { cluster in
            let cost = try await Self.cost(cluster) {
                let page = try await $0.list(ListRequest(bucket: photos))
                #expect(page.entries.count == 2)
            }
            // The bucket is revalidated while the cached one is scanned.
            #expect(cost == Cost(1, 3, 6, 0, 0, 0))
        }
    }

    @Test("The blocks of a chunk are one buffer in memory for all three nodes")
    func addresses() throws {
        try Self.run { cluster in
            _ = try await Self.cost(cluster) { try await $0.put(object("a"), content(Self.large)) }
            let writes = cluster.nodes[0].ledger.entries.filter {
                $0.request.hasPrefix("write chunk")
            }
            #expect(writes.count == 3)
            #expect(Set(writes.map(\.bodyAddress)).count == 1)
        }
    }
}

extension SizeCostTests.Cost {
    fileprivate init(
        _ roundTrips: Int,
        _ remoteMessages: Int,
        _ frames: Int,
        _ bodyBytes: Int,
        _ rowSyncs: Int,
        _ chunkSyncs: Int
    ) {
        self.init(
            roundTrips: roundTrips,
            remoteMessages: remoteMessages,
            frames: frames,
            bodyBytes: bodyBytes,
            rowSyncs: rowSyncs,
            chunkSyncs: chunkSyncs
        )
    }
}
