import Coordinator
import Jobs
import Membership
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Jobs on prefixes, with clients that write at chosen moments.
struct JobTests {
    /// Runs a test on a cluster whose nodes run jobs, in pages of ten entries.
    private static func run(_ body: @escaping @Sendable (TestCluster) async throws -> Void) throws {
        try TestCluster.run(
            features: { $0.jobs.pageEntries = 10 },
            { cluster in
                for node in cluster.nodes {
                    await node.coordinator.membership.raiseFormat()
                    node.start([node.composed.features.jobWorker(authority: AllPermissions())])
                }
                try await body(cluster)
            }
        )
    }

    private static func definition(
        _ operation: JobDefinition.Operation,
        _ change: (inout JobDefinition) -> Void = { _ in }
    ) throws -> JobDefinition {
        var definition = JobDefinition(
            operation,
            try #require(KeyPrefix("a/", in: photos)),
            to: operation == .delete ? nil : KeyPrefix("b/", in: photos)
        )
        change(&definition)
        return definition
    }

    @Test("A copy by a job shares all content, and leaves other keys alone")
    func copy() throws {
        try Self.run { cluster in
            for number in 0..<25 {
                try await cluster[number].put(object("a/\(number)"), content(number * 2_000, seed: UInt64(number)))
            }
            for key in ["a/", "a", "ab"] { try await cluster[0].put(object(key), ByteBuffer()) }
            await cluster.wait()
            let chunks = cluster.chunks
            let job = try await cluster.finish(Self.definition(.copy))
            #expect(job.progress.done == KeyCount(keys: 26, bytes: 600_000))
            #expect(job.progress.total == job.progress.done)
            #expect(cluster.chunks == chunks)
            #expect(try await cluster.keys("b").count == 26)
            #expect(try await cluster[1].get(object("b/24")) == content(48_000, seed: 24))
        }
    }

    @Test("A dry run counts, and writes no key")
    func dryRun() throws {
        try Self.run { cluster in
            for number in 0..<150 { try await cluster[0].put(object("a/\(number)"), content(2)) }
            let job = try await cluster.finish(Self.definition(.move) { $0.isDryRun = true })
            #expect(job.progress.total == KeyCount(keys: 150, bytes: 300))
            #expect(try await cluster.keys("a/").count == 150)
            #expect(try await cluster.keys("b/").isEmpty)
        }
    }

    @Test(
        "A move leaves and reports each source whose target it has kept",
        arguments: [
            (JobDefinition.Existing.replace, [String]()), (.keep, ["a/other", "a/same"]),
            (.replaceIfDifferent, ["a/same"]),
        ]
    )
    func existing(existing: JobDefinition.Existing, left: [String]) throws {
        try Self.run { cluster in
            for (key, bytes) in [("a/new", 1), ("a/same", 2), ("b/same", 2), ("a/other", 3), ("b/other", 4)] {
                try await cluster[0].put(object(key), content(bytes))
            }
            let job = try await cluster.finish(Self.definition(.move) { $0.existing = existing })
            #expect(try await cluster.keys("a/") == left)
            #expect(job.progress.report.map(\.key.description) == left)
            #expect(try await cluster[0].get(object("b/other")) == content(existing == .keep ? 4 : 3))
        }
    }

    @Test("A source that changes between its copy and its deletion stays", arguments: [false, true])
    func sourceChanged(onlyTags: Bool) throws {
        try Self.run { cluster in
            try await cluster[0].put(object("a/k"), content(50_000))
            cluster.delayJobs(by: .seconds(2))
            let id = try await cluster.start(Self.definition(.move))
            try await cluster.waitFor("b/k")
            if onlyTags {
                _ = try await cluster[1].edit(object("a/k"), nil, .tags([Tag(key: "a", value: "b")]), ifStill: nil)
            } else {
                try await cluster[1].put(object("a/k"), content(50_000))
            }
            #expect(try await cluster.finish(id).progress.report.map(\.problem) == [.sourceChanged])
            #expect(try await cluster.keys("") == ["a/k", "b/k"])
        }
    }

