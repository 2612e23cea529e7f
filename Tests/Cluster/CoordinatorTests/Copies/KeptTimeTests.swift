import Coordinator
import Jobs
import Membership
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport

/// Which time a job gives its copies: the rule JOB-5 of docs/protocol/jobs.md.
struct KeptTimeTests {
    private static func move(_ cluster: TestCluster, withVersions: Bool = false) async throws {
        await cluster.wait()
        var definition = JobDefinition(
            .move,
            try #require(KeyPrefix("a/", in: photos)),
            to: KeyPrefix("b/", in: photos)
        )
        definition.includesVersions = withVersions
        try await cluster.end(
            of: cluster.features(0).jobs.start(definition, in: definition.source.bucket, for: .administrator).get()
        )
    }

    /// Lists one version a page, so that each marker is used.
    private static func versions(of key: String, in cluster: TestCluster) async throws -> [ListedVersion] {
        var request = ListVersionsRequest(bucket: photos, prefix: Array(key.utf8), limit: 1)
        var versions: [ListedVersion] = []
        repeat {
            let page = try await cluster[1].listVersions(request)
            for case .version(let version) in page.entries { versions.append(version) }
            request.after = page.next
        } while request.after != nil
        return versions
    }

    private static func time(of key: String, in cluster: TestCluster) async throws -> HybridTime {
        try await cluster[2].open(object(key)).summary.modified
    }

    @Test("A move keeps the times of all versions and markers, and gives each a new arrival")
    func history() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            try await cluster.put(["a/k": 1])
            try await cluster[0].delete(object("a/k"))
            try await cluster.put(["a/k": 30_000])
            let before = try await Self.versions(of: "a/k", in: cluster)
            try await Self.move(cluster, withVersions: true)
            let after = try await Self.versions(of: "b/k", in: cluster)
            #expect(after.map(\.lastModified) == before.map(\.lastModified))
            #expect(after.allSatisfy { $0.modified > before[0].modified })
        }
    }

    @Test("The time of a key never goes back", arguments: [Versioning.never, .enabled, .suspended])
    func order(versioning: Versioning) throws {
        try TestCluster.runWithSnapshots { cluster in
            if versioning != .never {
                try await cluster[0].set(.versioning(versioning), of: photos)
            }
            try await cluster.put(["b/older": 1, "a/older": 2, "a/newer": 3, "a/hidden": 4, "b/newer": 5])
            try await cluster[0].delete(object("b/hidden"))
            let kept = try await Self.time(of: "a/older", in: cluster)
            let last = try await Self.time(of: "b/newer", in: cluster)
            try await Self.move(cluster)
            // No version is added to a history with a time in the past.
            #expect(try await (Self.time(of: "b/older", in: cluster) == kept) == (versioning != .enabled))
            #expect(try await Self.time(of: "b/newer", in: cluster) > last)
            #expect(try await (Self.time(of: "b/hidden", in: cluster) > last) == (versioning != .never))
        }
    }

    @Test("Lifecycle rules count from the arrival")
    func age() throws {
        let day = LifecycleDay(microseconds: 10)
        var version = Version(
            marker: VersionID(high: 0, low: 0),
            isNull: true,
            modified: HybridTime(microseconds: 100),
            access: ACL()
        )
        version.keptTime = HybridTime(microseconds: 20)
        let rule = LifecycleRule(id: "rule", expiration: .days(1))
        #expect(rule.expiry(of: version, object("k").key, day)?.microseconds == 110)
    }

    @Test("With object lock no key gets an earlier time")
    func locked() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.enableObjectLock()
            try await cluster.put(["b/covered": 1, "a/covered": 2, "a/new": 3])
            let last = try await Self.time(of: "a/new", in: cluster)
            try await Self.move(cluster)
            #expect(try await Self.time(of: "b/new", in: cluster) > last)
            #expect(try await Self.time(of: "b/covered", in: cluster) > last)
        }
    }

    @Test("A rollback keeps the time of a key without versions, also when it is repeated")
    func rollback() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["changed": 1, "deleted": 2])
            let kept = try await Self.time(of: "deleted", in: cluster)
            let snapshot = try await cluster.snapshot()
            try await cluster.put(["changed": 3])
            try await cluster[0].delete(object("deleted"))
            for _ in 0..<2 {
                try await cluster.end(of: cluster.rollBack(to: snapshot).job)
                #expect(try await Self.time(of: "deleted", in: cluster) == kept)
                #expect(try await Self.time(of: "changed", in: cluster) > snapshot.created)
            }
        }
    }
}
