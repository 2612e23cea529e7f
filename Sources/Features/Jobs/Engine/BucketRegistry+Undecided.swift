import Content
import Coordinator
import MetadataClient
package import ObjectStore
package import StoreModel

/// Marks the buckets in which an absent node may have a write of a job that no other node knows.
///
/// Source: docs/protocol/jobs.md, rule JOB-8.
extension BucketRegistry {
    /// Sets ``BucketRecord/undecidedBelow`` of the bucket to which a job adds objects.
    ///
    /// - Precondition: the job's record already stops the runner in question (rule JOB-6).
    package func markUndecidedWrites(of job: JobRecord) async throws(ClusterError) {
        guard job.definition.operation != .delete else { return }
        do throws(ClusterError) {
            for _ in 0..<Self.attemptsMax {
                if try await self.metadata.storedBucket(job.target).state != .filling {
                    _ = try await self.metadata.writableBucket(job.target)
                }
                if try await self.change(.markUndecided, of: job.target.name, id: job.targetBucket) != nil {
                    return
                }
            }
        } catch {
            // No client writes to a bucket that is gone, or whose record is damaged.
            guard error.code == .bucketNotFound || error.undecodable != nil else { throw error }
            return
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }

    /// Decides the writes of a marked bucket, and removes the mark.
    ///
    /// - Throws: `snapshotUnavailable` while a node is absent, or the layout changes.
    package func decideWrites(in name: BucketName) async throws(ClusterError) {
        guard let bucket = try await self.existingBucket(name), let generation = bucket.undecidedBelow,
            bucket.state == .active
        else { return }
        try await SnapshotBarrier(of: bucket, name: name, registry: self).sealEarlierGenerations()
        try await self.change(.markDecided(below: generation), of: name, id: bucket.id)
    }
}
