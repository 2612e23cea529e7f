import Content
import Maintenance
import MetadataClient
import NIOCore
import ObjectStore
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Old versions in archive pages, on whole clusters.
struct ArchiveTests {
    private static let name = object("state")

    /// A versioned bucket; records have four versions, and two pages get an index page.
    private static func run(_ body: @escaping @Sendable (TestCluster) async throws -> Void) throws {
        try TestCluster.run(
            settings: {
                $0.maintenance.compaction.versions = 4
                $0.maintenance.compaction.pages = 2
                $0.maintenance.orphanAge = .zero
                $0.maintenance.lifecycleDay = .seconds(100)
            },
            { cluster in
                try await cluster[0].set(.versioning(.enabled), of: photos)
                try await body(cluster)
            }
        )
    }

    /// Every other one has a chunk.
    private static func body(_ number: Int) -> ByteBuffer {
        content(number.isMultiple(of: 2) ? 10 : 3_000, seed: UInt64(number))
    }

    /// - Returns: the ids, oldest first.
    private static func put(_ count: Int, _ cluster: TestCluster) async throws -> [VersionName?] {
        var names: [VersionName?] = []
        for number in 0..<count {
            names.append(try await cluster[1].put(Self.name, Self.body(number)).name)
        }
        await cluster.wait(.seconds(30))
        return names
    }

    private static func get(_ version: VersionName?, _ coordinator: Coordinator) async throws -> ByteBuffer? {
        let object = try await coordinator.open(Self.name, version: version)
        return try await object.read(0..<object.summary.size).next()
    }

    private static func delete(_ names: some Sequence<VersionName?>, _ coordinator: Coordinator) async throws {
        for result in await coordinator.delete(names.map { DeleteRequest(name: Self.name, version: $0) }) {
            _ = try result.get()
        }
    }

    @Test("Archived versions are listed, read, edited, copied and deleted", .slow, arguments: [false, true])
    func operations(isOneDown: Bool) throws {
        try Self.run { cluster in
            if isOneDown { cluster.isolate(2) }
            var names = try await Self.put(40, cluster)
            #expect(try await cluster[0].allVersions(limit: 7) == names.reversed())
            for number in names.indices {
                #expect(try await Self.get(names[number], cluster[0]) == Self.body(number))
            }
            let tags = [Tag(key: "kept", value: "yes")]
            _ = try await cluster[0].edit(Self.name, names[3], .tags(tags), ifStill: nil)
            names += try await Self.put(10, cluster)
            #expect(try await cluster[0].open(Self.name, version: names[3]).summary.tags == tags)
            var copy = CopyRequest(source: Self.name, target: Self.name)
            copy.sourceVersion = names[5]
            names.append(try await cluster[0].copy(copy).summary.name)
            #expect(try await cluster[1].get(Self.name) == Self.body(5))

            while let newest = names.popLast() {
                try await Self.delete([newest], cluster[0])
                #expect((try? await cluster[1].open(Self.name))?.summary.name == names.last ?? nil)
            }
            cluster.network.restoreLinks()
            await cluster.tidyUp()
            #expect(cluster.chunks == 0)
            try await cluster[0].deleteBucket(photos)
        }
    }

    @Test("A put sends the same messages with 10 and with 3,000 versions, each below 16 KB", .slow)
    func cost() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            var counts: [[String: Int]] = []
            for more in [10, 2_990] {
                for _ in 0..<more { try await cluster[0].put(Self.name, content(100)) }
                await cluster.collectAll()
                cluster.clearLedgers()
                try await cluster[0].put(Self.name, content(100))
                counts.append(cluster.nodes[0].ledger.counts)
                #expect(cluster.nodes[0].ledger.entries.map(\.headBytes).max() ?? 0 < 16_000)
            }
            #expect(counts[0] == counts[1])
        }
    }

    @Test("More scattered deletions than a record has masks succeed in one request", .slow)
    func masks() throws {
        try Self.run { cluster in
            let names = try await Self.put(2 * Limit.masks + 100, cluster)
            try await Self.delete(stride(from: 0, to: names.count, by: 2).map { names[$0] }, cluster[0])
            #expect(
                try await cluster[2].allVersions() == stride(from: names.count - 1, to: 0, by: -2).map { names[$0] }
            )
        }
    }

    @Test("A listing continues behind a marker that is deleted and in no page any more")
    func deletedMarker() throws {
        try Self.run { cluster in
            let names = try await Self.put(60, cluster)
            try await Self.delete([names[20]], cluster[0])
            await cluster.tidyUp()
            let request = ListVersionsRequest(
                bucket: photos,
                after: .init(Self.name.key.bytes, version: VersionMarker(try #require(names[20])))
            )
            #expect(try await cluster[2].listVersions(request).entries.count == 20)
        }
    }

    @Test("A lifecycle rule expires all archived versions that are due in one pass", .slow, arguments: [0, 30])
    func lifecycle(kept: Int) throws {
        try Self.run { cluster in
            let old = try await Self.put(450, cluster)
            let rule = LifecycleRule(id: "old", noncurrent: .init(days: 1, kept: kept == 0 ? nil : UInt32(kept)))
            try await cluster[0].set(.document(.lifecycle, LifecycleRules([rule]).encoded), of: photos)
            await cluster.wait(.seconds(200))
            let all = old + (try await Self.put(10, cluster))
            for node in cluster.nodes {
                #expect(await node.coordinator.maintenance.lifecycle.expire().failures == 0)
            }
            #expect(try await cluster[2].allVersions() == all.suffix(max(kept, 10) + 1).reversed())
        }
    }

    @Test("If a node crashes at any await of a compaction, no version is lost and nothing leaks", .slow)
    func everyAwait() throws {
        let isFinished = Mutex(false)
        for job in 1...1_000 where !isFinished.withLock({ $0 }) {
            try Self.run { cluster in
                var names = try await Self.put(5, cluster)
                cluster[1].metadata.writer.compactor = nil
                names += try await Self.put(4, cluster)
                let (victim, (key, generation)) = (cluster.nodes[0], try await cluster.register(Self.name))
                victim.machine.environment.background.run {
                    await victim.coordinator.maintenance.compactor.compact(key, generation: generation)
                    // The teardown also resumes a task that the crash has stopped.
                    isFinished.withLock { $0 = !cluster.simulator.isOver }
                }
                victim.machine.crash(beforeJob: job)
                await cluster.wait(.seconds(1))
                victim.machine.crash()
                cluster.network.crashed(victim.storage.id)
                #expect(try await cluster[2].allVersions() == names.reversed(), "before job \(job)")
                let back = try await cluster.restarted(0)
                await back.tidyUp()
                #expect(try await Self.get(names[6], back[0]) == Self.body(1), "before job \(job)")
                try await Self.delete(names, back[0])
                await back.tidyUp()
                #expect(back.chunks == 0, "before job \(job)")
            }
            #expect(job > 50 || !isFinished.withLock { $0 }, "The compaction has work to do.")
        }
    }
}

extension Coordinator {
    /// The ids of all versions of the bucket, listed page by page.
    func allVersions(limit: Int = Limit.listEntries) async throws -> [VersionName?] {
        var request = ListVersionsRequest(bucket: photos, limit: limit)
        var names: [VersionName?] = []
        repeat {
            let page = try await self.listVersions(request)
            for case .version(let version) in page.entries { names.append(version.name) }
            request.after = page.next
        } while request.after != nil
        return names
    }
}
