package import Coordinator
package import MetadataClient
package import ObjectStore
package import StoreModel

/// A kind of job, which defines the keys that the job visits and what it does with each key.
///
/// ``JobWorker`` does all that jobs have in common: scheduling, checkpoints, takeovers and progress. Every method may
/// be called repeatedly, and on two nodes at once. To add a kind of job, write a conforming type and register it in
/// `NodeFeatures.runner(for:authority:)`. Source: docs/protocol/jobs.md.
package protocol JobKind: Sendable {
    /// Reads the job's buckets and the permissions of its sender; if it returns a problem, the job ends.
    static func basis(
        of job: JobRecord,
        operations: ClientOperations,
        authority: any JobAuthority
    ) async throws(ClusterError) -> Result<JobBasis, JobProblem>

    /// Cleans up after the job has ended.
    static func finish(_ job: JobRecord, operations: ClientOperations) async throws(ClusterError)

    init(_ context: JobContext)

    /// Whether a processed key disappears from the job's list, as it does in a deletion.
    var consumesKeys: Bool { get }

    /// Whether the job's report names the keys that it has skipped, too.
    var reportsSkippedKeys: Bool { get }

    /// Lists the keys that `request` selects, and appends to `page` those that the job has to process.
    static func list(
        _ request: ListRequest,
        of job: JobRecord,
        into page: inout JobPage,
        lister: ObjectLister
    ) async throws(ClusterError)

    /// Reserves room in the quotas for all keys, once they are counted; nil if the job needs no room.
    ///
    /// - Throws: `quotaExceeded`, which ends the job before its first write.
    func reserve(_ total: KeyCount) async throws(ClusterError) -> QuotaReservation?

    /// Does the job's work on a key.
    ///
    /// - Throws: a ``JobProblem`` if the key stays as it is; a ``ClusterError`` of a step.
    func execute(_ key: ObjectKey) async throws
}

extension JobKind {
    package static func finish(_ job: JobRecord, operations: ClientOperations) async throws(ClusterError) {}

    package func reserve(_ total: KeyCount) async throws(ClusterError) -> QuotaReservation? { nil }
}

/// The current records of a job's buckets, and the current permissions of the user who has submitted the job.
package struct JobBasis: Sendable {
    /// The records of the source and target buckets; a job without a target has its source in both places.
    let buckets: (source: BucketRecord, target: BucketRecord)
    let permissions: any JobPermissions

    package init(buckets: (source: BucketRecord, target: BucketRecord), permissions: any JobPermissions) {
        self.buckets = buckets
        self.permissions = permissions
    }
}

/// The buckets, permissions and limits with which a job executes one step.
package struct JobContext: Sendable {
    package let job: JobRecord
    package let buckets: (source: BucketRecord, target: BucketRecord)
    package let control: JobControl
    package let authority: any JobAuthority
    package let operations: ClientOperations

    package var metadata: MetadataClient { self.operations.versions.metadata }

    /// The location of a key in the source's bucket.
    package func source(_ key: ObjectKey) -> ObjectLocation {
        ObjectLocation(name: ObjectName(self.job.source, key), bucket: self.buckets.source, job: self.control)
    }

    /// The location of a key in the target's bucket.
    package func target(_ key: ObjectKey) -> ObjectLocation {
        ObjectLocation(name: ObjectName(self.job.target, key), bucket: self.buckets.target, job: self.control)
    }
}
