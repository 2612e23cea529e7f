import Content
import Maintenance
import MetadataClient
package import ObjectStore
import PeerProtocol
package import Placement
import Runtime
package import StoreModel

/// Creates one snapshot: ends a generation of its bucket on every node, and seals it.
///
/// Problem: a snapshot must show one instant of a bucket whose keys are spread over all nodes, and must not copy them.
/// Idea: each write carries the generation of its bucket. Once all nodes refuse the old generation, the snapshot is
/// what was written up to it, and later changes keep the versions that it shows as revisions.
///
///     pause ─► fence all ─► resume, listed ─► decide rows ─► visible
///     └───── writers wait ─────┘
///
/// Invariant: a snapshot becomes visible only when no write of its generation can still be chosen.
///
/// Source: docs/protocol/snapshots.md, rules B1 to B5.
package struct SnapshotBarrier: Sendable {
    /// Longest wait for the fences; writers end a pause after twice as long.
    private static let fenceTimeout = Duration.milliseconds(500)

    let registry: BucketRegistry
    let name: BucketName
    /// The record of the generation that the snapshot closes.
    let bucket: BucketRecord
    /// All requests to nodes carry its epoch.
    package let layout: Layout

    var metadata: MetadataClient { self.registry.metadata }

    /// - Throws: `snapshotUnavailable` during a layout change.
    package init(of bucket: BucketRecord, name: BucketName, registry: BucketRegistry) throws(ClusterError) {
        guard let layout = registry.metadata.layouts.layout else { throw ClusterError(.notReady) }
        guard !layout.isJoint else {
            throw ClusterError(.snapshotUnavailable, "the layout is changing, and snapshots wait for its end")
        }
        self.registry = registry
        self.name = name
        self.bucket = bucket
        self.layout = layout
    }

    /// - Returns: nil, with nothing changed, if the bucket has another generation by now.
    package func run(_ request: SnapshotRequest, key: IdempotencyKey?) async throws(ClusterError) -> CreatedSnapshot? {
        let began = self.metadata.environment.time.now
        guard let paused = try await self.change(.pause(generation: self.bucket.generation)) else { return nil }
        do throws(ClusterError) { try await self.fence(paused) } catch {
            // Best effort: the next writer ends the pause if this fails.
            _ = try? await self.change(.resume(generation: paused.generation, nil))
            throw error
        }
        let earliest = HybridTime(microseconds: (self.bucket.snapshots.last?.created.microseconds ?? 0) &+ 1)
        var snapshot = Snapshot(
            closing: self.bucket.generation,
            created: max(earliest, self.metadata.ballots.now()),
            name: request.name,
            isProtected: request.isProtected,
            request: key
        )
        snapshot.isRound = request.isRound
        snapshot.point = request.point
        snapshot.isOfSite = request.isOfSite
        await self.metadata.environment.failpoint(.snapshot)
        let resume = SnapshotChange.Step.resume(generation: paused.generation, snapshot, freeze: request.freeze)
        guard let active = try await self.change(resume) else {
            throw ClusterError(.snapshotUnavailable, "the nodes were too slow, and writes went on")
        }
        let pause = self.metadata.environment.time.now.elapsed(since: began)
        do throws(ClusterError) { try await self.decideRows(generation: active.generation) } catch {
            // Best effort: a snapshot that is not sealed is deleted after a minute.
            _ = try? await self.change(.delete(snapshot))
            throw error.code == .snapshotUnavailable
                ? error : ClusterError(.snapshotUnavailable, "writes in flight could not be decided", cause: error)
        }
        guard let sealed = try await self.change(.seal(snapshot.generation))?.snapshot(closing: snapshot.generation)
        else {
            throw ClusterError(.snapshotUnavailable, "the snapshot was given up meanwhile")
        }
        assert(
            sealed.isSealed && sealed.generation < active.generation,
            "Writers have left the generation of a visible snapshot."
        )
        return CreatedSnapshot(sealed, pause: pause)
    }

    /// Returns once no write of a generation before the bucket's can still be chosen.
    ///
    /// A key that is damaged on too many replicas is skipped, since no quorum can choose anything.
    package func sealEarlierGenerations() async throws(ClusterError) {
        try await self.fence(self.bucket, on: self.layout.members)
        try await self.decideRows(generation: self.bucket.generation, skipsDamage: true)
    }

    private func change(_ step: SnapshotChange.Step) async throws(ClusterError) -> BucketRecord? {
        try await self.registry.change(step, of: self.name, id: self.bucket.id)
    }

    private func fence(_ paused: BucketRecord) async throws(ClusterError) {
        await self.metadata.environment.failpoint(.snapshot)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.barrierByMajority) {
            // The last member stands for one whose message is lost.
            let others = Array(self.layout.members.dropLast())
            return try await self.fence(paused, on: others)
        }
        #endif
        try await self.fence(paused, on: self.layout.members)
    }

    private func fence(_ paused: BucketRecord, on nodes: [NodeID]) async throws(ClusterError) {
        _ = try await self.replies(of: nodes) { node throws(PeerCallError) in
            try await self.metadata.caller.raiseFence(
                of: paused.id,
                to: paused.generation,
                on: node,
                under: self.layout.epoch,
                within: Self.fenceTimeout
            )
        }
    }

    /// Sends a request to all of the nodes at once.
    ///
    /// - Returns: their replies, in the order of `nodes`.
    /// - Throws: `snapshotUnavailable`, with the names of those that have not replied.
    func replies<Reply: Sendable>(
        of nodes: [NodeID],
        to request: @escaping @Sendable (NodeID) async throws(PeerCallError) -> Reply
    ) async throws(ClusterError) -> [Reply] {
        let replies = await self.metadata.environment.background.map(nodes, width: nodes.count) { node in
            try? await request(node)
        }.map { $0 ?? nil }
        let missing = zip(nodes, replies).filter { $1 == nil }.map(\.0)
        guard missing.isEmpty else {
            let isStale = self.metadata.layouts.epoch != self.layout.epoch
            throw ClusterError(
                .snapshotUnavailable,
                isStale
                    ? "the layout has changed meanwhile"
                    : "this needs all nodes, and no reply came from " + self.layout.names(of: missing)
            )
        }
        return replies.compactMap { $0 }
    }
}
