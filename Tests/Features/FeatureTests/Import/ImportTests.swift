import Coordinator
import Encryption
import Import
import Jobs
import Maintenance
import Membership
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import Simulation
import StoreModel
import Synchronization
import Testing

@testable import ClusterSupport

/// The rules of docs/protocol/imports.md that need virtual time, or a look at records.
struct ImportTests {
    private final class Connector: RemoteConnector {
        let remote = Mutex<SimulatedRemote?>(nil)

        func store(
            _ bucket: String,
            at record: RemoteRecord,
            for target: ImportTarget
        ) throws(RemoteError) -> any RemoteStore {
            guard let remote = self.remote.withLock({ $0 }), record.secret == SimulatedRemote.record.secret else {
                throw RemoteError(.sourceDenied, "")
            }
            return remote
        }
    }

    /// Runs a test in which `photos` moves in; all changes of clients are forwarded.
    static func run(
        hasVersions: Bool = false,
        isLive: Bool = false,
        disks: Int = 0,
        _ body: @escaping @Sendable (TestCluster, SimulatedRemote) async throws -> Void
    ) throws {
        let connector = Connector()
        try TestCluster.run(
            disks: disks,
            settings: { $0.metadata.forwardAfter = 0 },
            features: {
                $0.importSources = connector
                $0.jobs.pageEntries = 4
                $0.imports.sourceOutageMax = .seconds(60)
            },
            { cluster in
                let remote = SimulatedRemote(cluster.simulator)
                remote.withState { $0.keepsVersions = hasVersions }
                connector.remote.withLock { $0 = remote }
                for node in cluster.nodes {
                    await node.coordinator.membership.raiseFormat()
                    node.start([node.composed.features.jobWorker(authority: AllPermissions())])
                }
                try await cluster[0].changeServers { $0.remotes["old"] = SimulatedRemote.record }
                var settings = BucketSettings(versioning: hasVersions ? .enabled : .never)
                settings[.upstream] =
                    Upstream(remote: "old", bucket: "b", includesVersions: hasVersions, isLive: isLive).encoded
                try await cluster.features(0).imports.begin(photos, settings: settings)
                try await body(cluster, remote)
            }
        )
    }

    @discardableResult
    static func complete(_ mode: ImportRun.Mode, in cluster: TestCluster) async throws -> JobRecord {
        try await cluster.end(of: cluster.features(0).imports.start(ImportRun(mode), into: photos))
    }

    static func importState(of key: String, in cluster: TestCluster) async throws -> ImportState? {
        let metadata = cluster[1].metadata
        return try await metadata.record(ObjectLocation(name: object(key), bucket: metadata.bucketRecord(photos)))
            .importState
    }

