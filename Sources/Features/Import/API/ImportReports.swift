import AdminAPI
import S3Gateway
import StoreModel

/// The response of `GET /v1/imports`.
package struct ImportList: Sendable, Codable {
    package var imports: [ImportReport]
}

/// A key that an import cannot copy as it is, and the reason.
package struct KeyProblem: Sendable, Codable {
    package var key: String
    package var code: String
    package var message: String

    init(_ problem: JobProblem, of key: ObjectKey) {
        self.key = "\(key)"
        self.code = problem.text.code
        self.message = problem.text.message
    }
}

/// One page of the plan of an import; only the first page has the obstacles, the settings and the available room.
package struct ImportPlan: Sendable, Codable {
    package static let problemsMax = 20

    package var bucket: String
    /// The source of the import, as `REMOTE/BUCKET`.
    package var source: String
    /// Why the import cannot begin or go on.
    package var obstacles: [String] = []
    /// The settings that the target bucket takes over from the source bucket.
    package var settings: [String] = []
    /// One sentence for each setting or kind of data that the import does not take over.
    package var losses: [String] = []
    package var warnings: [String] = []
    /// How many bytes of objects fit into the disks and quotas, including the objects that are already imported.
    package var roomBytes: UInt64?

    package var keys: UInt64 = 0
    /// The number of current objects, old versions and delete markers together.
    package var versions: UInt64 = 0
    package var bytes: UInt64 = 0
    /// The number of keys whose newest object was inspected; the fields below count what was found among those keys.
    package var inspected: UInt64 = 0
    package var encrypted: UInt64 = 0
    package var lockedForGood: UInt64 = 0
    package var refused: UInt64 = 0
    /// The latest end of a COMPLIANCE retention among the inspected objects, in seconds since 1970.
    package var lockedUntil: UInt64?
    /// The first few keys that cannot be imported.
    package var problems: [KeyProblem] = []
    /// The position of the next page of the plan; null on the last page.
    package var next: String?

    /// Adds the counts and problems of a later page to this plan.
    package mutating func add(_ page: ImportPlan) {
        for sum in [\Self.keys, \.versions, \.bytes, \.inspected, \.encrypted, \.lockedForGood, \.refused] {
            self[keyPath: sum] += min(page[keyPath: sum], .max - self[keyPath: sum])
        }
        self.lockedUntil = [self.lockedUntil, page.lockedUntil].compactMap(\.self).max()
        self.problems = Array((self.problems + page.problems).prefix(Self.problemsMax))
        self.warnings += page.warnings.filter { !self.warnings.contains($0) }
        self.losses += page.losses.filter { !self.losses.contains($0) }
        self.obstacles += page.obstacles
        self.next = page.next
    }
}

/// The state of the import of one bucket.
package struct ImportReport: Sendable, Codable {
    package var bucket: String
    /// The source of the import, as `REMOTE/BUCKET`.
    package var source: String
    package var versions: Bool
    /// Whether the import is live: while it is open, keys that have not arrived yet are read from the source.
    package var live: Bool
    /// The state of the import: `open`, `closing` or `finished`.
    package var state: String
    /// The last run of the import; null if the cluster has no record of a run.
    package var run: RunReport?
    /// One sentence for each setting that differs from the source's; only the response to the start of a run has them.
    package var warnings: [String]?

    init(of bucket: BucketName, from upstream: Upstream, job: JobRecord?, at now: HybridTime) {
        self.bucket = bucket.text
        self.source = "\(upstream)"
        self.versions = upstream.includesVersions
        self.live = upstream.isLive
        self.state = [.open, .finished].contains(upstream.state) ? "\(upstream.state)" : "closing"
        self.run = job.flatMap { RunReport($0, at: now) }
    }

    /// Why the last run of an unfinished import needs an administrator's attention; nil if the run has no failure.
    package var failure: String? {
        guard let run = self.run, self.state != "finished" else { return nil }
        if run.state == "stalled" { return "The cluster cannot store the progress of the run." }
        if run.state == "failed" { return run.failure ?? "The run has failed." }
        return run.differingKeys > 0 ? "\(run.differingKeys) keys are not as at the source." : nil
    }
}

