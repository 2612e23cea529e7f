import Coordinator
import NIOCore
import ObjectStore
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport

/// Object lock on whole clusters.
struct LockTests {
    private static let key = object("o")
    private static let day: Int64 = 86_400

    /// Gives the bucket a default retention of one day.
    private static func enable(_ cluster: TestCluster) async throws {
        let rule = LockConfiguration.DefaultRetention(.compliance, count: 1, isInYears: false)
        try await cluster[0].set(.versioning(.enabled), of: photos)
        try await cluster[0].set(.document(.objectLock, LockConfiguration(rule).encoded), of: photos)
    }

    private static func delete(_ version: ObjectSummary, at node: Coordinator) async -> ClusterError.Code? {
        await code { try await node.delete(DeleteRequest(name: Self.key, version: version.name)) }
    }

    @Test("Object lock needs versioning, and afterwards neither can be switched off")
    func settings() throws {
        try TestCluster.run { cluster in
            let enabling = BucketSetting.document(.objectLock, LockConfiguration().encoded)
            #expect(await code { try await cluster[0].set(enabling, of: photos) } == .lockNeedsVersioning)
            try await Self.enable(cluster)
            for setting in [BucketSetting.versioning(.suspended), .document(.objectLock, nil)] {
                #expect(await code { try await cluster[1].set(setting, of: photos) } == .lockNeedsVersioning)
            }
        }
    }

    @Test("The default retention applies through a node that has the bucket in its cache")
    func cached() throws {
        try TestCluster.run { cluster in
            #expect(try await cluster[2].put(Self.key, content(10)).lock.isEmpty)
            try await Self.enable(cluster)
            let stored = try await cluster[2].put(Self.key, content(10))
            #expect(stored.lock.retention?.mode == .compliance)
            #expect(await Self.delete(stored, at: cluster[1]) == .locked)
        }
    }

    @Test("A put that began before object lock is asked to retry, and is not denied for good")
    func enabledDuringPut() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(Self.key, content(10))
            let request = PutRequest(name: Self.key, metadata: ObjectMetadata(), announcedBytes: 0)
            let body = HeldBody {
                try await Self.enable(cluster)
                _ = try await cluster[1].edit(Self.key, nil, .legalHold(true), ifStill: nil)
            }
            #expect(await code { _ = try await cluster[0].put(request, body: body) } == .busy)
            #expect(try await cluster[0].get(Self.key) == content(10))
            try await cluster[0].put(Self.key, content(20))
        }
    }

    @Test("One clock of three ends no retention; two do")
    func ending() throws {
        try TestCluster.run { cluster in
            try await Self.enable(cluster)
            let stored = try await cluster[0].put(Self.key, content(100_000))
            let one = try await cluster.skewed(2, bySeconds: 2 * Self.day)
            #expect(await Self.delete(stored, at: one[2]) == .locked)
            let two = try await one.skewed(1, bySeconds: 2 * Self.day)
            await two.wait()
            #expect(await Self.delete(stored, at: two[2]) == nil)
        }
    }

    @Test(
        "A default retention begins by the majority's time, whatever the coordinator's clock shows",
        arguments: [-2, 2] as [Int64]
    )
    func beginning(days: Int64) throws {
        try TestCluster.run { cluster in
            try await Self.enable(cluster)
            let first = try #require(try await cluster[0].put(Self.key, content(10)).lock.retention)
            let skewed = try await cluster.skewed(2, bySeconds: days * Self.day)
            let second = try await skewed[2].put(object("other"), content(10)).lock.retention
            #expect((first.until...first.until + 60).contains(second?.until ?? 0))
        }
    }

    @Test("Without a majority of agreeing clocks nothing is unlocked, and no default retention begins")
    func disagreement() throws {
        try TestCluster.run { cluster in
            try await Self.enable(cluster)
            let stored = try await cluster[0].put(Self.key, content(10))
            let skewed = try await cluster.skewed(1, bySeconds: 2 * Self.day).skewed(2, bySeconds: 4 * Self.day)
            await skewed.wait()
            #expect(await Self.delete(stored, at: skewed[2]) == .timeUnconfirmed)
            #expect(await code { _ = try await skewed[2].put(Self.key, content(10)) } == .timeUnconfirmed)
        }
    }
}

extension TestCluster {
    /// The cluster after a restart of one node with a wrong clock.
    func skewed(_ index: Int, bySeconds seconds: Int64) async throws -> TestCluster {
        self.nodes[index].machine.crash()
        return try await self.restarted(index, skewSeconds: seconds)
    }
}
