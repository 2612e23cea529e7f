import Content
import Maintenance
import Manifests
import MetadataClient
import NIOCore
import ObjectStore
import PeerProtocol
import Register
import SimulatedRuntime
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Content with more copies than one manifest has room for.
struct ChildManifestTests {
    private static func copy(_ source: String, _ target: String) -> CopyRequest {
        CopyRequest(source: object(source), target: object(target))
    }

    /// The manifest that an object names.
    private static func manifest(of name: String, _ cluster: TestCluster) async throws -> ManifestID {
        let key = try await cluster.register(object(name)).key
        let state = try await cluster[0].metadata.read(key)
        let version = try #require(try ObjectRecord(state.value).current)
        guard case .manifest(let manifest, _, _, _) = version.content else {
            throw TestFailure("\(name) is inline")
        }
        return manifest
    }

    private static func record(_ manifest: ManifestID, _ cluster: TestCluster) async throws -> ManifestRecord? {
        try await cluster[0].metadata.read(.manifest(manifest)).body.map {
            try ManifestRecord(decoding: $0)
        }
    }

    @Test("A copy for which a manifest has no room references a child, and moves no content")
    func overflow() throws {
        try TestCluster.run(versionReferences: 2) { cluster in
            let body = content(50_000)
            try await cluster[0].put(object("s"), body)
            for number in 0..<4 {
                let result = try await cluster[0].copy(Self.copy("s", "d\(number)"))
                #expect(result.mode == .reference)
                #expect(result.bytesMoved == 0)
            }
            await cluster.wait()
            #expect(cluster.chunks == 3)
            let root = try await Self.manifest(of: "s", cluster)
            #expect(try await Self.manifest(of: "d0", cluster) == root)
            let child = try await Self.manifest(of: "d1", cluster)
            #expect(child != root)
            #expect(try await Self.manifest(of: "d2", cluster) == child, "It has room for two.")
            let other = try await Self.manifest(of: "d3", cluster)
            #expect(other != child)
            let record = try #require(try await Self.record(child, cluster))
            #expect(record.borrows == [root])
            #expect(record.references.count == 2)
            let parent = try #require(try await Self.record(root, cluster))
            #expect(parent.segments == record.segments)
            #expect(parent.references.map(\.owner).contains(.manifest(child)))
            #expect(parent.references.map(\.owner).contains(.manifest(other)))

            // The source and its last copies are deleted: the children keep the content.
            try await cluster[0].delete(object("s"))
            try await cluster[0].delete(object("d0"))
            try await cluster[0].delete(object("d3"))
            await cluster.collectAll()
            #expect(cluster.chunks == 3)
            #expect(try await Self.record(root, cluster)?.references.map(\.owner) == [.manifest(child)])
            #expect(try await Self.record(other, cluster) == nil, "A tombstone.")
            #expect(try await cluster[1].get(object("d2")) == body)
            try await cluster[1].delete(object("d1"))
            try await cluster[2].delete(object("d2"))
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
            #expect(try await Self.record(root, cluster) == nil)
            #expect(try await Self.record(child, cluster) == nil)
        }
    }

    /// The number of ancestors of an object's manifest.
    private static func depth(of name: String, _ cluster: TestCluster) async throws -> Int {
        var (manifest, depth) = (try await Self.manifest(of: name, cluster), 0)
        while let parent = try await Self.record(manifest, cluster)?.borrows.first {
            (manifest, depth) = (parent, depth + 1)
        }
        return depth
    }

