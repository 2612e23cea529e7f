import Coordinator
import Jobs
import Maintenance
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
import Testing

@testable import ClusterSupport

/// What others may do during a rollback: the rules RESTORE-6 and RESTORE-7.
struct WriteFreezeTests {
    /// Starts a rollback of `p/` on node 0, which waits before it restores `p/a` from 2 bytes to 1.
    private static func begin(
        _ cluster: TestCluster,
        keepsUndo: Bool = true
    ) async throws -> (job: JobRecord, failpoints: DelayedFailpoints) {
        try await cluster.put(["p/a": 1, "q": 1])
        let snapshot = try await cluster.snapshot()
        try await cluster.put(["p/a": 2])
        let failpoints = DelayedFailpoints(of: 0, in: cluster)
        failpoints.arm(.job)
        let job = try await cluster.rollBack("p/", to: snapshot, keepsUndo: keepsUndo).job
        await failpoints.reached(.job)
        return (job, failpoints)
    }

    private static func put(through node: Coordinator) async -> ClusterError.Code? {
        await code { try await node.put(object("p/new"), content(3)) }
    }

    private static func rename(
        _ source: String,
        to target: String,
        through node: Coordinator
    ) async -> ClusterError.Code? {
        await code {
            _ = try await node.rename(RenameRequest(object(source).key, to: object(target).key, in: photos))
        }
    }

    private static func crashFirstNode(of cluster: TestCluster) {
        cluster.nodes[0].machine.crash()
        cluster.network.crashed(cluster.nodes[0].storage.id)
    }

