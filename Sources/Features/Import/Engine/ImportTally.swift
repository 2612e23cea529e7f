import Logging
import ObjectStore
import StoreModel
import Synchronization

/// What an import has found or done at one key.
struct KeyResult: Sendable {
    /// Whether this job has changed the key, in this attempt or in an earlier one.
    var isChanged = false
    /// Whether the job has deleted the key because it has vanished from the source.
    var isDeleted = false
    /// Whether a client has changed the key here.
    var isLocal = false
    var counts = ImportCounts()
    /// The problem to report for this key; nil if there is none.
    ///
    /// It is the first failure at the key. If nothing has failed, it is the latest outcome that is worth reporting but
    /// is no failure (`JobProblem.isSkip`), such as a key that has vanished from the source.
    private(set) var problem: JobProblem?
    /// The text of the error that has caused a failure, for the log.
    var detail = ""

    var failure: JobProblem? { self.problem?.isSkip == false ? self.problem : nil }

    mutating func note(_ problem: JobProblem) {
        if self.problem?.isSkip != false { self.problem = problem }
    }
}

/// Adds the results of the keys of one page to the record of their job.
final class ImportTally: Sendable {
    /// The most keys that the report names for each harmless problem.
    ///
    /// The report has a limited length, so without this limit such keys could crowd out the keys that have vanished
    /// from the source.
    private static let examplesMax = 10

    private let logger: Logger
    private let state: Mutex<(job: JobRecord, ofPage: KeyCount)>

    init(of job: JobRecord, logger: Logger) {
        var job = job
        job.run?.ofPage = KeyCount()
        job.run?.endWaiting()
        self.logger = logger
        self.state = Mutex((job, KeyCount()))
    }

    /// The job's record, including the keys of this page that have a result.
    var job: JobRecord { self.state.withLock { $0.job } }

    /// The keys and bytes that the current page has processed so far.
    var ofPage: KeyCount { self.state.withLock { $0.ofPage } }

    /// Adds bytes of a download that is still running to the displayed progress of the page.
    ///
    /// The caller takes them out again with `withdraw(bytes:)` when the download is over, so that they are not counted
    /// twice once the key's result is recorded.
    func show(bytes: UInt64) { self.state.withLock { $0.ofPage += KeyCount(bytes: bytes) } }

    func withdraw(bytes: UInt64) {
        self.state.withLock { $0.ofPage = $0.ofPage - KeyCount(bytes: bytes) }
    }

    func record(_ result: KeyResult, of entry: RemoteKey) {
        // An entry without versions was requested individually, and not taken from the source's list. If it is
        // unchanged and has no problem, it is left out of the key counts: a store that lists out of order may have
        // listed the key earlier, and the key would be counted twice.
        let isUnlisted = entry.versions.isEmpty
        if isUnlisted, !result.isChanged, result.problem == nil {
            return self.state.withLock {
                $0.job.run?.counts[.refetched] += result.counts[.refetched]
            }
        }
        let count = entry.count
        let bucket = self.state.withLock { state in
            state.ofPage += count
            if isUnlisted { state.job.progress.total += count }
            Self.add(result, of: entry.key, count: count, to: &state.job)
            return state.job.definition.source.bucket
        }
        guard let problem = result.problem, problem != .notImported else { return }
        self.logger.info(
            "an import reports a key",
            metadata: [
                "bucket": "\(bucket)", "key": "\(entry.key)", "problem": "\(problem)", "error": "\(result.detail)",
            ]
        )
    }

    private static func add(_ result: KeyResult, of key: ObjectKey, count: KeyCount, to job: inout JobRecord) {
        job.run?.counts += result.counts
        let reason: ImportCounts.Subject? =
            switch result.problem {
            case _ where result.isLocal: .writtenHere
            case .vanished?: .vanished
            case .notAtSource?: .absent
            default: result.isDeleted ? .deleted : result.isChanged ? nil : .unchanged
            }
        let isFailure = result.problem.map { job.run?.isFailure($0) == true } ?? false
        if isFailure, let problem = result.problem {
            job.progress.failed += count
            job.run?.recordFailure(problem, of: key)
        } else if let reason {
            job.progress.skipped += count
            job.run?.counts[reason] &+= 1
        } else {
            job.progress.done += count
        }
        guard let problem = result.problem,
            isFailure || problem == .vanished || problem == .versionsLeftBehind
                || job.progress.report.count(where: { $0.problem == problem }) < Self.examplesMax
        else { return }
        job.progress.report(problem, of: key)
    }
}
