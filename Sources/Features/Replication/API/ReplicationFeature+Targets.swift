import AdminAPI
import AdminCore
import Coordinator
import MetadataClient
import ObjectStore
import Replication
import S3Gateway
import StoreModel

/// Prepares buckets of this cluster as targets of a replication, and ends that role.
extension ReplicationFeature {
    /// Makes a bucket a target.
    ///
    /// The call may be repeated, and never removes a setting.
    ///
    /// The access key is created last, so that no error can follow the only response that shows its secret.
    func accept(_ request: AcceptRequest, in bucket: String) async throws -> AcceptedTarget {
        let name = try NodeAccess.bucketName(bucket, kind: .invalid)
        let roster = try await self.access.roster()
        let existing = try await self.access.existingBucket(name)?.settings
        let present = existing?.acceptedSource
        guard existing?.pointTarget?.promotion == nil else {
            throw AdminError(.conflict, "\(name) was promoted for good: accept into a new bucket")
        }
        guard existing?.replication?.hasPoints != true else {
            throw AdminError(
                .conflict,
                "\(name) sends recovery points, and so takes no remote copies: accept into a new bucket"
            )
        }
        guard request.again != true || existing?.pointTarget != nil else {
            throw AdminError(.conflict, "\(name) has had no source with recovery points")
        }
        let user = try Self.sourceUser(request.user, of: name, present: present, roster)
        var wanted = BucketSettings(privateTo: "", versioning: request.versions == true ? .enabled : .never)
        if request.objectLock == true { wanted.enableObjectLock() }
        // A new bucket gets a rule that aborts incomplete uploads, which a broken connection leaves behind.
        let cleanup = LifecycleRule(id: "abort-incomplete-uploads", abortDays: 7)
        wanted[.lifecycle] = LifecycleRules([cleanup]).encoded
        var source = AcceptedSource(user: user.id, since: present?.since ?? self.store.metadata.ballots.now())
        let retention = present?.retention ?? existing?.pointTarget?.formerRetention
        source.retention = try request.retention(changing: retention ?? PointRetention())
        wanted[.acceptedSource] = source.encoded
        let bucket = try await self.prepare(name, as: wanted, replacing: present)
        let settings = bucket.settings
        guard settings.acceptedSource?.user == user.id else {
            throw AdminError(.conflict, "\(name) has accepted another user meanwhile")
        }
        let kept = request.again == true ? try await self.replicator.snapshots.acceptAgain(name) : nil
        var key: NewKey?
        if !roster.keys.contains(where: { $0.user.id == user.id }) {
            var made = KeyRequest(user: user.name, name: "replication", accessKey: nil)
            made.policy = AcceptedSource.keyPolicy
            key = try await self.access.createKey(made, for: user)
        }
        let isBare = settings.versioning != .enabled && settings.snapshotSchedule == nil && settings.pointTarget == nil
        return AcceptedTarget(
            target: TargetReport(bucket, user: user.name, at: self.store.metadata.ballots.now()),
            key: key,
            kept: kept?.label,
            warnings: isBare
                ? [
                    "unless its source sends recovery points, \(name) does not survive overwrites "
                        + "or deletions (add --versions)"
                ] : []
        )
    }

    /// Chooses the user that will write the remote copies.
    ///
    /// - Throws: if the bucket takes remote copies from another user, or if a user with the default name already
    ///   exists.
    private static func sourceUser(
        _ requested: String?,
        of bucket: BucketName,
        present: AcceptedSource?,
        _ roster: KeyRoster
    ) throws(AdminError) -> KeyUser {
        guard requested != "root" else {
            throw AdminError(.invalid, "root writes no remote copies: name another user, or none")
        }
        let known = present.map { roster.user($0.user).name }.flatMap { $0.isEmpty ? nil : $0 }
        let name = requested ?? known ?? String("source-of-\(bucket)".prefix(Limit.plainNameBytes))
        let user = try roster.user(named: name)
        if let known, present?.user != user.id {
            throw AdminError(
                .conflict,
                "\(bucket) takes remote copies from \(known) "
                    + "(end that with: triolet replication revoke \(bucket))"
            )
        }
        // If the request names no user, the bucket accepts no existing user, and a user with the default name already
        // exists, refuse to reuse that user. Its access keys may belong to a site whose access was revoked, or may be
        // left over from a deleted bucket, and would get write access to this bucket.
        guard requested != nil || known != nil || !roster.hasUser(named: name) else {
            throw AdminError(
                .conflict,
                "the user \(name) exists: name it to accept its keys (--user \(name)), or name a new user"
            )
        }
        return user
    }

    /// Creates the target bucket, or gives an existing bucket the settings that it lacks.
    ///
    /// An existing bucket gets no lifecycle rule, because the rule could abort the uploads of its clients.
    ///
    /// - Returns: the bucket after the change.
    private func prepare(
        _ name: BucketName,
        as wanted: BucketSettings,
        replacing source: AcceptedSource?
    ) async throws -> BucketSummary {
        do throws(ClusterError) {
            try await self.store.createBucket(name, settings: wanted)
            return try await self.store.bucket(name)
        } catch {
            guard error.code == .bucketAlreadyOwned else { throw error }
        }
        let existing = try await self.store.bucket(name)
        let bucket = BucketReference(name, id: existing.id)
        if wanted.versioning == .enabled, existing.settings.versioning != .enabled {
            try await self.store.set(.versioning(.enabled), of: bucket)
        }
        if wanted.hasObjectLock, !existing.settings.hasObjectLock {
            try await self.store.set(.replacement(.objectLock, of: nil, by: wanted[.objectLock]), of: bucket)
        }
        // A target must not pass remote copies on, or two buckets that are each other's target would send every object
        // back (rule REPL-4).
        if let old = existing.settings.replication, old.scope == .objects {
            var rules = old
            rules.scope = .originals
            rules.succeed(old, at: self.store.metadata.ballots.now())
            try await self.store.set(.replacement(.replication, of: old.encoded, by: rules.encoded), of: bucket)
        }
        try await self.store.set(
            .replacement(.acceptedSource, of: source?.encoded, by: wanted[.acceptedSource]),
            of: bucket
        )
        return BucketSummary(name, try await self.store.metadata.bucketRecord(bucket))
    }

    func revokeSource(of bucket: String) async throws {
        try await self.replicator.snapshots.revokeSource(of: try NodeAccess.bucketName(bucket, kind: .unknown))
    }
}

extension TargetReport {
    init(_ bucket: BucketSummary, user: String, at now: HybridTime) {
        self.init(
            bucket: bucket.name.text,
            user: user,
            versions: bucket.settings.versioning == .enabled,
            objectLock: bucket.settings.hasObjectLock,
            points: PointTargetReport(bucket, at: now)
        )
    }
}

extension AcceptRequest {
    fileprivate func retention(changing old: PointRetention) throws(AdminError) -> PointRetention {
        guard
            let retention = PointRetention(
                last: self.keepLast ?? Int(old.last),
                hourly: self.keepHourly ?? Int(old.hourly),
                daily: self.keepDaily ?? Int(old.daily)
            )
        else {
            throw AdminError(
                .invalid,
                "invalid numbers of points (valid: at least the last one, and at most "
                    + "\(SnapshotSchedule.keptMax) in all)"
            )
        }
        return retention
    }
}
