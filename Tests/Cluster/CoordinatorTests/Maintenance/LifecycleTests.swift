import Content
import Maintenance
import MetadataClient
import NIOCore
import Node
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Lifecycle rules on whole clusters, in virtual time.
struct LifecycleTests {
    /// Days of 100 s.
    private static let day = Duration.seconds(100)
    /// Long enough for every object to be a day old.
    private static let twoDays = Duration.seconds(200)

    private static func run(
        _ count: Int = 3,
        rows: Int = 500,
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        try TestCluster.run(
            count,
            settings: {
                $0.maintenance.lifecycleDay = Self.day
                $0.maintenance.lifecycleRows = rows
                $0.partBytesMin = 0
                // Deleted content stays for the test to read.
                $0.maintenance.releaseGrace = .zero
            },
            body
        )
    }

    private static func set(_ rules: [LifecycleRule], _ cluster: TestCluster) async throws {
        let bytes = rules.isEmpty ? nil : LifecycleRules(rules).encoded
        try await cluster[0].set(.document(.lifecycle, bytes), of: photos)
    }

    /// One pass on each node that is up.
    @discardableResult
    private static func pass(_ cluster: TestCluster, by nodes: [Int] = [0, 1, 2]) async -> LifecycleSummary {
        var total = LifecycleSummary()
        for node in nodes {
            let summary = await cluster[node].maintenance.lifecycle.expire()
            total.checked += summary.checked
            total.objects += summary.objects
            total.versions += summary.versions
            total.uploads += summary.uploads
            total.failures += summary.failures
            total.parallelMax = max(total.parallelMax, summary.parallelMax)
        }
        return total
    }

    private static func put(
        _ cluster: TestCluster,
        _ name: String,
        _ content: ByteBuffer = content(100),
        tags: [StoreModel.Tag] = []
    ) async throws -> ObjectSummary {
        try await cluster[0].put(
            PutRequest(
                name: object(name),
                attributes: ObjectAttributes(metadata: ObjectMetadata(), tags: tags),
                announcedBytes: UInt64(content.readableBytes)
            ),
            body: TestBody(content)
        )
    }

    private static func keys(_ cluster: TestCluster, _ node: Int = 1) async throws -> [String] {
        try await cluster[node].list(ListRequest(bucket: photos)).entries.map { entry in
            guard case .object(let key, _) = entry else { return "" }
            return key.description
        }
    }

    private static func versions(_ cluster: TestCluster) async throws -> [ListedVersion] {
        try await cluster[1].listVersions(ListVersionsRequest(bucket: photos)).entries.compactMap {
            guard case .version(let version) = $0 else { return nil }
            return version
        }
    }

    /// The node that is responsible for a key.
    private static func owner(of name: ObjectName, _ cluster: TestCluster) async throws -> Int {
        let key = try await cluster.register(name).key
        let first = cluster[0].metadata.layouts.layout?.replicaSet(of: key.partition).first
        return try #require(cluster.nodes.firstIndex { $0.storage.id == first })
    }

    @Test("A node whose clock is a year ahead expires its share at the time of the majority")
    func wrongClock() throws {
        try Self.run { cluster in
            let names = (10..<22).map { "k\($0)" }
            for name in names { _ = try await Self.put(cluster, name) }
            try await Self.set([LifecycleRule(id: "all", expiration: .days(5))], cluster)
            let skewed = try await cluster.skewed(2, bySeconds: 365 * 86_400)
            await skewed.wait()
            let early = await Self.pass(skewed, by: [2])
            #expect(early.checked > 0 && early.objects == 0 && early.failures == 0)
            await skewed.wait(Self.day * 6)
            await Self.pass(skewed)
            #expect(try await Self.keys(skewed) == [])
        }
    }

    @Test("Nothing expires while no majority of clocks agrees")
    func noConfirmedTime() throws {
        try Self.run { cluster in
            for number in 0..<12 { _ = try await Self.put(cluster, "k\(number)") }
            try await Self.set([LifecycleRule(id: "all", expiration: .days(1))], cluster)
            let skewed = try await cluster.skewed(1, bySeconds: 86_400).skewed(2, bySeconds: 2 * 86_400)
            await skewed.wait()
            let summary = await Self.pass(skewed)
            #expect(summary.objects == 0 && summary.failures == 3)
        }
    }