    @Test(
        "No clock decides which writes a deletion spares, also with a node down",
        arguments: [-60 as Int64, 60],
        [false, true]
    )
    func skewedClock(seconds: Int64, isOneDown: Bool) throws {
        try Self.run { cluster in
            cluster.nodes[1].machine.crash()
            let cluster = try await cluster.restarted(1, skewSeconds: seconds)
            await cluster.wait()
            if isOneDown { cluster.isolate(2) }
            // The first page keeps the job away from the other keys for a while.
            for number in 0..<30 { try await cluster[1].put(object("a/\(number)"), content(1)) }
            let id = try await cluster.start(Self.definition(.delete))
            try await cluster[1].put(object("a/later"), content(2))
            let job = try await cluster.finish(id)
            #expect(try await cluster.keys("") == ["a/later"])
            #expect(job.progress.report.map(\.problem) == [.sourceChanged])
        }
    }

    @Test("Another node continues a move, and keeps what clients have done to its copies")
    func takeover() throws {
        try Self.run { cluster in
            for key in ["a/deleted", "a/overwritten", "a/untouched"] {
                try await cluster[0].put(object(key), content(50_000))
            }
            cluster.delayJobs(by: .seconds(2))
            let id = try await cluster.start(Self.definition(.move))
            for key in ["b/deleted", "b/overwritten", "b/untouched"] {
                try await cluster.waitFor(key)
            }
            let copy = try await cluster[1].open(object("b/untouched")).summary.version
            cluster.nodes[0].machine.crash()
            try await cluster[1].delete(object("b/deleted"))
            try await cluster[1].put(object("b/overwritten"), content(7))

            let job = try await cluster.finish(id)
            #expect(job.progress.report.map(\.problem) == [.targetChanged, .targetChanged])
            #expect(try await cluster.keys("") == ["a/deleted", "a/overwritten", "b/overwritten", "b/untouched"])
            #expect(try await cluster[1].get(object("b/overwritten")) == content(7))
            #expect(try await cluster[1].open(object("b/untouched")).summary.version == copy)
        }
    }

    @Test("A move with versions keeps their order, also of delete markers and archived ones", .slow)
    func versions() throws {
        try Self.run { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            for number in 1...1_100 {
                try await cluster[0].put(object("a/k"), content(number))
                if number % 500 == 0 { try await cluster[0].delete(object("a/k")) }
            }
            let before = try await cluster.versionSizes("a/")
            let job = try await cluster.finish(Self.definition(.move) { $0.includesVersions = true })
            #expect(job.progress.done == KeyCount(keys: 1, bytes: 1_100 * 1_101 / 2))
            #expect(try await cluster.versionSizes("b/") == before)
            #expect(try await cluster.versionSizes("a/").isEmpty)
        }
    }

    @Test(
        "Without versions a move and a deletion leave a delete marker",
        arguments: [JobDefinition.Operation.move, .delete]
    )
    func marker(operation: JobDefinition.Operation) throws {
        try Self.run { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            for bytes in [1, 2] { try await cluster[0].put(object("a/k"), content(bytes)) }
            try await cluster.finish(Self.definition(operation))
            #expect(try await cluster.versionSizes("a/") == [nil, 2, 1])
            #expect(try await cluster.versionSizes("b/") == (operation == .move ? [2] : []))
        }
    }

    @Test("A cancelled job stops within its page")
    func cancel() throws {
        try Self.run { cluster in
            for number in 0..<50 { try await cluster[0].put(object("a/\(number)"), content(2)) }
            cluster.delayJobs(by: .seconds(3))
            let id = try await cluster.start(Self.definition(.move))
            try await cluster.waitFor("b/0")
            _ = try await cluster.features(1).jobs.cancel(id)
            #expect(try await cluster.finish(id).state == .cancelled)
            #expect(try await cluster.keys("a/").count == 50)
            #expect(try await cluster.keys("b/").count == 10)
        }
    }