    @Test("Copies of copies form a shallow tree, whose last leaf keeps the content")
    func copiesOfCopies() throws {
        try TestCluster.run(within: ReferenceLimits(versions: 1, children: 3)) { cluster in
            let body = content(50_000)
            try await cluster[0].put(object("0"), body)
            for number in 0..<40 { _ = try await cluster[number].copy(Self.copy("\(number)", "\(number + 1)")) }
            #expect((2...5).contains(try await Self.depth(of: "40", cluster)))
            for number in 0..<40 { try await cluster[number].delete(object("\(number)")) }
            await cluster.collectAll()
            #expect(cluster.chunks == 3)
            #expect(try await cluster[1].get(object("40")) == body)
            try await cluster[1].delete(object("40"))
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("A path of full manifests, however long, stops no copy")
    func fullPath() throws {
        try TestCluster.run(within: ReferenceLimits(versions: 1, children: 2)) { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            var parent = try await Self.manifest(of: "s", cluster)
            let upload = try await cluster[0].createUpload(object("d"))
            let wanted = ReferenceRequest(borrower: try await cluster[0].metadata.openUpload(upload).upload.manifest)
            // Only the newest child of each level has children, as after many parallel copies in format 9.
            for _ in 0..<12 {
                let record = try #require(try await Self.record(parent, cluster))
                _ = try await cluster[0].manifests.createChild(of: parent, record, for: wanted)
                parent = try #require(try await cluster[0].manifests.createChild(of: parent, record, for: wanted))
            }
            for number in 0..<9 {
                #expect(try await cluster[number].copy(Self.copy("s", "d\(number)")).mode == .reference)
            }
        }
    }

    @Test("A child whose parent is deleted meanwhile is used by no version, and is deleted")
    func parentDies() throws {
        try TestCluster.run(versionReferences: 1) { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let root = try await Self.manifest(of: "s", cluster)
            let record = try #require(try await Self.record(root, cluster))
            try await cluster[0].delete(object("s"))
            await cluster.collectAll()
            let target = try await cluster.register(object("d"))
            let shared = SharedContent(
                manifest: root,
                storageClass: .standard,
                segments: record.segments,
                digest: ManifestRecord.digest(of: record.segments)
            )
            let wanted = ReferenceRequest(
                key: target.key,
                versionID: VersionID(high: 1, low: 1),
                ceiling: cluster.ballot().ceiling,
                generation: target.generation
            )
            #expect(try await cluster[1].manifests.addReference(to: shared, for: wanted) == nil)
            // As if it had been full and alive when it was read.
            #expect(try await cluster[1].manifests.createChild(of: root, record, for: wanted) == nil)
            await cluster.collectAll()
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("A child created for an upload stays until that is closed: other parts may reference it")
    func childOfUpload() throws {
        try TestCluster.run(versionReferences: 1) { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let root = try await Self.manifest(of: "s", cluster)
            let record = try #require(try await Self.record(root, cluster))
            try await cluster[0].delete(object("s"))
            await cluster.collectAll()
            let upload = try await cluster[0].createUpload(object("d"))
            let manifest = try await cluster[0].metadata.openUpload(upload).upload.manifest
            let wanted = ReferenceRequest(borrower: manifest)
            #expect(try await cluster[1].manifests.createChild(of: root, record, for: wanted) == nil)
            await cluster.collectAll()
            let left = await cluster.leftManifests().filter { $0 != manifest }
            let child = try #require(left.first)
            #expect(try await Self.record(child, cluster)?.references.count == 1)
            #expect(try await cluster[2].maintenance.orphans.releaseOrphans(of: child) == 0)
            try await cluster[1].abortUpload(upload)
            await cluster.collectAll()
            #expect(try await cluster[2].maintenance.orphans.releaseOrphans(of: child) == 1)
            await cluster.collectAll()
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("When a manifest and all its children are full, copies reference grandchildren", .slow)
    func manyChildren() throws {
        try TestCluster.run(versionReferences: 1) { cluster in
            try await cluster[0].put(object("s"), content(20_000))
            // One references the root itself; each child has room for one more.
            let count = Limit.childReferences + 3
            for number in 0..<count {
                let result = try await cluster[number].copy(Self.copy("s", "d\(number)"))
                #expect(result.mode == .reference)
            }
            let root = try await Self.manifest(of: "s", cluster)
            let parent = try #require(try await Self.record(root, cluster))
            #expect(parent.references.count == 1 + Limit.childReferences)
            let last = try await Self.manifest(of: "d\(count - 1)", cluster)
            #expect(!parent.references.map(\.owner).contains(.manifest(last)))
            await cluster.wait()
            #expect(cluster.chunks == 3)
        }
    }
}

extension TestCluster {
    /// Runs `body` with manifests that have room for so many versions.
    static func run(versionReferences: Int, _ body: @escaping @Sendable (TestCluster) async throws -> Void) throws {
        try Self.run(within: ReferenceLimits(versions: versionReferences), body)
    }

    static func run(within limits: ReferenceLimits, _ body: @escaping @Sendable (TestCluster) async throws -> Void)
        throws
    {
        try Self.run(settings: { $0.manifests.references = limits }, body)
    }
}

struct TestFailure: Error {
    let text: String

    init(_ text: String) { self.text = text }
}

extension TestCluster {
    /// Manifests of which any node has a record, deleted or not.
    func leftManifests() async -> [ManifestID] {
        var left: Set<ManifestID> = []
        for index in self.nodes.indices {
            for key in self.keys(at: index) {
                guard case .manifest(let manifest) = key,
                    case .row(_, let value)? = await self.ask(index, .read, about: key), value?.body != nil
                else { continue }
                left.insert(manifest)
            }
        }
        return left.sorted()
    }
}
