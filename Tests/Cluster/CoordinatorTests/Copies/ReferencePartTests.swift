import ChunkClient
import Content
import Maintenance
import Manifests
import MetadataClient
import NIOCore
import ObjectStore
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Objects that clients copy in ranges, as they do above some size.
struct ReferencePartTests {
    private static func smallParts(_ settings: inout CoordinatorSettings) {
        settings.partBytesMin = 1
    }

    /// An object of parts, each of them one chunk.
    private static func object(
        _ name: String,
        parts: Int,
        bytes: Int,
        _ cluster: TestCluster
    ) async throws -> ByteBuffer {
        let upload = try await cluster[0].createUpload(ClusterSupport.object(name))
        var (stored, body): ([PartSummary], ByteBuffer) = ([], ByteBuffer())
        for number in 1...parts {
            let piece = content(bytes, seed: UInt64(number))
            stored.append(try await cluster[number].put(number, of: upload, piece))
            body.writeImmutableBuffer(piece)
        }
        _ = try await cluster[0].complete(upload, stored)
        await cluster.wait()
        return body
    }

    /// Copies an object in ranges of `bytes`, and completes the upload.
    @discardableResult
    private static func copy(
        _ source: String,
        _ size: Int,
        to target: String,
        ranges bytes: Int,
        _ cluster: TestCluster
    ) async throws -> ObjectSummary {
        let upload = try await cluster[0].createUpload(ClusterSupport.object(target))
        var parts: [PartSummary] = []
        for start in stride(from: 0, to: size, by: bytes) {
            let copied = try await cluster[parts.count].copyPart(
                CopyPartRequest(
                    source: ClusterSupport.object(source),
                    upload: upload,
                    number: part(parts.count + 1),
                    range: UInt64(start)..<UInt64(min(start + bytes, size))
                )
            )
            #expect(copied.mode == .reference && copied.bytesMoved == 0)
            parts.append(copied.part)
        }
        return try await cluster[1].complete(upload, parts)
    }

