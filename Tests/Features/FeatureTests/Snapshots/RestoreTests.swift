import Content
import Coordinator
import Jobs
import Membership
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import Snapshots
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Rollbacks and forks: the rules RESTORE-1 to RESTORE-5 of docs/protocol/snapshots.md.
struct RestoreTests {
    private static let fork = bucket("fork")

    @Test(
        "A rollback and its undoing restore all keys, and store no chunk",
        arguments: [Versioning.never, .enabled, .suspended]
    )
    func thereAndBack(versioning: Versioning) throws {
        try TestCluster.runWithSnapshots { cluster in
            if versioning != .never {
                try await cluster[0].set(.versioning(versioning), of: photos)
            }
            try await cluster.put(["changed": 30_000, "deleted": 40_000, "same": 10])
            let snapshot = try await cluster.snapshot()
            try await cluster.put(["changed": 31_000, "new": 20_000])
            try await cluster[1].delete(object("deleted"))
            await cluster.wait()
            let (before, chunks) = (try await cluster.sizes(), cluster.chunks)
            let (job, undo) = try await cluster.rollBack(to: snapshot)
            #expect(try await cluster.end(of: job).progress.done.keys == 3)
            #expect(try await cluster.sizes() == cluster.sizes(in: snapshot))
            try await cluster.end(of: cluster.rollBack(to: #require(undo)).job)
            #expect(try await cluster.sizes() == before)
            #expect(cluster.chunks == chunks)
        }
    }

    @Test("A stale runner spares later writes, and a rollback keeps its snapshot meanwhile")
    func laterWrite() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["p/a": 1, "q": 2])
            let snapshot = try await cluster.snapshot()
            try await cluster.put(["p/a": 3, "q": 4])
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.job)
            let job = try await cluster.rollBack("p/", to: snapshot, keepsUndo: false).job
            await failpoints.reached(.job)

