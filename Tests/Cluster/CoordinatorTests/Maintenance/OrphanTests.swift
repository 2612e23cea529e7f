import Content
import Maintenance
import Manifests
import MetadataClient
import NIOCore
import ObjectStore
import PeerProtocol
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing
import Wire

@testable import ClusterSupport
@testable import Coordinator

/// The orphan search finds and removes what interrupted operations have left.
struct OrphanTests {
    private static func run(
        bugs: Set<InjectedBug> = [],
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        try TestCluster.run(
            settings: {
                $0.maintenance.orphanAge = .zero
                $0.injectedBugs = bugs
            },
            body
        )
    }

    private static func shared(_ name: String, _ cluster: TestCluster) async throws -> SharedContent {
        let key = try await cluster.register(object(name)).key
        let version = try #require(try ObjectRecord(try await cluster[0].metadata.read(key).value).current)
        guard case .manifest(let manifest, let segments, let digest, _) = version.content else {
            throw TestFailure("\(name) is inline")
        }
        return SharedContent(manifest: manifest, storageClass: version.storageClass, segments: segments, digest: digest)
    }

    /// A reference for a version of `target` that node 0 is about to create.
    private static func wanted(_ target: String, _ cluster: TestCluster) async throws -> ReferenceRequest {
        let (key, generation) = try await cluster.register(object(target))
        return ReferenceRequest(
            key: key,
            versionID: cluster[0].metadata.newVersion(),
            ceiling: cluster[0].metadata.ceiling(for: key),
            generation: generation
        )
    }

    private static func references(_ manifest: ManifestID, _ cluster: TestCluster) async throws -> [Reference] {
        let state = try await cluster[0].metadata.read(.manifest(manifest))
        return try state.body.map { try ManifestRecord(decoding: $0).references } ?? []
    }

    /// Some pages of the orphan search on every node.
    @discardableResult
    private static func findOrphans(_ cluster: TestCluster, times: Int = 1) async -> OrphanSummary {
        var total = OrphanSummary()
        for _ in 0..<times {
            for node in cluster.nodes {
                let summary = await node.coordinator.maintenance.orphans.search()
                total.released += summary.released
                total.confirmed += summary.confirmed
                total.creationsPrevented += summary.creationsPrevented
                total.chunksDeleted += summary.chunksDeleted
                total.missing += summary.missing
            }
        }
        return total
    }

