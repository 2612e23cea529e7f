package import AdminAPI
import NIOHTTP1
import S3Protocol

// swift-format-ignore
/// The admin endpoints of replication, for the source and for the target.
extension ReplicationFeature {
    package static let endpoints: [any AnyEndpoint<Self>] = [
        Self.replications, Self.replication, Self.startReplication, Self.stopReplication,
        Self.pauseReplication, Self.resumeReplication, Self.resyncReplication, Self.failedKeys,
        Self.verifyReplication, Self.releaseDeletions, Self.skipFailure, Self.acceptReplication,
        Self.revokeReplication, Self.planPromotion, Self.promote,
    ]

    static let replications = Endpoint<EmptyBody, ReplicationList>(
        .GET, "/v1/replication", access: .token,
        .init("listReplications", "List the buckets that have a target, with their lag.")
    ) { feature, _ in try await ReplicationAdmin.list(of: feature) }

    static let replication = Endpoint<EmptyBody, ReplicationReport>(
        .GET, "/v1/replication/{bucket}", access: .token,
        .init("getReplication", "Report one of them; no key waits only if none waits now.")
    ) { feature, call in try await ReplicationAdmin(call.names[0], of: feature).report() }

    static let startReplication = Endpoint<ReplicationRequest, StartedReplication>(
        .PUT, "/v1/replication/{bucket}", access: .token,
        .init(
            "startReplication", "Try a target, and start or change the replication to it.",
            query: [.confirm]
        ),
        asksOtherServer: true
    ) { feature, call in
        try await ReplicationAdmin(call.names[0], of: feature).start(call.body) { [call] risk in
            try await call.confirm { risk }
        }
    }

    static let verifyReplication = Endpoint<EmptyBody, ReplicationReport>(
        .POST, "/v1/replication/{bucket}/verify", access: .token,
        .init(
            "verifyReplication", "Report it; ask the target for evidence, or for a recovery point.",
            query: [.init("request", "The request for a point, from the report before.")]
        ),
        asksOtherServer: true
    ) { feature, call in
        try await ReplicationAdmin(call.names[0], of: feature)
            .verify(request: call.query["request"].flatMap { UInt64($0) })
    }

    static let stopReplication = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/replication/{bucket}", access: .token,
        .init(
            "stopReplication", "Forget the target; its objects stay.",
            query: [.confirm], statuses: [.noContent]
        )
    ) { feature, call in
        let replication = try ReplicationAdmin(call.names[0], of: feature)
        try await call.confirm {
            let report = try await replication.report()
            let keys = report.waiting + report.failed
            guard keys == 0 else { return "the target will never get the keys that are not sent yet: \(keys)" }
            if report.state == .promoted { return nil }
            if report.points != nil {
                return "the target keeps its points, and has to accept a later start (accept --again)"
            }
            return report.doubted.map { _ in "the target may have lost objects" }
        }
        try await replication.stop()
        return EmptyBody()
    }

    static let pauseReplication = Endpoint<EmptyBody, ReplicationReport>(
        .POST, "/v1/replication/{bucket}/pause", access: .token,
        .init("pauseReplication", "Send nothing; changes wait.")
    ) { feature, call in try await ReplicationAdmin(call.names[0], of: feature).setPaused(true) }

    static let resumeReplication = Endpoint<EmptyBody, ReplicationReport>(
        .POST, "/v1/replication/{bucket}/resume", access: .token,
        .init("resumeReplication", "Send again.")
    ) { feature, call in try await ReplicationAdmin(call.names[0], of: feature).setPaused(false) }

    static let resyncReplication = Endpoint<EmptyBody, ReplicationReport>(
        .POST, "/v1/replication/{bucket}/resync", access: .token,
        .init("resyncReplication", "Start a resync, and try the failed keys again.")
    ) { feature, call in try await ReplicationAdmin(call.names[0], of: feature).compare() }

    static let releaseDeletions = Endpoint<EmptyBody, ReplicationReport>(
        .POST, "/v1/replication/{bucket}/release", access: .token,
        .init(
            "releaseDeletions", "Let deletions pass the writes that have failed up to now.",
            query: [.confirm]
        )
    ) { feature, call in
        let replication = try ReplicationAdmin(call.names[0], of: feature)
        try await call.confirm {
            let report = try await replication.report()
            return "the target may lose data that is only in the keys which it lacks"
                + " (failed keys: \(report.failed), deletions that wait for them: \(report.held))"
        }
        return try await replication.release()
    }

    static let skipFailure = Endpoint<SkipRequest, ReplicationReport>(
        .POST, "/v1/replication/{bucket}/skip", access: .token,
        .init("skipFailure", "Give up what has failed at one key.", query: [.confirm])
    ) { feature, call in
        let replication = try ReplicationAdmin(call.names[0], of: feature)
        try await call.confirm { "the target will never get what has failed at this key" }
        return try await replication.skip(call.body.key)
    }

    static let acceptReplication = Endpoint<AcceptRequest, AcceptedTarget>(
        .PUT, "/v1/replication/{bucket}/source", access: .token,
        .init("acceptReplication", "Make a bucket a target; create it, a user and a key if needed.")
    ) { feature, call in try await feature.accept(call.body, in: call.names[0]) }

    static let revokeReplication = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/replication/{bucket}/source", access: .token,
        .init("revokeReplication", "Take no more remote copies; all stay.", statuses: [.noContent])
    ) { feature, call in
        try await feature.revokeSource(of: call.names[0])
        return EmptyBody()
    }

    static let planPromotion = Endpoint<PromoteRequest, PromotionPlan>(
        .POST, "/v1/replication/{bucket}/promotion-plan", access: .token,
        .init("planPromotion", "Say what a promotion would do; change nothing.")
    ) { feature, call in try await feature.plan(call.body, of: call.names[0]) }

    static let promote = Endpoint<PromoteRequest, StartedPromotion>(
        .POST, "/v1/replication/{bucket}/promote", access: .token,
        .init(
            "promote", "Fail over: end the replication, and roll back to a recovery point.",
            query: [.confirm]
        )
    ) { feature, call in
        let plan = try await feature.plan(call.body, of: call.names[0])
        try await call.confirm { plan.lines.joined(separator: " ") }
        return try await feature.promote(call.names[0], by: call.body, plan: plan)
    }

    static let failedKeys = Endpoint<EmptyBody, FailedKeyList>(
        .GET, "/v1/replication/{bucket}/failed", access: .token,
        .init("listFailedKeys", "List a page of the keys that cannot be sent.", query: [.after])
    ) { feature, call in
        try await ReplicationAdmin(call.names[0], of: feature).failedKeys(after: call.query["after"])
    }
}
