package import ObjectStore
package import StoreModel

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

extension JobSender {
    /// The admin API, whose jobs no access key can cancel.
    package static let administrator: JobSender = {
        guard let sender = JobSender(accessKey: "", user: "") else {
            preconditionFailure("Empty texts are short.")
        }
        return sender
    }()
}