    @Test("Objects that match a rule expire with their content; younger and other ones stay")
    func objects() throws {
        try Self.run { cluster in
            let tag = StoreModel.Tag(key: "kind", value: "tmp")
            _ = try await Self.put(cluster, "logs/old", content(100_000))
            _ = try await Self.put(cluster, "kept", content(100_000))
            _ = try await Self.put(cluster, "tagged", tags: [tag])
            _ = try await Self.put(cluster, "logs", tags: [StoreModel.Tag(key: "kind", value: "x")])
            try await Self.set(
                [
                    LifecycleRule(id: "logs", filter: LifecycleFilter(prefix: "logs/"), expiration: .days(1)),
                    LifecycleRule(id: "tmp", filter: LifecycleFilter(tags: [tag]), expiration: .days(1)),
                    LifecycleRule(id: "off", isEnabled: false, expiration: .days(1)),
                ],
                cluster
            )
            let early = await Self.pass(cluster)
            #expect(early.objects == 0 && early.checked == 4, "Each key has one responsible node.")
            await cluster.wait(Self.twoDays)
            _ = try await Self.put(cluster, "logs/young", content(100_000))
            let late = await Self.pass(cluster)
            #expect(late.objects == 2 && late.failures == 0 && late.checked == 5)
            #expect(try await Self.keys(cluster) == ["kept", "logs", "logs/young"])
            let again = await Self.pass(cluster)
            #expect(again.objects == 0 && again.checked == 3)
            await cluster.collectAll()
            #expect(cluster.chunks == 2 * 3, "The content of expired versions is released.")
            #expect(try await cluster[2].get(object("logs/young")) == content(100_000))
        }
    }

    @Test("The response to a write or read has the expiry date of the version, and the rule")
    func expiry() throws {
        try Self.run { cluster in
            #expect(try await Self.put(cluster, "a").expiry == nil)
            try await Self.set(
                [
                    LifecycleRule(id: "three", expiration: .days(3)),
                    LifecycleRule(id: "two", filter: LifecycleFilter(prefix: "a"), expiration: .days(2)),
                ],
                cluster
            )
            let stored = try await Self.put(cluster, "a")
            let expiry = try #require(stored.expiry)
            // Another node's cached bucket may be a second old.
            await cluster.wait(.seconds(2))
            let day = LifecycleDay(microseconds: 100_000_000)
            #expect(expiry.rule == "two" && expiry.time == day.end(of: 2, after: stored.modified))
            #expect(try await cluster[1].open(object("a")).summary.expiry == expiry)
            let copied = try await cluster[2].copy(CopyRequest(source: object("a"), target: object("b")))
            #expect(copied.summary.expiry?.rule == "three")
        }
    }

    /// A concurrent change while a node is about to remove an expired object.
    enum Meanwhile: CaseIterable, Sendable {
        case overwrite, retag, removeRules, keepVersions, replaceBucket

        func happen(_ cluster: TestCluster, by node: Int) async throws {
            switch self {
            case .overwrite: try await cluster[node].put(object("o"), content(200, seed: 9))
            case .retag:
                _ = try await cluster[node].edit(object("o"), nil, .tags([]), ifStill: nil)
            case .removeRules: try await LifecycleTests.set([], cluster)
            case .keepVersions:
                try await cluster[node].set(.versioning(.enabled), of: photos)
                try await cluster[node].put(object("o"), content(200, seed: 9))
            case .replaceBucket:
                try await cluster[node].delete(object("o"))
                try await cluster[node].deleteBucket(photos)
                try await cluster[node].createBucket(photos)
                try await LifecycleTests.set([LifecycleRule(id: "r", expiration: .days(1))], cluster)
                try await cluster[node].put(object("o"), content(200, seed: 9))
            }
        }

        var remains: ByteBuffer {
            switch self {
            case .retag, .removeRules: content(100)
            case .overwrite, .keepVersions, .replaceBucket: content(200, seed: 9)
            }
        }
    }