    @Test(
        "A copy in ranges shares every chunk, whatever the ranges' boundaries",
        arguments: [7_000, 50_000, 80_000, 125_000]
    )
    func cutAnywhere(bytes: Int) throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let body = try await Self.object("s", parts: 8, bytes: 50_000, cluster)
            let chunks = cluster.chunks
            #expect(chunks == 24)
            cluster.clearLedgers()
            try await Self.copy("s", body.readableBytes, to: "d", ranges: bytes, cluster)
            #expect(cluster.chunks == chunks)
            for node in cluster.nodes {
                #expect(node.ledger.counts["compose chunk"] == nil)
                #expect(node.ledger.counts["pull chunk"] == nil)
            }
            try await cluster[0].delete(ClusterSupport.object("s"))
            await cluster.collectAll()
            #expect(try await cluster[2].get(ClusterSupport.object("d")) == body)
            try await cluster[0].delete(ClusterSupport.object("d"))
            await cluster.collectAll()
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("A source can have more copies in ranges than its manifest has places")
    func manyCopies() throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = {
            Self.smallParts(&$0)
            $0.manifests.references = ReferenceLimits(versions: 2)
        }
        try TestCluster.run(settings: settings) { cluster in
            let body = try await Self.object("s", parts: 2, bytes: 50_000, cluster)
            for number in 0..<6 {
                try await Self.copy("s", 100_000, to: "d\(number)", ranges: 30_000, cluster)
            }
            #expect(cluster.chunks == 6)
            try await cluster[0].delete(ClusterSupport.object("s"))
            await cluster.collectAll()
            for number in 0..<6 {
                let target = ClusterSupport.object("d\(number)")
                #expect(try await cluster[number].get(target) == body)
                try await cluster[number].delete(target)
            }
            for _ in 0..<3 { await cluster.collectAll() }
            #expect(cluster.chunks == 0)
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("The share of a source that an object uses counts all its parts together")
    func shareOfAllParts() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let body = try await Self.object("s", parts: 8, bytes: 50_000, cluster)
            let upload = try await cluster[0].createUpload(ClusterSupport.object("d"))
            var (parts, wanted): ([PartSummary], ByteBuffer) = ([], ByteBuffer())
            for (place, chunk) in [1, 5, 1].enumerated() {
                let start = chunk * 50_000
                let copied = try await cluster[place].copyPart(
                    CopyPartRequest(
                        source: ClusterSupport.object("s"),
                        upload: upload,
                        number: part(place + 1),
                        range: UInt64(start)..<UInt64(start + 50_000)
                    )
                )
                parts.append(copied.part)
                let slice = try #require(body.getSlice(at: start, length: 50_000))
                wanted.writeImmutableBuffer(slice)
            }
            // Chunks 1 and 5 of 8, one of them twice: a quarter.
            _ = try await cluster[0].complete(upload, parts)
            #expect(cluster.chunks == 24)
            #expect(try await cluster[2].get(ClusterSupport.object("d")) == wanted)

            let second = try await cluster[0].createUpload(ClusterSupport.object("e"))
            let copied = try await cluster[1].copyPart(
                CopyPartRequest(
                    source: ClusterSupport.object("s"),
                    upload: second,
                    number: part(1),
                    range: 50_000..<100_000
                )
            )
            _ = try await cluster[0].complete(second, [copied.part])
            await cluster.wait()
            #expect(cluster.chunks == 24 + 3, "An eighth is copied.")
        }
    }

    @Test("An object that is copied from itself again and again keeps a few times its size at most")
    func rolling() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let log = ClusterSupport.object("log")
            var body = try await Self.object("log", parts: 6, bytes: 50_000, cluster)
            for round in 0..<20 {
                let upload = try await cluster[round].createUpload(log)
                let copied = try await cluster[round].copyPart(
                    CopyPartRequest(source: log, upload: upload, number: part(1), range: 50_000..<300_000)
                )
                let piece = content(50_000, seed: UInt64(100 + round))
                let own = try await cluster[round].put(2, of: upload, piece)
                _ = try await cluster[round].complete(upload, [copied.part, own])
                body = try #require(body.getSlice(at: 50_000, length: 250_000))
                body.writeImmutableBuffer(piece)
                await cluster.collectAll()
                #expect(cluster.chunks <= 3 * 6 * Int(ReferencePlan.leastShare))
            }
            #expect(try await cluster[0].get(log) == body)
        }
    }

    @Test("An upload that is aborted while its completion copies content leaves nothing")
    func abortedCompletion() throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = {
            Self.smallParts(&$0)
            $0.chunks.parallelPulls = 1
        }
        try TestCluster.run(countsRoundTrips: true, settings: settings) { cluster in
            _ = try await Self.object("s", parts: 24, bytes: 20_000, cluster)
            let before = cluster.chunks
            let upload = try await cluster[0].createUpload(ClusterSupport.object("d"))
            var parts: [PartSummary] = []
            for number in 1...4 {
                let copied = try await cluster[0].copyPart(
                    CopyPartRequest(
                        source: ClusterSupport.object("s"),
                        upload: upload,
                        number: part(number),
                        range: 10_000..<30_000
                    )
                )
                parts.append(copied.part)
            }
            let coordinator = cluster[1]
            async let completed = code { [parts] in
                _ = try await coordinator.complete(upload, parts)
            }
            while (coordinator.copyReports.first?.chunksDone ?? 0) < 1 {
                await cluster.wait(.milliseconds(10))
            }
            try await cluster[0].abortUpload(upload)
            for node in cluster.nodes { _ = await node.coordinator.maintenance.garbage.collect() }
            #expect(await completed == .uploadNotFound)
            await cluster.collectAll()
            #expect(cluster.chunks == before)
        }
    }

    @Test("After a list is sealed, no other list changes the parts that it names")
    func sealedFirst() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let body = try await Self.object("s", parts: 4, bytes: 50_000, cluster)
            let upload = try await cluster[0].createUpload(ClusterSupport.object("d"))
            var parts: [PartSummary] = []
            let ranges: [Range<UInt64>] = [0..<70_000, 70_000..<200_000]
            for (number, range) in ranges.enumerated() {
                let copied = try await cluster[number].copyPart(
                    CopyPartRequest(
                        source: ClusterSupport.object("s"),
                        upload: upload,
                        number: part(number + 1),
                        range: range
                    )
                )
                parts.append(copied.part)
            }
            // A completion of both parts that was interrupted after the seal.
            let found = try await cluster[0].metadata.openUpload(upload)
            let records = try await cluster[0].metadata.parts(
                parts.map(\.number),
                of: upload.id,
                found.target.key,
                found.target.bucket
            )
            let request = CompleteUploadRequest(
                upload: upload,
                parts: parts.map { PartClaim($0.number, etag: $0.etag) }
            )
            let assembly = try UploadAssembly(request, of: records, least: 1)
            let owner = ReferenceOwner.version(found.target.key, cluster[0].metadata.newVersion())
            let sealed = try await cluster[0].manifests.seal(
                found.upload.manifest,
                assembly.segments,
                lenders: Lenders(assembly.sources),
                for: Reference(owner: owner, ceiling: cluster[0].metadata.ceiling(for: found.target.key))
            )
            #expect(sealed == .added)

            #expect(await code { _ = try await cluster[1].complete(upload, [parts[1]]) } == .uploadConflict)
            _ = try await cluster[2].complete(upload, parts)
            #expect(try await cluster[1].get(ClusterSupport.object("d")) == body)
        }
    }

    @Test("Concurrent completions of one upload both copy content, and create one object")
    func completedTwice() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let body = try await Self.object("s", parts: 8, bytes: 50_000, cluster)
            let upload = try await cluster[0].createUpload(ClusterSupport.object("d"))
            let copied = try await cluster[0].copyPart(
                CopyPartRequest(
                    source: ClusterSupport.object("s"),
                    upload: upload,
                    number: part(1),
                    range: 10_000..<90_000
                )
            )
            let outcomes = await withTaskGroup(of: ClusterError.Code?.self) { group in
                for number in 0..<3 {
                    group.addTask {
                        await code {
                            _ = try await cluster[number].complete(upload, [copied.part])
                        }
                    }
                }
                return await group.reduce(into: []) { $0.append($1) }
            }
            #expect(outcomes.contains(nil))
            // If the upload is closed between two steps of a completion, the client repeats it.
            #expect(outcomes.allSatisfy { $0 == nil || $0 == .uploadNotFound || $0 == .busy })
            _ = try await cluster[2].complete(upload, [copied.part])
            let wanted = body.getSlice(at: 10_000, length: 80_000)
            #expect(try await cluster[1].get(ClusterSupport.object("d")) == wanted)
            try await cluster[0].delete(ClusterSupport.object("s"))
            try await cluster[0].delete(ClusterSupport.object("d"))
            for _ in 0..<3 { await cluster.collectAll() }
            #expect(cluster.chunks == 0)
        }
    }
}
