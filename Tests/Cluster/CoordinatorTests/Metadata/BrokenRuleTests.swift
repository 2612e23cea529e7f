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
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Rules of docs/protocol/content.md, with and without bugs, in cases that random runs seldom hit.
struct BrokenRuleTests {
    private static func run(
        breaking rule: Set<InjectedBug>,
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        try TestCluster.run(
            settings: {
                $0.maintenance.orphanAge = .zero
                $0.manifests.references = ReferenceLimits(versions: 1)
                $0.metadata.registerTimeout = .milliseconds(200)
                $0.metadata.changeDeadline = .seconds(1)
                $0.injectedBugs = rule
            },
            body
        )
    }

    private static func current(_ name: String, _ cluster: TestCluster) async throws -> Version {
        let key = try await cluster.register(object(name)).key
        let value = try await cluster[0].metadata.read(key).value
        return try #require(try ObjectRecord(value).current)
    }

    private static func manifest(_ name: String, _ cluster: TestCluster) async throws -> ManifestID {
        guard case .manifest(let manifest, _, _, _) = try await Self.current(name, cluster).content else {
            throw TestFailure("\(name) is inline")
        }
        return manifest
    }

    private static func owners(_ manifest: ManifestID, _ cluster: TestCluster) async throws -> [ReferenceOwner] {
        let state = try await cluster[0].metadata.read(.manifest(manifest))
        return try state.body.map { try ManifestRecord(decoding: $0).references.map(\.owner) } ?? []
    }

    @Test(
        "R8: a child whose release fails keeps its parent; with the bug its content is lost",
        arguments: [[], [.borrowReleasedBeforeDeletion]] as [Set<InjectedBug>]
    )
    func borrowReleasedBeforeDeletion(rule: Set<InjectedBug>) throws {
        try Self.run(breaking: rule) { cluster in
            let body = content(50_000)
            try await cluster[0].put(object("s"), body)
            _ = try await cluster[0].copy(CopyRequest(source: object("s"), target: object("d")))
            let child = try await Self.manifest("d", cluster)
            let owner = try #require(try await Self.owners(child, cluster).first)
            // A late release: its fence is below the reference's ceiling.
            let kept = try await cluster[1].manifests.release(child, owner, fence: child.creationBallot)
            #expect(kept != nil)
            try await cluster[0].delete(object("s"))
            await cluster.collectAll()
            if rule.isEmpty {
                #expect(try await cluster[2].get(object("d")) == body)
            } else {
                #expect(cluster.chunks == 0)
            }
        }
    }

    @Test(
        "A creation on one replica does not count; with the bug a version names a deleted manifest",
        arguments: [[], [.creationOnMinority]] as [Set<InjectedBug>]
    )
    func creationOnMinority(rule: Set<InjectedBug>) throws {
        try Self.run(breaking: rule) { cluster in
            let (key, _) = try await cluster.register(object("d"))
            let manifest = cluster[0].metadata.ballots.manifest(in: key.partition)
            let reference = Reference(
                owner: .version(key, cluster[0].metadata.newVersion()),
                ceiling: cluster[0].metadata.ceiling(for: key)
            )
            cluster.isolate(0)
            let refusal = await code {
                try await cluster[0].manifests.create(
                    manifest,
                    as: .standard,
                    segments: [SegmentRun(manifest: manifest, length: 1_000)],
                    for: reference
                )
            }
            #expect(refusal == (rule.isEmpty ? .quorumUnavailable : nil))
            #expect(try await cluster[1].manifests.preventCreation(manifest) == .deleted(borrows: []))
        }
    }

    @Test(
        "R4: after an orphan search a version on one replica cannot return; with the bug it can",
        arguments: [[], [.fenceNotCommitted], [.fenceOnOneReplica]] as [Set<InjectedBug>]
    )
    func uncertainFence(rule: Set<InjectedBug>) throws {
        try Self.run(breaking: rule) { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            try await cluster[0].put(object("d"), content(5))
            let (key, generation) = try await cluster.register(object("d"))
            let before = try await cluster[0].metadata.read(key)
            let places = try cluster.places(of: key)
            let (first, second, third) = (places[0], places[1], places[2])
            // A copy whose node crashed when its accept had reached one replica.
            var version = try await Self.current("s", cluster)
            version.id = cluster[0].metadata.newVersion()
            guard case .manifest(let manifest, let segments, let digest, _) = version.content else {
                throw TestFailure("inline")
            }
            let ballot = cluster[0].metadata.ballots.ballot(above: before.ballot, for: key)
            let reference = Reference(owner: .version(key, version.id), ceiling: ballot.ceiling)
            _ = try await cluster[0].manifests.change(
                manifest,
                AddReferenceChange(reference, .segments(digest: digest))
            )
            version.content = .manifest(manifest, segments: segments, digest: digest, ceiling: reference.ceiling)
            let record = ObjectRecord(versions: [version], garbage: [], modified: version.modified)
            let value = RegisterValue(
                changeNumber: (before.value?.changeNumber ?? 0) + 1,
                recentOperations: [OperationID(77)],
                body: record.encoded,
                hasGarbage: false
            )
            let accept = RegisterRequest.accept(ballot, value, generation: generation)
            #expect(await cluster.ask(third, accept, about: key) == .accepted)
            cluster.isolate(third)
            #expect(try await cluster[second].maintenance.orphans.releaseOrphans(of: manifest) == 1)
            cluster.network.restoreLinks()
            // The next proposer finds the version, unless something newer was committed.
            cluster.isolate(first)
            let state = try await cluster[second].metadata.proposer.recommit(key, generation: generation)
            let isBack = try ObjectRecord(state.value).names(manifest, in: version.id)
            #expect(isBack == !rule.isEmpty)
            cluster.network.restoreLinks()
            #expect(try await !Self.owners(manifest, cluster).contains(reference.owner))
        }
    }

    @Test("An accept without promises deletes content that was created before")
    func preventionWithoutPrepare() throws {
        try Self.run(breaking: [.preventionWithoutPrepare]) { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let manifest = try await Self.manifest("s", cluster)
            guard case .alive = try await cluster[1].manifests.preventCreation(manifest) else {
                Issue.record("By the rules the manifest stays alive.")
                return
            }
            _ = await cluster[1].maintenance.orphans.preventCreationWithoutPrepare(manifest)
            #expect(try await cluster[2].manifests.preventCreation(manifest) == .deleted(borrows: []))
        }
    }
}
