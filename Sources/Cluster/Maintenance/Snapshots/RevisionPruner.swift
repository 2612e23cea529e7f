import Content
import MetadataClient
import Metrics
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Prunes the revisions that no snapshot shows any more; garbage collection then frees the content.
///
/// It passes over the node's rows with revisions in each bucket that has lost a snapshot, until a pass finds nothing,
/// and daily. Source: docs/protocol/snapshots.md, rule S4.
struct RevisionPruner: MaintenancePart, Worker {
    /// A slow write may add a revision long after its snapshot was deleted.
    private static let repeatInterval = Duration.seconds(86_400)

    /// The passes over one bucket since it has last lost a snapshot.
    private struct Passes {
        /// ``BucketRecord/deletedSnapshots``; nil for a bucket that is gone.
        let deletions: UInt64?
        /// When a pass after the first one has found nothing to prune.
        var cleanSince: MonotonicInstant?
    }

    let name = "prune-revisions"
    let context: MaintenanceContext
    private let pruned = Counter(label: "snapshot_revisions_pruned_total")
    /// One entry for each bucket of which the node has rows with revisions.
    private var passes: [BucketID: Passes] = [:]

    init(_ context: MaintenanceContext) { self.context = context }

    var firstPause: Duration { self.settings.collectionInterval * 4 }

    /// - Throws: the last error, after all other buckets have had their turn.
    mutating func step() async throws -> NextStep {
        let buckets = try await self.local.bucketIDs(withRowsOf: .revised(nil))
        var failure: (any Error)?
        for id in buckets {
            do { try await self.visit(id) } catch { failure = error }
        }
        let seen = Set(buckets)
        self.passes = self.passes.filter { seen.contains($0.key) }
        if let failure = failure as? WorkFailure {
            return .failed(failure, retryAfter: self.firstPause)
        }
        if let failure { throw failure }
        return .after(self.firstPause)
    }

    private mutating func visit(_ id: BucketID) async throws {
        let bucket = try await self.metadata.bucket(withID: id)
        let now = self.environment.time.now
        let isFirst = self.passes[id] == nil || self.passes[id]?.deletions != bucket?.deletedSnapshots
        let clean = isFirst || bucket?.snapshots.isEmpty != false ? nil : self.passes[id]?.cleanSince
        if let clean, now.elapsed(since: clean) < Self.repeatInterval { return }
        self.passes[id] = Passes(deletions: bucket?.deletedSnapshots)
        // At first each row is left to its first replica; later passes find what that has missed.
        let found = try await self.prune(id, by: bucket, ownOnly: isFirst)
        if !isFirst, found == 0 { self.passes[id]?.cleanSince = now }
    }

    /// - Returns: the number of rows that had something to prune.
    /// - Throws: the last failure, after all other rows have had their turn.
    private func prune(_ id: BucketID, by bucket: BucketRecord?, ownOnly: Bool) async throws -> Int {
        let change = self.change(by: bucket)
        var found = 0
        var failure: WorkFailure?
        for try await page in self.local.pages(of: .revised(id), pageRows: self.settings.lifecycleRows) {
            let due = page.rows.filter { row in
                guard case .live(let bytes) = row.content, !ownOnly || self.metadata.turn(of: row.key) == 0 else {
                    return false
                }
                return (try? [Revision](decoding: bytes))?.contains(where: change.changes) == true
            }
            found += due.count
            let outcomes = await self.metadata.inBatches(due.map(\.key)) { key in
                await outcome { () throws(ClusterError) in
                    try await self.prune(key, change, generation: bucket?.generation ?? 0)
                }
            }
            for (key, outcome) in outcomes {
                switch outcome {
                case .success(let count): self.pruned.increment(by: count)
                case .failure(let error): failure = self.metadata.records.failure(at: key, error)
                }
            }
            if page.next != nil { await self.environment.time.sleep(for: self.settings.lifecyclePause) }
        }
        if let failure { throw failure }
        return found
    }

    private func prune(_ key: RegisterKey, _ change: PruneChange, generation: UInt64) async throws(ClusterError) -> Int
    {
        await self.environment.failpoint(.prune)
        return try await self.metadata.changeDespiteFence(key, change: change, generation: generation)
    }

    private func change(by bucket: BucketRecord?) -> PruneChange {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.pruneIgnoresNewerSnapshots), var bucket {
            bucket.generation = .max
            return PruneChange(by: bucket, under: self.metadata.clusterFormat)
        }
        #endif
        return PruneChange(by: bucket, under: self.metadata.clusterFormat)
    }
}