    @Test("A deletion during a download wins, outlasts tombstones, and leaves no chunk and no row")
    func deletion() throws {
        try Self.run { cluster, remote in
            let keys = ["a", "b", "c", "d", "e", "f"]
            for key in keys { remote.write(content(30_000), to: object(key).key) }
            remote.withState { $0.bodyDelay = 3_000_000_000 }
            let job = try await cluster.features(0).imports.start(ImportRun(.copy), into: photos)
            await cluster.wait(.seconds(1))
            #expect(remote.withState { $0.opened.count } == 4)
            for key in keys.dropLast() { try await cluster[1].delete(object(key)) }
            let null = DeleteRequest(name: object("f"), version: .null)
            _ = await cluster[1].delete([null, null])
            try await cluster.end(of: job)
            await cluster.collectAll()
            await cluster.collectAll()
            #expect(try await Self.complete(.finish, in: cluster).run?.counts[.writtenHere] == 6)
            #expect(try await cluster.sizes() == [:])
            #expect(cluster.chunks == 0)
            for key in keys { #expect(try await Self.importState(of: key, in: cluster) == nil) }
        }
    }

    @Test("A download that outlasts its import commits nothing")
    func closed() throws {
        try Self.run { cluster, remote in
            remote.write(content(1), to: object("a").key)
            remote.withState { $0.bodyDelay = 3_000_000_000 }
            _ = try await cluster.features(0).imports.start(ImportRun(.copy), into: photos)
            await cluster.wait(.seconds(1))
            var upstream = try #require(try await cluster[1].bucket(photos).settings.upstream)
            upstream.state = .finished
            try await cluster[1].set(.document(.upstream, upstream.encoded), of: photos)
            await cluster.wait(.seconds(10))
            #expect(remote.withState { !$0.opened.isEmpty })
            #expect(try await cluster.sizes() == [:])
        }
    }

    @Test(
        "A key that only the list of objects has arrives with all its versions",
        arguments: [ImportRun.Mode.copy, .finish]
    )
    func omitted(mode: ImportRun.Mode) throws {
        try Self.run(hasVersions: true) { cluster, remote in
            for key in "abcdeff" { remote.write(content(1), to: object("\(key)").key) }
            remote.withState { $0.omittedFromVersions = [object("f").key] }
            let job = try await Self.complete(mode, in: cluster)
            #expect(job.progress.done.keys == 6 && job.run?.counts[.copiedBytes] == 7)
        }
    }

    @Test("After the import a deletion leaves a tombstone again")
    func afterwards() throws {
        try Self.run { cluster, remote in
            remote.write(content(1), to: object("a").key)
            try await Self.complete(.finish, in: cluster)
            try await cluster[0].delete(object("a"))
            #expect(try await Self.importState(of: "a", in: cluster) == nil)
            try await cluster[0].deleteBucket(photos)
        }
    }

    @Test("A job waits for a source that is down, but not for ever")
    func outage() throws {
        try Self.run { cluster, remote in
            remote.withState { $0.isDown = true }
            _ = try await cluster.features(0).imports.start(ImportRun(.finish), into: photos)
            await cluster.wait(.seconds(50))
            #expect(try await cluster.features(1).jobs.jobs().last?.run?.waitingSince != nil)
            await cluster.wait(.seconds(20))
            #expect(try await cluster.features(1).jobs.jobs().last?.failure == .sourceUnavailable)
            #expect(try await cluster[1].bucket(photos).settings.upstreamState == .open)
        }
    }

    @Test("The limit of bandwidth holds for all keys together, in virtual time")
    func bandwidth() throws {
        try Self.run { cluster, remote in
            for key in 0..<10 { remote.write(content(600_000), to: object("\(key)").key) }
            var run = ImportRun(.copy)
            run.bytesPerSecond = 600_000
            let job = try await cluster.end(of: cluster.features(0).imports.start(run, into: photos))
            #expect((10_000..<11_000).contains(job.updated.milliseconds - job.created.milliseconds))
        }
    }

    @Test("Neither a rotation of keys nor an archive makes a later run copy a version again")
    func rotation() throws {
        try Self.run(hasVersions: true) { cluster, remote in
            func load(_ versions: ClosedRange<Int>) throws {
                let lines = versions.map {
                    "default \($0) " + String(repeating: "\($0)", count: 64)
                }
                let keys = try ClusterKeys(parsing: lines.joined(separator: "\n"))
                for node in cluster.nodes { node.coordinator.metadata.keyring.load(keys) }
            }
            try load(1...1)
            for node in cluster.nodes { node.start() }
            await cluster.wait(.seconds(20))
            try await cluster[0].set(.document(.encryption, BucketEncryption().encoded), of: photos)
            for size in 1...80 { remote.write(content(size), to: object("a").key) }
            try await Self.complete(.copy, in: cluster)
            try load(1...2)
            await cluster.wait(.seconds(120))
            try load(2...2)
            #expect(
                try await cluster[0].metadata.record(
                    ObjectLocation(name: object("a"), bucket: cluster[0].metadata.bucketRecord(photos))
                ).archive != nil
            )
            #expect(try await cluster.sizes() == ["a": 80])
            #expect(try await Self.complete(.finish, in: cluster).run?.counts[.unchanged] == 1)
            #expect(remote.withState { $0.opened.count } == 80)
        }
    }

    @Test("An import does not finish while a disk is being scanned")
    func importFinish() throws {
        try Self.run { cluster, remote in
            remote.write(content(300_000), to: object("a").key)
            try await Self.complete(.copy, in: cluster)
            let cluster = try await cluster.withDamagedIndexes(on: [2])
            let finish = try await cluster.features(0).imports.start(ImportRun(.finish), into: photos)
            #expect(try await cluster.end(of: finish, as: .failed).failure == .lossUnknown)
            await cluster.scanDisks()
            #expect(try await Self.complete(.finish, in: cluster).state == .done)
        }
    }
}
