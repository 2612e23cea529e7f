package import ObjectStore
package import StoreModel

/// Determines what the user who started a job (its sender) may do, by the same access rules that apply to ordinary S3
/// requests.
package protocol JobAuthority: Sendable {
    /// Returns the sender's permissions under the current keys and policies; a runner calls this again every second.
    ///
    /// - Returns: the permissions; `accessKeyDeleted`; or `accessDenied` if the sender may not list the source.
    /// - Throws: if the access keys cannot be read.
    func permissions(
        of job: JobRecord,
        source: BucketSummary,
        target: BucketSummary
    ) async throws(ClusterError) -> Result<any JobPermissions, JobProblem>

    /// Whether the key or session that has started a job is still accepted.
    func accepts(_ sender: JobSender) async throws(ClusterError) -> Bool

    /// The ACL that a rollback gives to an object whose ACL in the snapshot is `list`.
    func restored(_ list: ACL, under settings: BucketSettings) -> ACL

    /// The attributes of objects by which policies decide in a bucket.
    func criteria(in bucket: BucketSummary) async throws(ClusterError) -> PolicyCriteria

    /// The policy of a new fork, whose source has these settings.
    func policy(ofFork name: BucketName, source: BucketSettings) -> [UInt8]?
}

/// The attributes of objects on which policies have conditions.
package struct PolicyCriteria: Sendable {
    /// The keys of tags, in lower case.
    package var tags: Set<String> = []
    package var hasEncryption = false

    package init() {}
}

extension JobAuthority {
    package func criteria(in bucket: BucketSummary) -> PolicyCriteria { PolicyCriteria() }

    package func policy(ofFork name: BucketName, source: BucketSettings) -> [UInt8]? { nil }
}

/// Decides what a job may do at each key, as if its sender had sent a single request for that key.
package protocol JobPermissions: Sendable {
    /// The ACL of the objects and delete markers that the job writes to the target.
    var access: ACL { get }

    /// Whether each check evaluates a policy, and so may take milliseconds of processor time.
    var hasPolicy: Bool { get }

    /// Returns how long the job must sleep to make up for the processor time of its policy evaluations.
    ///
    /// Each evaluation is charged only once: the work that the returned pause covers does not count in later calls.
    func takePause() -> Duration

    /// Whether the sender may read a version, and may create a copy of it at a key of the target.
    ///
    /// `version` is nil for a delete marker.
    func mayCopy(_ version: ObjectSummary?, of key: ObjectKey, to target: ObjectKey) -> Bool

    /// Whether the sender may read an object of the target; comparing with that object reveals something about it.
    func mayCompare(with object: ObjectSummary, at target: ObjectKey) -> Bool

    /// Whether the sender may delete a version of a key in the source; a nil version stands for the current object.
    func mayDelete(_ version: VersionName?, of key: ObjectKey) -> Bool
}

/// The permissions of the root user.
package struct AllPermissions: JobPermissions, JobAuthority {
    package let access = ACL()
    package let hasPolicy = false

    package init() {}

    package func takePause() -> Duration { .zero }

    package func permissions(
        of job: JobRecord,
        source: BucketSummary,
        target: BucketSummary
    ) -> Result<any JobPermissions, JobProblem> { .success(self) }

    package func accepts(_ sender: JobSender) -> Bool { true }

    package func restored(_ list: ACL, under settings: BucketSettings) -> ACL { list }

    package func mayCopy(_ version: ObjectSummary?, of key: ObjectKey, to target: ObjectKey) -> Bool { true }

    package func mayCompare(with object: ObjectSummary, at target: ObjectKey) -> Bool { true }

    package func mayDelete(_ version: VersionName?, of key: ObjectKey) -> Bool { true }
}

extension JobSender {
    /// The sender of the jobs that the admin API starts; no access key can cancel such a job.
    package static let administrator: JobSender = {
        guard let sender = JobSender(accessKey: "", user: "") else {
            preconditionFailure("Empty texts are short.")
        }
        return sender
    }()
}
