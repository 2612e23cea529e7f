import Coordinator
import Maintenance
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing
import Wire

@testable import ClusterSupport

/// A write with a client token takes effect once, and each try gets its answer.
struct IdempotencyTests {
    private static let token = ClientToken("one", accessKey: "alice")
    private static let lock = object("lock")

    private static func run(
        seed: UInt64 = 1,
        forwardAfter: Int = 6,
        countsRoundTrips: Bool = false,
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = {
            $0.metadata.forwardAfter = forwardAfter
        }
        try TestCluster.run(seed: seed, countsRoundTrips: countsRoundTrips, settings: settings) {
            try await body($0)
        }
    }

    @discardableResult
    private static func put(
        _ coordinator: Coordinator,
        _ body: ByteBuffer = content(10),
        _ condition: WriteCondition = .absent,
        token: ClientToken? = token,
        name: ObjectName = lock
    ) async throws -> ObjectSummary {
        var request = PutRequest(
            name: name,
            metadata: ObjectMetadata(),
            condition: condition,
            announcedBytes: UInt64(body.readableBytes)
        )
        request.token = token
        return try await coordinator.put(request, body: TestBody(body))
    }

    @Test("A request with the same token and bytes is no retry if it asks for other attributes")
    func otherAttributes() throws {
        let changes: [@Sendable (inout ObjectAttributes) -> Void] = [
            { _ in }, { $0.metadata.contentType = "text/plain" }, { $0.tags = [Tag(key: "a", value: "b")] },
            { $0.storageClass = .reducedRedundancy }, { $0.access = ACL(owner: "bob") },
        ]
        try Self.run { cluster in
            try await cluster[0].put(object("source"), content(10))
            var versions: Set<VersionID> = []
            var uploads: Set<UploadID> = []
            for change in changes + changes {
                var put = PutRequest(name: Self.lock, metadata: ObjectMetadata(), announcedBytes: 10)
                change(&put.attributes)
                put.token = Self.token
                versions.insert(try await cluster[0].put(put, body: TestBody(content(10))).version)
                var copy = CopyRequest(source: object("source"), target: object("copy"))
                (copy.metadata, copy.tags, copy.token) = (put.attributes.metadata, put.attributes.tags, Self.token)
                (copy.storageClass, copy.access) = (put.attributes.storageClass, put.attributes.access)
                versions.insert(try await cluster[1].copy(copy).summary.version)
                var create = CreateUploadRequest(name: object("upload"), metadata: ObjectMetadata())
                (create.attributes, create.token) = (put.attributes, Self.token)
                uploads.insert(try await cluster[2].createUpload(create).id)
            }
            #expect(versions.count == 2 * changes.count && uploads.count == changes.count)
        }
    }

