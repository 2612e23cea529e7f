import Content
import Encryption
import Jobs
import Maintenance
import Membership
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// No record that cannot be decoded is proposed; one that exists is unknown, never absent.
struct UndecodableRecordTests {
    /// Where the undecodable record is.
    enum Fault: CaseIterable {
        /// All replicas have accepted a body of "photos/b/bad" that is no record.
        case record
        /// The rows of that key fail their checksums on all replicas.
        case rows
        /// The record of another bucket is invalid.
        case bucket

        func inject(into cluster: TestCluster) async throws {
            let key = try await cluster.register(object("b/bad")).key
            switch self {
            case .record: try await cluster.overwrite(key)
            case .rows: for index in 0..<3 { try await cluster.damage(key, at: index) }
            case .bucket: try await cluster.overwrite(.bucket(ClusterSupport.bucket("other")))
            }
        }

        var name: String { self == .bucket ? "bucket other" : "object \"photos/b/bad\"" }
    }

    private static let keys = ["a", "b/bad", "c"]

    /// Runs `body` on a cluster that has an object with one chunk at each of ``keys``.
    private static func run(_ body: @escaping @Sendable (TestCluster) async throws -> Void) throws {
        try TestCluster.run(
            settings: { $0.maintenance.lifecycleDay = .seconds(100) },
            { cluster in
                for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
                for key in Self.keys { try await cluster[0].put(object(key), content(20_000)) }
                await cluster.wait()
                try await body(cluster)
            }
        )
    }

    private static func start(_ names: String..., on cluster: TestCluster) {
        for node in cluster.nodes {
            node.start(node.composed.workers.filter { names.contains($0.name) })
        }
    }

    private static func names(in page: ListPage) -> [String] {
        page.entries.map {
            switch $0 {
            case .object(let key, _): "\(key)"
            case .commonPrefix(let prefix): String(decoding: prefix, as: UTF8.self)
            }
        }
    }

    /// Whether a worker of some node keeps failing with an error that has this name.
    private static func isFailing(at name: String, in cluster: TestCluster) -> Bool {
        cluster.nodes.flatMap(\.composed.runner.statuses).contains {
            $0.keepsFailing && $0.error?.contains(name) == true
        }
    }

    // MARK: Proposals

    private struct Write: RegisterChange {
        let body: [UInt8]

        func apply(to value: RegisterValue?, ballot: Ballot) -> ChangeDecision<Bool> {
            .write(body: self.body, hasGarbage: false, true)
        }
    }

