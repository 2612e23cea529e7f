import ChunkStore
import Coordinator
import Maintenance
import MetadataClient
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport

/// Steps of uploads that run at the same time; each test shows a rule, and the bug that breaks it.
struct ConcurrentStepTests {
    private static func run(_ bug: InjectedBug?, _ body: @escaping @Sendable (TestCluster) async throws -> Void) throws
    {
        try TestCluster.run {
            $0.partBytesMin = 0
            if let bug { $0.injectedBugs = [bug] }
        } _: { cluster in
            await cluster.warmUp()
            try await body(cluster)
        }
    }

    @Test("An upload is not open before its manifest exists (U1)", arguments: [nil, InjectedBug.uploadBeforeManifest])
    func manifestFirst(bug: InjectedBug?) throws {
        try Self.run(bug) { cluster in
            let node = DelayedFailpoints(of: 0, in: cluster)
            node.arm(.creationBallot)
            async let upload = cluster[0].createUpload(object("a"))
            await node.reached(.creationBallot)
            await cluster.wait(.milliseconds(500))
            #expect((cluster.nodes[0].ledger.counts["accept upload"] == nil) == (bug == nil))
            node.open(.creationBallot)
            _ = try await upload
        }
    }

    @Test(
        "An upload opens in the present bucket, and leaves nothing in the cached one (U8)",
        arguments: [nil, InjectedBug.uploadTrustsCachedBucket]
    )
    func cachedBucket(bug: InjectedBug?) throws {
        try Self.run(bug) { cluster in
            try await cluster[1].deleteBucket(photos)
            try await cluster[1].createBucket(photos)
            let error = await code {
                _ = try await cluster[2].upload(cluster[0].createUpload(object("a")))
            }
            #expect(error == (bug == nil ? nil : .bucketNotFound))
            await cluster.wait()
            #expect(cluster.nodes[0].ledger.counts["drop manifest"] == 3)
        }
    }

    @Test(
        "A part is refused if its upload is aborted after the first read (U9)",
        arguments: [nil, InjectedBug.partTrustsFirstRead]
    )
    func secondRead(bug: InjectedBug?) throws {
        try Self.run(bug) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            var request = PutPartRequest(upload: upload, number: part(1))
            request.records = try await cluster[0].upload(upload).records
            try await cluster[1].abortUpload(upload)
            let error = await code {
                _ = try await cluster[0].putPart(request, body: TestBody(content(10)))
            }
            #expect(error == (bug == nil ? .uploadNotFound : nil))
        }
    }

    @Test(
        "A completion judges the sources that its hint lacks, too (U10)",
        arguments: [nil, InjectedBug.completionTrustsHint]
    )
    func incompleteHint(bug: InjectedBug?) throws {
        try Self.run(bug) { cluster in
            func copy(chunks: UInt64, of source: String, to target: String) async throws {
                let upload = try await cluster[0].createUpload(object(target))
                let request = CopyPartRequest(
                    source: object(source),
                    upload: upload,
                    number: part(1),
                    range: 0..<chunks * 20_000
                )
                let copied = try await cluster[1].copyPart(request).part
                let own = try await cluster[0].put(2, of: upload, content(1))
                _ = try await cluster[0].complete(upload, [copied, own])
            }
            let upload = try await cluster[0].createUpload(object("a"))
            var parts: [PartSummary] = []
            for number in 1...8 {
                parts.append(try await cluster[0].put(number, of: upload, content(20_000)))
            }
            _ = try await cluster[0].complete(upload, parts)
            try await copy(chunks: 2, of: "a", to: "b")
            // One chunk is half of "b", but only an eighth of what a reference to "b" would keep.
            try await copy(chunks: 1, of: "b", to: "c")
            await cluster.wait()
            #expect(cluster.chunks == 3 * (8 + 2 + (bug == nil ? 1 : 0)))
        }
    }
}
