import Content
import Coordinator
import Membership
import MetadataClient
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import Snapshots
import StoreModel
import Synchronization
import Testing
import Websites

@testable import ClusterSupport

/// Publications on whole clusters: the rules of docs/protocol/websites.md.
struct SitePublisherTests {
    @Test("No deletion removes the served snapshot, also one that was checked before the publication")
    func served() throws {
        try TestCluster.runWithSite { cluster in
            let snapshot = try await cluster.snapshot("mine")
            let id = try await cluster[0].bucket(photos).id
            _ = try await cluster.publisher(0).publish(photos, snapshot: "mine")
            #expect(await code { try await cluster.delete(snapshot) } == .snapshotConflict)
            #expect(try await cluster[1].operations.buckets.change(.delete(snapshot), of: photos, id: id) == nil)
            try await cluster.publisher(2).unpublish(photos)
            try await cluster.delete(snapshot)
            #expect(
                await code { _ = try await cluster.publisher(0).publish(photos, snapshot: "mine") } == .snapshotNotFound
            )
        }
    }

    @Test("A publication prunes only the snapshots of publications, and keeps the one that was served before it")
    func pruning() throws {
        try TestCluster.runWithSite { cluster in
            let request = SnapshotRequest(
                of: photos,
                name: SnapshotName("site-20200101-000000-1234"),
                isProtected: true
            )
            let foreign = try await cluster.features(0).snapshots.create(request).snapshot
            var own: [Snapshot] = []
            for index in 0..<4 { own.append(try await cluster.publisher(index).publish(photos, keeping: 5).snapshot) }
            #expect(try await cluster.publisher(1).publish(photos, snapshot: own[0].label).pruned.isEmpty)
            let last = try await cluster.publisher(2).publish(photos, keeping: 3)
            #expect(last.pruned == [own[2], own[1]])
            #expect(try await cluster[0].bucket(photos).snapshots == [foreign, own[0], own[3], last.snapshot])
            let only = try await cluster.publisher(0).publish(photos, keeping: 1).snapshot
            #expect(try await cluster[0].bucket(photos).snapshots == [foreign, only])
        }
    }

    @Test("Without a node a publication fails and leaves the old site, but going back works")
    func missingNode() throws {
        try TestCluster.runWithSite { cluster in
            let first = try await cluster.publisher(0).publish(photos, keeping: 2).snapshot
            let second = try await cluster.publisher(0).publish(photos, keeping: 2).snapshot
            cluster.nodes[2].machine.crash()
            #expect(
                await code { _ = try await cluster.publisher(0).publish(photos, keeping: 1) } == .snapshotUnavailable
            )
            #expect(try await cluster[1].bucket(photos).snapshots == [first, second])
            #expect(try await cluster.servedSnapshot() == second)
            _ = try await cluster.publisher(1).publish(photos, snapshot: first.version)
            #expect(try await cluster.servedSnapshot() == first)
        }
    }

    @Test(
        "A publication that stalls does not undo a step back or an unpublish, and deletes its snapshot",
        arguments: [true, false]
    )
    func stalled(goesBack: Bool) throws {
        try TestCluster.runWithSite { cluster in
            let first = try await cluster.publisher(0).publish(photos, keeping: 5).snapshot
            let second = try await cluster.publisher(0).publish(photos, keeping: 5).snapshot
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.publish)
            async let late = code { _ = try await cluster.publisher(0).publish(photos, keeping: 1) }
            await failpoints.reached(.publish)
            if goesBack {
                _ = try await cluster.publisher(1).publish(photos, snapshot: first.label)
            } else {
                try await cluster.publisher(1).unpublish(photos)
            }
            failpoints.open(.publish)
            #expect(await late == .snapshotConflict)
            #expect(try await cluster.servedSnapshot() == (goesBack ? first : nil))
            #expect(try await cluster[1].bucket(photos).snapshots == [first, second])
        }
    }

    @Test("A publication whose caller has given up, or whose site was disabled meanwhile, changes nothing")
    func abandoned() throws {
        try TestCluster.runWithSite { cluster in
            let first = try await cluster.publisher(0).publish(photos, keeping: 1).snapshot
            let abandoned = await code { _ = try await cluster.publisher(0).publish(photos, keeping: 1) { true } }
            #expect(abandoned == .cancelled)
            let disabled = await code {
                _ = try await cluster.publisher(0).publish(photos, keeping: 1) {
                    await code { try await cluster[1].set(.document(.website, nil), of: photos) } != nil
                }
            }
            #expect(disabled == .snapshotConflict)
            #expect(try await cluster.servedSnapshot() == first)
            #expect(try await cluster[1].bucket(photos).snapshots == [first])
        }
    }

    @Test("Of two publications at the same time both succeed, and the newer snapshot is served", arguments: [0, 1])
    func concurrent(finishingFirst: Int) throws {
        try TestCluster.runWithSite { cluster in
            let failpoints = [0, 1].map { DelayedFailpoints(of: $0, in: cluster) }
            for points in failpoints { points.arm(.publish) }
            async let older = cluster.publisher(0).publish(photos, keeping: 1)
            await failpoints[0].reached(.publish)
            async let newer = cluster.publisher(1).publish(photos, keeping: 1)
            await failpoints[1].reached(.publish)
            for index in [finishingFirst, 1 - finishingFirst] {
                failpoints[index].open(.publish)
                await cluster.wait()
            }
            _ = try await older
            let served = try await newer.snapshot
            #expect(try await cluster.servedSnapshot() == served)
            #expect(try await cluster[2].bucket(photos).snapshots == [served])
        }
    }

    @Test("A bucket that a rollback restores is not published")
    func rollback() throws {
        try TestCluster.runWithSite { cluster in
            let snapshot = try await cluster.snapshot()
            try await cluster.put(["p/a": 1])
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.snapshot)
            async let started = cluster.rollBack(to: snapshot, keepsUndo: false)
            await failpoints.reached(.snapshot)
            #expect(await code { _ = try await cluster.publisher(1).publish(photos, keeping: 5) } == .snapshotConflict)
            failpoints.open(.snapshot)
            _ = try await started
        }
    }

    @Test("Nothing of web sites is stored while a node runs release 0.3.0")
    func olderRelease() throws {
        let older: @Sendable (inout CoordinatorSettings) -> Void = { $0.membership.newestFormat = .second }
        try TestCluster.run(settings: older) { cluster in
            let directory = cluster.directory(0)
            #expect(await code { try await cluster[0].set(.document(.website, [1]), of: photos) } == .olderRelease)
            #expect(await code { _ = try await cluster.publisher(0).publish(photos, keeping: 5) } == .olderRelease)
            #expect(await code { try await directory.give([(domain("a.example"), photos)]) } == .olderRelease)
            let found = try await directory.bucket(of: domain("photos.localhost"))
            #expect(found.name == photos)
        }
    }

    @Test(
        "Under faults visitors get whole builds: the last published one or a newer one, and no failed one",
        arguments: UInt64(1)...8
    )
    func faults(seed: UInt64) throws {
        try TestCluster.runWithSite(seed: seed) { cluster in
            let story = PublishingStory(on: cluster)
            try await story.run()
        }
    }
}