    @Test("No register of any kind gets a value that its decoder refuses")
    func neverProposed() throws {
        try Self.run { cluster in
            _ = try await cluster[0].put(1, of: cluster[0].createUpload(object("u")), content(10))
            await cluster.wait()
            for key in cluster.keys(at: 0) + [.accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers] {
                let before = try await cluster[1].metadata.read(key).body
                let error = await code {
                    _ = try await cluster[0].metadata.writer.change(key, Write(body: [0xFF]))
                }
                #expect(error == .internalError)
                #expect(try await cluster[1].metadata.read(key).body == before, "\(key)")
            }
            #expect(
                await code { try await cluster[0].set(.document(.lifecycle, [0xFF]), of: photos) } == .internalError
            )
        }
    }

    @Test("An invalid change fails alone, and the others of its proposal are committed")
    func combined() throws {
        let quota = Quota(of: .bucket(photos), bytes: 1)
        let change = CombinedChange(
            [Write(body: [0xFF]), QuotasChange(quota), Write(body: [0xFF])],
            checkingRecordOf: .quotas
        )
        guard case .write(let body?, _, _, _, let results) = try change.apply(to: nil, ballot: .zero),
            case .damaged? = results[0], case .wrote? = results[1], case .damaged? = results[2]
        else {
            Issue.record("The second change is not the only one that is written.")
            return
        }
        #expect(try QuotasRecord(decoding: body).quotas == [quota])
    }

    @Test("The longest values that release 0.2.0 has stored are read, listed and counted")
    func grownValues() throws {
        try Self.run { cluster in
            let key = try await cluster.register(object("a")).key
            var record = try ObjectRecord(try await cluster[0].metadata.read(key).value)
            record.versions[0].metadata.contentEncoding = "aa" + String(repeating: ", a", count: 2_047)
            record.versions[0].access.grants = [Grant(.user(String(repeating: "語", count: 64)), .read)]
            try await cluster.overwrite(key, with: record.encoded)
            #expect(try await cluster.sizes().count == 3)
            #expect(Usage(of: key, try await cluster[0].metadata.read(key).value).bytes == 20_000)
        }
    }

    // MARK: Clients

    @Test("A list ends before the key, fails at it, and can begin behind it", arguments: [Fault.record, .rows])
    func listing(fault: Fault) throws {
        try Self.run { cluster in
            try await fault.inject(into: cluster)
            let first = try await cluster[0].list(ListRequest(bucket: photos))
            #expect(Self.names(in: first) == ["a"] && first.next != nil)
            await #expect(throws: ClusterError.self) {
                try await cluster[0].list(ListRequest(bucket: photos, after: first.next))
            }
            let rest = try await cluster[0].list(ListRequest(bucket: photos, after: Array("b/bad".utf8)))
            #expect(Self.names(in: rest) == ["c"])
            let folders = try await cluster[0].list(ListRequest(bucket: photos, delimiter: [0x2F]))
            #expect(Self.names(in: folders) == ["a", "b/", "c"])
        }
    }

    @Test("A list of versions returns all of the key before it, however its pages are cut", arguments: [1, 2, 5])
    func versions(limit: Int) throws {
        try Self.run { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            for _ in 0..<2 { try await cluster[0].put(object("a"), content(1)) }
            try await Fault.record.inject(into: cluster)
            var request = ListVersionsRequest(bucket: photos, limit: limit)
            var count = 0
            let error = await code {
                for _ in 0..<4 {
                    let page = try await cluster[1].listVersions(request)
                    count += page.entries.count
                    request.after = page.next
                }
            }
            #expect(error == .internalError && count == 3)
        }
    }

    @Test("Its content and its bucket stay, so the object returns with its record")
    func contentStays() throws {
        try Self.run { cluster in
            let key = try await cluster.register(object("b/bad")).key
            let intact = try await cluster.overwrite(key)
            for key in ["a", "c"] { try await cluster[0].delete(object(key)) }
            for manifest in cluster.manifests() {
                _ = try await cluster[0].maintenance.orphans.releaseOrphans(of: manifest)
            }
            await cluster.collectAll()
            #expect(cluster.chunks == 3)
            #expect(await code { try await cluster[0].delete(object("b/bad")) } == .internalError)
            #expect(await code { try await cluster[0].deleteBucket(photos) } == .internalError)
            try await cluster.overwrite(key, with: intact)
            #expect(try await cluster[1].get(object("b/bad")) == content(20_000))
        }
    }

    @Test("A bucket whose record cannot be decoded does not count as deleted: its snapshots stay")
    func snapshotsStay() throws {
        try Self.run { cluster in
            let snapshot = try await cluster.snapshot()
            try await cluster[0].delete(object("a"))
            let intact = try await cluster.overwrite(.bucket(photos))
            // After its restart a node knows the bucket's name from the list alone.
            cluster.nodes[0].machine.crash()
            let cluster = try await cluster.restarted(0)
            await cluster.prune()
            try await cluster.overwrite(.bucket(photos), with: intact)
            #expect(try await cluster.sizes(in: snapshot).count == 3)
        }
    }

    // MARK: Workers

    @Test("A job reports the key, and does all others", arguments: [Fault.record, .rows], [false, true])
    func job(fault: Fault, includesVersions: Bool) throws {
        try Self.run { cluster in
            try await fault.inject(into: cluster)
            cluster.nodes[0].start([cluster.features(0).jobWorker(authority: AllPermissions())])
            var definition = JobDefinition(.delete, try #require(KeyPrefix("", in: photos)), to: nil)
            definition.includesVersions = includesVersions
            let sender = try #require(JobSender(accessKey: "root", user: ""))
            let job = try await cluster.end(
                of: cluster.features(0).jobs.start(definition, in: definition.source.bucket, for: sender).get()
            )
            #expect(job.progress.done.keys == 2)
            #expect(job.progress.report.map(\.key.description) == ["b/bad"])
        }
    }

    @Test("Quotas and lifecycle rules go on for all other keys", arguments: Fault.allCases)
    func expiry(fault: Fault) throws {
        try Self.run { cluster in
            let rules = LifecycleRules([LifecycleRule(id: "all", expiration: .days(1))])
            try await cluster[0].set(.document(.lifecycle, rules.encoded), of: photos)
            _ = try await cluster[0].metadata.set(Quota(of: .bucket(photos), bytes: 1))
            for node in cluster.nodes { _ = await node.coordinator.maintenance.antiEntropy.scrub() }
            try await fault.inject(into: cluster)
            try await cluster[0].metadata.measureQuotas()
            #expect(await code { try await cluster[0].put(object("d"), content(9)) } == .quotaExceeded)
            Self.start("expire-objects", on: cluster)
            await cluster.wait(.seconds(300))
            for key in ["a", "c"] {
                #expect(await code { _ = try await cluster[0].get(object(key)) } == .objectNotFound)
            }
            #expect(Self.isFailing(at: fault.name, in: cluster))
        }
    }

    @Test("A rotation rewraps all other keys, and retires nothing", arguments: [nil] + Fault.allCases)
    func rotation(fault: Fault?) throws {
        try Self.run { cluster in
            func load(versions: Int) throws -> ClusterKeys {
                let lines = (1...versions).map {
                    "default \($0) " + String(repeating: "\($0)", count: 64)
                }
                let keys = try ClusterKeys(parsing: lines.joined(separator: "\n"))
                for node in cluster.nodes { node.coordinator.metadata.keyring.load(keys) }
                return keys
            }
            _ = try load(versions: 1)
            Self.start("report-keys", "rewrap-keys", on: cluster)
            await cluster.wait()
            for key in Self.keys {
                try await cluster[0].put(object(key), content(9), encryption: .managed)
            }
            await cluster.wait()
            try await fault?.inject(into: cluster)
            let new = try load(versions: 2).versions[1]
            await cluster.wait(.seconds(180))
            for key in ["a", "c"] {
                #expect(try await cluster[0].open(object(key)).summary.encryption?.keyID == new.id)
            }
            #expect(try await cluster[0].metadata.keyring.refresh().active.count == (fault == nil ? 1 : 2))
            if let fault { #expect(Self.isFailing(at: fault.name, in: cluster)) }
        }
    }

    @Test("Garbage collection frees all other keys, and names this one across its passes")
    func garbage() throws {
        try TestCluster.run(
            settings: { $0.maintenance.collectionRows = 1 },
            { cluster in
                for key in Self.keys + Self.keys {
                    try await cluster[0].put(object(key), content(20_000))
                }
                try await Fault.record.inject(into: cluster)
                Self.start("collect-garbage", on: cluster)
                await cluster.wait(.seconds(240))
                #expect(cluster.chunks == 4 * 3)
                #expect(Self.isFailing(at: Fault.record.name, in: cluster))
            }
        )
    }

    // MARK: Warnings

    @Test("The scrubber finds a record that no client reads, and names it", arguments: Fault.allCases)
    func named(fault: Fault) throws {
        try Self.run { cluster in
            try await fault.inject(into: cluster)
            _ = await cluster[1].maintenance.antiEntropy.scrub()
            _ = await cluster[1].maintenance.records.step()
            #expect(cluster[1].maintenance.records.undecodable == [fault.name])
        }
    }

    @Test("A damaged row of one replica is no warning")
    func oneReplica() throws {
        try Self.run { cluster in
            let key = try await cluster.register(object("a")).key
            try await cluster.damage(key, at: 1)
            #expect(await cluster.ask(1, .read, about: key) == .corrupt)
            _ = await cluster[1].maintenance.records.step()
            #expect(cluster[1].maintenance.records.undecodable.isEmpty)
        }
    }

    @Test("A warning has no control characters, survives a restart, and ends with its cause")
    func lifetime() throws {
        try Self.run { cluster in
            let name = object("é\n\u{9B}")
            try await cluster[0].put(name, content(9))
            let key = try await cluster.register(name).key
            let intact = try await cluster.overwrite(key)
            #expect(await code { _ = try await cluster[1].get(name) } == .internalError)
            await cluster.nodes[1].storage.close()
            cluster.nodes[1].machine.crash()
            let cluster = try await cluster.restarted(1)
            let records = cluster[1].maintenance.records
            cluster.nodes[1].start([records])
            await cluster.wait(.seconds(15))
            #expect(records.undecodable == [#"object "photos/é\n\u{009B}""#])
            try await cluster.overwrite(key, with: intact)
            await cluster.wait(.seconds(15))
            #expect(records.undecodable.isEmpty)
        }
    }
}