/// The progress or the result of one run of an import.
package struct RunReport: Sendable, Codable {
    /// For the estimate of the remaining time, each key counts as this many bytes in addition to its content.
    private static let bytesPerKey = 100_000.0
    /// The number of seconds without an update of its job record after which an active run is reported as `stalled`.
    ///
    /// The updates stop, for example, when all disks are full.
    private static let silentSecondsMax: UInt64 = 30

    package var id: String
    /// The kind of run: `copy`, `check`, `finish` or `abandon`.
    package var mode: String
    /// The state of the run: `counting`, `running`, `stalled`, `done`, `cancelled` or `failed`.
    ///
    /// It is `waiting` while the source is down, and `sealing` while the end of the import waits for all nodes.
    package var state: String
    package var totalKeys: UInt64
    package var totalBytes: UInt64
    package var processedKeys: UInt64
    package var processedBytes: UInt64
    /// The progress of the run, from 0 to 1.
    package var fraction: Double
    package var seconds: Double
    package var secondsLeft: Double?

    package var copiedKeys: UInt64
    package var copiedBytes: UInt64
    package var unchangedKeys: UInt64
    /// The number of keys that clients have changed or deleted in this cluster, and that the import leaves alone.
    package var localKeys: UInt64
    /// The number of keys that were imported earlier, but that the source no longer has.
    ///
    /// `deletedKeys` counts such keys that the run has deleted from this cluster.
    package var vanishedKeys: UInt64
    package var deletedKeys: UInt64
    /// The number of keys that were listed, or named by an administrator, but that the source does not have.
    package var absentKeys: UInt64
    /// The number of keys that have failed; in a check it includes the keys that differ from the source.
    package var failedKeys: UInt64
    /// The number of versions, copied in this run or found unchanged, whose content was verified by its MD5 when it was
    /// imported.
    ///
    /// `verifiedByChecksum` and `verifiedByLength` count the versions that were instead verified by another checksum,
    /// or only by their length. All three are 0 if `lostVersions` is not 0.
    package var verifiedByMd5: UInt64
    package var verifiedByChecksum: UInt64
    package var verifiedByLength: UInt64
    /// The number of versions whose content this cluster had lost and has fetched again; the next field counts those
    /// that are still lost.
    package var refetchedVersions: UInt64
    package var lostVersions: UInt64
    /// Why the run is waiting, or has ended early.
    package var failure: String?
    /// The first keys with a problem; the log of the node that runs the job names all such keys.
    package var problems: [KeyProblem]

    init?(_ job: JobRecord, at now: HybridTime) {
        guard let run = job.run else { return nil }
        func work(_ count: KeyCount) -> Double {
            Double(count.bytes) + Double(count.keys) * Self.bytesPerKey
        }
        let progress = job.progress
        let processed = progress.processed + run.ofPage
        self.id = "\(job.id)"
        self.mode = "\(run.mode)"
        self.state = run.waitingSince == nil ? "\(job.state)" : run.phase == .closing ? "sealing" : "waiting"
        if job.state.isActive, now.seconds > job.updated.seconds + Self.silentSecondsMax {
            self.state = "stalled"
        }
        self.totalKeys = max(progress.total.keys, processed.keys)
        self.totalBytes = max(progress.total.bytes, processed.bytes)
        self.processedKeys = processed.keys
        self.processedBytes = processed.bytes
        self.fraction = job.state == .done ? 1 : min(1, work(processed) / max(1, work(progress.total)))
        self.seconds = Double(job.updated.milliseconds - min(job.updated, job.created).milliseconds) / 1e3
        if self.state == "running", self.fraction > 0 {
            self.secondsLeft = min(1e9, (self.seconds * (1 / self.fraction - 1)).rounded(.up))
        }
        self.copiedKeys = progress.done.keys
        self.copiedBytes = run.counts[.copiedBytes]
        self.unchangedKeys = run.counts[.unchanged]
        self.localKeys = run.counts[.writtenHere]
        self.vanishedKeys = run.counts[.vanished]
        self.deletedKeys = run.counts[.deleted]
        self.absentKeys = run.counts[.absent]
        self.failedKeys = progress.failed.keys
        self.refetchedVersions = run.counts[.refetched]
        self.lostVersions = run.counts[.lost]
        let proofs = self.lostVersions == 0 ? run.counts : ImportCounts()
        self.verifiedByMd5 = proofs[.verifiedByMD5]
        self.verifiedByChecksum = proofs[.verifiedByChecksum]
        self.verifiedByLength = proofs[.verifiedByLength]
        self.failure =
            [job.failure?.text.message, run.sourceError.unlessEmpty].compactMap(\.self).joined(separator: " ")
            .unlessEmpty
        self.problems = progress.report.map { KeyProblem($0.problem, of: $0.key) }
    }

    /// The number of keys that have failed; in a check it includes the keys that have vanished from the source.
    package var differingKeys: UInt64 {
        self.failedKeys + (self.mode == "check" ? self.vanishedKeys : 0)
    }

    package var isActive: Bool {
        ["counting", "running", "waiting", "sealing", "stalled"].contains(self.state)
    }
}

/// The users, keys, groups and policies that an import of users creates, or would create.
package struct UserImportReport: Sendable, Codable {
    package var users: [String] = []
    /// The ids of the new access keys, of users and of service accounts.
    package var keys: [String] = []
    package var groups: [String] = []
    package var policies: [String] = []
    /// One sentence for each identity that is not imported, or is imported disabled.
    package var losses: [String] = []
    /// One sentence for each user or key that may do more here than at the source, such as reach other buckets.
    package var widerRights: [String] = []
    package var warnings: [String] = []
}
