import Coordinator
import StoreModel

/// What a finish with `acceptsLoss` may leave behind: the failures that the run before it has reported.
///
/// Source: docs/reference/import.md, "Finish".
struct AcceptedLosses: Sendable {
    /// Nil if nothing is accepted.
    private let earlier: JobRecord?

    /// `jobs` are those of the cluster, oldest first.
    init(by job: JobRecord, among jobs: [JobRecord]) {
        self.earlier = job.run?.acceptsLoss == true ? jobs.filter { $0.id != job.id }.importing(job.targetBucket) : nil
    }

    /// Whether this failure of a key was reported, or may have been: a report names only the first keys.
    func mayCover(_ problem: JobProblem, of key: ObjectKey) -> Bool {
        guard let earlier = self.earlier else { return false }
        return earlier.reportedFailures.count < earlier.progress.failed.keys
            || earlier.progress.report.contains(.init(key: key, problem: problem))
    }

    /// Whether each key that has failed in a run was reported alike before.
    func coverFailures(of job: JobRecord) -> Bool {
        guard job.progress.failed.keys > 0 else { return true }
        guard let earlier = self.earlier else { return false }
        let named = job.reportedFailures
        if named.count == job.progress.failed.keys, Set(named).isSubset(of: earlier.progress.report) { return true }
        return job.progress.failed.keys == earlier.progress.failed.keys && job.run?.failuresHash != nil
            && job.run?.failuresHash == earlier.run?.failuresHash
    }

    func coverOpaqueETags(of job: JobRecord) -> Bool {
        job.run?.counts[.opaqueETags] ?? 0 <= self.earlier?.run?.counts[.opaqueETags] ?? 0
    }

    /// Whether the search for lost content had no result before, either.
    var coverUnknownLosses: Bool { self.earlier?.failure == .lossUnknown }

    /// Whether the source has refused to list its old versions; the run then does not ask again.
    var coverUnknownVersions: Bool {
        guard let earlier = self.earlier, let run = earlier.run else { return false }
        return earlier.state == .failed && run.phase == .oldVersions || run.acceptsLoss && !run.seeksOldVersions
    }
}

extension JobRecord {
    fileprivate var reportedFailures: [JobProgress.Entry] {
        self.progress.report.filter { self.run?.isFailure($0.problem) == true }
    }
}

extension ImportRun {
    /// What stays at the source fails a check and a finish, after which the operator retires the source.
    func isFailure(_ problem: JobProblem) -> Bool {
        !problem.isSkip || self.mode != .copy && [.versionsLeftBehind, .notAtSource].contains(problem)
    }

    mutating func recordFailure(_ problem: JobProblem, of key: ObjectKey) {
        self.failuresHash? &+= Idempotency.hash { writer in
            key.encode(into: &writer)
            problem.encode(into: &writer)
        }
    }
}
