import AdminAPI
import Coordinator
import MetadataClient
import ObjectStore
import S3Gateway
import StoreModel

/// The buckets of this cluster that take replicas.
extension NodeAccess {
    /// Makes a bucket a target; it may be repeated, and takes no setting away.
    ///
    /// The key comes last, so that no error follows the only display of its secret.
    func accept(_ request: AcceptRequest, in bucket: String) async throws -> AcceptedTarget {
        let name = try Self.bucketName(bucket, kind: .invalid)
        let roster = try await self.roster()
        let present = try await self.existingBucket(name)?.settings.acceptedSource
        let user = try Self.sourceUser(request.user, of: name, present: present, roster)
        var wanted = BucketSettings(versioning: request.versions == true ? .enabled : .never)
        if request.objectLock == true { wanted.enableObjectLock() }
        // A broken link leaves incomplete uploads behind.
        let cleanup = LifecycleRule(id: "abort-incomplete-uploads", abortDays: 7)
        wanted[.lifecycle] = LifecycleRules([cleanup]).encoded
        wanted[.acceptedSource] =
            (present ?? AcceptedSource(user: user.id, since: self.store.metadata.ballots.now()))
            .encoded
        let settings = try await self.prepare(name, as: wanted)
        guard settings.acceptedSource?.user == user.id else {
            throw AdminError(.conflict, "\(name) has accepted another user meanwhile")
        }
        var key: NewKey?
        if !roster.keys.contains(where: { $0.user.id == user.id }) {
            var made = KeyRequest(user: user.name, name: "replication", accessKey: nil)
            made.policy = AcceptedSource.keyPolicy
            key = try await self.createKey(made)
        }
        let isBare = settings.versioning != .enabled && settings.snapshotSchedule == nil
        return AcceptedTarget(
            target: TargetReport(name, settings, user: user.name),
            key: key,
            warnings: isBare
                ? ["\(name) does not survive overwrites or deletions (add --versions)"] : []
        )
    }

    /// - Throws: if the bucket takes replicas from another user, or the default name is taken.
    private static func sourceUser(
        _ requested: String?,
        of bucket: BucketName,
        present: AcceptedSource?,
        _ roster: KeyRoster
    ) throws(AdminError) -> KeyUser {
        guard requested != "root" else {
            throw AdminError(.invalid, "root writes no replicas: name another user, or none")
        }
        let known = present.map { roster.user($0.user).name }.flatMap { $0.isEmpty ? nil : $0 }
        let name = requested ?? known ?? String("source-of-\(bucket)".prefix(Limit.userNameBytes))
        let user = try roster.user(named: name)
        guard present?.user ?? user.id == user.id else {
            throw AdminError(
                .conflict,
                "\(bucket) takes replicas from \(known ?? "a user without keys") "
                    + "(end that with: triolet replication revoke \(bucket))"
            )
        }
        // Its keys may be those of a site that was shut out, or of a bucket that was deleted.
        guard requested != nil || present != nil || !roster.hasUser(named: name) else {
            throw AdminError(
                .conflict,
                "the user \(name) exists: accept its keys with --user \(name), or name a new user"
            )
        }
        return user
    }

    /// Creates a bucket, or gives an existing one the settings that it lacks.
    ///
    /// That one gets no lifecycle rule, which could abort the uploads of its clients.
    ///
    /// - Returns: its settings afterwards.
    private func prepare(_ name: BucketName, as wanted: BucketSettings) async throws
        -> BucketSettings
    {
        do throws(ClusterError) {
            try await self.store.createBucket(name, settings: wanted)
            return wanted
        } catch {
            guard error.code == .bucketAlreadyOwned else { throw error }
        }
        let existing = try await self.store.bucket(name)
        let bucket = BucketReference(name, id: existing.id)
        if wanted.versioning == .enabled, existing.settings.versioning != .enabled {
            try await self.store.set(.versioning(.enabled), of: bucket)
        }
        for kind in [BucketDocument.Kind.objectLock, .acceptedSource]
        where wanted[kind] != nil && existing.settings[kind] == nil {
            try await self.store.set(.replacement(kind, of: nil, by: wanted[kind]), of: bucket)
        }
        return try await self.store.metadata.bucketRecord(bucket).settings
    }

    func revokeSource(of bucket: String) async throws {
        let found = try await self.store.bucket(try Self.bucketName(bucket, kind: .unknown))
        try await self.store.set(
            .document(.acceptedSource, nil),
            of: BucketReference(found.name, id: found.id)
        )
    }
}

extension TargetReport {
    init(_ bucket: BucketName, _ settings: BucketSettings, user: String) {
        self.init(
            bucket: bucket.text,
            user: user,
            versions: settings.versioning == .enabled,
            objectLock: settings.hasObjectLock
        )
    }
}