    @Test("Every node refuses writes of its keys, and only those, until it ends", arguments: [true, false])
    func refusal(keepsUndo: Bool) throws {
        try TestCluster.runWithSnapshots { cluster in
            let (job, failpoints) = try await Self.begin(cluster, keepsUndo: keepsUndo)
            for node in cluster.nodes.map(\.coordinator) {
                let codes = [
                    await Self.put(through: node),
                    await code { try await node.delete(object("p/absent")) },
                    await code {
                        _ = try await node.edit(object("p/a"), nil, .tags([]), ifStill: nil)
                    },
                    await code {
                        _ = try await node.copy(CopyRequest(source: object("q"), target: object("p/b")))
                    },
                    await Self.rename("q", to: "p/b", through: node),
                    await Self.rename("p/a", to: "r", through: node),
                ]
                #expect(Set(codes) == [.rollbackInProgress])
                try await node.put(object("p"), content(4))
            }
            #expect(try await cluster.sizes() == ["p": 4, "p/a": 2, "q": 1])
            failpoints.open(.job)
            try await cluster.end(of: job)
            for node in 0..<3 { #expect(await Self.put(through: cluster[node]) == nil) }
        }
    }

    @Test("A rename whose target is frozen after its offer moves nothing")
    func pendingRename() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["p/a": 1, "q": 1])
            let snapshot = try await cluster.snapshot()
            try await cluster.put(["p/a": 2])
            let renaming = DelayedFailpoints(of: 1, in: cluster)
            renaming.arm(.rename)
            async let refusal = Self.rename("q", to: "p/b", through: cluster[1])
            await renaming.reached(.rename)
            let running = DelayedFailpoints(of: 0, in: cluster)
            running.arm(.job)
            let job = try await cluster.rollBack("p/", to: snapshot, keepsUndo: false).job
            renaming.open(.rename)
            #expect(await refusal == .rollbackInProgress)
            await running.reached(.job)
            running.open(.job)
            try await cluster.end(of: job)
            #expect(try await cluster.sizes() == ["p/a": 1, "q": 1])
        }
    }

    @Test("A lock can be set meanwhile, and its key is restored all the same")
    func lock() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.enableObjectLock()
            let (job, failpoints) = try await Self.begin(cluster)
            let held = try await cluster[1].edit(object("p/a"), nil, .legalHold(true), ifStill: nil)
            failpoints.open(.job)
            #expect(try await cluster.end(of: job).progress.done.keys == 1)
            #expect(try await cluster.sizes() == ["p/a": 1, "q": 1])
            #expect(try await cluster[2].open(object("p/a"), version: held.name).summary.lock == held.lock)
        }
    }

    @Test("A lock that changes before each try does not keep a key from being restored or deleted")
    func changingLock() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.enableObjectLock()
            try await cluster.put(["a": 1])
            let snapshot = try await cluster.snapshot()
            for key in ["a", "b"] {
                try await cluster[0].put(object(key), content(2))
                cluster.nodes[0].machine.setFailpointHandler { step in
                    guard step == .job, let lock = try? await cluster[1].open(object(key)).summary.lock else { return }
                    _ = try? await cluster[1].edit(object(key), nil, .legalHold(lock.legalHold != true), ifStill: nil)
                }
                try await cluster.end(of: cluster.rollBack(to: snapshot).job)
                #expect(try await cluster.sizes() == ["a": 1])
            }
        }
    }

    @Test("The retry of a deletion from before the rollback gets its first answer")
    func retry() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["p/old": 1])
            var request = DeleteRequest(name: object("p/old"))
            request.token = ClientToken("token", accessKey: "key")
            _ = try await cluster[1].delete(request)
            let (job, failpoints) = try await Self.begin(cluster)
            _ = try await cluster[2].delete(request)
            failpoints.open(.job)
            try await cluster.end(of: job)
        }
    }

    @Test("The freeze outlasts its runner, and ends with the job on another node")
    func takeover() throws {
        try TestCluster.runWithSnapshots { cluster in
            cluster.nodes[1].start([
                cluster.features(1).snapshots.scheduler(every: cluster.settings.maintenance.collectionInterval)
            ])
            let job = try await Self.begin(cluster).job
            Self.crashFirstNode(of: cluster)
            await cluster.wait(.seconds(3))
            try await cluster.features(2).snapshots.thawIfOver(photos)
            #expect(await Self.put(through: cluster[1]) == .rollbackInProgress)
            try await cluster.end(of: job)
            #expect(await Self.put(through: cluster[1]) == nil)
        }
    }

    @Test("After a cancellation any node ends the freeze, and the runner writes nothing more")
    func cancellation() throws {
        try TestCluster.runWithSnapshots { cluster in
            let (job, failpoints) = try await Self.begin(cluster)
            _ = try await cluster.features(1).jobs.cancel(job.id)
            try await cluster.features(2).snapshots.thawIfOver(photos)
            failpoints.open(.job)
            #expect(await Self.put(through: cluster[1]) == nil)
            await cluster.wait()
            #expect(try await cluster.features(1).jobs.jobs().map(\.state) == [.cancelled])
            #expect(try await cluster.sizes() == ["p/a": 2, "p/new": 3, "q": 1])
        }
    }

    @Test("A freeze without a job is ended, and a job that is created after that changes nothing")
    func jobless() throws {
        try TestCluster.runWithSnapshots { cluster in
            cluster.nodes[1].start([
                cluster.features(1).snapshots.scheduler(every: cluster.settings.maintenance.collectionInterval)
            ])
            let snapshot = try await cluster.snapshot()
            try await cluster.put(["p/a": 2])
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.snapshot)
            async let started = cluster.rollBack(to: snapshot, keepsUndo: false)
            await failpoints.reached(.snapshot)
            #expect(await Self.put(through: cluster[1]) == .rollbackInProgress)
            await cluster.wait(.seconds(45))
            #expect(await Self.put(through: cluster[1]) == nil)
            failpoints.open(.snapshot)
            _ = try await started
            await cluster.wait()
            #expect(try await cluster.features(1).jobs.jobs().map(\.failure) == [.interrupted])
            #expect(try await cluster.sizes() == ["p/a": 2, "p/new": 3])
        }
    }

    @Test("A rollback that lacks a node for its snapshot freezes nothing")
    func refusedStart() throws {
        try TestCluster.runWithSnapshots { cluster in
            let snapshot = try await cluster.snapshot()
            cluster.isolate(2)
            #expect(await code { _ = try await cluster.rollBack(to: snapshot) } == .snapshotUnavailable)
            #expect(await Self.put(through: cluster[1]) == nil)
        }
    }

    @Test("A job that would write its keys does not start, and one that runs fails")
    func otherJobs() throws {
        try TestCluster.runWithSnapshots { cluster in
            func start(
                _ operation: JobDefinition.Operation,
                from source: String,
                to target: String
            ) async -> ClusterError.Code? {
                await code {
                    let definition = JobDefinition(
                        operation,
                        try #require(KeyPrefix(source, in: photos)),
                        to: KeyPrefix(target, in: photos)
                    )
                    _ = try await cluster.features(1).jobs.start(
                        definition,
                        in: definition.source.bucket,
                        for: .administrator
                    )
                    .get()
                }
            }
            try await cluster.put(["s/k": 5])
            let moving = DelayedFailpoints(of: 1, in: cluster)
            moving.arm(.job)
            #expect(await start(.move, from: "s/", to: "p/") == nil)
            await moving.reached(.job)
            let (job, failpoints) = try await Self.begin(cluster)
            moving.open(.job)
            #expect(await start(.move, from: "p", to: "t") == .rollbackInProgress)
            #expect(await start(.copy, from: "s/", to: "p/below/") == .rollbackInProgress)
            #expect(await start(.copy, from: "p/", to: "t/") == nil)
            await cluster.wait()
            failpoints.open(.job)
            try await cluster.end(of: job)
            #expect(try await cluster.features(1).jobs.jobs().first?.failure == .rollbackInProgress)
            #expect(try await cluster.sizes() == ["p/a": 1, "q": 1, "s/k": 5, "t/a": 2])
        }
    }
}
