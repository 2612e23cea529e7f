package import StoreModel

/// Jobs, which copy, move or delete all keys of a prefix.
///
/// Errors are those of ``ObjectStore``. Source: docs/protocol/jobs.md.
package protocol JobStore: Sendable {
    /// Creates a job, which runs until it ends whatever happens to this node.
    ///
    /// With `earlier` it counts as started when that job did, and so spares all writes since then.
    ///
    /// - Throws: `sourceBucketNotFound`, `bucketNotFound`, `rollbackInProgress`; after `outcomeUnknown` it may run.
    func start(
        _ definition: JobDefinition,
        in source: some BucketSelector,
        for sender: JobSender,
        following earlier: JobRecord?
    ) async throws(ClusterError) -> Result<JobRecord, JobRefusal>

    /// The active jobs and the last ended ones, oldest first.
    func jobs() async throws(ClusterError) -> [JobRecord]

    /// Asks an active job to stop; what it has done stays.
    ///
    /// - Returns: nil if the job is unknown.
    func cancel(_ id: JobID) async throws(ClusterError) -> JobRecord?
}

/// Why a job was not created.
package enum JobRefusal: Error, Hashable, Sendable {
    /// A key can be both a source and a target.
    case overlap
    /// Old versions are to be copied, and the target's bucket does not keep versions.
    case targetNotVersioned
    /// The user has ``Limit/userJobs`` active jobs.
    case userLimit
    /// The cluster has too many active jobs.
    case clusterLimit
    /// Another rollback writes to the bucket.
    case conflict
    /// A member runs release 0.2.0.
    case olderRelease
}

/// Finds the rights of a job's sender, by the rules of the gateway.
package protocol JobAuthority: Sendable {
    /// The rights under the present keys and policies; a runner reads them again each second.
    ///
    /// - Returns: the rights, or `accessKeyDeleted`, or `accessDenied` if the sender may not list.
    /// - Throws: if the access keys cannot be read.
    func rights(
        of job: JobRecord,
        source: BucketSummary,
        target: BucketSummary
    ) async throws(ClusterError) -> Result<any JobRights, JobProblem>

    /// Whether the key or session that has started a job is still accepted.
    func accepts(_ sender: JobSender) async throws(ClusterError) -> Bool

    /// The access list that a rollback gives an object which had `list` in the snapshot.
    func restored(_ list: AccessList, under settings: BucketSettings) -> AccessList
}

/// The rights of the single requests that a job replaces.
package protocol JobRights: Sendable {
    /// The access list of the objects and delete markers that the job writes to the target.
    var access: AccessList { get }

    /// Whether an answer evaluates a policy, and so may take milliseconds of processor time.
    var hasPolicy: Bool { get }

    /// The pause that the job owes to other work, for the evaluations since its last pause.
    func takePause() -> Duration

    /// Whether the sender may read a version, and create its like at a key of the target.
    ///
    /// `version` is nil for a delete marker.
    func mayCopy(_ version: ObjectSummary?, of key: ObjectKey, to target: ObjectKey) -> Bool

    /// Whether the sender may read an object of the target, which a comparison reveals.
    func mayCompare(with object: ObjectSummary, at target: ObjectKey) -> Bool

    /// Whether the sender may delete a version of a source's key; the object if that is nil.
    func mayDelete(_ version: VersionName?, of key: ObjectKey) -> Bool
}

/// The rights of the root user.
package struct AllRights: JobRights, JobAuthority {
    package let access = AccessList()
    package let hasPolicy = false

    package init() {}

    package func takePause() -> Duration { .zero }

    package func rights(
        of job: JobRecord,
        source: BucketSummary,
        target: BucketSummary
    ) -> Result<any JobRights, JobProblem> { .success(self) }

    package func accepts(_ sender: JobSender) -> Bool { true }

    package func restored(_ list: AccessList, under settings: BucketSettings) -> AccessList { list }

    package func mayCopy(_ version: ObjectSummary?, of key: ObjectKey, to target: ObjectKey) -> Bool { true }

    package func mayCompare(with object: ObjectSummary, at target: ObjectKey) -> Bool { true }

    package func mayDelete(_ version: VersionName?, of key: ObjectKey) -> Bool { true }
}
