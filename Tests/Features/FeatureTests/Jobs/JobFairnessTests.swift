import Membership
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import Snapshots
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Coordinator
@testable import Jobs

/// No job and no fork of one user holds up the work of another one.
struct JobFairnessTests {
    /// Why each key of a job takes long.
    enum Burden: CaseIterable, Sendable { case content, policy }

    /// Permissions whose policy earns a pause of a second for each question.
    private struct SlowPermissions: JobAuthority, JobPermissions {
        let hasPolicy: Bool
        let access = ACL()

        func accepts(_ sender: JobSender) -> Bool { true }

        func permissions(
            of job: JobRecord,
            source: BucketSummary,
            target: BucketSummary
        ) -> Result<any JobPermissions, JobProblem> { .success(self) }
        func restored(_ list: ACL, under settings: BucketSettings) -> ACL { list }
        func takePause() -> Duration { .seconds(1) }
        func mayCopy(_: ObjectSummary?, of: ObjectKey, to: ObjectKey) -> Bool { true }
        func mayCompare(with: ObjectSummary, at: ObjectKey) -> Bool { true }
        func mayDelete(_: VersionName?, of: ObjectKey) -> Bool { true }
    }

    private static let bobs = bucket("bobs")

    private static func create(_ name: BucketName, of owner: String, in cluster: TestCluster) async throws {
        let settings = BucketSettings(access: ACL(owner: owner))
        try await cluster[0].createBucket(name, settings: settings)
    }

    @Test(
        "A rollback and a bulk deletion end while all keys of a job's batches take long",
        .slow,
        arguments: Burden.allCases
    )
    func longKeys(burden: Burden) throws {
        try TestCluster.run(1) { cluster in
            await cluster[0].membership.raiseFormat()
            try await cluster.put(["lost": 1])
            let snapshot = try await cluster.snapshot()
            try await Self.create(Self.bobs, of: "bob", in: cluster)
            for number in 0..<256 {
                let bytes = burden == .content ? Limit.inlineBytes + 1 : 1
                try await cluster[0].put(object("a/\(number)", in: Self.bobs), content(bytes))
            }
            await cluster.wait()
            cluster.nodes[0].machine.setFailpointHandler {
                if $0 == .creationBallot { await cluster.wait(.seconds(60)) }
            }
            let authority = SlowPermissions(hasPolicy: burden == .policy)
            cluster.nodes[0].start([cluster.features(0).jobWorker(authority: authority)])
            let source = try #require(KeyPrefix("a/", in: Self.bobs))
            var definition = JobDefinition(.copy, source, to: KeyPrefix("b/", in: Self.bobs))
            definition.storageClass = .reducedRedundancy
            let bob = try #require(JobSender(accessKey: "key", user: "bob"))
            _ = try await cluster.features(0).jobs.start(definition, in: definition.source.bucket, for: bob).get()
            await cluster.wait()

            _ = await cluster[0].delete(["lost", "absent"].map { DeleteRequest(name: object($0)) })
            _ = try await cluster.rollBack(to: snapshot)
            await cluster.wait()
            #expect(try await cluster.features(0).jobs.jobs().map(\.state) == [.running, .done])
            #expect(try await cluster[0].get(object("lost")) == content(1))
            let copies = try await cluster[0].list(ListRequest(bucket: Self.bobs, prefix: Array("b/".utf8)))
            #expect(copies.entries.count <= (burden == .content ? 0 : 20))
        }
    }

    @Test(
        "Queued forks hold up no bucket of another user, and one of their own by one fork",
        arguments: ["alice", "bob"]
    )
    func forks(owner: String) throws {
        try TestCluster.runWithSnapshots { cluster in
            try await Self.create(Self.bobs, of: "bob", in: cluster)
            let bob = try #require(JobSender(accessKey: "key", user: "bob"))
            let answered = Mutex(0)
            cluster.nodes[0].machine.setFailpointHandler {
                if $0 == .snapshot { await cluster.wait(.milliseconds(100)) }
            }
            async let forks = cluster.simulator.environment().background.map(Array(0..<8), width: 8) { number in
                _ = try? await cluster.features(0).snapshots.fork(
                    Self.bobs,
                    at: nil,
                    as: bucket("fork-\(number)"),
                    for: bob,
                    policy: { _, _ in nil }
                )
                answered.withLock { $0 += 1 }
            }
            await cluster.wait(.milliseconds(50))
            try await Self.create(bucket("new"), of: owner, in: cluster)
            #expect(answered.withLock { $0 } == (owner == "bob" ? 1 : 0))
            _ = await forks
        }
    }

    @Test("More jobs give a user neither more keys at a time nor more time beside clients")
    func shares() {
        let bob = JobSender.Party.user("bob")
        let all = [.administrator, bob, bob, bob, bob]
        let shares = [
            JobShare(of: bob, among: [bob]), JobShare(of: .administrator, among: all), JobShare(of: bob, among: all),
        ]
        #expect(shares.map(\.batchKeys) == [128, 128, 32])
        #expect(shares.map(\.longKeys) == [4, 4, 1])
        #expect(shares.map { $0.pause(after: .milliseconds(1)) } == [3, 7, 31].map { .milliseconds($0) })
    }
}
