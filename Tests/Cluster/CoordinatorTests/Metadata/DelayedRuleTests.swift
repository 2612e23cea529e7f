import Content
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Rules of docs/protocol/content.md, with and without bugs, if an operation is delayed at the worst moment.
@Suite(.slow)
struct DelayedRuleTests {
    private static func run(
        breaking rule: Set<InjectedBug>,
        seed: UInt64 = 1,
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        try TestCluster.run(
            seed: seed,
            settings: {
                $0.maintenance.orphanAge = .zero
                $0.manifests.references = ReferenceLimits(versions: 1)
                $0.partBytesMin = 0
                $0.metadata.registerTimeout = .milliseconds(200)
                $0.metadata.changeDeadline = .seconds(1)
                $0.injectedBugs = rule
            },
            body
        )
    }

    /// Starts an operation that will be delayed.
    private static func begin<Value: Sendable>(
        _ cluster: TestCluster,
        _ work: @escaping @Sendable () async throws -> Value
    ) -> Outcome<Value> {
        let outcome = Outcome<Value>(cluster)
        cluster.simulator.environment().background.run {
            do { outcome.end(.success(try await work())) } catch { outcome.end(.failure(error)) }
        }
        return outcome
    }

    /// Collects garbage on all nodes but the first, until none is left.
    private static func collectOnOthers(_ cluster: TestCluster) async {
        for _ in 0..<3 {
            await cluster.wait(.seconds(120))
            for index in 1..<cluster.nodes.count {
                _ = await cluster[index].maintenance.garbage.collect()
            }
        }
    }

    private static func record(_ manifest: ManifestID, _ cluster: TestCluster) async throws -> ManifestRecord? {
        try await cluster[1].metadata.read(.manifest(manifest)).body.map {
            try ManifestRecord(decoding: $0)
        }
    }

    /// Creates an upload with one part, and returns its manifest too.
    private static func upload(
        _ cluster: TestCluster
    ) async throws -> (upload: UploadName, part: PartSummary, manifest: ManifestID) {
        let upload = try await cluster[0].createUpload(object("a"))
        let part = try await cluster[1].put(1, of: upload, content(50_000))
        return (upload, part, try await cluster[1].metadata.openUpload(upload).upload.manifest)
    }

    @Test(
        "R6: a manifest deleted during a delayed completion stays deleted; with the bug it returns",
        arguments: [[], [.sealAfterAbort]] as [Set<InjectedBug>]
    )
    func sealAfterAbort(rule: Set<InjectedBug>) throws {
        try Self.run(breaking: rule) { cluster in
            let (upload, part, manifest) = try await Self.upload(cluster)
            let step = DelayedFailpoints(of: 0, in: cluster)
            step.arm(.reference)
            let completion = Self.begin(cluster) { try await cluster[0].complete(upload, [part]) }
            await step.reached(.reference)
            try await cluster[1].abortUpload(upload)
            await Self.collectOnOthers(cluster)
            #expect(cluster.chunks == 0)
            #expect(try await cluster[1].manifests.preventCreation(manifest) == .tombstoned)

            step.arm(.accept)
            step.open(.reference)
            if rule.isEmpty {
                #expect(await completion.code() == .uploadNotFound)
                #expect(try await cluster[1].manifests.preventCreation(manifest) == .tombstoned)
            } else {
                await step.reached(.accept)
                #expect(try await Self.record(manifest, cluster)?.state == .sealed)
            }
        }
    }

    @Test(
        "H3: the next completion has the parts of an interrupted one; with the bug they are lost",
        arguments: [[], [.sealRemovesUploadReference]] as [Set<InjectedBug>]
    )
    func sealRemovesUploadReference(rule: Set<InjectedBug>) throws {
        try Self.run(breaking: rule) { cluster in
            let (upload, part, manifest) = try await Self.upload(cluster)
            let step = DelayedFailpoints(of: 0, in: cluster)
            // The first accept enters the completion in the upload's register.
            step.arm(.accept, after: 1)
            _ = Self.begin(cluster) { try await cluster[0].complete(upload, [part]) }
            await step.reached(.accept)
            cluster.nodes[0].machine.crash()
            // The reference belongs to a version that will never be committed.
            #expect(try await cluster[1].maintenance.orphans.releaseOrphans(of: manifest) == 1)
            if rule.isEmpty {
                _ = try await cluster[1].complete(upload, [part])
                #expect(try await cluster[2].get(object("a")) == content(50_000))
            } else {
                let refusal = await code { _ = try await cluster[1].complete(upload, [part]) }
                #expect(refusal == .busy)
                #expect(try await Self.record(manifest, cluster)?.state == .deleted)
            }
        }
    }

