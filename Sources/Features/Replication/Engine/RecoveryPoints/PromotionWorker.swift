import Jobs
import MetadataClient
import ObjectStore
import PeerProtocol
package import Runtime
import Snapshots
import StoreModel

/// Completes the promotions that a crash or an absent node has interrupted.
///
/// A promotion turns a replication target into an ordinary bucket. The worker opens the bucket to clients once its
/// rollback to the recovery point has ended. When all nodes answer, it also settles the bucket: it undoes late writes
/// of the source that a node which was down may still hold (rule POINT-11).
///
/// The worker reads the node's own rows, and sends messages only for a bucket that has such work. Every step may run on
/// several nodes at once. Source: docs/protocol/replication.md.
struct PromotionWorker: Worker {
    let name = "finish-promotions"
    let snapshots: SnapshotRegistry
    let interval: Duration

    var firstPause: Duration { self.interval }
    var retryPauseMax: Duration { self.interval }

    private var metadata: MetadataClient { self.snapshots.metadata }

    /// Advances the unfinished promotions of the buckets whose records this node stores.
    ///
    /// - Throws: the last error; a failure in one bucket is thrown only after the other buckets have been processed.
    func step() async throws -> NextStep {
        var failure: WorkFailure?
        var unsettled: [BucketName] = []
        for try await (name, bucket) in self.metadata.local.buckets() {
            // Collect the promoted buckets in which writes that the source sent after the recovery point may still have
            // to be undone. Only the first replica of the bucket's record does that. No other node needs to step in,
            // because the work needs all nodes and so cannot succeed while that replica is down.
            if bucket.needsSettling, self.metadata.turn(of: .bucket(name)) == 0 { unsettled.append(name) }
            guard bucket.settings.pointTarget?.state == .promoting else { continue }
            do throws(ClusterError) {
                try await self.snapshots.thawIfOver(name)
                try await self.snapshots.finishPromotion(of: name)
            } catch {
                if error.code != .bucketNotFound { failure = self.metadata.records.failure(at: .bucket(name), error) }
            }
        }
        try await self.settle(oneOf: unsettled)
        if let failure { throw failure }
        return .after(self.interval)
    }

    /// Finishes the promotion of one bucket in each step, since each may take seconds.
    ///
    /// The choice is random, so that no bucket blocks the others.
    private func settle(oneOf names: [BucketName]) async throws(ClusterError) {
        guard !names.isEmpty else { return }
        let name = names[Int(self.metadata.environment.random.next() % UInt64(names.count))]
        do throws(ClusterError) {
            try await self.snapshots.buckets.decideWrites(in: name)
            try await self.snapshots.settlePromotion(of: name)
        } catch {
            guard error.code == .snapshotUnavailable else { throw error }
        }
    }
}

extension Replicator {
    /// The worker that completes promotions; `interval` is the pause between two scans of the buckets.
    ///
    /// The worker is not among ``workers``, because a target needs it even on a node that sends nothing.
    package func promotionWorker(every interval: Duration) -> any Worker {
        PromotionWorker(snapshots: self.snapshots, interval: interval)
    }
}
