import ChunkClient
import Content
import Maintenance
import Manifests
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// A layout change is done when all content is on its new replicas.
@Suite(.slow)
struct ContentMigrationTests {
    private static let large = content(2 * Limit.chunkBytes + 5)
    private static let small = content(100_000)

    private static func crash(_ index: Int, _ cluster: TestCluster) {
        cluster.nodes[index].machine.crash()
        cluster.network.crashed(cluster.nodes[index].storage.id)
    }

    private static func isolate(_ index: Int, in cluster: TestCluster) {
        for other in cluster.nodes.indices where other != index {
            let (lost, rest) = (cluster.nodes[index].machine, cluster.nodes[other].machine)
            cluster.network.cut(from: lost, to: rest)
            cluster.network.cut(from: rest, to: lost)
        }
    }

    /// A cluster of three, and a fourth node that is not a member yet.
    private static func run(
        bugs: Set<InjectedBug> = [],
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        try TestCluster.run(settings: Self.settings(bugs)) { cluster in
            let cluster = try await cluster.adding(cluster.simulator.machine("n4"))
            await cluster.wait(.seconds(1))
            try await body(cluster)
        }
    }

    private static func settings(_ bugs: Set<InjectedBug>) -> @Sendable (inout CoordinatorSettings) -> Void {
        { $0.injectedBugs = bugs }
    }

    private static func has(_ chunk: ChunkName, _ node: TestCluster.Node) async -> Bool {
        let request = PeerRequest.readChunk(chunk, blocks: nil)
        let message = request.message(epoch: node.storage.layouts.epoch)
        let reply = await node.storage.handle(message, from: node.storage.id)
        if case .blocks? = try? PeerReply(reply) { return true }
        return false
    }

    private static func chunks(_ node: TestCluster.Node) async -> [ChunkName] {
        let request = PeerRequest.listChunks(after: nil, limit: Limit.chunkNames)
        let message = request.message(epoch: node.storage.layouts.epoch)
        let reply = await node.storage.handle(message, from: node.storage.id)
        guard case .chunkNames(let names)? = try? PeerReply(reply) else { return [] }
        return names
    }

    /// Copies of each chunk that any of the nodes has, on these nodes.
    private static func copies(_ cluster: TestCluster, _ indices: [Int]) async -> [Int] {
        // A node does not reply while it adopts the next layout.
        await cluster.wait(.seconds(1))
        var counts: [ChunkName: Int] = [:]
        for index in indices {
            for chunk in await self.chunks(cluster.nodes[index]) where await self.has(chunk, cluster.nodes[index]) {
                counts[chunk, default: 0] += 1
            }
        }
        return counts.sorted { $0.key < $1.key }.map(\.value)
    }

    // MARK: - Content that is migrated

    @Test("When a layout change is done, the removed node may be lost, and then another one")
    func scrapped() throws {
        try Self.run { cluster in
            for number in 0..<12 { try await cluster[0].put(object("\(number)"), Self.small) }
            await cluster.wait()
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            _ = try await cluster[1].membership.changeLayout(.replace(third.id, by: new.description))
            Self.crash(2, cluster)
            cluster.nodes[2].machine.disk.wipe()
            let copies = await Self.copies(cluster, [0, 1, 3])
            #expect(copies == Array(repeating: 3, count: 12))
            Self.crash(0, cluster)
            for number in 0..<12 {
                #expect(try await cluster[1].get(object("\(number)")) == Self.small)
            }
        }
    }

    @Test("A node with a lost disk can be removed while it is down")
    func lostDisk() throws {
        try Self.run { cluster in
            Self.isolate(1, in: cluster)
            for number in 0..<12 { try await cluster[0].put(object("\(number)"), Self.small) }
            await cluster.wait(.seconds(15))
            cluster.network.restoreLinks()
            Self.crash(2, cluster)
            #expect(await Self.copies(cluster, [0, 1]) == Array(repeating: 1, count: 12))
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            _ = try await cluster[0].membership.changeLayout(.replace(third.id, by: new.description))
            let copies = await Self.copies(cluster, [0, 1, 3])
            #expect(copies == Array(repeating: 3, count: 12))
            #expect(cluster[0].maintenance.repair.status.lost == 0)
        }
    }

