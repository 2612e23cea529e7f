import AdminAPI
import S3Gateway
import StoreModel

/// `GET /v1/imports`.
package struct ImportList: Sendable, Codable {
    package var imports: [ImportReport]
}

/// A key that an import does not simply copy.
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

/// One page of the plan of a move; only the first one has the sentences and the room.
package struct ImportPlan: Sendable, Codable {
    package static let problemsMax = 20

    package var bucket: String
    /// `REMOTE/BUCKET`.
    package var source: String
    /// Why the move cannot begin or go on.
    package var obstacles: [String] = []
    /// What the bucket gets of its source.
    package var settings: [String] = []
    /// What is not taken over.
    package var losses: [String] = []
    package var warnings: [String] = []
    /// The bytes of objects for which disks and quotas have room, with those that have moved.
    package var roomBytes: UInt64?

    package var keys: UInt64 = 0
    /// Objects, old versions and delete markers.
    package var versions: UInt64 = 0
    package var bytes: UInt64 = 0
    /// The keys whose newest object was inspected, and what was found among those.
    package var inspected: UInt64 = 0
    package var encrypted: UInt64 = 0
    package var lockedForGood: UInt64 = 0
    package var refused: UInt64 = 0
    /// The last end of a COMPLIANCE retention among them, in seconds since 1970.
    package var lockedUntil: UInt64?
    /// The first ones of the refused keys.
    package var problems: [KeyProblem] = []
    /// Null on the last page.
    package var next: String?

    /// Adds a later page.
    package mutating func add(_ page: ImportPlan) {
        for sum in [\Self.keys, \.versions, \.bytes, \.inspected, \.encrypted, \.lockedForGood, \.refused] {
            self[keyPath: sum] += min(page[keyPath: sum], .max - self[keyPath: sum])
        }
        self.lockedUntil = [self.lockedUntil, page.lockedUntil].compactMap(\.self).max()
        self.problems = Array((self.problems + page.problems).prefix(Self.problemsMax))
        self.warnings += page.warnings.filter { !self.warnings.contains($0) }
        self.obstacles += page.obstacles
        self.next = page.next
    }
}

/// The move of a bucket.
package struct ImportReport: Sendable, Codable {
    package var bucket: String
    /// `REMOTE/BUCKET`.
    package var source: String
    package var versions: Bool
    /// Whether the source answers for what has not arrived, for as long as the move is open.
    package var live: Bool
    /// `open`, `closing` or `finished`.
    package var state: String
    /// The last run; null if the cluster remembers none.
    package var run: RunReport?
    /// Settings that differ from the source's; only in the response to the start of a run.
    package var warnings: [String]?

    init(of bucket: BucketName, from upstream: Upstream, job: JobRecord?, at now: HybridTime) {
        self.bucket = bucket.text
        self.source = "\(upstream)"
        self.versions = upstream.includesVersions
        self.live = upstream.isLive
        self.state = [.open, .finished].contains(upstream.state) ? "\(upstream.state)" : "closing"
        self.run = job.flatMap { RunReport($0, at: now) }
    }

    /// Why the last run of an unfinished move needs an administrator; nil if it does not.
    package var failure: String? {
        guard let run = self.run, self.state != "finished" else { return nil }
        if run.state == "stalled" { return "The cluster cannot store the progress of the run." }
        if run.state == "failed" { return run.failure ?? "The run has failed." }
        return run.differingKeys > 0 ? "\(run.differingKeys) keys are not as at the source." : nil
    }
}

/// The progress or the result of one run of a move.
package struct RunReport: Sendable, Codable {
    /// The bytes that take as long as one more key does, for the estimate of the time left.
    private static let bytesPerKey = 100_000.0
    /// A run counts as stalled after so long without a heartbeat, as on disks without a free byte.
    private static let silentSecondsMax: UInt64 = 30

    package var id: String
    /// `copy`, `check`, `finish` or `abandon`.
    package var mode: String
    /// One of `counting`, `running`, `stalled`, `done`, `cancelled` and `failed`; or `waiting` for the source, or
    /// `sealing` while the end of a move waits for all nodes.
    package var state: String
    package var totalKeys: UInt64
    package var totalBytes: UInt64
    package var processedKeys: UInt64
    package var processedBytes: UInt64
    /// From 0 to 1.
    package var fraction: Double
    package var seconds: Double
    package var secondsLeft: Double?

    package var copiedKeys: UInt64
    package var copiedBytes: UInt64
    package var unchangedKeys: UInt64
    /// Keys that clients have changed or deleted here.
    package var localKeys: UInt64
    /// Imported keys that the source has lost, and those of them that were deleted instead.
    package var vanishedKeys: UInt64
    package var deletedKeys: UInt64
    /// Named or listed keys that the source does not have.
    package var absentKeys: UInt64
    /// In a check these include the keys that differ.
    package var failedKeys: UInt64
    /// Copied and unchanged versions, by the proof that they have had when they arrived; all three are 0 if
    /// `lostVersions` is not.
    package var verifiedByMd5: UInt64
    package var verifiedByChecksum: UInt64
    package var verifiedByLength: UInt64
    /// Versions whose content this cluster had lost: those that have arrived again, and the others.
    package var refetchedVersions: UInt64
    package var lostVersions: UInt64
    /// Why the job waits, or has ended early.
    package var failure: String?
    /// The first keys with a problem; the log of the job's node has all.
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

    /// The keys that have failed, and in a check those that have vanished.
    package var differingKeys: UInt64 {
        self.failedKeys + (self.mode == "check" ? self.vanishedKeys : 0)
    }

    package var isActive: Bool {
        ["counting", "running", "waiting", "sealing", "stalled"].contains(self.state)
    }
}

/// What an import of users creates, or has created.
package struct UserImportReport: Sendable, Codable {
    package var users: [String] = []
    /// The access keys of users and of service accounts.
    package var keys: [String] = []
    package var groups: [String] = []
    package var policies: [String] = []
    /// What is not taken over, or arrives disabled.
    package var losses: [String] = []
    /// Among them are the policies that reach existing buckets.
    package var warnings: [String] = []
}
