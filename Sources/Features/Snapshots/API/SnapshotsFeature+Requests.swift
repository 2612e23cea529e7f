import AccessPolicy
import AdminAPI
import AdminCore
import Coordinator
import Jobs
import ObjectStore
import Snapshots
import StoreModel

/// The handlers of the admin endpoints for snapshots, rollbacks and forks.
extension SnapshotsFeature {
    func snapshots(of bucket: String) async throws -> SnapshotList {
        let bucket = try await self.store.bucket(try NodeAccess.bucketName(bucket, kind: .unknown))
        return SnapshotList(
            snapshots: bucket.snapshots.map(SnapshotReport.init),
            schedule: bucket.settings.snapshotSchedule.map(ScheduleReport.init)
        )
    }

    func create(_ request: NewSnapshot, of bucket: String) async throws -> SnapshotReport {
        let name = request.name.flatMap(SnapshotName.init)
        guard request.name == nil || name?.isReserved == false else {
            throw AdminError(
                .invalid,
                "invalid name of a snapshot (valid: \(SnapshotName.rule); auto-, undo-, fork-"
                    + " and point- begin the names that the cluster gives)"
            )
        }
        let created = try await self.registry.create(
            SnapshotRequest(of: try NodeAccess.bucketName(bucket, kind: .unknown), name: name, isProtected: true)
        )
        var report = SnapshotReport(created.snapshot)
        report.pauseSeconds = created.pause / .seconds(1)
        return report
    }

    func deleteSnapshot(_ label: String, of bucket: String) async throws {
        try await self.registry.delete(
            label,
            of: try NodeAccess.bucketName(bucket, kind: .unknown),
            asAdministrator: true
        )
    }

    /// Sets the schedule of a bucket; nil removes it.
    func set(_ request: ScheduleReport?, of bucket: String) async throws {
        let schedule = request.flatMap {
            SnapshotSchedule(
                seconds: UInt32(clamping: $0.everySeconds),
                last: $0.keepLast ?? 0,
                hourly: $0.keepHourly ?? 0,
                daily: $0.keepDaily ?? 0,
                weekly: $0.keepWeekly ?? 0
            )
        }
        guard request == nil || schedule != nil else {
            throw AdminError(
                .invalid,
                "invalid schedule (valid: every second or less often, and 1 to"
                    + " \(SnapshotSchedule.keptMax) snapshots to keep in all)"
            )
        }
        try await self.store.set(
            .document(.snapshotSchedule, schedule?.encoded),
            of: try NodeAccess.bucketName(bucket, kind: .unknown)
        )
    }

    func rollBack(_ bucket: String, by request: RollbackRequest) async throws -> RestoreReport {
        let (job, undo) = try await self.registry.rollBack(
            try request.keys(of: bucket),
            isSingleKey: request.key != nil,
            to: request.snapshot,
            keepsUndo: request.undo ?? true,
            restoresRights: request.restoreRights == true
        )
        var report = RestoreReport(job)
        report.undo = undo?.label
        return report
    }

    func fork(_ bucket: String, by request: ForkRequest) async throws -> RestoreReport {
        RestoreReport(
            try await self.registry.fork(
                try NodeAccess.bucketName(bucket, kind: .unknown),
                at: request.snapshot,
                as: try NodeAccess.bucketName(request.name, kind: .invalid),
                for: .administrator,
                policy: PolicyText.denials
            )
        )
    }

    /// Reports the last rollback or fork of a bucket, and cancels it if `cancels` is set.
    ///
    /// A fork counts as running until its bucket is open.
    func restoreJob(of bucket: String, cancels: Bool) async throws -> RestoreReport {
        let name = try NodeAccess.bucketName(bucket, kind: .unknown)
        guard
            let job = try await self.registry.jobs.jobs().last(where: {
                $0.definition.snapshot != nil && ($0.definition.target ?? $0.definition.source).bucket == name
            })
        else {
            throw AdminError(.unknown, "\(name) has had no rollback or fork lately")
        }
        var report = RestoreReport(cancels ? try await self.registry.jobs.cancel(job.id) ?? job : job)
        // If the rollback has ended or is being cancelled, lift its write freeze before answering. A client may write
        // as soon as the answer says that the rollback is over, and the freeze would refuse that write.
        if cancels || !job.state.isActive { try await self.registry.thawIfOver(name) }
        if job.state == .done, job.definition.operation == .rollback {
            try await self.rollbackDidSucceed(name)
        }
        if job.state == .done, job.progress.failed.keys == 0, (try? await self.store.bucket(name))?.isFilling == true {
            report.state = "running"
        }
        return report
    }
}
