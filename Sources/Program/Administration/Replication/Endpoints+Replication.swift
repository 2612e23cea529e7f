package import AdminAPI
import NIOHTTP1
import S3Protocol

// swift-format-ignore
/// The replication of buckets to other stores.
extension Endpoints {
    static let ofReplication: [any AnyEndpoint] = [
        Self.replications, Self.replication, Self.startReplication, Self.stopReplication,
        Self.pauseReplication, Self.resumeReplication, Self.compareReplication, Self.failedKeys,
    ]

    package static let replications = Endpoint<EmptyBody, ReplicationList>(
        .GET, "/v1/replication", access: .token,
        .init("listReplications", "List the buckets that have a target, with their lag.")
    ) { admin, _ in try await ReplicationAdmin.list(of: admin) }

    package static let replication = Endpoint<EmptyBody, ReplicationReport>(
        .GET, "/v1/replication/{bucket}", access: .token,
        .init("getReplication", "Report one of them; no key waits only if none waits now.")
    ) { admin, call in try await ReplicationAdmin(call.names[0], of: admin).report() }

    package static let startReplication = Endpoint<ReplicationRequest, StartedReplication>(
        .PUT, "/v1/replication/{bucket}", access: .token,
        .init("startReplication", "Try a target, and start or change the replication to it.")
    ) { admin, call in try await ReplicationAdmin(call.names[0], of: admin).start(call.body) }

    package static let stopReplication = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/replication/{bucket}", access: .token,
        .init(
            "stopReplication", "Forget the target; its objects stay.",
            query: [.confirm], statuses: [.noContent]
        )
    ) { admin, call in
        let replication = try ReplicationAdmin(call.names[0], of: admin)
        try await call.confirm {
            let report = try await replication.report()
            let keys = report.waiting + report.failed
            return keys == 0 ? nil : "keys that are not sent yet: \(keys)"
        }
        try await replication.stop()
        return EmptyBody()
    }

    package static let pauseReplication = Endpoint<EmptyBody, ReplicationReport>(
        .POST, "/v1/replication/{bucket}/pause", access: .token,
        .init("pauseReplication", "Send nothing; changes wait.")
    ) { admin, call in try await ReplicationAdmin(call.names[0], of: admin).setPaused(true) }

    package static let resumeReplication = Endpoint<EmptyBody, ReplicationReport>(
        .POST, "/v1/replication/{bucket}/resume", access: .token,
        .init("resumeReplication", "Send again.")
    ) { admin, call in try await ReplicationAdmin(call.names[0], of: admin).setPaused(false) }

    package static let compareReplication = Endpoint<EmptyBody, ReplicationReport>(
        .POST, "/v1/replication/{bucket}/compare", access: .token,
        .init("compareReplication", "Start a comparison, and try the failed keys again.")
    ) { admin, call in try await ReplicationAdmin(call.names[0], of: admin).compare() }

    package static let failedKeys = Endpoint<EmptyBody, FailedKeyList>(
        .GET, "/v1/replication/{bucket}/failed", access: .token,
        .init("listFailedKeys", "List a page of the keys that cannot be sent.", query: Self.paging)
    ) { admin, call in
        try await ReplicationAdmin(call.names[0], of: admin).failedKeys(after: call.query["after"])
    }
}