            let deletion = await code { try await cluster.delete(snapshot) }
            let second = await code { _ = try await cluster.rollBack(to: snapshot) }
            #expect(deletion == .snapshotConflict && second == .snapshotConflict)
            _ = try await cluster.features(1).jobs.cancel(job.id)
            try await cluster.features(1).snapshots.thawIfOver(photos)
            try await cluster[1].put(object("p/a"), content(5))
            failpoints.open(.job)
            await cluster.wait()
            #expect(try await cluster.features(1).jobs.jobs().map(\.state) == [.cancelled])
            #expect(try await cluster.sizes() == ["p/a": 5, "q": 4])
        }
    }

    @Test("A full quota stops no rollback, but a fork that does not fit (RESTORE-5)")
    func quota() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": 30_000])
            let snapshot = try await cluster.snapshot()
            try await cluster.put(["a": 100])
            for name in [photos, Self.fork] {
                #expect(try await cluster[0].metadata.set(Quota(of: .bucket(name), bytes: 1_000)))
            }
            await cluster.wait()
            for node in cluster.nodes { try await node.coordinator.metadata.measureQuotas() }
            #expect(await code { try await cluster.put(["b": 100]) } == .quotaExceeded)
            try await cluster.end(of: cluster.rollBack(to: snapshot).job)
            #expect(try await cluster.sizes() == ["a": 30_000])
            #expect(await code { _ = try await Self.startFork(cluster) } == .quotaExceeded)
        }
    }

    @Test("A fork of a snapshot has to fit into a quota although its source has been emptied")
    func emptiedSource() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": 30_000])
            let snapshot = try await cluster.snapshot()
            try await cluster[0].delete(object("a"))
            #expect(try await cluster[0].metadata.set(Quota(of: .bucket(Self.fork), bytes: 1_000)))
            await cluster.wait()
            let refusal = await code { _ = try await Self.startFork(cluster, at: snapshot) }
            #expect(refusal == .quotaExceeded)
        }
    }

    @Test("A fork has the room of all its objects while it fills, on every node (RESTORE-5)")
    func reservation() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": 400])
            try await cluster.limitOwner(bytes: 1_000)
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.job)
            let job = try await Self.startFork(cluster)
            await failpoints.reached(.job)
            await Self.expectNoRoom(for: 201, through: cluster[0])
            try await cluster.limitOwner(bytes: 1_000)
            for node in 0..<3 { await Self.expectNoRoom(for: 201, through: cluster[node]) }
            try await cluster.put(["b": 200])
            failpoints.open(.job)
            try await cluster.end(of: job)
            #expect(try await cluster.sizes(of: Self.fork) == ["a": 400])
        }
    }

    @Test("A fork whose room another write takes first leaves neither a bucket nor a snapshot")
    func overtaken() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": 400])
            try await cluster.limitOwner(bytes: 1_000)
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.snapshot)
            async let job = Self.startFork(cluster)
            await failpoints.reached(.snapshot)
            try await cluster.put(["b": 400])
            failpoints.open(.snapshot)
            _ = try await job
            await cluster.wait(.seconds(10))
            #expect(try await cluster.features(1).jobs.jobs().map(\.failure) == [.quotaExceeded])
            #expect(try await cluster[1].buckets().map(\.name) == [photos])
            #expect(try await cluster[1].bucket(photos).snapshots.isEmpty)
        }
    }

    /// Marks a restored object with whether its bucket had a public access block.
    private struct MarkingAuthority: JobAuthority {
        func accepts(_ sender: JobSender) -> Bool { true }

        func permissions(
            of job: JobRecord,
            source: BucketSummary,
            target: BucketSummary
        ) -> Result<any JobPermissions, JobProblem> { .success(AllPermissions()) }

        func restored(_ list: ACL, under settings: BucketSettings) -> ACL {
            ACL(owner: settings[.publicAccessBlock] == nil ? "open" : "blocked")
        }
    }

    @Test("A long page of a rollback follows a public access block that is set meanwhile")
    func newSetting() throws {
        try TestCluster.run { cluster in
            for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
            cluster.nodes[0].start([cluster.features(0).jobWorker(authority: MarkingAuthority())])
            try await cluster.put(["a": 1])
            let snapshot = try await cluster.snapshot()
            try await cluster[0].delete(object("a"))
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.job)
            let job = try await cluster.rollBack(to: snapshot).job
            await failpoints.reached(.job)
            try await cluster[1].set(.document(.publicAccessBlock, [1]), of: photos)
            await cluster.wait(.seconds(2))
            failpoints.open(.job)
            try await cluster.end(of: job)
            #expect(try await cluster[1].open(object("a")).summary.access.owner == "blocked")
        }
    }

    @Test("A rollback destroys no locked version, and what it writes gets the default retention")
    func lock() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            try await cluster.put(["a": 1])
            let snapshot = try await cluster.snapshot()
            let rule = LockConfiguration.DefaultRetention(.compliance, count: 1, isInYears: false)
            try await cluster[0].set(.document(.objectLock, LockConfiguration(rule).encoded), of: photos)
            try await cluster.put(["a": 2, "b": 3])
            try await cluster.end(of: cluster.rollBack(to: snapshot).job)
            #expect(try await cluster.sizes() == ["a": 1])
            var sizes: [UInt64] = []
            let page = try await cluster[0].listVersions(ListVersionsRequest(bucket: photos))
            for case .version(let version) in page.entries where !version.isMarker {
                sizes.append(version.size)
            }
            #expect(sizes == [1, 2, 1, 3])
            let restored = try await cluster[0].open(object("a")).summary
            #expect(restored.lock.retention?.mode == .compliance)
            try await cluster.end(of: Self.startFork(cluster))
            #expect(try await cluster[0].open(object("a", in: Self.fork)).summary.lock.isEmpty)
        }
    }

    @Test("A version that differs only by its lock is left alone")
    func onlyLock() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.enableObjectLock()
            try await cluster.put(["a": 1])
            let snapshot = try await cluster.snapshot()
            let held = try await cluster[0].edit(object("a"), nil, .legalHold(true), ifStill: nil)
            #expect(try await cluster.end(of: cluster.rollBack(to: snapshot).job).progress.total.keys == 0)
            #expect(try await cluster[1].open(object("a")).summary == held)

            // That also holds for what an earlier rollback has restored, but not after new tags.
            try await cluster.put(["a": 2])
            try await cluster.end(of: cluster.rollBack(to: snapshot).job)
            for (edit, keys) in [(VersionEdit.legalHold(true), 0), (.tags([Tag(key: "k", value: "v")]), 1)] {
                _ = try await cluster[0].edit(object("a"), nil, edit, ifStill: nil)
                let job = try await cluster.end(of: cluster.rollBack(to: snapshot).job)
                #expect(job.progress.total.keys == keys)
            }
            #expect(try await cluster[1].open(object("a")).summary.tags.isEmpty)
        }
    }

    @Test("A fork refuses clients until it is full, and is independent then", arguments: [0, 1])
    func independent(emptied: Int) throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": 30_000, "b": 10])
            await cluster.wait()
            let (chunks, source) = (cluster.chunks, try await cluster[0].open(object("a")).summary)
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.job)
            let job = try await Self.startFork(cluster)
            await failpoints.reached(.job)
            let name = object("a", in: Self.fork)
            #expect(await code { _ = try await cluster[1].get(name) } == .forkInProgress)
            #expect(await code { try await cluster[1].put(name, content(1)) } == .forkInProgress)
            failpoints.open(.job)
            try await cluster.end(of: job)
            #expect(try await cluster[2].open(name).summary.modified == source.modified)
            #expect(try await cluster[0].bucket(photos).snapshots.isEmpty)
            let buckets = [photos, Self.fork]
            for key in ["a", "b"] { try await cluster[0].delete(object(key, in: buckets[emptied])) }
            try await cluster[0].deleteBucket(buckets[emptied])
            await cluster.prune()
            #expect(try await cluster.sizes(of: buckets[1 - emptied]) == ["a": 30_000, "b": 10])
            #expect(cluster.chunks == chunks)
        }
    }

    @Test(
        "A stale runner restores no key that was deleted from its fork, even without a fence",
        arguments: [10, 30_000]
    )
    func deletedFromFork(bytes: Int) throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": bytes])
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.job)
            var job = try await Self.startFork(cluster)
            await failpoints.reached(.job)
            // Another runner has ended the job and opened the fork, and its fence has not arrived.
            job.end(as: .cancelled)
            _ = try await cluster[1].metadata.writer.change(.jobs, JobsChange.update(job))
            let metadata = cluster[1].metadata
            let open = SnapshotChange(.open, of: try await metadata.storedBucket(Self.fork).id)
            _ = try await metadata.writer.change(.bucket(Self.fork), open)
            try await cluster[1].put(object("a", in: Self.fork), content(1))
            try await cluster[1].delete(object("a", in: Self.fork))
            failpoints.open(.job)
            await cluster.wait()
            #expect(try await cluster.sizes(of: Self.fork) == [:])
        }
    }

    @Test("A cancelled fork never opens, and leaves neither a bucket nor content (RESTORE-8)")
    func cancelledFork() throws {
        try TestCluster.runWithSnapshots { cluster in
            for number in 0..<25 { try await cluster[0].put(object("\(number)"), content(30_000)) }
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.job, after: 13)
            let job = try await Self.startFork(cluster)
            await failpoints.reached(.job)
            _ = try await cluster.features(1).jobs.cancel(job.id)
            failpoints.open(.job)
            for _ in 0..<100 {
                let refusal = await code { _ = try await cluster.sizes(of: Self.fork) }
                #expect(refusal == .forkInProgress || refusal == .bucketNotFound)
                await cluster.wait(.milliseconds(20))
            }
            try await cluster.end(of: job, as: .cancelled)
            #expect(await code { _ = try await cluster.sizes(of: Self.fork) } == .bucketNotFound)
            for number in 0..<25 { try await cluster[0].delete(object("\(number)")) }
            await cluster.prune()
            #expect(cluster.chunks == 0)
            try await cluster.end(of: Self.startFork(cluster))
        }
    }

    @Test("Rollbacks and forks have room beside 100 protected snapshots, and keep the last 50 for undoing", .slow)
    func helperSnapshots() throws {
        try TestCluster.runWithSnapshots { cluster in
            let request = SnapshotRequest(of: photos, name: nil, isProtected: true)
            var last = try await cluster.snapshot()
            for _ in 0..<Limit.snapshots { last = try await cluster.features(0).snapshots.create(request).snapshot }
            var undos: [Snapshot] = []
            for number in 0..<52 {
                try await cluster.put(["a": number])
                let (job, undo) = try await cluster.rollBack(to: last)
                undos.append(try #require(undo))
                try await cluster.end(of: job)
            }
            let kept = try await cluster[0].bucket(photos).snapshots.filter { $0.kind == .helper }
            #expect(kept.map(\.generation) == undos.suffix(50).map(\.generation))
            try await cluster.end(of: cluster.rollBack(to: kept[0]).job)
            try await cluster.end(of: Self.startFork(cluster))
            #expect(try await cluster.sizes(of: Self.fork) == ["a": 2])
        }
    }

    @Test("What only the snapshot of a rollback keeps counts in no quota")
    func freeOfCharge() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["kept": 1_000])
            let snapshot = try await cluster.snapshot()
            try await cluster.put(["added": 30_000])
            try await cluster.end(of: cluster.rollBack(to: snapshot).job)
            try await cluster.put(["kept": 10])
            await cluster.wait()
            #expect(try await cluster[0].usage(of: photos).oldBytes == 1_000)
            try await cluster.delete(snapshot)
            await cluster.prune()
            #expect(try await cluster[0].usage(of: photos).oldBytes == 0)
            let undo = try #require(try await cluster[0].bucket(photos).snapshots.first)
            #expect(try await cluster.sizes(in: undo) == ["added": 30_000, "kept": 1_000])
        }
    }

    @Test("A job ends although its node crashes", arguments: [true, false])
    func crash(forks: Bool) throws {
        try TestCluster.runWithSnapshots { cluster in
            for number in 0..<25 { try await cluster[0].put(object("\(number)"), content(number)) }
            let (snapshot, all) = (try await cluster.snapshot(), try await cluster.sizes())
            for number in 0..<25 { try await cluster[0].delete(object("\(number)")) }
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.job, after: 13)
            let job =
                forks ? try await Self.startFork(cluster, at: snapshot) : try await cluster.rollBack(to: snapshot).job
            await failpoints.reached(.job)
            cluster.nodes[0].machine.crash()
            cluster.network.crashed(cluster.nodes[0].storage.id)
            #expect(try await cluster.end(of: job).progress.done.keys == 25)
            #expect(try await cluster.sizes(of: forks ? Self.fork : photos) == all)
        }
    }

    private static func expectNoRoom(for bytes: Int, through node: Coordinator) async {
        #expect(await code { try await node.put(object("b"), content(bytes)) } == .quotaExceeded)
    }

    private static func startFork(_ cluster: TestCluster, at snapshot: Snapshot? = nil) async throws -> JobRecord {
        try await cluster.features(0).snapshots.fork(
            photos,
            at: snapshot?.version,
            as: Self.fork,
            for: .administrator,
            policy: { _, _ in nil }
        )
    }
}
