import Coordinator
import Encryption
import Jobs
import MetadataClient
import ObjectStore
import StoreModel

/// A job that restores keys from a snapshot, by conditional writes.
///
/// The individual writes are not checked against quotas: a fork reserves room for all its keys in advance, and a
/// rollback is exempt from quotas. Source: docs/protocol/snapshots.md, rules RESTORE-1 to RESTORE-5.
protocol SnapshotJob: JobKind {
    var context: JobContext { get }
}

extension SnapshotJob {
    static func basis(
        of job: JobRecord,
        operations: ClientOperations,
        authority: any JobAuthority
    ) async throws(ClusterError) -> Result<JobBasis, JobProblem> {
        // A rollback or a fork is authorized only once, when it starts. But the job ends if the access key that started
        // it is no longer valid.
        if job.sender != .administrator, try await !authority.accepts(job.sender) {
            return .failure(.accessKeyDeleted)
        }
        return try await operations.buckets.buckets(of: job, job.restoredSnapshot, policy: authority.policy).map {
            JobBasis(buckets: $0, permissions: AllPermissions())
        }
    }

    var snapshot: JobSnapshot { self.context.job.restoredSnapshot }

    /// Builds the request that copies a version out of the snapshot; `present` is the key's object in the source now.
    ///
    /// The copy is by reference, and keeps the version's encryption. But an unencrypted version that has been replaced
    /// since is encrypted, if a default, the bucket's policy or the present object asks for that.
    func copy(
        of version: Version,
        replacedBy present: Version?,
        at source: ObjectLocation,
        to target: ObjectLocation,
        if condition: WriteCondition
    ) async throws(ClusterError) -> JobCopy {
        let mark = version.id.restoredMark
        var copy = JobCopy(of: version, at: source, to: target, mark: mark, if: condition)
        copy.admission = .diskOnly
        copy.request.keepsEncryption = version.encryption?.isPartial == false || present?.id == version.id
        let keyring = self.context.metadata.keyring
        if !copy.request.keepsEncryption, !keyring.keys.isEmpty, keyring.encryption(nil, in: target.bucket) == nil {
            let demandsIt = try await self.criteria(at: source).hasEncryption
            if demandsIt || present?.encryption != nil { copy.request.encryption = .managed }
        }
        return copy
    }

    func criteria(at object: ObjectLocation) async throws(ClusterError) -> PolicyCriteria {
        try await self.context.authority.criteria(in: BucketSummary(object.name.bucket.name, object.bucket))
    }
}

extension JobRecord {
    var restoredSnapshot: JobSnapshot {
        guard let snapshot = self.definition.snapshot else {
            preconditionFailure("Job \(self.id) is neither a rollback nor a fork.")
        }
        return snapshot
    }
}