    @Test("The chunks of a manifest that no replica can decode are migrated")
    func undecodable() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("a"), Self.large)
            await cluster.wait()
            let manifest = try #require(await Self.chunks(cluster.nodes[0]).first).manifest
            try await cluster.overwrite(.manifest(manifest))
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            _ = try await cluster[0].membership.changeLayout(.replace(third.id, by: new.description))
            #expect(await Self.copies(cluster, [0, 1, 3]) == [3, 3, 3])
        }
    }

    @Test("The chunks of a part that no replica can decode are migrated")
    func undecodablePart() throws {
        try Self.run { cluster in
            _ = try await cluster[0].put(1, of: cluster[0].createUpload(object("a")), Self.large)
            await cluster.wait()
            for key in cluster.keys(at: 0) {
                if case .part = key { try await cluster.overwrite(key) }
            }
            _ = try await cluster[0].membership.changeLayout(
                .replace(cluster.nodes[2].storage.id, by: cluster.nodes[3].storage.description)
            )
            #expect(await Self.copies(cluster, [0, 1, 3]) == [3, 3, 3])
        }
    }

    @Test("A node with stripes of an undecodable manifest stays until the record can be read")
    func undecodableStripes() throws {
        try TestCluster.run(
            settings: { $0.membership.contentTimeout = .seconds(5) },
            { cluster in
                for node in cluster.nodes { await node.coordinator.membership.raiseFormat() }
                _ = try await cluster[0].membership.changeLayout(.enable(.standard, isDefault: true))
                try await cluster[0].put(object("a"), Self.large)
                let key = RegisterKey.manifest(try #require(cluster.manifests().first))
                let intact = try await cluster.overwrite(key)
                let cluster = try await cluster.adding(cluster.simulator.machine("n4"))
                await cluster.wait(.seconds(1))
                cluster.nodes[0].start(cluster[0].membership.workers)
                let stable = try await cluster[0].membership.beginLayoutChange(
                    .replace(cluster.nodes[2].storage.id, by: cluster.nodes[3].storage.description),
                    waiting: .seconds(20)
                )
                #expect(stable == nil)
                #expect(cluster[0].membership.progress?.obstacle?.record == "\(key)")

                try await cluster.overwrite(key, with: intact)
                await cluster.wait(.seconds(20))
                #expect(cluster[0].metadata.layouts.layout?.isJoint == false)
                Self.crash(2, cluster)
                Self.crash(0, cluster)
                #expect(try await cluster[1].get(object("a")) == Self.large)
            }
        )
    }

    @Test("Parts of an open upload are migrated")
    func parts() throws {
        try Self.run { cluster in
            Self.isolate(1, in: cluster)
            let upload = try await cluster[0].createUpload(object("a"))
            let part = try await cluster[0].put(1, of: upload, Self.large)
            await cluster.wait(.seconds(15))
            cluster.network.restoreLinks()
            Self.crash(2, cluster)
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            _ = try await cluster[0].membership.changeLayout(.replace(third.id, by: new.description))
            #expect(await Self.copies(cluster, [0, 1, 3]) == [3, 3, 3])
            _ = try await cluster[1].complete(upload, [part])
            Self.crash(0, cluster)
            #expect(try await cluster[1].get(object("a")) == Self.large)
        }
    }

    @Test("Parts that a completion did not list are migrated, if it was refused after the seal")
    func unlistedParts() throws {
        try Self.run { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            _ = try await cluster[0].put(1, of: upload, Self.large)
            _ = try await cluster[0].put(2, of: upload, Self.small)
            let key = try await cluster.register(object("a")).key
            let open = try await cluster[0].metadata.openUpload(upload).upload
            let parts = try await cluster[0].metadata.parts(of: open.id, key, nil, after: nil, limit: 2).parts
            let listed = try #require(parts.last?.record)
            let reference = Reference(
                owner: .version(key, cluster[0].metadata.newVersion()),
                ceiling: cluster[0].metadata.ceiling(for: key)
            )
            let manifests = cluster[0].manifests
            #expect(try await manifests.seal(open.manifest, listed.segments, for: reference) == .added)
            Self.crash(2, cluster)
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            _ = try await cluster[0].membership.changeLayout(.replace(third.id, by: new.description))
            #expect(await Self.copies(cluster, [0, 1, 3]) == [3, 3, 3, 3])
        }
    }

    @Test("Migration does not wait for chunks that only a failed attempt at a part names")
    func lostAttempt() throws {
        try Self.run { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            let (target, open) = try await cluster[0].metadata.openUpload(upload)
            let key = target.part(part(1), of: open.id).key
            let attempt = PartRecord(
                of: open.manifest,
                etag: "",
                size: 9,
                modified: HybridTime(microseconds: 1),
                checksums: [],
                segments: [SegmentRun(manifest: open.manifest, part: 1, attempt: 7, length: 9)]
            )
            let value = RegisterValue(changeNumber: 1, recentOperations: [], body: attempt.encoded, hasGarbage: false)
            let ballot = cluster.ballot()
            let generation = target.bucket.generation
            let accept = RegisterRequest.accept(ballot, value, generation: generation)
            #expect(await cluster.ask(2, accept, about: key) == .accepted)
            Self.isolate(2, in: cluster)
            await cluster.wait(.seconds(1))
            _ = try await cluster[0].put(1, of: upload, Self.small)
            await cluster.wait(.seconds(15))
            cluster.network.restoreLinks()
            #expect(await cluster.ask(2, .read, about: key) == .row(accepted: ballot, value: value))
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            _ = try await cluster[0].membership.changeLayout(.replace(third.id, by: new.description))
            #expect(cluster[0].maintenance.repair.status.lost == 0)
            #expect(await Self.copies(cluster, [0, 1, 3]) == [3])
        }
    }

    // MARK: - Operations in flight

    /// A body that pauses after its first chunk.
    private actor SlowBody: BodySource {
        private let time: any TimeSource
        private var pieces: [ByteBuffer]
        private let pause: Duration

        init(_ content: ByteBuffer, _ time: any TimeSource, _ pause: Duration) {
            var content = content
            let first = content.readSlice(length: Limit.chunkBytes) ?? ByteBuffer()
            self.pieces = [first, content]
            self.time = time
            self.pause = pause
        }

        func next() async throws -> ByteBuffer? {
            guard !self.pieces.isEmpty else { return nil }
            if self.pieces.count == 1 { await self.time.sleep(for: self.pause) }
            return self.pieces.removeFirst()
        }
    }

    @Test(
        "A put longer than a layout change has two copies of each chunk on remaining nodes",
        arguments: [[.contentNotReplicated], []] as [Set<InjectedBug>]
    )
    func longBody(bugs: Set<InjectedBug>) throws {
        try Self.run(bugs: bugs) { cluster in
            Self.isolate(1, in: cluster)
            let stored = AsyncPromise<Bool>()
            cluster.nodes[0].machine.environment.background.run {
                let body = SlowBody(Self.large, cluster.nodes[0].machine.environment.time, .seconds(60))
                let request = PutRequest(
                    name: object("a"),
                    metadata: ObjectMetadata(),
                    storageClass: .standard,
                    condition: .none,
                    announcedBytes: UInt64(Self.large.readableBytes)
                )
                stored.fulfil((try? await cluster[0].put(request, body: body)) != nil)
            }
            await cluster.wait(.seconds(20))
            cluster.network.restoreLinks()
            Self.crash(2, cluster)
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            _ = try await cluster[1].membership.changeLayout(.replace(third.id, by: new.description))
            #expect(await stored.value)
            let copies = await Self.copies(cluster, [0, 1, 3])
            #expect(copies.count == 3)
            if bugs.isEmpty {
                #expect(copies.allSatisfy { $0 >= 2 })
            } else {
                #expect(copies.contains(1), "The broken rule is noticed.")
            }
        }
    }

    @Test("Chunks of a failed part are dropped by a node with an outdated layout, too")
    func olderLayout() throws {
        try Self.run { cluster in
            let upload = try await cluster[0].createUpload(object("a"))
            let (target, open) = try await cluster[0].metadata.openUpload(upload)
            let writer = cluster[0].operations.partWriter
            let place = writer.manifests.place(ofNewAttemptAt: part(1), of: open, in: target.bucket)
            let stored = try await writer.store(TestBody(Self.small), announced: nil, at: place)
            await cluster.wait()
            #expect(cluster.chunks == 3)
            Self.isolate(0, in: cluster)
            let new = cluster.nodes[3].storage.description
            _ = try await cluster[1].membership.changeLayout(.add(new))
            cluster.network.restoreLinks()
            #expect(cluster.nodes[0].storage.layouts.epoch == 1)
            writer.drop(stored.writes)
            await cluster.wait()
            #expect(cluster.chunks == 0)
        }
    }

    // MARK: - Obstacles

    @Test("During migration another layout change is refused; a repetition of the same one is not")
    func refused() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("a"), Self.small)
            await cluster.wait()
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            // The new node has no room: the layout change waits until it has.
            cluster.nodes[3].machine.disk.adjust { $0.sizeBytes = 0 }
            let change = MembershipChange.replace(third.id, by: new.description)
            let began = try await cluster[0].membership.beginLayoutChange(change, waiting: .seconds(30))
            #expect(began == nil, "The change continues.")
            #expect(cluster.nodes[1].storage.layouts.layout?.isJoint == true)
            for index in 0..<2 {
                let other = MembershipChange.remove(cluster.nodes[1].storage.id)
                #expect(await code { _ = try await cluster[index].membership.changeLayout(other) } == .busy)
            }
            cluster.nodes[3].machine.disk.adjust { $0 = SimulatedDisk.Settings() }
            let layout = try await cluster[1].membership.changeLayout(change)
            #expect(layout.epoch == 3 && !layout.isJoint)
            #expect(await Self.copies(cluster, [0, 1, 3]) == [3])
        }
    }

    @Test("Migration continues with two copies after ten minutes; with fewer it waits")
    func fewCopies() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("a"), Self.small)
            await cluster.wait()
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            cluster.nodes[3].machine.disk.adjust { $0.sizeBytes = 0 }
            let change = MembershipChange.replace(third.id, by: new.description)
            let start = cluster.simulator.nanoseconds
            let layout = try await cluster[0].membership.changeLayout(change)
            #expect(layout.epoch == 3)
            #expect(cluster.simulator.nanoseconds - start >= 600_000_000_000)
            #expect(await Self.copies(cluster, [0, 1, 3]) == [2])
            #expect(cluster[0].maintenance.repair.status.lost == 0)
            let larger = try await cluster.adding(cluster.simulator.machine("n5"))
            await cluster.wait(.seconds(1))
            let (second, fifth) = (larger.nodes[1].storage, larger.nodes[4].storage)
            larger.nodes[4].machine.disk.adjust { $0.sizeBytes = 0 }
            let next = MembershipChange.replace(second.id, by: fifth.description)
            let end = try await larger[0].membership.beginLayoutChange(next, waiting: .seconds(900))
            #expect(end == nil, "A single copy has to be replicated first.")
            larger.nodes[4].machine.disk.adjust { $0 = SimulatedDisk.Settings() }
            await cluster.wait(.seconds(60))
            #expect(larger.nodes[0].storage.layouts.epoch == 5)
            #expect(await Self.copies(larger, [0, 3, 4]) == [2])
        }
    }

    @Test("A change waits for a leaving node that has the only copy, however long that is down")
    func onlyCopy() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("a"), Self.small)
            await cluster.wait()
            let chunk = try #require(await Self.chunks(cluster.nodes[0]).first)
            for index in 0..<2 { _ = await cluster.ask(index, .dropCopies([chunk])) }
            Self.isolate(2, in: cluster)
            let change = MembershipChange.replace(cluster.nodes[2].storage.id, by: cluster.nodes[3].storage.description)
            #expect(try await cluster[0].membership.beginLayoutChange(change, waiting: .seconds(700)) == nil)
            #expect(cluster[0].membership.progress?.obstacle?.lostChunks == 1)
            cluster.network.restoreLinks()
            await cluster.wait(.seconds(30))
            #expect(cluster[0].layout?.isJoint == false && cluster[0].maintenance.repair.status.lost == 0)
            Self.crash(2, cluster)
            #expect(try await cluster[1].get(object("a")) == Self.small)
        }
    }

    @Test("The last copy is verified before the node with the other one leaves")
    func lastCopy() throws {
        try TestCluster.run(2) { cluster in
            try await cluster[0].put(object("a"), Self.small)
            await cluster.wait()
            let disk = cluster.nodes[0].machine.disk
            let volume = try #require(try await disk.list().first { $0.hasPrefix("volume-") })
            disk.flipBit(0, ofByte: 50_000, in: volume)
            _ = try await cluster[0].membership.changeLayout(.remove(cluster.nodes[1].storage.id))
            Self.crash(1, cluster)
            #expect(try await cluster[0].get(object("a")) == Self.small)
        }
    }

    @Test("A chunk without any copy stops a layout change until it is given up, and is reported")
    func lost() throws {
        try Self.run { cluster in
            try await cluster[0].put(object("a"), content(100_000))
            try await cluster[0].put(object("b"), content(100_000, seed: 2))
            await cluster.wait()
            let chunk = try #require(await Self.chunks(cluster.nodes[0]).first)
            for index in 0..<3 { _ = await cluster.ask(index, .dropCopies([chunk])) }
            let (third, new) = (cluster.nodes[2].storage, cluster.nodes[3].storage)
            let change = MembershipChange.replace(third.id, by: new.description)
            #expect(try await cluster[0].membership.beginLayoutChange(change, waiting: .seconds(60)) == nil)
            await cluster[1].membership.giveUpContent(of: try #require(cluster[1].metadata.layouts.layout))
            await cluster.wait(.seconds(10))
            #expect(cluster[0].layout?.epoch == 3)
            #expect(cluster[1].maintenance.repair.status.lost == 1)
            #expect(await Self.copies(cluster, [0, 1, 3]) == [3])
            let summary = await cluster[0].maintenance.repair.runRound()
            let other = await cluster[1].maintenance.repair.runRound()
            let last = await cluster[3].maintenance.repair.runRound()
            let missing = [summary, other, last].reduce(0) { $0 + $1.underReplicated }
            #expect(missing == 3, "Every round reports it as missing.")
        }
    }
}
