import Coordinator
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Keys whose record is full.
struct ManyVersionsTests {
    private static let name = object("index")

    /// Gives a key old versions on all nodes, as if by so many puts.
    ///
    /// - Returns: their names, newest first.
    @discardableResult
    private static func fill(
        _ cluster: TestCluster,
        versions count: Int,
        garbage: Int = 0
    ) async throws -> [VersionName] {
        try await cluster[0].set(.versioning(.enabled), of: photos)
        let (key, generation) = try await cluster.register(Self.name)
        let ballot = cluster.ballot()
        let versions = (0..<count).map { number in
            Version(
                id: VersionID(high: 1, low: UInt64(number)),
                etag: "e\(number)",
                size: 1,
                storageClass: .standard,
                modified: HybridTime(microseconds: 1),
                metadata: ObjectMetadata(),
                checksums: [],
                content: .inline([1]),
                isNull: false
            )
        }
        let manifest = ManifestID(partition: key.partition, creationBallot: ballot)
        let waiting = (0..<garbage).map { number in
            let entry = Entry.version(VersionID(high: 2, low: UInt64(number)))
            return Garbage(entry: entry, manifest: manifest, fence: ballot)
        }
        let record = ObjectRecord(versions: versions, garbage: waiting, modified: HybridTime(microseconds: 1))
        let value = RegisterValue(changeNumber: 1, recentOperations: [], body: record.encoded, hasGarbage: garbage > 0)
        for index in cluster.nodes.indices {
            let accept = RegisterRequest.accept(ballot, value, generation: generation)
            #expect(await cluster.ask(index, accept, about: key) == .accepted)
        }
        await cluster.wait()
        return versions.map(\.name)
    }

    private static func versions(_ coordinator: Coordinator) async throws -> Int {
        let request = ListVersionsRequest(bucket: photos, prefix: Self.name.key.bytes)
        return try await coordinator.listVersions(request).entries.count
    }

    @Test("While none can be archived a key takes 999 versions, and can still be deleted", .slow)
    func full() throws {
        try TestCluster.run { cluster in
            for node in cluster.nodes { node.coordinator.metadata.writer.compactor = nil }
            try await cluster[0].put(object("source"), content(10, seed: 9))
            try await Self.fill(cluster, versions: Limit.objectVersions - 1)
            let upload = try await cluster[0].createUpload(Self.name)
            let part = try await cluster[0].put(1, of: upload, content(10))
            try await cluster[1].put(Self.name, content(10, seed: 1))
            let put = await code { try await cluster[2].put(Self.name, content(10)) }
            #expect(put == .tooManyVersions)
            let copy = CopyRequest(source: object("source"), target: Self.name)
            #expect(await code { _ = try await cluster[0].copy(copy) } == .tooManyVersions)
            let complete = await code { _ = try await cluster[0].complete(upload, [part]) }
            #expect(complete == .tooManyVersions)
            let marker = try await cluster[0].delete(Self.name, condition: .none)
            #expect(marker.isMarker && marker.version != nil)
            #expect(await code { _ = try await cluster[1].open(Self.name) } == .objectNotFound)
            // The key is hidden already, and a record with one version more could not be read.
            let again = try await cluster[2].delete(Self.name, condition: .none)
            #expect(again == DeleteResult(version: nil, isMarker: false))
            #expect(try await Self.versions(cluster[1]) == Limit.versions)
            try await cluster[1].delete(DeleteRequest(name: Self.name, version: marker.version))
            #expect(try await cluster[2].get(Self.name) == content(10, seed: 1))
        }
    }

    @Test("999 versions of one key are deleted by five changes of its record", .slow)
    func deleteAll() throws {
        try TestCluster.run { cluster in
            for node in cluster.nodes { node.coordinator.metadata.writer.compactor = nil }
            let names = try await Self.fill(cluster, versions: Limit.objectVersions)
            cluster.clearLedgers()
            let results = await cluster[0].delete(names.map { DeleteRequest(name: Self.name, version: $0) })
            await cluster.wait()
            #expect(cluster.nodes[0].ledger.counts["accept object"] == 5 * 3)
            let deleted = try results.map { try $0.get() }
            #expect(deleted == names.map { DeleteResult(version: $0, isMarker: false) })
            #expect(try await Self.versions(cluster[1]) == 0)
        }
    }

    @Test("Each deletion of a list has its own result, in the order of the list")
    func results() throws {
        try TestCluster.run { cluster in
            let names = try await Self.fill(cluster, versions: 3)
            let unknown = VersionName.id(VersionID(high: 7, low: 7))
            let requests = [
                DeleteRequest(name: Self.name, version: names[2]),
                DeleteRequest(name: Self.name, version: unknown),
                DeleteRequest(name: Self.name, version: names[1], condition: .matches(etag: "another")),
                DeleteRequest(name: Self.name),
                DeleteRequest(name: object("other"), version: names[0]),
                DeleteRequest(name: Self.name, version: names[0]),
                DeleteRequest(name: Self.name, version: names[2]),
            ]
            let results = await cluster[0].delete(requests)
            try #require(results.count == requests.count)
            for index in [0, 1, 4, 5, 6] {
                let deleted = DeleteResult(version: requests[index].version, isMarker: false)
                #expect(try results[index].get() == deleted)
            }
            #expect(throws: ClusterError.self) { try results[2].get() }
            #expect(try results[3].get().isMarker)
            #expect(try await Self.versions(cluster[1]) == 2, "One version, and the marker.")
        }
    }

    @Test("A full record of an earlier release takes the next version; random ids are still found")
    func migration() throws {
        try TestCluster.run { cluster in
            let old = try await Self.fill(cluster, versions: Limit.versions)
            let new = try await cluster[0].put(Self.name, content(10)).name
            #expect(try await cluster[1].allVersions() == [new] + old)
            for number in [0, 500, 999] {
                #expect(try await cluster[2].open(Self.name, version: old[number]).summary.etag == "e\(number)")
            }
        }
    }

    @Test("Deletions make room for their garbage", arguments: [1, 2])
    func garbage(count: Int) throws {
        try TestCluster.run { cluster in
            try await Self.fill(cluster, versions: 0, garbage: Limit.garbage)
            var requests: [DeleteRequest] = []
            for _ in 0..<count {
                // Content of this size is in chunks: its manifest has to be released.
                let version = try await cluster[0].put(Self.name, content(10_000)).name
                requests.append(DeleteRequest(name: Self.name, version: version))
            }
            #expect(try await cluster[0].delete(requests).map { try $0.get().version } == requests.map(\.version))
            #expect(try await Self.versions(cluster[1]) == 0)
        }
    }

    @Test("A deletion for whose garbage no room can be made fails alone, in bounded time")
    func noRoom() throws {
        try TestCluster.run { cluster in
            try await Self.fill(cluster, versions: 0, garbage: Limit.garbage - 1)
            cluster[0].metadata.writer.compactor = nil
            var names: [VersionName?] = []
            for seed in UInt64(1)...2 {
                names.append(try await cluster[0].put(Self.name, content(10_000, seed: seed)).name)
            }
            let results = await cluster[0].delete(names.map { DeleteRequest(name: Self.name, version: $0) })
            #expect(try results[0].get().version == names[0])
            #expect(await code { _ = try results[1].get() } == .busy)
            #expect(try await cluster[1].get(Self.name) == content(10_000, seed: 2))
        }
    }
}
