import MetadataClient
package import ObjectStore
import Runtime
import StoreModel

/// Works through one page of a job: in batches, with retries, and yielding to clients.
package struct PageRun: Sendable {
    /// Tries of a key with transient errors; the pauses between them add up to 25 seconds.
    package static let triesMax = 9

    let registry: JobRegistry
    let job: JobRecord
    let control: JobControl
    let kind: any JobKind
    let share: JobShare
    let hasNextPage: Bool

    private var time: any TimeSource { self.registry.metadata.environment.time }

    /// Processes the entries, unless the work is stopped before.
    ///
    /// - Returns: the job's progress with the keys that were finished.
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

    /// Tries each entry once, until the work is stopped; a nil outcome is a success.
    private func attempt(_ entries: [JobPage.Entry]) async -> [(key: JobPage.Entry, outcome: JobProblem?)] {
        var outcomes: [(key: JobPage.Entry, outcome: JobProblem?)] = []
        var left = entries[...]
        while !left.isEmpty, self.control.reasonToStop == nil {
            let start = self.time.now
            let isYielding = self.registry.activity.areClientsActive()
            // Without clients a second batch uses the time in which the first waits for disks.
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

    /// - Returns: why the key stays as it is; `unavailable` if another try may succeed.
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
    /// The problem of a key whose operation has failed with this error.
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
        // After a conflict the next try reads both keys again.
        case .preconditionFailed, .versionGone, .tooManyVersions, .busy, .quorumUnavailable, .cancelled,
            .outcomeUnknown, .notReady, .timeUnconfirmed, .keyUnavailable, .forkInProgress:
            self = .unavailable
        default: self = .internalError
        }
    }

    /// Whether the following keys would fail in the same way.
    package var endsJob: Bool {
        [.quotaExceeded, .storageFull, .noSuchBucket, .targetNotVersioned, .noSuchSnapshot, .rollbackInProgress]
            .contains(self)
    }
}