/// Publishes builds of two pages over a lossy network, while other tasks read the pages and delete snapshots.
///
/// Both pages of build n have n bytes.
private final class PublishingStory: Sendable {
    private struct State {
        var published = 0
        var failed: Set<Int> = []
        var seen: Set<Int> = []
        var isOver = false
    }

    private static let builds = 12

    private let cluster: TestCluster
    private let state = Mutex(State())

    init(on cluster: TestCluster) { self.cluster = cluster }

    private var isOver: Bool { self.state.withLock { $0.isOver } }

    func run() async throws {
        await self.publish(1)
        var faults = LinkFaults()
        faults.lossPermille = 10
        faults.duplicatePermille = 20
        faults.latePermille = 10
        self.cluster.network.setFaults(faults)
        await withDiscardingTaskGroup { group in
            for index in 0..<3 {
                let directory = self.cluster.directory(index)
                for _ in 0..<2 { group.addTask { while !self.isOver { await self.visit(directory, at: index) } } }
            }
            group.addTask { while !self.isOver { await self.deleteSnapshots() } }
            for build in 2...Self.builds { await self.publish(build) }
            self.state.withLock { $0.isOver = true }
        }
        let state = self.state.withLock { $0 }
        #expect(state.seen.isDisjoint(with: state.failed))
        #expect(state.seen.count > 2, "The faults let builds through.")
    }

    private func publish(_ build: Int) async {
        guard (try? await self.cluster.put(["a": build, "b": build])) != nil else { return }
        let failure = await code { _ = try await self.cluster.publisher(build).publish(photos, keeping: 2) }
        self.state.withLock { state in
            if failure == nil { state.published = build }
            if let failure, failure != .outcomeUnknown { state.failed.insert(build) }
        }
        await self.cluster.wait(.milliseconds(500))
    }

    private func visit(_ directory: SiteDirectory, at index: Int) async {
        await self.cluster.wait(.milliseconds(200))
        let oldest = self.state.withLock { $0.published }
        guard let bucket = try? await directory.bucket(of: domain("photos.localhost")) else { return }
        let served = bucket.settings.publication?.generation
        #expect(bucket.snapshots.contains { $0.generation == served })
        var sizes: [Int] = []
        for key in ["a", "b"] {
            let name = ObjectName(photos, object(key).key, snapshot: served)
            guard let page = try? await self.cluster[index].open(name) else { return }
            sizes.append(Int(page.summary.size))
        }
        #expect(sizes[0] == sizes[1] && sizes[0] >= oldest)
        self.state.withLock { _ = $0.seen.insert(sizes[0]) }
    }

    private func deleteSnapshots() async {
        await self.cluster.wait(.milliseconds(700))
        for snapshot in (try? await self.cluster[1].bucket(photos).snapshots) ?? [] {
            try? await self.cluster.delete(snapshot)
        }
    }
}

func domain(_ text: String) -> DomainName {
    guard let name = DomainName(text) else { preconditionFailure("No domain: \(text)") }
    return name
}

extension TestCluster {
    /// Runs `body` on a cluster whose bucket "photos" has a web site; the engine does not read its configuration.
    static func runWithSite(seed: UInt64 = 1, _ body: @escaping @Sendable (TestCluster) async throws -> Void) throws {
        try Self.run(seed: seed) { cluster in
            for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
            try await cluster[0].set(.document(.website, [1]), of: photos)
            try await body(cluster)
        }
    }

    func publisher(_ index: Int) -> SitePublisher { self.features(index).sitePublisher }

    func directory(_ index: Int) -> SiteDirectory {
        SiteDirectory(store: self[index], domains: ["localhost", "sites.localhost"].map(domain))
    }

    fileprivate func servedSnapshot() async throws -> Snapshot? {
        try await self[1].metadata.bucketRecord(photos).servedSnapshot
    }
}
