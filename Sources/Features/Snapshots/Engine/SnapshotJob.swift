import Coordinator
import Jobs
import MetadataClient
import ObjectStore
import StoreModel

/// A job that restores keys from a snapshot, by conditional writes.
///
/// No quota refuses a single key: a fork has reserved the room of all, and a rollback is exempt. Source:
/// docs/protocol/snapshots.md, rules RESTORE-1 to RESTORE-5.
protocol SnapshotJob: JobKind {
    var context: JobContext { get }
}

extension SnapshotJob {
    static func basis(
        of job: JobRecord,
        operations: ClientOperations,
        authority: any JobAuthority
    ) async throws(ClusterError) -> Result<JobBasis, JobProblem> {
        // Rollbacks and forks are authorized once, when they start, but end with their key.
        if job.sender != .administrator, try await !authority.accepts(job.sender) {
            return .failure(.accessKeyDeleted)
        }
        return try await operations.buckets.buckets(of: job, job.restoredSnapshot).map {
            JobBasis(buckets: $0, rights: AllRights())
        }
    }

    var snapshot: JobSnapshot { self.context.job.restoredSnapshot }

    /// The copy of a snapshot's version: by reference, and encrypted as it is.
    func copy(
        of version: Version,
        at source: ObjectLocation,
        to target: ObjectLocation,
        if condition: WriteCondition
    ) -> JobCopy {
        let mark = version.id.restoredMark
        var copy = JobCopy(of: version, at: source, to: target, mark: mark, if: condition)
        copy.admission = .diskOnly
        copy.request.keepsEncryption = true
        return copy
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
