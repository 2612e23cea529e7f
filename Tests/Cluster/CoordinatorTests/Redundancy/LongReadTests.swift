import Coordinator
import Maintenance
import Manifests
import MetadataClient
import NIOCore
import ObjectStore
import Register
import Runtime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// A download outlasts the deletion of its object while it makes progress.
struct LongReadTests {
    private static let body = content(8 << 20)

    /// Begins some downloads through one node, and deletes their object; all workers run.
    private static func run(
        readers count: Int = 1,
        _ body: @escaping @Sendable (TestCluster, [any BodyReader]) async throws -> Void
    ) throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = {
            $0.maintenance.releaseGrace = .seconds(60)
        }
        try TestCluster.run(settings: settings) { cluster in
            try await cluster[0].put(object("a"), Self.body)
            for node in cluster.nodes { node.start() }
            var readers: [any BodyReader] = []
            for _ in 0..<count {
                readers.append(try await cluster[1].open(object("a")).read(0..<(8 << 20)))
                _ = try await readers.last?.next()
            }
            try await cluster[2].delete(object("a"))
            try await body(cluster, readers)
        }
    }

    @Test("Slow readers get all bytes by one reference, and the content is freed after the last")
    func slowReaders() throws {
        try Self.run(readers: 2) { cluster, readers in
            var rest = Self.body
            rest.moveReaderIndex(forwardBy: 1 << 20)
            while let expected = rest.readSlice(length: 1 << 20) {
                await cluster.wait(.seconds(30))
                for reader in readers { #expect(try await reader.next() == expected) }
            }
            let references = try await cluster.references()
            #expect(references == 1)
            for reader in readers { #expect(try await reader.next() == nil) }
            await cluster.wait(.seconds(30))
            #expect(cluster.chunks == 0)
        }
    }

    @Test("A reader that makes no progress keeps the content for ten minutes only", .slow)
    func stalledReader() throws {
        try Self.run { cluster, readers in
            await cluster.wait(LongReads.stallMax - .seconds(30))
            #expect(cluster.chunks == 6)
            await cluster.wait(.seconds(60))
            #expect(cluster.chunks == 0)
            let code = await code { while try await readers[0].next() != nil {} }
            #expect(code == .versionGone)
        }
    }
}

extension TestCluster {
    /// The references of the only manifest.
    fileprivate func references() async throws -> Int? {
        let body = try await self[0].metadata.read(.manifest(self.manifests()[0])).body
        return try body.map(ManifestRecord.init(decoding:))?.references.count
    }
}
