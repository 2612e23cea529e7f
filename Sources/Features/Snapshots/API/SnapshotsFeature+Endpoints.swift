package import AdminAPI
import NIOHTTP1

// swift-format-ignore
/// The admin endpoints for snapshots, rollbacks and forks.
///
/// A path names a snapshot by its name or its version.
extension SnapshotsFeature {
    package static let endpoints: [any AnyEndpoint<Self>] = [
        Self.snapshots, Self.createSnapshot, Self.deleteSnapshot, Self.setSchedule,
        Self.deleteSchedule, Self.planRollback, Self.rollBack, Self.fork, Self.restoreJob,
        Self.cancelRestore,
    ]

    static let snapshots = Endpoint<EmptyBody, SnapshotList>(
        .GET, "/v1/buckets/{bucket}/snapshots", access: .token,
        .init("listSnapshots", "List the snapshots of a bucket, and get its schedule.")
    ) { feature, call in try await feature.snapshots(of: call.names[0]) }

    package static let createSnapshot = Endpoint<NewSnapshot, SnapshotReport>(
        .POST, "/v1/buckets/{bucket}/snapshots", access: .token,
        .init("createSnapshot", "Create a snapshot that no key can delete.", statuses: [.created])
    ) { feature, call in try await feature.create(call.body, of: call.names[0]) }

    static let deleteSnapshot = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/buckets/{bucket}/snapshots/{snapshot}", access: .token,
        .init("deleteSnapshot", "Delete a snapshot.", statuses: [.noContent])
    ) { feature, call in
        try await feature.deleteSnapshot(call.names[1], of: call.names[0])
        return EmptyBody()
    }

    static let setSchedule = Endpoint<ScheduleReport, EmptyBody>(
        .PUT, "/v1/buckets/{bucket}/schedule", access: .token,
        .init("setSchedule", "Create and delete snapshots regularly.", statuses: [.noContent])
    ) { feature, call in
        try await feature.set(call.body, of: call.names[0])
        return EmptyBody()
    }

    static let deleteSchedule = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/buckets/{bucket}/schedule", access: .token,
        .init("deleteSchedule", "End a schedule; its snapshots stay.", statuses: [.noContent])
    ) { feature, call in
        try await feature.set(nil, of: call.names[0])
        return EmptyBody()
    }

    static let planRollback = Endpoint<RollbackRequest, RollbackPlan>(
        .POST, "/v1/buckets/{bucket}/rollback-plan", access: .token,
        .init("planRollback", "Count a page of the keys that a rollback would change.")
    ) { feature, call in try await feature.plan(call.body, of: call.names[0]) }

    package static let rollBack = Endpoint<RollbackRequest, RestoreReport>(
        .POST, "/v1/buckets/{bucket}/rollback", access: .token,
        .init("rollBack", "Start a job that restores keys from a snapshot.", statuses: [.accepted])
    ) { feature, call in try await feature.rollBack(call.names[0], by: call.body) }

    static let fork = Endpoint<ForkRequest, RestoreReport>(
        .POST, "/v1/buckets/{bucket}/forks", access: .token,
        .init("fork", "Start a job that fills a new bucket from this one.", statuses: [.accepted])
    ) { feature, call in try await feature.fork(call.names[0], by: call.body) }

    static let restoreJob = Endpoint<EmptyBody, RestoreReport>(
        .GET, "/v1/buckets/{bucket}/job", access: .token,
        .init("getRestoreJob", "Get the last rollback or fork that has written to a bucket.")
    ) { feature, call in try await feature.restoreJob(of: call.names[0], cancels: false) }

    static let cancelRestore = Endpoint<EmptyBody, RestoreReport>(
        .DELETE, "/v1/buckets/{bucket}/job", access: .token,
        .init("cancelRestoreJob", "Ask that job to stop; what it has done stays.")
    ) { feature, call in try await feature.restoreJob(of: call.names[0], cancels: true) }
}
