import Coordinator
import Encryption
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing
import Wire

@testable import ClusterSupport

/// Encryption at rest: blocks, part copies, and the agreement on cluster keys.
struct EncryptionTests {
    private static let mebibyte: UInt64 = 1 << 20

    private static func keys(_ digits: String...) throws -> ClusterKeys {
        let lines = digits.enumerated().map {
            "default \($0 + 1) " + String(repeating: $1, count: 64)
        }
        return try ClusterKeys(parsing: lines.joined(separator: "\n"))
    }

    /// Gives nodes these keys, and lets all nodes report and learn.
    private static func load(_ keys: ClusterKeys, on nodes: [Int], of cluster: TestCluster) async throws {
        for index in nodes { cluster[index].metadata.keyring.load(keys) }
        for node in cluster.nodes + cluster.nodes {
            await node.coordinator.membership.raiseFormat()
            _ = try await node.coordinator.metadata.keyring.refresh()
        }
    }

    @Test("A block is authentic only under its key, in its place, and not as a plain one")
    func places() throws {
        try TestCluster.run(1) { cluster in
            let random = cluster.nodes[0].machine.environment.random
            let customer = try #require(CustomerKey([UInt8](repeating: 7, count: 32)))
            let owner = ContentKey(wrappedBy: customer.wrapper, random)
            let (key, other) = (owner.newDataKey(random), owner.newDataKey(random))
            let bytes = ByteBuffer(repeating: 9, count: 300_000)
            let plain = StoredChunk.encode(bytes, with: .zstd)
            let chunk = key.encrypt(plain, at: 4 * Self.mebibyte)
            #expect(try ChunkHeader(decoding: chunk.header.encoded) == chunk.header)
            #expect(chunk.header.encoded.count == chunk.header.byteCount)
            #expect(chunk.header.storedBytes == plain.header.storedBytes)
            try chunk.verify()
            #expect(try key.content(of: chunk.whole, at: 4 * Self.mebibyte) == bytes)
            let second = try chunk.slice(ofBlocks: 1..<2)
            #expect((try? key.content(of: second, at: 4 * Self.mebibyte)) == nil)
            #expect((try? key.content(of: chunk.whole, at: 0)) == nil)
            #expect((try? other.content(of: chunk.whole, at: 4 * Self.mebibyte)) == nil)
            #expect((try? key.content(of: plain.whole, at: 4 * Self.mebibyte)) == nil)
            #expect((try? chunk.content()) == nil)
        }
    }

