import Content
import Coordinator
import MetadataClient
package import ObjectStore
package import StoreModel

/// Sets and clears the mark that says that a bucket may have undecided writes of an interrupted job.
///
/// A write is undecided if it may have reached only a node that is now down. No other node knows of such a write, but
/// it can still take effect when that node returns.
///
/// Source: docs/protocol/jobs.md, rule JOB-8.
extension BucketRegistry {
    /// Marks the bucket to which a job writes as possibly having writes of that job whose outcome is still unknown.
    ///
    /// The mark is ``BucketRecord/undecidedBelow``. A job that only deletes sets no mark.
    ///
    /// - Precondition: the job's record has already been changed so that the node that ran the job until now stops
    ///   (rule JOB-6).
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
            // A bucket that is deleted, or whose record is damaged, needs no mark, because no client can write to it.
            guard error.code == .bucketNotFound || error.undecodable != nil else { throw error }
            return
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }

    /// Makes every write that an interrupted job may have left on only one replica either take effect now or never take
    /// effect.
    ///
    /// It does nothing unless the bucket is active and has ``BucketRecord/undecidedBelow`` set, which signals that such
    /// writes may exist. That field is cleared afterwards.
    ///
    /// - Throws: `snapshotUnavailable` while a node is down, or the layout changes.
    package func decideWrites(in name: BucketName) async throws(ClusterError) {
        guard let bucket = try await self.existingBucket(name), let generation = bucket.undecidedBelow,
            bucket.state == .active
        else { return }
        try await SnapshotBarrier(of: bucket, name: name, registry: self).sealEarlierGenerations()
        try await self.change(.markDecided(below: generation), of: name, id: bucket.id)
    }
}