    @Test("An object that is changed after a node has found it expired is not removed", arguments: Meanwhile.allCases)
    func race(withCachedBucket: Meanwhile) throws {
        try Self.run { cluster in
            let tag = StoreModel.Tag(key: "k", value: "v")
            _ = try await Self.put(cluster, "o", tags: [tag])
            try await Self.set(
                [LifecycleRule(id: "r", filter: LifecycleFilter(tags: [tag]), expiration: .days(1))],
                cluster
            )
            await cluster.wait(Self.twoDays)
            let owner = try await Self.owner(of: object("o"), cluster)
            let step = DelayedFailpoints(of: owner, in: cluster)
            step.arm(.prepare)
            async let pass = cluster[owner].maintenance.lifecycle.expire()
            await step.reached(.prepare)
            try await withCachedBucket.happen(cluster, by: owner + 1)
            step.open(.prepare)
            let summary = await pass
            #expect(summary.objects == 0 && summary.versions == 0 && summary.failures == 0)
            #expect(try await cluster[owner].get(object("o")) == withCachedBucket.remains)
            if withCachedBucket == .keepVersions {
                #expect(try await Self.versions(cluster).count == 2)
            }
        }
    }

    @Test("With versioning, expired objects are hidden, and old versions and markers removed later")
    func versions() throws {
        try Self.run { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            var made: [VersionName] = []
            for _ in 0..<3 { made.append(try #require(try await Self.put(cluster, "o").name)) }
            try await Self.set(
                [LifecycleRule(id: "r", expiration: .days(1), noncurrent: .init(days: 1, kept: 1))],
                cluster
            )
            await cluster.wait(Self.twoDays)
            let first = await Self.pass(cluster)
            #expect(first.objects == 1 && first.versions == 1)
            #expect(try await Self.keys(cluster).isEmpty)
            let hidden = try await Self.versions(cluster)
            #expect(hidden.map(\.isMarker) == [true, false, false])
            #expect(hidden.dropFirst().map(\.name) == [made[2], made[1]])
            // The hidden version is the one that stays.
            #expect(await Self.pass(cluster).versions == 1)
            await cluster.wait(Self.twoDays)
            let none = await Self.pass(cluster)
            #expect(none.objects == 0 && none.versions == 0)
            #expect(try await Self.versions(cluster).dropFirst().map(\.name) == [made[2]])
            try await Self.set(
                [LifecycleRule(id: "r", expiration: .markers(true), noncurrent: .init(days: 1))],
                cluster
            )
            #expect(await Self.pass(cluster).versions == 1)
            #expect(try await Self.versions(cluster).map(\.isMarker) == [true])
            #expect(await Self.pass(cluster).versions == 1)
            try await cluster[2].deleteBucket(photos)
        }
    }

    @Test("With versioning suspended, the delete marker replaces the null version")
    func suspended() throws {
        try Self.run { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            let kept = try await Self.put(cluster, "o", content(100_000, seed: 1))
            try await cluster[0].set(.versioning(.suspended), of: photos)
            _ = try await Self.put(cluster, "o", content(100_000, seed: 2))
            try await Self.set([LifecycleRule(id: "r", expiration: .days(1))], cluster)
            await cluster.wait(Self.twoDays)
            #expect(await Self.pass(cluster).objects == 1)
            let left = try await Self.versions(cluster)
            #expect(left.map(\.name) == [.null, kept.name] && left[0].isMarker)
            await cluster.collectAll()
            #expect(cluster.chunks == 3)
        }
    }

    @Test("An upload of the rule's age is aborted if it is open, and its parts are deleted")
    func uploads() throws {
        try Self.run { cluster in
            let old = try await cluster[0].createUpload(object("o"))
            try await cluster[0].put(1, of: old, content(100_000))
            let done = try await cluster[0].createUpload(object("done"))
            let part = try await cluster[0].put(1, of: done, content(100_000))
            try await Self.set([LifecycleRule(id: "r", abortDays: 1)], cluster)
            await cluster.wait(Self.twoDays)
            let young = try await cluster[1].createUpload(object("o"))
            _ = try await cluster[1].complete(done, [part])
            let summary = await Self.pass(cluster)
            #expect(summary.uploads == 1 && summary.objects == 0 && summary.failures == 0)
            #expect(await code { _ = try await cluster[2].upload(old) } == .uploadNotFound)
            #expect(try await cluster[2].upload(young).id == young.id)
            #expect(try await cluster[2].get(object("done")) == content(100_000))
            await cluster.collectAll()
            #expect(cluster.chunks == 3)
        }
    }

    @Test("Rows are scanned in pages and keys changed in batches; none is omitted")
    func bounds() throws {
        try Self.run(rows: 7) { cluster in
            for number in 0..<60 { _ = try await Self.put(cluster, "o\(number)") }
            try await Self.set([LifecycleRule(id: "r", expiration: .days(1))], cluster)
            await cluster.wait(Self.twoDays)
            cluster.clearLedgers()
            let summary = await Self.pass(cluster)
            #expect(summary.checked == 60 && summary.objects == 60 && summary.failures == 0)
            #expect(summary.parallelMax <= 7)
            #expect(try await Self.keys(cluster).isEmpty)
        }
    }

    @Test("A node that crashes during its pass continues after the restart; nothing else is lost")
    func crash() throws {
        try Self.run(rows: 5) { cluster in
            for number in 0..<40 { _ = try await Self.put(cluster, "old/\(number)") }
            _ = try await Self.put(cluster, "kept")
            try await Self.set(
                [LifecycleRule(id: "r", filter: LifecycleFilter(prefix: "old/"), expiration: .days(1))],
                cluster
            )
            await cluster.wait(Self.twoDays)
            let victim = cluster.nodes[0]
            victim.machine.environment.background.run {
                _ = await victim.coordinator.maintenance.lifecycle.expire()
            }
            var left = 41
            for _ in 0..<100 where left == 41 {
                await cluster.wait(.milliseconds(10))
                left = try await Self.keys(cluster).count
            }
            victim.machine.crash()
            cluster.network.crashed(victim.storage.id)
            #expect((2..<41).contains(left), "The pass was in progress: \(left) left.")
            let restarted = try await cluster.restarted(0)
            try await restarted.join(0)
            let summary = await Self.pass(restarted)
            #expect(summary.failures == 0)
            #expect(try await Self.keys(restarted) == ["kept"])
        }
    }

    @Test("The other nodes replace one that is down")
    func away() throws {
        try Self.run { cluster in
            for number in 0..<30 { _ = try await Self.put(cluster, "o\(number)") }
            try await Self.set([LifecycleRule(id: "r", expiration: .days(1))], cluster)
            await cluster.wait(Self.twoDays)
            cluster.nodes[2].machine.crash()
            cluster.network.crashed(cluster.nodes[2].storage.id)
            let summary = await Self.pass(cluster, by: [0, 1])
            #expect(summary.checked == 30 && summary.objects == 30)
            #expect(try await Self.keys(cluster).isEmpty)
        }
    }

    @Test("It is harmless if two nodes expire the same key")
    func twice() throws {
        try Self.run { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            for number in 0..<20 { _ = try await Self.put(cluster, "o\(number)") }
            try await Self.set([LifecycleRule(id: "r", expiration: .days(1))], cluster)
            await cluster.wait(Self.twoDays)
            try await withThrowingTaskGroup(of: Int.self) { group in
                for node in cluster.nodes {
                    group.addTask {
                        var hidden = 0
                        for number in 0..<20 {
                            hidden += try await node.coordinator.maintenance.lifecycle.expire(object("o\(number)"))
                                .objects
                        }
                        return hidden
                    }
                }
                var total = 0
                for try await hidden in group { total += hidden }
                #expect(total == 20)
            }
            #expect(try await Self.versions(cluster).count == 40, "One marker each.")
        }
    }

    @Test("Passes run once a day, at its beginning")
    func passes() throws {
        try Self.run { cluster in
            for node in cluster.nodes {
                node.machine.environment.background.run {
                    await node.composed.runner.run([node.coordinator.maintenance.lifecycle.worker])
                }
            }
            _ = try await Self.put(cluster, "a")
            try await Self.set([LifecycleRule(id: "r", expiration: .days(1))], cluster)
            await cluster.wait(.seconds(95))
            #expect(try await Self.keys(cluster) == ["a"])
            await cluster.wait(.seconds(115))
            #expect(try await Self.keys(cluster).isEmpty)
            let before = cluster.nodes[0].ledger.entries.count
            await cluster.wait(.seconds(1_000))
            let more = cluster.nodes[0].ledger.entries.count - before
            // Each pass also reads the three clocks.
            #expect(more <= 10 * (12 + 3), "Ten passes over nothing, not more: \(more) requests.")
        }
    }
}