    @Test("R7: chunks stay until a deletion is chosen; with the bug a late creation lacks them")
    func chunksDroppedBeforeDeletion() throws {
        let seeds = UInt64(1)...6
        for seed in seeds {
            #expect(try Self.endOfIsolatedCreation([], seed) == .quorumUnavailable)
        }
        // Whether the creation is found on its only replica depends on the order of the replies.
        let ends = try seeds.map {
            try Self.endOfIsolatedCreation([.chunksDroppedBeforeDeletion], $0)
        }
        #expect(ends.contains(nil), "A put has succeeded whose chunks were dropped.")
    }

    /// The outcome of a put whose creation reached one node, while others search for orphans.
    private static func endOfIsolatedCreation(_ rule: Set<InjectedBug>, _ seed: UInt64) throws -> ClusterError.Code? {
        let end = Mutex<ClusterError.Code?>(nil)
        try Self.run(breaking: rule, seed: seed) { cluster in
            let step = DelayedFailpoints(of: 0, in: cluster)
            step.arm(.creationBallot)
            let put = Self.begin(cluster) {
                // Too long to travel with its manifest.
                try await cluster[0].put(object("a"), content(300_000))
            }
            await step.reached(.creationBallot)
            await cluster.wait()
            #expect(cluster.chunks == 3)
            cluster.isolate(0)
            step.open(.creationBallot)
            await cluster.wait(.milliseconds(10))
            // The creation is on the partitioned node.
            for index in 1...2 {
                if !rule.isEmpty {
                    DelayedFailpoints(of: index, in: cluster).arm(.preventCreation, after: 1)
                }
                _ = await cluster[index].maintenance.orphans.search()
            }
            #expect(cluster.chunks == 1)
            cluster.network.restoreLinks()
            let code = await put.code()
            end.withLock { $0 = code }
        }
        return end.withLock { $0 }
    }

    @Test(
        "R10: references of a copy's earlier attempts are released; with the bug they stay",
        arguments: [[], [.orphanSearchIgnoresManifest]] as [Set<InjectedBug>]
    )
    func orphanSearchIgnoresManifest(rule: Set<InjectedBug>) throws {
        try Self.run(breaking: rule) { cluster in
            try await cluster[0].put(object("s"), content(50_000))
            let step = DelayedFailpoints(of: 0, in: cluster)
            step.arm(.reference, after: 1)
            let copy = Self.begin(cluster) {
                try await cluster[0].copy(CopyRequest(source: object("s"), target: object("d")))
            }
            // The manifest is full; the copy creates a child, whose parent is deleted meanwhile.
            await step.reached(.reference)
            try await cluster[1].put(object("s"), content(60_000, seed: 2))
            await Self.collectOnOthers(cluster)
            // The node crashes before it deletes the child.
            step.arm(.discard)
            step.open(.reference)
            await step.reached(.discard)
            #expect(await copy.code() == nil)
            #expect(try await cluster[1].get(object("d")) == content(60_000, seed: 2))
            for manifest in cluster.manifests() {
                _ = try await cluster[1].maintenance.orphans.releaseOrphans(of: manifest)
            }
            try await cluster[1].delete(object("s"))
            try await cluster[1].delete(object("d"))
            await Self.collectOnOthers(cluster)
            var left: [ManifestRecord] = []
            for manifest in cluster.manifests() {
                _ = try await cluster[1].maintenance.orphans.releaseOrphans(of: manifest)
                if let record = try await Self.record(manifest, cluster), record.state != .deleted {
                    left.append(record)
                }
            }
            #expect(left.count == (rule.isEmpty ? 0 : 1))
        }
    }
}

/// The outcome of a concurrent operation.
private final class Outcome<Value: Sendable>: Sendable {
    private let result = Mutex<Result<Value, any Error>?>(nil)
    private let cluster: TestCluster

    init(_ cluster: TestCluster) { self.cluster = cluster }

    func end(_ result: Result<Value, any Error>) { self.result.withLock { $0 = result } }

    /// Waits for its end.
    ///
    /// - Returns: the code of the error that it failed with; nil if it succeeded.
    func code() async -> ClusterError.Code? {
        while true {
            if let result = self.result.withLock({ $0 }) {
                return await ClusterSupport.code { _ = try result.get() }
            }
            await self.cluster.wait(.milliseconds(1))
        }
    }
}
