import Content
import Coordinator
import Jobs
import MetadataClient
import ObjectStore
import StoreModel

/// What rollbacks and forks change in the records of their buckets.
extension BucketRegistry {
    /// Prepares and returns the source and target buckets of a rollback or a fork; the call is idempotent.
    ///
    /// Before the job's first write, the function protects the snapshot from deletion and creates the fork's bucket.
    /// The job's record is always created before that bucket. So if a bucket is still in the state `filling` but has no
    /// active job, its job has ended. `policy` returns the policy of a fork, from its name and its source's settings.
    func buckets(
        of job: JobRecord,
        _ snapshot: JobSnapshot,
        policy: (BucketName, BucketSettings) -> [UInt8]?
    ) async throws(ClusterError) -> Result<(source: BucketRecord, target: BucketRecord), JobProblem> {
        let name = job.definition.source.bucket
        let source = try await self.metadata.writableBucket(name)
        guard source.id == job.sourceBucket else { return .failure(.noSuchBucket) }
        guard source.snapshot(closing: snapshot.generation) != nil else {
            return .failure(.noSuchSnapshot)
        }
        if job.state == .counting, try await self.change(.startJob(snapshot.generation), of: name, id: source.id) == nil
        {
            return .failure(.noSuchSnapshot)
        }
        guard let fork = job.definition.target?.bucket else {
            return source.freeze?.job == job.id ? .success((source, source)) : .failure(.interrupted)
        }
        if job.state == .counting {
            var settings = BucketSettings(privateTo: source.settings.access.owner)
            for kind in [BucketDocument.Kind.encryption, .ownershipControls, .publicAccessBlock] {
                settings[kind] = source.settings[kind] ?? settings[kind]
            }
            settings[.policy] = policy(fork, source.settings)
            if self.metadata.clusterFormat >= .fourth { settings.origins = source.settings.origins.forking(name) }
            var record = BucketRecord(
                state: .filling,
                id: job.targetBucket,
                generation: 1,
                created: job.created,
                settings: settings
            )
            record.forkSource = ForkSource(bucket: name, created: snapshot.created)
            _ = try await self.metadata.writer.change(.bucket(fork), BucketChange.create(record)) {
                // Create the bucket only if the fork's job is still active. Otherwise a delayed node could create the
                // bucket again after the job has ended and the owner has deleted the bucket (rule JOB-6).
                guard try await self.metadata.jobs().restoring(job.targetBucket) != nil else {
                    throw ClusterError(.cancelled, "the fork has ended")
                }
            }
        }
        let target = try await self.metadata.storedBucket(fork)
        guard target.id == job.targetBucket, target.state == .filling, !target.isDiscarded else {
            return .failure(.targetExists)
        }
        return .success((source, target))
    }
}