    @Test(
        "Parts from any ranges of encrypted content move no bytes, and give the right object",
        .slow,
        arguments: [
            [0..<6_000_001, 6_000_001..<13_000_000], [7_000_000..<12_999_999, 100..<6_000_000, 100..<6_000_000],
        ] as [[Range<UInt64>]]
    )
    func ranges(_ ranges: [Range<UInt64>]) throws {
        try TestCluster.run { cluster in
            try await Self.load(try Self.keys("a"), on: [0, 1, 2], of: cluster)
            var expected = content(13_000_000)
            try await cluster[0].put(object("0"), expected, encryption: .managed)
            // The second generation copies across the extents of the first.
            for (source, target) in [(object("0"), object("1")), (object("1"), object("2"))] {
                let create = CreateUploadRequest(name: target, metadata: ObjectMetadata())
                let upload = UploadName(target, try await cluster[1].createUpload(create).id)
                var (claims, joined) = ([PartClaim](), ByteBuffer())
                for (index, range) in ranges.enumerated() {
                    let number = try #require(PartNumber(index + 1))
                    let copied = try await cluster[2].copyPart(
                        CopyPartRequest(source: source, upload: upload, number: number, range: range)
                    )
                    #expect(copied.mode == .reference)
                    claims.append(PartClaim(number, etag: copied.part.etag))
                    joined.writeImmutableBuffer(
                        try #require(expected.getSlice(at: Int(range.lowerBound), length: range.count))
                    )
                }
                cluster.clearLedgers()
                _ = try await cluster[0].completeUpload(CompleteUploadRequest(upload: upload, parts: claims))
                #expect(cluster.nodes.allSatisfy { $0.ledger.bodyBytes + $0.pulls.bodyBytes == 0 })
                try await cluster[0].delete(source)
                _ = await cluster.collectAll()
                expected = joined
                #expect(try await cluster[1].open(target).summary.encryption?.kind == .managed)
                #expect(try await cluster[1].get(target) == expected)
                #expect(
                    try await cluster[2].get(target, 4_000_000..<9_000_000)
                        == expected.getSlice(at: 4_000_000, length: 5_000_000)
                )
            }
        }
    }

    @Test("A plain range of a partly encrypted object can be copied as a part")
    func plainRange() throws {
        try TestCluster.run { cluster in
            func join(_ target: String, _ sources: [(String, Range<UInt64>)]) async throws {
                let create = CreateUploadRequest(name: object(target), metadata: ObjectMetadata())
                let upload = UploadName(object(target), try await cluster[0].createUpload(create).id)
                var claims: [PartClaim] = []
                for (source, range) in sources {
                    let number = try #require(PartNumber(claims.count + 1))
                    let copy = CopyPartRequest(source: object(source), upload: upload, number: number, range: range)
                    claims.append(PartClaim(number, etag: try await cluster[0].copyPart(copy).part.etag))
                }
                _ = try await cluster[0].completeUpload(CompleteUploadRequest(upload: upload, parts: claims))
            }
            try await Self.load(try Self.keys("a"), on: [0, 1, 2], of: cluster)
            let plain = content(6_000_000)
            try await cluster[0].put(object("plain"), plain)
            try await cluster[0].put(object("secret"), content(100_000), encryption: .managed)
            try await join("mixed", [("plain", 0..<6_000_000), ("secret", 0..<100_000)])
            try await join("range", [("mixed", 7..<5_000_000)])
            #expect(try await cluster[1].open(object("range")).summary.encryption == nil)
            #expect(try await cluster[1].get(object("range")) == plain.getSlice(at: 7, length: 4_999_993))
        }
    }

    @Test("A key is used only once all members have the same one; then a node without it says so")
    func agreement() throws {
        try TestCluster.run { cluster in
            func put() async -> ClusterError.Code? {
                await code {
                    try await cluster[0].put(object("o"), content(10), encryption: .managed)
                }
            }
            #expect(await put() == .noClusterKeys)
            try await Self.load(try Self.keys("a"), on: [0, 1], of: cluster)
            try await Self.load(try Self.keys("b"), on: [2], of: cluster)
            #expect(await put() == .keyUnavailable)
            #expect(try await cluster[2].metadata.keyring.problem() == nil)
            try await Self.load(try Self.keys("a"), on: [2], of: cluster)
            #expect(await put() == nil)
            for keys in [ClusterKeys(), try Self.keys("b")] {
                try await Self.load(keys, on: [2], of: cluster)
                #expect(try await cluster[2].metadata.keyring.problem()?.hasSuffix("default 1") == true)
                #expect(await code { _ = try await cluster[2].get(object("o")) } == .keyUnavailable)
            }
        }
    }

    /// A body that runs `midway` after the request has read its bucket.
    private struct Interrupted: BodySource {
        let body: TestBody
        let midway: @Sendable () async throws -> Void

        func next() async throws -> ByteBuffer? {
            if let piece = try await self.body.next() { return piece }
            try await self.midway()
            return nil
        }
    }

    @Test("A put that began before its bucket got a default encryption is not committed plain")
    func slowPut() throws {
        try TestCluster.run { cluster in
            try await Self.load(try Self.keys("a"), on: [0, 1, 2], of: cluster)
            let other = cluster[1]
            let body = Interrupted(body: TestBody(content(100))) {
                try await other.set(.document(.encryption, BucketEncryption().encoded), of: photos)
            }
            let request = PutRequest(name: object("o"), metadata: ObjectMetadata(), announcedBytes: 100)
            #expect(await code { _ = try await cluster[0].put(request, body: body) } == .busy)
            #expect(await code { _ = try await cluster[2].get(object("o")) } == .objectNotFound)
            #expect(try await cluster[0].put(object("o"), content(100)).encryption?.kind == .managed)
        }
    }

    @Test("Plain uploads work while a named key is active and the default key is not")
    func namedKeyOnly() throws {
        try TestCluster.run { cluster in
            for (index, digit) in ["a", "a", "b"].enumerated() {
                let lines = [("default", digit), ("billing", "c")].map {
                    "\($0) 1 " + String(repeating: $1, count: 64)
                }
                try await Self.load(try ClusterKeys(parsing: lines.joined(separator: "\n")), on: [index], of: cluster)
            }
            #expect(try await cluster[0].metadata.keyring.record().active.map(\.name) == ["billing"])
            #expect(await code { _ = try await cluster[0].createUpload(object("o")) } == nil)
        }
    }

    @Test("A copy that is committed after a rotation has begun gets the new key")
    func renewal() throws {
        try TestCluster.run { cluster in
            try await Self.load(try Self.keys("a"), on: [0, 1, 2], of: cluster)
            try await cluster[0].put(object("o"), content(10), encryption: .managed)
            let keys = try Self.keys("a", "b")
            try await Self.load(keys, on: [0, 1, 2], of: cluster)
            let copied = try await cluster[1].copy(CopyRequest(source: object("o"), target: object("p")))
            #expect(copied.summary.encryption?.keyID == keys.versions[1].id)
            #expect(try await cluster[2].get(object("p")) == content(10))
        }
    }

    @Test(
        "An invalid key file is refused without showing a key",
        arguments: ["default 0 ", "other 1 ", "default 1 f", "default ", "default 1 KEY\ndefault 2 "]
    )
    func files(start: String) {
        let key = String(repeating: "ab", count: 32)
        let text = start.split(separator: "KEY").joined(separator: key) + key
        let error = #expect(throws: ClusterKeys.Invalid.self) { try ClusterKeys(parsing: text) }
        #expect(error?.description.contains("abab") == false)
    }
}
