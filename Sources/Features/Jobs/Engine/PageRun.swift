import MetadataClient
package import ObjectStore
import Runtime
import StoreModel

/// Processes the keys of one page of a job in batches, with retries, and with pauses while clients are active.
package struct PageRun: Sendable {
    /// How often a key with transient errors is tried; the pauses between the tries add up to 25 seconds.
    package static let triesMax = 9

    let registry: JobRegistry
    let job: JobRecord
    let control: JobControl
    let kind: any JobKind
    let share: JobShare
    let hasNextPage: Bool

    private var time: any TimeSource { self.registry.metadata.environment.time }

    /// Processes the keys of the page, unless the job is stopped first.
    ///
    /// - Returns: the job's progress, including the keys that were finished.
    func run(_ entries: [JobPage.Entry]) async -> JobProgress {
        var progress = self.job.progress
        var waiting = entries
        var pause = self.registry.settings.retryPause
        for number in 1...Self.triesMax where !waiting.isEmpty {
            if number > 1, self.control.reasonToStop == nil {
                await self.time.sleep(for: pause)
                pause *= 2
            }
            var again: [JobPage.Entry] = []
            for (entry, problem) in await self.attempt(waiting) {
                if problem == .unavailable, number < Self.triesMax || self.control.reasonToStop != nil {
                    again.append(entry)
                } else {
                    self.record(problem, of: entry, in: &progress)
                }
            }
            waiting = again
        }
        return progress
    }

    /// Tries each key once, until the job is stopped; a nil outcome is a success.
    private func attempt(_ entries: [JobPage.Entry]) async -> [(key: JobPage.Entry, outcome: JobProblem?)] {
        var outcomes: [(key: JobPage.Entry, outcome: JobProblem?)] = []
        var left = entries[...]
        while !left.isEmpty, self.control.reasonToStop == nil {
            let start = self.time.now
            let isYielding = self.registry.activity.areClientsActive()
            // While no client is active two batches run at once, so that one works while the other waits for disks.
            let first = Array(left.prefix(self.share.batchKeys))
            let second = Array(left.dropFirst(first.count).prefix(isYielding ? 0 : first.count))
            left = left.dropFirst(first.count + second.count)
            async let beside = self.registry.metadata.inBatches(second) {
                await self.execute($0.key)
            }
            outcomes += await self.registry.metadata.inBatches(first) { await self.execute($0.key) }
            outcomes += await beside
            if isYielding, !left.isEmpty || self.hasNextPage {
                await self.time.sleep(for: self.share.pause(after: self.time.now.elapsed(since: start)))
            }
            if Task.isCancelled { self.control.stop(.abandoned) }
        }
        return outcomes
    }

    /// Does the job's work on one key.
    ///
    /// - Returns: why the key was left as it is; `unavailable` if another try may succeed.
    private func execute(_ key: ObjectKey) async -> JobProblem? {
        do {
            try await self.kind.execute(key)
            return nil
        } catch {
            if (error as? ClusterError)?.code == .outcomeUnknown {
                self.control.recordUnknownOutcome(at: key)
            }
            let problem = error as? JobProblem ?? (error as? ClusterError).map { JobProblem($0) } ?? .internalError
            if problem.endsJob { self.control.stop(.failed(problem)) }
            return problem
        }
    }

    private func record(_ problem: JobProblem?, of entry: JobPage.Entry, in progress: inout JobProgress) {
        guard let problem else { return progress.done += entry.count }
        if problem.isSkip {
            progress.skipped += entry.count
        } else {
            progress.failed += entry.count
        }
        if !problem.isSkip || self.kind.reportsSkippedKeys {
            progress.report(problem, of: entry.key)
        }
    }
}

extension JobProblem {
    /// Classifies the error of an operation at one key.
    package init(_ error: ClusterError) {
        switch error.code {
        case .quotaExceeded: self = .quotaExceeded
        case .storageFull: self = .storageFull
        case .bucketNotFound, .sourceBucketNotFound: self = .noSuchBucket
        case .dataUnavailable: self = error.isTemporary ? .unavailable : .dataUnavailable
        case .locked: self = .locked
        case .lockNotEnabled: self = .lockNotEnabled
        case .noClusterKeys: self = .needsClusterKeys
        case .customerKeyBlocked: self = .customerKeyBlocked
        case .rollbackInProgress: self = .rollbackInProgress
        case .replicaOnly: self = .accessDenied
        case .snapshotNotFound: self = .noSuchSnapshot
        // A conflict with another write is transient: the next try reads the source and the target again.
        case .preconditionFailed, .versionGone, .tooManyVersions, .busy, .quorumUnavailable, .cancelled,
            .outcomeUnknown, .notReady, .timeUnconfirmed, .keyUnavailable, .forkInProgress:
            self = .unavailable
        default: self = .internalError
        }
    }

    /// Whether this problem ends the job, because all following keys would fail in the same way.
    package var endsJob: Bool {
        [.quotaExceeded, .storageFull, .noSuchBucket, .targetNotVersioned, .noSuchSnapshot, .rollbackInProgress]
            .contains(self)
    }
}
