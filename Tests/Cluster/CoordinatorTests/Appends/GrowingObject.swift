import Encryption
import Manifests
import MetadataClient
import NIOCore
import ObjectStore
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// An object that a test extends, and the bytes that it must have.
struct GrowingObject: Sendable {
    var cluster: TestCluster
    let name: ObjectName
    var bytes: ByteBuffer
    var encryption: EncryptionRequest?

    /// Stores an object of `size` bytes under the key "log".
    init(_ size: Int, in cluster: TestCluster, encryption: EncryptionRequest? = nil) async throws {
        self.cluster = cluster
        self.name = object("log")
        self.bytes = content(size)
        self.encryption = encryption
        await cluster.warmUp()
        try await cluster[0].put(self.name, self.bytes, encryption: encryption)
    }

    private init(_ source: GrowingObject, name: ObjectName) {
        self.cluster = source.cluster
        self.name = name
        self.bytes = source.bytes
        self.encryption = source.encryption
    }

    /// A copy by reference.
    func copied(to key: String) async throws -> GrowingObject {
        let result = try await self.cluster[1].copy(CopyRequest(source: self.name, target: object(key)))
        #expect(result.mode == .reference)
        return GrowingObject(self, name: object(key))
    }

    /// The request that adds `count` bytes now.
    func request(_ count: Int) -> AppendRequest {
        var request = AppendRequest(
            name: self.name,
            offset: UInt64(self.bytes.readableBytes),
            bytes: UInt64(count),
            attributes: ObjectAttributes(metadata: ObjectMetadata())
        )
        request.encryption = self.encryption
        return request
    }

    /// Appends `count` bytes `times` times, through one node after the other.
    mutating func append(_ count: Int, times: Int = 1) async throws {
        for node in 0..<times {
            let piece = content(count, seed: UInt64(self.bytes.readableBytes + self.name.key.bytes.count))
            let summary = try await self.cluster[node].append(self.request(count), body: TestBody(piece))
            self.bytes.writeImmutableBuffer(piece)
            #expect(summary.size == self.bytes.readableBytes)
        }
    }

    /// Appends as s3fs does: a part copy of the object from `start` on, and a further part.
    mutating func appendByPartCopy(_ count: Int, from start: Int = 0) async throws {
        let upload = try await self.cluster[0].createUpload(self.name)
        let range = UInt64(start)..<UInt64(self.bytes.readableBytes)
        let request = CopyPartRequest(source: self.name, upload: upload, number: part(1), range: range)
        let piece = content(count, seed: range.upperBound)
        let old = try await self.cluster[1].copyPart(request).part
        let new = try await self.cluster[2].put(2, of: upload, piece)
        _ = try await self.cluster[0].complete(upload, [old, new]) { $0.allowsSmallParts = true }
        self.bytes.moveReaderIndex(forwardBy: start)
        self.bytes.writeImmutableBuffer(piece)
    }

    /// Whether the object has its bytes.
    var isIntact: Bool {
        get async throws {
            let found = try await self.cluster[2].open(self.name)
            let key: CustomerKey? = if case .customer(let key)? = self.encryption { key } else { nil }
            let reader = found.read(0..<found.summary.size, key: key)
            var read = ByteBuffer()
            while let piece = try await reader.next() { read.writeImmutableBuffer(piece) }
            return read == self.bytes
        }
    }

    /// The runs of the current version, and their extents.
    var layout: (runs: [SegmentRun], extents: [Extent]) {
        get async throws {
            let node = self.cluster[0]
            let bucket = try await node.metadata.bucketRecord(self.name.bucket)
            let target = ObjectLocation(name: self.name, bucket: bucket)
            let version = try #require(try await node.metadata.record(target).current)
            let runs = try await ObjectReader(manifests: node.manifests, target: target, version: version).segments()
            return (runs, try await node.manifests.extents(of: version, in: runs))
        }
    }

    /// Deletes the object, and collects the garbage.
    func delete() async throws {
        try await self.cluster[0].delete(self.name)
        await self.cluster.collectAll()
    }
}

/// A body that ends only after `meanwhile` has returned.
actor OvertakenBody: BodySource {
    private var content: ByteBuffer?
    private let meanwhile: @Sendable () async throws -> Void

    init(_ content: ByteBuffer, meanwhile: @escaping @Sendable () async throws -> Void) {
        self.content = content
        self.meanwhile = meanwhile
    }

    func next() async throws -> ByteBuffer? {
        guard let content = self.content.take() else { return nil }
        try await self.meanwhile()
        return content
    }
}
