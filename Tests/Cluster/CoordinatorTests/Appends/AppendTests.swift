import Coordinator
import Encryption
import Maintenance
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// An append is one atomic change of the very version that it extends.
struct AppendTests {
    /// An empty object, an inline one, one that an append moves out of its row, and one of a large chunk.
    private static let sizes = [0, 100, 16_000, 1_100_000]

    @Test("An object has its bytes and then those of each append, and nothing stays after it", arguments: sizes)
    func grows(size: Int) throws {
        try TestCluster.run { cluster in
            var log = try await GrowingObject(size, in: cluster)
            for _ in 0..<3 {
                try await log.append(1_000, times: 4)
                await cluster.collectAll()
                #expect(try await log.isIntact)
            }
            try await log.delete()
            #expect(cluster.chunks == 0)
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("Another offset than the size is refused, and offset 0 creates the key")
    func offsets() throws {
        try TestCluster.run { cluster in
            let attributes = ObjectAttributes(metadata: ObjectMetadata())
            let expected: [(UInt64, ClusterError.Code?)] = [
                (1, .objectNotFound), (0, nil), (0, .invalidWriteOffset), (11, .invalidWriteOffset), (10, nil),
            ]
            for (offset, refusal) in expected {
                let request = AppendRequest(name: object("a"), offset: offset, bytes: 10, attributes: attributes)
                #expect(await code { _ = try await cluster[0].append(request, body: TestBody(content(10))) } == refusal)
            }
            let found = try await cluster[1].get(object("a"))
            #expect(found.readableBytes == 20)
        }
    }

    enum Rival: CaseIterable { case append, putOfEqualBytes, deletion }

    @Test("An append loses to any write that replaces its version", arguments: Rival.allCases, [100, 50_000])
    func overtaken(by rival: Rival, size: Int) throws {
        try TestCluster.run { cluster in
            let log = try await GrowingObject(size, in: cluster)
            let body = OvertakenBody(content(10)) {
                switch rival {
                case .append: _ = try await cluster[1].append(log.request(5), body: TestBody(content(5)))
                case .putOfEqualBytes: try await cluster[1].put(log.name, log.bytes)
                case .deletion: try await cluster[1].delete(log.name)
                }
                await cluster.collectAll()
            }
            #expect(await code { _ = try await cluster[0].append(log.request(10), body: body) } == .invalidWriteOffset)
            let found = try? await cluster[2].get(log.name).readableBytes
            #expect(found == [.append: size + 5, .putOfEqualBytes: size][rival])
            try await log.delete()
            #expect(cluster.chunks == 0)
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("Tags that are set during an append are kept, and judged", arguments: [true, false])
    func editedMeanwhile(isAllowed: Bool) throws {
        try TestCluster.run { cluster in
            let log = try await GrowingObject(50_000, in: cluster)
            let tags = [Tag(key: "class", value: "secret")]
            var request = log.request(10)
            request.objectCheck = { object, _ throws(ClusterError) in
                if !isAllowed, object.tags == tags { throw ClusterError(.notAuthorized) }
            }
            let body = OvertakenBody(content(10)) {
                _ = try await cluster[1].edit(log.name, nil, .tags(tags), ifStill: nil)
            }
            let refusal = await code { _ = try await cluster[0].append(request, body: body) }
            #expect(refusal == (isAllowed ? nil : .notAuthorized))
            let summary = try await cluster[2].open(log.name).summary
            #expect(summary.tags == tags)
            #expect(summary.size == (isAllowed ? 50_010 : 50_000))
        }
    }

    @Test("A body that breaks off changes nothing, and leaves nothing")
    func brokenBody() throws {
        try TestCluster.run { cluster in
            let log = try await GrowingObject(50_000, in: cluster)
            let body = TestBody(content(5_000_000), breaksOff: true)
            #expect(await code { _ = try await cluster[0].append(log.request(6_000_000), body: body) } == .bodyInvalid)
            await cluster.collectAll()
            #expect(try await log.isIntact)
            #expect(cluster.chunks == 3)
            try await log.delete()
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    enum Rewrite: CaseIterable { case append, partCopy, put, rename }

    @Test("A busy key does not drive the ballots away from the clock", arguments: Rewrite.allCases)
    func ballotsFollowClock(rewrite: Rewrite) throws {
        try TestCluster.run { cluster in
            var log = try await GrowingObject(50_000, in: cluster)
            for node in 0..<8 {
                switch rewrite {
                case .append: try await log.append(10, times: 2)
                case .partCopy: try await log.appendByPartCopy(10)
                case .put: try await cluster[node].put(log.name, log.bytes)
                case .rename:
                    _ = try await cluster[node].rename(RenameRequest(log.name.key, to: object("b").key, in: photos))
                    _ = try await cluster[node].rename(RenameRequest(object("b").key, to: log.name.key, in: photos))
                }
            }
            let now = cluster.nodes[0].machine.environment.time.wallMicroseconds
            for node in cluster.nodes.indices {
                #expect(cluster[node].metadata.ballots.ballot(above: .zero, for: .quotas).round < now + 1_100_000)
            }
        }
    }

    @Test("A retry gets the answer of its first try, but only with the same token and bytes")
    func retries() throws {
        try TestCluster.run { cluster in
            var log = try await GrowingObject(50_000, in: cluster)
            var request = log.request(10)
            request.token = ClientToken("one", accessKey: "alice")
            let first = try await cluster[0].append(request, body: TestBody(content(10)))
            log.bytes.writeImmutableBuffer(content(10))
            for _ in 0..<2 {
                let again = try await cluster[1].append(request, body: TestBody(content(10)))
                #expect(again.etag == first.etag && again.size == first.size)
                try await log.append(7)
            }
            let other = TestBody(content(10, seed: 2))
            #expect(await code { _ = try await cluster[2].append(request, body: other) } == .invalidWriteOffset)
            request.token = ClientToken("two", accessKey: "alice")
            let equal = TestBody(content(10))
            #expect(await code { _ = try await cluster[2].append(request, body: equal) } == .invalidWriteOffset)
            #expect(try await log.isIntact)
        }
    }

    @Test("A bucket whose versioning is enabled refuses appends, also one that has begun")
    func versioning() throws {
        try TestCluster.run { cluster in
            var log = try await GrowingObject(50_000, in: cluster)
            let body = OvertakenBody(content(10)) { try await cluster[1].set(.versioning(.enabled), of: photos) }
            #expect(await code { _ = try await cluster[0].append(log.request(10), body: body) } == .notAppendable)
            #expect(await code { try await log.append(10) } == .notAppendable)
            try await cluster[1].set(.versioning(.suspended), of: photos)
            try await log.append(10)
            #expect(try await log.isIntact)
        }
    }

    @Test("Appends are refused while a member may still run release 0.3.0")
    func olderRelease() throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = { $0.membership.newestFormat = .second }
        try TestCluster.run(settings: settings) { cluster in
            var log = try await GrowingObject(50_000, in: cluster)
            #expect(await code { try await log.append(10) } == .olderRelease)
        }
    }

    @Test("Each append and each merge has a data key of its own")
    func dataKeys() throws {
        try TestCluster.run { cluster in
            let key = try #require(CustomerKey([UInt8](repeating: 7, count: 32)))
            var log = try await GrowingObject(200_000, in: cluster, encryption: .customer(key))
            var keys: Set<WrappedBytes?> = []
            for _ in 0..<20 {
                try await log.append(1_000)
                #expect(keys.insert(try await log.layout.extents.last?.key).inserted)
            }
            #expect(!keys.contains(nil))
            #expect(try await log.layout.runs.count == 5, "Two merges have nine pieces each.")
            await cluster.collectAll()
            #expect(try await log.isIntact)

            for other in [nil, .managed, CustomerKey([UInt8](repeating: 8, count: 32)).map(EncryptionRequest.customer)]
            {
                log.encryption = other
                #expect(await code { try await log.append(10) } != nil)
            }
        }
    }

    @Test("A download keeps its bytes while appends merge the pieces that it has yet to read", .slow)
    func download() throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = { $0.maintenance.releaseGrace = .seconds(60) }
        try TestCluster.run(settings: settings) { cluster in
            var log = try await GrowingObject(12 << 20, in: cluster)
            try await log.append(100, times: 7)
            for node in cluster.nodes { node.start() }
            let expected = log.bytes
            let reader = try await cluster[1].open(log.name).read(0..<UInt64(expected.readableBytes))
            var read = try #require(try await reader.next())
            // So many appends crowd the garbage of the key, whose oldest entries then get no grace.
            try await log.append(100, times: 150)
            await cluster.wait(.seconds(120))
            while let piece = try await reader.next() { read.writeImmutableBuffer(piece) }
            #expect(read == expected)
        }
    }
}
