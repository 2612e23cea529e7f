import S3Gateway
package import StoreModel

/// A snapshot of a bucket.
package struct SnapshotReport: Hashable, Sendable, Codable {
    /// Null for a snapshot without a name.
    package var name: String?
    /// Its time in nanoseconds since 1970, which identifies it.
    package var version: String
    /// In seconds since 1970.
    package var created: Double
    /// Whether no access key can delete it.
    package var isProtected: Bool
    /// How long writes had to wait, at most; only in the response to its creation.
    package var pauseSeconds: Double?

    init(_ snapshot: Snapshot) {
        self.name = snapshot.name?.text
        self.version = snapshot.version
        self.created = Double(snapshot.created.microseconds) / 1e6
        self.isProtected = snapshot.isProtected
    }
}

/// `GET /v1/buckets/NAME/snapshots`.
package struct SnapshotList: Hashable, Sendable, Codable {
    /// Oldest first.
    package var snapshots: [SnapshotReport]
    package var schedule: ScheduleReport?
}

/// Body of `POST /v1/buckets/NAME/snapshots`.
package struct NewSnapshot: Hashable, Sendable, Codable {
    package var name: String?

    package init(name: String?) { self.name = name }
}

/// When a bucket gets snapshots, and how many stay: see ``SnapshotSchedule``.
package struct ScheduleReport: Hashable, Sendable, Codable {
    package var everySeconds: Int
    package var keepLast: Int?
    package var keepHourly: Int?
    package var keepDaily: Int?
    package var keepWeekly: Int?

    package init(everySeconds: Int) { self.everySeconds = everySeconds }

    init(_ schedule: SnapshotSchedule) {
        self.everySeconds = Int(schedule.seconds)
        self.keepLast = Int(schedule.last)
        self.keepHourly = Int(schedule.hourly)
        self.keepDaily = Int(schedule.daily)
        self.keepWeekly = Int(schedule.weekly)
    }
}

/// Body of `POST /v1/buckets/NAME/rollback`, and of the request for its plan.
package struct RollbackRequest: Hashable, Sendable, Codable {
    /// The name or version of the snapshot.
    package var snapshot: String
    /// Only the keys of this folder (a missing slash is added), or only this key; by default all.
    package var prefix: String?
    package var key: String?
    /// False keeps no snapshot of the present state, which needs all nodes.
    package var undo: Bool?
    /// For a plan: the `next` of the page before.
    package var after: String?

    package init(snapshot: String) { self.snapshot = snapshot }
}

/// Body of `POST /v1/buckets/NAME/forks`.
package struct ForkRequest: Hashable, Sendable, Codable {
    /// The new bucket.
    package var name: String
    /// The name or version of a snapshot; by default the present state is forked.
    package var snapshot: String?

    package init(name: String, snapshot: String?) {
        self.name = name
        self.snapshot = snapshot
    }
}

/// A rollback or a fork.
package struct RestoreReport: Hashable, Sendable, Codable {
    package struct Problem: Hashable, Sendable, Codable {
        package var key: String
        package var message: String
    }

    package var id: String
    /// `rollback` or `fork`.
    package var operation: String
    /// `counting`, `running`, `done`, `cancelled` or `failed`.
    package var state: String
    package var totalKeys: UInt64
    package var doneKeys: UInt64
    /// Keys that clients have written after a cancellation, which stay as they are.
    package var skippedKeys: UInt64
    package var failedKeys: UInt64
    package var seconds: Double
    /// Why the job has ended early.
    package var failure: String?
    /// The first keys that were skipped or have failed.
    package var problems: [Problem]
    /// About formats with absolute paths or an outside catalog among the keys.
    package var warnings: [String]
    /// The snapshot of the state before a rollback; only in the response to its start.
    package var undo: String?

    package init(_ job: JobRecord) {
        self.id = "\(job.id)"
        self.operation = "\(job.definition.operation)"
        self.state = "\(job.state)"
        let progress = job.progress
        self.totalKeys = progress.total.keys
        self.doneKeys = progress.done.keys
        self.skippedKeys = progress.skipped.keys
        self.failedKeys = progress.failed.keys
        self.seconds = Double(job.updated.milliseconds - min(job.updated, job.created).milliseconds) / 1e3
        self.failure = job.failure?.text.message
        self.warnings = job.warnings
        self.problems = progress.report.map {
            Problem(key: "\($0.key)", message: $0.problem.text.message)
        }
    }

    package var isActive: Bool { ["counting", "running"].contains(self.state) }
}