    @Test("A retried put gets its first answer, leaves a newer object, and releases its content", arguments: [0, 6])
    func put(forwardAfter: Int) throws {
        try Self.run(forwardAfter: forwardAfter) { cluster in
            let body = content(100_000)
            let first = try await Self.put(cluster[0], body)
            try await cluster[1].put(Self.lock, content(5))
            for node in 0..<3 { #expect(try await Self.put(cluster[node], body) == first) }
            #expect(try await cluster[2].get(Self.lock) == content(5))
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("Tries at the same time, through all nodes, create one version", arguments: 1...5)
    func concurrent(seed: Int) throws {
        try Self.run(seed: UInt64(seed)) { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            let answers = try await withThrowingTaskGroup(of: VersionID.self) { group in
                for node in 0..<6 { group.addTask { try await Self.put(cluster[node]).version } }
                var answers: Set<VersionID> = []
                for try await answer in group { answers.insert(answer) }
                return answers
            }
            #expect(answers.count == 1)
            let page = try await cluster[0].listVersions(ListVersionsRequest(bucket: photos))
            #expect(page.entries.count == 1)
        }
    }

    @Test("Another token, user, content or condition is another request, and so is a late retry")
    func others() throws {
        try Self.run { cluster in
            try await Self.put(cluster[0])
            let node = cluster[1]
            var codes = [
                await code { try await Self.put(node, token: .init("two", accessKey: "alice")) },
                await code { try await Self.put(node, token: .init("one", accessKey: "bob")) },
                await code { try await Self.put(node, token: nil) },
                await code { try await Self.put(node, content(10, seed: 2)) },
                await code { try await Self.put(node, content(10), .matches(etag: "other")) },
            ]
            await cluster.wait(.seconds(301))
            codes.append(await code { try await Self.put(node) })
            #expect(codes == Array(repeating: .preconditionFailed, count: 6))
        }
    }

    @Test("A retried copy gets its first answer after its source was replaced or deleted")
    func copy() throws {
        try Self.run { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            try await cluster[0].put(object("source"), content(100_000))
            var request = CopyRequest(source: object("source"), target: Self.lock)
            request.token = Self.token
            let first = try await cluster[0].copy(request)
            try await cluster[1].put(object("source"), content(7))
            let second = try await cluster[1].copy(request)
            try await cluster[1].delete(object("source"))
            let third = try await cluster[2].copy(request)
            for again in [second, third] {
                #expect(again.summary.name == first.summary.name)
                #expect(again.summary.etag == first.summary.etag)
                #expect(again.summary.modified == first.summary.modified)
                #expect(again.source == first.source)
            }
            #expect(try await cluster[2].get(Self.lock) == content(100_000))
        }
    }

    @Test("A retried deletion gets its first answer, and leaves a newer object", arguments: [false, true], [0, 6])
    func delete(isVersioned: Bool, forwardAfter: Int) throws {
        try Self.run(forwardAfter: forwardAfter) { cluster in
            if isVersioned { try await cluster[0].set(.versioning(.enabled), of: photos) }
            let etag = try await cluster[0].put(Self.lock, content(10)).etag
            var request = DeleteRequest(name: Self.lock, condition: .matches(etag: etag))
            request.token = Self.token
            let first = try await cluster[0].delete(request)
            #expect(try await cluster[1].delete(request) == first)
            try await cluster[1].put(Self.lock, content(10))
            #expect(try await cluster[2].delete(request) == first)
            #expect(try await cluster[2].get(Self.lock) == content(10))
        }
    }

    @Test("A retried rename succeeds and moves no second object; its token has one target")
    func rename() throws {
        try Self.run { cluster in
            let (source, target) = (object("source"), object("target"))
            var request = RenameRequest(source.key, to: target.key, in: photos)
            var other = RenameRequest(source.key, to: Self.lock.key, in: photos)
            request.token = ClientToken("one", accessKey: "alice", forbidsReuse: true)
            other.token = request.token
            try await cluster[0].put(source, content(10))
            let first = try await cluster[0].rename(request)
            for node in 1...2 {
                #expect(try await cluster[node].rename(request).version == first.version)
                #expect(await code { _ = try await cluster[node].rename(other) } == .tokenReused)
                if node == 1 { try await cluster[0].put(source, content(20)) }
            }
            #expect(try await cluster[0].get(source) == content(20))
            #expect(try await cluster[0].get(target) == content(10))
            #expect(await code { _ = try await cluster[0].get(Self.lock) } == .objectNotFound)
        }
    }

    @Test("A retried creation finds its open upload, and a retried completion its first answer")
    func upload() throws {
        try Self.run { cluster in
            let upload = try await cluster[0].createUpload(Self.lock) { $0.token = Self.token }
            await cluster.wait(.seconds(3_600))
            let again = try await cluster[1].createUpload(Self.lock) { $0.token = Self.token }
            #expect(again == upload)
            let parts = [try await cluster[0].put(1, of: upload, content(100_000))]
            let first = try await cluster[0].complete(upload, parts) { $0.token = Self.token }
            try await cluster[1].delete(Self.lock)
            let second = try await cluster[2].complete(upload, parts) { $0.token = Self.token }
            #expect(second.etag == first.etag && second.version == first.version)
            #expect(await code { _ = try await cluster[0].get(Self.lock) } == .objectNotFound)
            #expect(try await cluster[0].listUploads(.init(bucket: photos)).entries.isEmpty)
        }
    }

    @Test(
        "A token costs a put no message, round trip or sync",
        arguments: [WriteCondition.none, .absent],
        [1_000, 100_000]
    )
    func cost(condition: WriteCondition, bytes: Int) throws {
        try Self.run(countsRoundTrips: true) { cluster in
            try await cluster[0].put(object("first"), content(bytes))
            var costs: [[String: Int]] = []
            for token in [nil, Self.token] {
                await cluster.wait()
                cluster.clearLedgers()
                let (name, syncs) = (object("\(costs.count)"), cluster.syncs.rows)
                let trips = try await cluster.roundTrips {
                    try await Self.put(cluster[0], content(bytes), condition, token: token, name: name)
                }
                await cluster.wait()
                var cost = cluster.nodes[0].ledger.counts
                (cost["round trips"], cost["syncs"]) = (trips, cluster.syncs.rows - syncs)
                costs.append(cost)
            }
            #expect(costs[0] == costs[1])
        }
    }

    @Test("A replica with an old tombstone does not erase a new one with its requests")
    func erasure() throws {
        try Self.run { cluster in
            try await cluster[0].put(Self.lock, content(1))
            try await cluster[0].delete(Self.lock)
            await cluster.wait(.seconds(3_600))
            cluster.nodes[2].machine.crash()
            let first = try await Self.put(cluster[0])
            try await cluster[0].delete(Self.lock)
            await cluster.wait()
            let cluster = try await cluster.restarted(2)
            await cluster.wait()
            #expect(await cluster[2].maintenance.garbage.collect().erased == 0)
            #expect(try await Self.put(cluster[1]) == first)
            await cluster.wait(.seconds(3_600))
            #expect(await cluster[2].maintenance.garbage.collect().erased == 1)
        }
    }
}