    @Test("A job ends if its bucket is created again, and writes nothing to the new one")
    func bucketReplaced() throws {
        try TestCluster.run { cluster in
            await cluster[0].membership.raiseFormat()
            try await cluster[0].put(object("a/k"), content(2))
            try await cluster[0].createBucket(bucket("target"))
            let id = try await cluster.start(
                JobDefinition(.move, try #require(KeyPrefix("", in: photos)), to: KeyPrefix("", in: bucket("target")))
            )
            try await cluster[0].deleteBucket(bucket("target"))
            try await cluster[0].createBucket(bucket("target"))
            await cluster[1].membership.raiseFormat()
            cluster.nodes[0].start([cluster.features(0).jobWorker(authority: AllPermissions())])
            #expect(try await cluster.finish(id).failure == .noSuchBucket)
            #expect(try await cluster.keys("") == ["a/k"])
        }
    }

    @Test("No job starts while a member may run release 0.2.0")
    func olderRelease() throws {
        try TestCluster.run { cluster in
            cluster.isolate(2)
            let sender = try #require(JobSender(accessKey: "root", user: ""))
            #expect(
                try await cluster.features(0).jobs.start(Self.definition(.copy), in: photos, for: sender)
                    == .failure(.olderRelease)
            )
        }
    }

    @Test("A node that has not learned the cluster format yet finds and cancels the jobs of the others")
    func unknownFormat() throws {
        try TestCluster.run { cluster in
            await cluster[0].membership.raiseFormat()
            let id = try await cluster.start(Self.definition(.copy))
            #expect(try await cluster.features(1).jobs.jobs().map(\.id) == [id])

            // Now no running node knows the format.
            cluster.nodes[0].machine.crash()
            #expect(try await cluster.features(1).jobs.jobs().map(\.id) == [id])
            #expect(try await cluster.features(1).jobs.cancel(id)?.id == id)
            #expect(cluster[1].metadata.clusterFormat == .first)
        }
    }

    @Test("The copies of a job share syncs", .slow)
    func syncs() throws {
        try TestCluster.run { cluster in
            for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
            for number in 0..<256 {
                try await cluster[0].put(object("a/\(number)"), content(17_000))
            }
            await cluster.wait()
            let before = cluster.syncs.rows
            cluster.nodes[0].start([cluster.features(0).jobWorker(authority: AllPermissions())])
            try await cluster.finish(Self.definition(.copy))
            #expect(cluster.syncs.rows - before < 256, "Single copies need six each.")
        }
    }
}

extension TestCluster {
    /// Makes the first node wait before and after each copy of a job.
    fileprivate func delayJobs(by delay: Duration) {
        let time = self.simulator.environment().time
        self.nodes[0].machine.setFailpointHandler { if $0 == .job { await time.sleep(for: delay) } }
    }

    fileprivate func start(_ definition: JobDefinition) async throws -> JobID {
        let sender = try #require(JobSender(accessKey: "root", user: ""))
        return try await self.features(0).jobs.start(definition, in: definition.source.bucket, for: sender).get().id
    }

    @discardableResult
    fileprivate func finish(_ definition: JobDefinition) async throws -> JobRecord {
        try await self.finish(try await self.start(definition))
    }

    fileprivate func finish(_ id: JobID) async throws -> JobRecord {
        var job: JobRecord?
        for _ in 0..<600 where job?.state.isActive != false {
            await self.wait(.seconds(1))
            job = try await self.features(1).jobs.jobs().first { $0.id == id }
        }
        return try #require(job?.state.isActive == false ? job : nil)
    }

    fileprivate func waitFor(_ key: String) async throws {
        for _ in 0..<1_000 {
            if try await self.keys(key).contains(key) { return }
            await self.wait(.milliseconds(20))
        }
        Issue.record("\(key) does not appear")
    }

    fileprivate func keys(_ prefix: String) async throws -> [String] {
        try await self[1].list(ListRequest(bucket: photos, prefix: Array(prefix.utf8))).entries.compactMap {
            if case .object(let key, _) = $0 { key.description } else { nil }
        }
    }

    /// The sizes of all versions below a prefix, newest first; nil for a delete marker.
    fileprivate func versionSizes(_ prefix: String) async throws -> [UInt64?] {
        var sizes: [UInt64?] = []
        var request = ListVersionsRequest(bucket: photos, prefix: Array(prefix.utf8))
        repeat {
            let page = try await self[1].listVersions(request)
            for case .version(let version) in page.entries {
                sizes.append(version.isMarker ? nil : version.size)
            }
            request.after = page.next
        } while request.after != nil
        return sizes
    }
}
