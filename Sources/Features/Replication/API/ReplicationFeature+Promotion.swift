import AdminAPI
import AdminCore
import CommandSupport
import Coordinator
import MetadataClient
import ObjectStore
import Replication
package import SnapshotsAPI
import StoreModel

/// The body of `POST /v1/replication/{bucket}/promote`, and of the request for its plan.
package struct PromoteRequest: Codable, Sendable {
    /// The name or version of the recovery point to restore; by default the newest point.
    package var point: String?
    /// Whether the bucket is promoted in its current state, without a rollback to a recovery point.
    package var current: Bool?
    /// If false, no snapshot of the current state is taken before the rollback; such a snapshot needs all nodes to be
    /// up.
    package var undo: Bool?

    package init() {}
}

/// What a promotion would do now.
package struct PromotionPlan: Codable, Sendable {
    /// The name of the recovery point that is restored; null if the bucket is promoted in its current state.
    package let point: String?
    /// How old the bucket's state in that recovery point is, in seconds.
    package let ageSeconds: UInt64?
    /// Whether all nodes are up, so that a snapshot can keep the present state.
    package let canKeepUndo: Bool
    /// The plan in sentences for the operator, including what would be lost.
    package let lines: [String]
}

/// A promotion that has begun.
package struct StartedPromotion: Codable, Sendable {
    /// The rollback to the recovery point; the bucket accepts clients when it ends.
    ///
    /// Null if the bucket already accepts clients.
    package let rollback: RestoreReport?
}

/// Plans and starts promotions, which fail over to a target bucket of this cluster.
extension ReplicationFeature {
    func plan(_ request: PromoteRequest, of text: String) async throws -> PromotionPlan {
        let name = try NodeAccess.bucketName(text, kind: .unknown)
        let bucket = try await self.store.bucket(name)
        guard bucket.settings.takesOnlyRemoteCopies || bucket.settings.acceptedSource != nil else {
            throw AdminError(.conflict, "\(name) takes no remote copies: it is an ordinary bucket already")
        }
        try AdminError.require(
            request.current != true || request.point == nil,
            "choice (valid: a point, or the current state)"
        )
        let ending = "The replication into \(name) ends for good, and clients can write there."
        guard request.current != true else {
            let risk =
                "The bucket is taken as it is. Its keys have arrived in any order, so tables and "
                + "backups may be damaged, not just behind (cures: docs/reference/tables.md)."
            return PromotionPlan(
                point: nil,
                ageSeconds: nil,
                canKeepUndo: false,
                lines: [ending, risk] + Self.expiry(in: bucket)
            )
        }
        let point = try Self.point(request.point, of: bucket)
        let now = self.store.metadata.ballots.now().seconds
        let age = now - min(now, point.point?.time.seconds ?? 0)
        let canKeepUndo = try await self.replicator.snapshots.canKeepUndo(of: name)
        let rest =
            canKeepUndo && request.undo != false
            ? "What has arrived since then is kept in a snapshot."
            : "What has arrived since then is lost"
                + (request.undo == false ? "." : ", since a snapshot needs all nodes: promote without one (--no-undo).")
        let locks =
            "No lock is rolled back: restored keys get new versions without the point's locks, and "
            + "a legal hold that was lifted since stays lifted. Old versions keep their retention."
        let taken = DurationText.rough(seconds: now - min(now, point.created.seconds))
        let target =
            "The bucket returns to \(point.label), which was taken \(taken) ago, " + "and has the source's state of "
            + "\(DurationText.rough(seconds: age)) ago."
        return PromotionPlan(
            point: point.label,
            ageSeconds: age,
            canKeepUndo: canKeepUndo,
            lines: [ending, target, rest] + (bucket.settings.hasObjectLock ? [locks] : []) + Self.expiry(in: bucket)
        )
    }

    /// Warns of lifecycle rules that will begin to expire current objects once the bucket is promoted.
    private static func expiry(in bucket: BucketSummary) -> [String] {
        let rules = (bucket.settings.lifecycle?.rules ?? []).filter {
            switch $0.expiration {
            case .days, .date: $0.isEnabled
            case .markers, nil: false
            }
        }
        guard bucket.settings.takesOnlyRemoteCopies, !rules.isEmpty else { return [] }
        return [
            "Lifecycle rules of this bucket then begin to DELETE current objects; check them first "
                + "(rules with an expiration: \(rules.count))."
        ]
    }

    /// Finds the recovery point with a label.
    ///
    /// Without a label it is the point of an unfinished promotion, or else the newest point.
    private static func point(_ label: String?, of bucket: BucketSummary) throws(AdminError) -> Snapshot {
        let points = bucket.snapshots.points
        if let label {
            guard let point = points.first(where: { $0.label == label || $0.version == label }) else {
                throw AdminError(
                    .unknown,
                    "no such recovery point (list all with: triolet snapshot list \(bucket.name))"
                )
            }
            return point
        }
        let held = bucket.settings.pointTarget?.heldPoint
        guard let point = points.first(where: { $0.generation == held }) ?? points.last else {
            throw AdminError(
                .conflict,
                "\(bucket.name) has no recovery point; it can be promoted as it is (--current), "
                    + "and it may then be damaged, not just behind"
            )
        }
        return point
    }

    /// Starts a promotion; `plan` is the plan that was computed for `request`.
    func promote(_ text: String, by request: PromoteRequest, plan: PromotionPlan) async throws -> StartedPromotion {
        let name = try NodeAccess.bucketName(text, kind: .unknown)
        let started = try await self.replicator.snapshots.promote(name, to: plan.point, keepsUndo: request.undo ?? true)
        var report = started.map { RestoreReport($0.job) }
        report?.undo = started?.undo?.label
        return StartedPromotion(rollback: report)
    }
}