    @Test("The reference of a finished operation is released; one in use is confirmed")
    func orphanedReference() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let shared = try await Self.shared("s", cluster)
            let wanted = try await Self.wanted("d", cluster)
            _ = try #require(try await cluster[0].manifests.addReference(to: shared, for: wanted))
            #expect(try await Self.references(shared.manifest, cluster).count == 2)
            let summary = await Self.findOrphans(cluster)
            #expect(summary.released == 1)
            #expect(summary.confirmed == 1)
            let left = try await Self.references(shared.manifest, cluster)
            #expect(left.map(\.confirmed) == [true])
            // A confirmed reference is not checked again.
            await cluster.wait()
            cluster.clearLedgers()
            await Self.findOrphans(cluster)
            #expect(cluster.nodes.allSatisfy { $0.ledger.counts["accept manifest"] == nil })
            try await cluster[1].delete(object("s"))
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("An operation whose reference was released uses a ballot above its ceiling")
    func released() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let shared = try await Self.shared("s", cluster)
            let wanted = try await Self.wanted("d", cluster)
            let prepared = try #require(await cluster[0].metadata.promise(wanted.key))
            _ = try #require(try await cluster[0].manifests.addReference(to: shared, for: wanted))
            await Self.findOrphans(cluster)
            let state = try await cluster[0].metadata.read(wanted.key)
            #expect(state.ballot > wanted.ceiling, "The evidence has a ballot above the ceiling.")
            let accept = RegisterRequest.accept(
                prepared.ballot,
                .first(body: [], operation: OperationID(1)),
                generation: wanted.generation
            )
            for index in cluster.nodes.indices {
                guard case .conflict? = await cluster.ask(index, accept, about: wanted.key) else {
                    Issue.record("The accept that was on its way is taken.")
                    return
                }
            }
        }
    }

    @Test("A write that reached one node before its bucket was deleted leaves nothing behind")
    func lateForBucket() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let shared = try await Self.shared("s", cluster)
            let wanted = try await Self.wanted("d", cluster)
            let held = try #require(try await cluster[0].manifests.addReference(to: shared, for: wanted))
            let source = try await cluster.register(object("s")).key
            let state = try await cluster[0].metadata.read(source)
            var late = try #require(try ObjectRecord(state.value).current)
            late.id = wanted.entry
            late.content = held.content(shared.segments)
            let record = ObjectRecord(versions: [late], garbage: [], modified: late.modified)
            let accept = RegisterRequest.accept(
                cluster.ballot(),
                .first(body: record.encoded, operation: OperationID(1)),
                generation: wanted.generation
            )
            #expect(await cluster.ask(2, accept, about: wanted.key) == .accepted)
            try await cluster[0].delete(object("s"))
            cluster.isolate(2)
            try await cluster[0].deleteBucket(photos)
            cluster.network.restoreLinks()
            await Self.findOrphans(cluster)
            for index in cluster.nodes.indices {
                _ = await cluster[index].maintenance.antiEntropy.compare()
            }
            await cluster.collectAll()
            await Self.findOrphans(cluster)
            #expect(try await cluster[1].metadata.read(wanted.key).body == nil)
            #expect(cluster.chunks == 0)
        }
    }

    @Test("The orphan search skips operations in flight, until they have finished")
    func inFlight() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let shared = try await Self.shared("s", cluster)
            let wanted = try await Self.wanted("d", cluster)
            // Like the temporary reference of a long independent copy.
            cluster[0].manifests.begin([.version(wanted.entry)])
            _ = try #require(try await cluster[0].manifests.addReference(to: shared, for: wanted))
            #expect(await Self.findOrphans(cluster, times: 5).released == 0)
            cluster[0].manifests.end([.version(wanted.entry)])
            #expect(await Self.findOrphans(cluster).released == 1)
        }
    }

    /// Stores a chunk of a manifest on all nodes.
    private static func store(_ name: ChunkName, _ cluster: TestCluster) async {
        let chunk = StoredChunk.encode(content(1_000), with: .zstd)
        for index in cluster.nodes.indices { await cluster.ask(index, .writeChunk(name, chunk)) }
    }

    private static func chunk(_ manifest: ManifestID, part: UInt16 = 0) -> ChunkName {
        ChunkName(manifest: manifest, part: part, attempt: 0, index: 0)
    }

    @Test(
        "One late answer does not fail an operation in flight; a silent node's is abandoned",
        arguments: [(3, 0), (60, 1)]
    )
    func lateAnswer(seconds: Int, creationsPrevented: Int) throws {
        try Self.run { cluster in
            let wanted = try await Self.wanted("d", cluster)
            let manifest = cluster[0].metadata.ballots.manifest(in: wanted.key.partition)
            await Self.store(Self.chunk(manifest), cluster)
            cluster[0].manifests.begin([.manifest(manifest)])
            cluster.network.clog(from: cluster.nodes[0].machine, to: cluster.nodes[1].machine, for: .seconds(seconds))
            let summary = await cluster.nodes[1].coordinator.maintenance.orphans.search()
            #expect(summary.creationsPrevented == creationsPrevented)
        }
    }

    @Test("R7: chunks without a manifest are deleted once its creation is prevented")
    func orphanChunks() throws {
        try Self.run { cluster in
            let wanted = try await Self.wanted("d", cluster)
            let manifest = cluster[0].metadata.ballots.manifest(in: wanted.key.partition)
            await Self.store(Self.chunk(manifest), cluster)
            #expect(cluster.chunks == 3)
            cluster[0].manifests.begin([.manifest(manifest)])
            #expect(await Self.findOrphans(cluster).chunksDeleted == 0)
            cluster[0].manifests.end([.manifest(manifest)])
            let summary = await Self.findOrphans(cluster)
            #expect(summary.chunksDeleted == 3)
            #expect(summary.creationsPrevented > 0)
            #expect(cluster.chunks == 0)
            // Its creation arrives too late.
            let refusal = await code {
                try await cluster[0].manifests.create(
                    manifest,
                    as: .standard,
                    segments: [SegmentRun(manifest: manifest, length: 1_000)],
                    for: wanted.reference
                )
            }
            #expect(refusal == .busy)
            await cluster.collectAll()
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("R7 with the bug: a manifest that is created late has no chunks")
    func absentManifestIsDeleted() throws {
        try Self.run(bugs: [.absentManifestIsDeleted]) { cluster in
            let wanted = try await Self.wanted("d", cluster)
            let manifest = cluster[0].metadata.ballots.manifest(in: wanted.key.partition)
            await Self.store(Self.chunk(manifest), cluster)
            await Self.findOrphans(cluster)
            try await cluster[0].manifests.create(
                manifest,
                as: .standard,
                segments: [SegmentRun(manifest: manifest, length: 1_000)],
                for: wanted.reference
            )
            #expect(cluster.chunks == 0, "The loss that the rule prevents.")
        }
    }

    @Test("A chunk that arrives after its manifest's tombstone was written is deleted")
    func straggler() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let shared = try await Self.shared("s", cluster)
            try await cluster[0].delete(object("s"))
            await cluster.collectAll()
            await Self.store(shared.segments[0].chunk(0), cluster)
            #expect(cluster.chunks == 3)
            #expect(await Self.findOrphans(cluster).chunksDeleted == 3)
            #expect(cluster.chunks == 0)
        }
    }

    @Test("Chunks that a sealed manifest does not list are deleted; those of an open one stay")
    func unlisted() throws {
        try Self.run { cluster in
            let wanted = try await Self.wanted("d", cluster)
            let manifest = cluster[0].metadata.ballots.manifest(in: wanted.key.partition)
            for part in [UInt16(1), 2] {
                await Self.store(Self.chunk(manifest, part: part), cluster)
            }
            cluster[0].manifests.begin([.manifest(manifest), .version(wanted.entry)])
            try await cluster[0].manifests.create(manifest, as: .standard, segments: nil, for: wanted.reference)
            await Self.findOrphans(cluster)
            #expect(cluster.chunks == 6)
            let segments = [SegmentRun(manifest: manifest, part: 2, length: 1_000)]
            let sealed = try await cluster[0].manifests.seal(manifest, segments, for: wanted.reference)
            #expect(sealed == .added)
            #expect(await Self.findOrphans(cluster).chunksDeleted == 3)
            #expect(cluster.chunks == 3)
            // Then its operation ends without a version: nothing is left.
            cluster[0].manifests.end([.manifest(manifest), .version(wanted.entry)])
            await Self.findOrphans(cluster)
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("A live version without a reference is found, and referenced again")
    func missingReference() throws {
        try Self.run(bugs: [.copyWithoutReference]) { cluster in
            let body = content(50_000)
            try await cluster[0].put(object("s"), body)
            _ = try await cluster[1].copy(CopyRequest(source: object("s"), target: object("d")))
            await cluster.wait()
            #expect(await Self.findOrphans(cluster).missing == 1)
            try await cluster[0].delete(object("s"))
            await cluster.collectAll()
            #expect(try await cluster[2].get(object("d")) == body)
            #expect(await Self.findOrphans(cluster).missing == 0)
        }
    }

    @Test("R8: the reference of a missing child is released once the child's creation is prevented")
    func absentChild() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let shared = try await Self.shared("s", cluster)
            let (child, record) = try await Self.linkedChild(of: shared, cluster)
            #expect(await Self.findOrphans(cluster).released == 1)
            let refusal = await code {
                try await cluster[0].manifests.create(child, record)
            }
            #expect(refusal == .busy)
        }
    }

    @Test("R8 with the bug: a child that is created late has no content")
    func absentIsTombstone() throws {
        try Self.run(bugs: [.absentOwnerIsDeleted]) { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let shared = try await Self.shared("s", cluster)
            let (child, record) = try await Self.linkedChild(of: shared, cluster)
            await Self.findOrphans(cluster)
            try await cluster[0].manifests.create(child, record)
            try await cluster[0].delete(object("s"))
            await cluster.collectAll()
            #expect(try await Self.references(child, cluster).count == 1)
            #expect(cluster.chunks == 0, "The loss that the rule prevents.")
        }
    }

    /// References the parent for a child that does not exist yet.
    private static func linkedChild(
        of shared: SharedContent,
        _ cluster: TestCluster
    ) async throws -> (ManifestID, ManifestRecord) {
        let wanted = try await Self.wanted("d", cluster)
        let child = cluster[0].metadata.ballots.manifest(in: wanted.key.partition)
        let link = ManifestReference(
            manifest: shared.manifest,
            owner: .manifest(child),
            digest: shared.digest,
            ceiling: .zero
        )
        #expect(try await cluster[0].manifests.addReference(link) == .added)
        let record = ManifestRecord(
            state: .sealed,
            storageClass: .standard,
            segments: shared.segments,
            borrows: [shared.manifest],
            references: [wanted.reference]
        )
        return (child, record)
    }

    @Test("A ceiling raised by a late retry does not keep deleted content for ever")
    func raisedCeiling() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let shared = try await Self.shared("s", cluster)
            await Self.findOrphans(cluster)
            let reference = try await Self.references(shared.manifest, cluster)[0]
            #expect(reference.confirmed)
            let raised = ManifestReference(
                manifest: shared.manifest,
                owner: reference.owner,
                digest: shared.digest,
                ceiling: reference.ceiling.ceiling.ceiling
            )
            #expect(try await cluster[1].manifests.addReference(raised) == .added)
            try await cluster[0].delete(object("s"))
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("Other nodes release what a node had deleted before it went down; tombstones follow later")
    func otherCollectors() throws {
        try Self.run { cluster in
            var cluster = cluster
            try await cluster[0].put(object("s"), content(50_000))
            await cluster.wait()
            let shared = try await Self.shared("s", cluster)
            let key = try await cluster.register(object("s")).key
            let first = try #require(cluster.nodes.firstIndex { $0.coordinator.metadata.turn(of: key) == 0 })
            try await cluster[first].delete(object("s"))
            cluster.nodes[first].machine.crash()
            cluster.network.crashed(cluster.nodes[first].storage.id)
            await cluster.wait(.seconds(120))
            for index in cluster.nodes.indices where index != first {
                _ = await cluster[index].maintenance.garbage.collect()
            }
            let record = try await cluster[first + 1].metadata.read(key).value
            #expect(try ObjectRecord(record).garbage.isEmpty)
            #expect(try await cluster[first + 1].manifests.preventCreation(shared.manifest) == .deleted(borrows: []))
            cluster = try await cluster.restarted(first)
            await cluster.wait()
            await cluster.tidyUp()
            #expect(cluster.chunks == 0)
            #expect(await cluster.leftManifests().isEmpty)
        }
    }
}

/// Reference requests for versions.
extension ReferenceRequest {
    fileprivate var version: (key: RegisterKey, entry: VersionID) {
        guard case .version(let key, let entry) = self.reference.owner else {
            preconditionFailure("Requested for \(self.reference.owner)")
        }
        return (key, entry)
    }

    fileprivate var key: RegisterKey { self.version.key }
    fileprivate var entry: VersionID { self.version.entry }
}
