import S3Gateway
package import StoreModel

/// A snapshot of a bucket.
package struct SnapshotReport: Hashable, Sendable, Codable {
    /// The snapshot's name; null if it has none.
    package var name: String?
    /// The identifier of the snapshot: its time in nanoseconds since 1970.
    package var version: String
    /// When the snapshot was created, in seconds since 1970.
    package var created: Double
    /// Whether the snapshot is protected: only an administrator can delete it, and no access key.
    package var isProtected: Bool
    /// The longest time for which the creation made writes wait, in seconds.
    ///
    /// Only the response to the creation has this field.
    package var pauseSeconds: Double?

    init(_ snapshot: Snapshot) {
        self.name = snapshot.name?.text
        self.version = snapshot.version
        self.created = Double(snapshot.created.microseconds) / 1e6
        self.isProtected = snapshot.isProtected
    }
}

/// The response to `GET /v1/buckets/NAME/snapshots`.
package struct SnapshotList: Hashable, Sendable, Codable {
    /// The bucket's snapshots, oldest first.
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
    /// Limits the rollback to the keys of this folder; a missing final slash is added.
    ///
    /// The field `key` limits it to one key. By default all keys are restored.
    package var prefix: String?
    package var key: String?
    /// Whether a snapshot of the present state is taken first, which is the default.
    ///
    /// Taking that snapshot needs all nodes.
    package var undo: Bool?
    /// Whether objects also get the grants that they have lost since, and tags on which a policy depends.
    package var restoreRights: Bool?
    /// The position at which a plan continues: the field `next` of the previous page.
    package var after: String?

    package init(snapshot: String) { self.snapshot = snapshot }
}

/// Body of `POST /v1/buckets/NAME/forks`.
package struct ForkRequest: Hashable, Sendable, Codable {
    /// The name of the new bucket.
    package var name: String
    /// The name or version of a snapshot; by default the present state is forked.
    package var snapshot: String?

    package init(name: String, snapshot: String?) {
        self.name = name
        self.snapshot = snapshot
    }
}

/// The state and the progress of the job of a rollback or a fork.
package struct RestoreReport: Hashable, Sendable, Codable {
    package struct Problem: Hashable, Sendable, Codable {
        package var key: String
        package var message: String
    }

    package var id: String
    /// The kind of job: `rollback` or `fork`.
    package var operation: String
    /// The job's state: `counting`, `running`, `done`, `cancelled` or `failed`.
    package var state: String
    package var totalKeys: UInt64
    package var doneKeys: UInt64
    /// The number of keys that the job left unchanged, because clients wrote them after the job was cancelled.
    package var skippedKeys: UInt64
    package var failedKeys: UInt64
    package var seconds: Double
    /// Why the job has ended early.
    package var failure: String?
    /// The first keys that were skipped or have failed.
    package var problems: [Problem]
    /// Warnings about table formats among the keys that contain absolute paths or have a catalog outside the bucket.
    package var warnings: [String]
    /// The snapshot that keeps the state before a rollback.
    ///
    /// Only the response that starts the rollback has this field.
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
