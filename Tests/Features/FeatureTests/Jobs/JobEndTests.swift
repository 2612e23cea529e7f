import Jobs
import Membership
import MetadataClient
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import Snapshots
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Source: docs/protocol/jobs.md, rules JOB-7 and JOB-8.
struct JobEndTests {
    @Test(
        "A job with an interrupted page stays cancelling while a key of that page has no quorum",
        arguments: [JobDefinition.Operation.copy, .move, .delete, .rollback]
    )
    func waitsForQuorum(operation: JobDefinition.Operation) throws {
        try TestCluster.run(7) { cluster in
            let job = try await cluster.interruptedJob(operation)
            // The runner and the register of the jobs stay available.
            let needed = try cluster.places(of: .jobs).prefix(3) + [0]
            let absent = cluster.nodes.indices.filter { !needed.contains($0) }
            for index in absent { cluster.isolate(index) }
            #expect(await code { _ = try await cluster[0].list(ListRequest(bucket: photos)) } != nil)

            cluster.startRunner()
            await cluster.wait(.seconds(60))
            #expect(try await cluster.state(of: job) == .running)
            cluster.network.restoreLinks()
            await cluster.wait(.seconds(60))
            #expect(try await cluster.state(of: job) == .cancelled)
        }
    }

    @Test(
        "A damaged key in an interrupted page does not keep its job from ending",
        arguments: [
            (JobDefinition.Operation.copy, "b/k"), (.move, "a/k"), (.move, "b/k"), (.delete, "a/k"), (.rollback, "a/k"),
        ]
    )
    func passesDamage(operation: JobDefinition.Operation, damaged: String) throws {
        try TestCluster.run { cluster in
            let job = try await cluster.interruptedJob(operation)
            let register = try await cluster.register(object(damaged)).key
            for index in cluster.nodes.indices { try await cluster.damage(register, at: index) }
            cluster.startRunner()
            await cluster.wait(.seconds(60))
            #expect(try await cluster.state(of: job) == .cancelled)
        }
    }

    @Test("A deletion that has read its bucket during a rollback excludes that rollback's writes")
    func deletionAcrossThaw() throws {
        try TestCluster.run { cluster in
            for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
            try await cluster.put(["k": 1])
            let snapshot = try await cluster.snapshot()
            try await cluster[0].delete(object("k"))
            let failpoints = DelayedFailpoints(of: 0, in: cluster)
            failpoints.arm(.job)
            cluster.startRunner()
            let job = try await cluster.rollBack(to: snapshot, keepsUndo: false).job
            await failpoints.reached(.job)
            failpoints.arm(.accept)
            failpoints.open(.job)
            await failpoints.reached(.accept)
            // Only the runner's own replica accepts the restored object.
            cluster.isolate(0)
            failpoints.open(.accept)

            let frozen = try await cluster[1].metadata.bucketRecord(photos)
            _ = try await cluster.features(1).jobs.cancel(job.id)
            try await cluster.features(1).snapshots.thawIfOver(photos)
            let deletion = DeleteRequest(name: object("k"))
            _ = try await cluster[1].operations.deleter.delete(deletion, in: frozen)

            await cluster.wait(.seconds(30))
            cluster.network.restoreLinks()
            cluster.isolate(2)
            await cluster.wait()
            #expect(await code { _ = try await cluster[0].get(object("k")) } == .objectNotFound)
        }
    }
}

extension TestCluster {
    /// Stores a cancelled job of the first node, as a crash in the page of the key `a/k` leaves it.
    fileprivate func interruptedJob(_ operation: JobDefinition.Operation) async throws -> JobID {
        for node in self.nodes { await node.coordinator.membership.raiseFormat() }
        let snapshot = try await self.snapshot()
        try await self.put(["a/k": 1, "b/k": 2])
        await self.wait()
        let definition = JobDefinition(
            operation == .rollback ? .delete : operation,
            try #require(KeyPrefix("a/", in: photos)),
            to: [.copy, .move].contains(operation) ? KeyPrefix("b/", in: photos) : nil
        )
        var job =
            operation == .rollback
            ? try await self.rollBack("a/", to: snapshot, keepsUndo: false).job
            : try await self.features(0).jobs.start(definition, in: photos, for: .administrator).get()
        job.state = .running
        job.page = JobRecord.Page(last: object("a/k").key, count: KeyCount(keys: 1))
        try await self.features(0).jobs.update(job)
        _ = try await self.features(0).jobs.cancel(job.id)
        return job.id
    }

    fileprivate func startRunner() {
        self.nodes[0].start([self.features(0).jobWorker(authority: AllPermissions())])
    }

    fileprivate func state(of id: JobID) async throws -> JobRecord.State? {
        try await self.features(0).jobs.jobs().first { $0.id == id }?.state
    }
}
