import Coordinator
import Maintenance
import NIOCore
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Reading the parts of uploads, and how long they exist.
struct OpenPartTests {
    private static func smallParts(_ settings: inout CoordinatorSettings) {
        settings.partBytesMin = 0
    }

    private static func read(
        _ number: Int,
        of upload: UploadName,
        at coordinator: Coordinator,
        _ range: Range<UInt64>? = nil
    ) async throws -> ByteBuffer? {
        let lookup = try await coordinator.openPart(part(number), of: upload)
        guard case .part(let found) = lookup.content else { return nil }
        let reader = found.read(range ?? 0..<found.size)
        var content = ByteBuffer()
        while var piece = try await reader.next() { content.writeBuffer(&piece) }
        return content
    }

    @Test("Parts can be read while their upload is open, and as long as its object exists")
    func states() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            let bodies = [1: content(10), 3: content(Limit.chunkBytes + 9, seed: 3)]
            var parts: [PartSummary] = []
            for (number, body) in bodies.sorted(by: { $0.key < $1.key }) {
                parts.append(try await cluster[number].put(number, of: upload, body))
            }
            for isCompleted in [false, true] {
                if isCompleted {
                    _ = try await cluster[1].complete(upload, parts)
                    // The rows of the parts are removed by now.
                    await cluster.collectAll()
                }
                for (number, body) in bodies {
                    #expect(try await Self.read(number, of: upload, at: cluster[2]) == body)
                }
                let start = UInt64(Limit.chunkBytes) - 3
                let piece = try await Self.read(3, of: upload, at: cluster[1], start..<start + 8)
                #expect(piece == bodies[3]?.getSlice(at: Int(start), length: 8))
                #expect(try await Self.read(2, of: upload, at: cluster[0]) == nil)
            }
            try await cluster[0].delete(object("a"))
            #expect(await code { _ = try await cluster[2].openPart(part(1), of: upload) } == .uploadNotFound)
        }
    }

    @Test("A part by reference is read like its source", .slow)
    func reference() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let source = content(3 * Limit.chunkBytes)
            try await cluster[0].put(object("s"), source)
            let upload = try await cluster[1].createUpload(object("a"))
            let copy = CopyPartRequest(
                source: object("s"),
                upload: upload,
                number: part(1),
                range: 100..<UInt64(Limit.chunkBytes + 200)
            )
            #expect(try await cluster[1].copyPart(copy).mode == .reference)
            let expected = source.getSlice(at: 100, length: Limit.chunkBytes + 100)
            #expect(try await Self.read(1, of: upload, at: cluster[2]) == expected)
        }
    }

    @Test("An object has number, size, ETag and checksum of its parts; so has its copy")
    func list() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            var parts: [PartSummary] = []
            // Too many segments for the version, which then has no list of its own.
            for number in 1...Limit.inlineRuns + 1 {
                let checksum = Checksum(algorithm: .crc32, value: [0, 0, 0, UInt8(number)])
                let request = PutPartRequest(upload: upload, number: part(2 * number), checksums: [checksum])
                let body = TestBody(content(number))
                parts.append(try await cluster[number].putPart(request, body: body))
            }
            _ = try await cluster[1].complete(upload, parts) { request in
                request.checksums = { _, parts in parts[0].checksums }
            }
            _ = try await cluster[2].copy(CopyRequest(source: object("a"), target: object("b")))
            for coordinator in [cluster[0], cluster[2]] {
                let list = try #require(try await coordinator.open(object("a")).parts())
                #expect(list.count == parts.count)
                for (index, part) in parts.enumerated() {
                    let listed = list[index]
                    #expect(listed.number == part.number && listed.size == part.size)
                    #expect(listed.etag == part.etag && listed.checksum == part.checksums.first)
                }
                #expect(try await coordinator.open(object("b")).parts() == list)
            }
        }
    }

    @Test("An empty part is found by the number that its object was completed with")
    func emptyPart() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            var parts: [PartSummary] = []
            for (number, size) in [(1, 50_000), (2, 0), (3, 0)] {
                parts.append(try await cluster[0].put(number, of: upload, content(size)))
            }
            let (listed, others) = ([parts[0], parts[1]], [parts[0], parts[2]])
            // The list is sealed, but the object does not exist yet.
            let step = DelayedFailpoints(of: 0, in: cluster)
            step.arm(.accept)
            async let object = cluster[0].complete(upload, listed)
            await step.reached(.accept)
            // The seal runs beside the step that is delayed.
            await cluster.wait(.milliseconds(50))
            let refusal = await code { _ = try await cluster[1].complete(upload, others) }
            #expect(refusal == .uploadConflict)
            step.open(.accept)
            let completed = try await object
            #expect(completed.size == 50_000)
            #expect(try await Self.read(2, of: upload, at: cluster[2]) == ByteBuffer())
            #expect(try await Self.read(3, of: upload, at: cluster[2]) == nil)
        }
    }

    @Test("A part whose body ends early leaves no chunks while its upload is open")
    func brokenBody() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            let body = content(2 * Limit.chunkBytes)
            let request = PutPartRequest(upload: upload, number: part(1))
            let sources: [any BodySource] = [TestBody(body, breaksOff: true), AbandonedBody(body)]
            for source in sources {
                #expect(await code { _ = try await cluster[1].putPart(request, body: source) } != nil)
                await cluster.wait()
                #expect(cluster.chunks == 0)
                #expect(await cluster.parts == 0)
            }
            // Acknowledged content stays, once, however often it is sent.
            let checksum = Checksum(algorithm: .crc32, value: [1, 2, 3, 4])
            for node in 0..<3 {
                _ = try await cluster[node].putPart(
                    PutPartRequest(upload: upload, number: part(1), checksums: [checksum]),
                    body: TestBody(content(50_000))
                )
                await cluster.wait()
                #expect(cluster.chunks == 3)
            }
            #expect(try await Self.read(1, of: upload, at: cluster[0]) == content(50_000))
        }
    }

    @Test("Chunks of a body that ended early are not repaired where they could not be written")
    func noRepairs() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            cluster.isolate(2)
            let request = PutPartRequest(upload: upload, number: part(1))
            let body = TestBody(content(2 * Limit.chunkBytes), breaksOff: true)
            #expect(await code { _ = try await cluster[0].putPart(request, body: body) } != nil)
            await cluster.wait(.seconds(30))
            #expect(cluster.chunks == 0)
            #expect(cluster[0].maintenance.repair.status.waiting == 0)
        }
    }

    @Test("A part whose row cannot be changed leaves no chunks, however often it is sent")
    func refusedChange() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            try await cluster[1].put(1, of: upload, content(50_000))
            await cluster.wait()
            let row = try #require(cluster.keys(at: 0).first { if case .part = $0 { true } else { false } })
            // Damaged copies do not count.
            for index in 1...2 { try await cluster.damage(row, at: index) }
            for seed in UInt64(2)...3 {
                let body = content(50_000, seed: seed)
                let error = await code { try await cluster[0].put(1, of: upload, body) }
                #expect(error == .quorumUnavailable)
                await cluster.wait()
                #expect(cluster.chunks == 3)
            }
        }
    }

    @Test("A part that is stored again names its new chunks if the existing ones are lost")
    func lostChunks() throws {
        try TestCluster.run(settings: Self.smallParts) { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            let body = content(50_000)
            let checksum = Checksum(algorithm: .crc32, value: [1, 2, 3, 4])
            let request = PutPartRequest(upload: upload, number: part(1), checksums: [checksum])
            _ = try await cluster[0].putPart(request, body: TestBody(body))
            await cluster.wait()
            let list = PeerRequest.listChunks(after: nil, limit: Limit.chunkNames)
            guard case .chunkNames(let names)? = await cluster.ask(0, list) else {
                Issue.record("The node does not say what it has.")
                return
            }
            for index in 0..<3 { await cluster.ask(index, .dropCopies(names)) }
            #expect(cluster.chunks == 0)
            let stored = try await cluster[1].putPart(request, body: TestBody(body))
            _ = try await cluster[2].complete(upload, [stored])
            #expect(try await cluster[0].get(object("a")) == body)
        }
    }
}

/// A complete body from a client that has disconnected.
private actor AbandonedBody: BodySource {
    private var content: ByteBuffer?

    init(_ content: ByteBuffer) { self.content = content }

    func next() -> ByteBuffer? {
        defer { self.content = nil }
        return self.content
    }

    func isAbandoned() -> Bool { true }
}
