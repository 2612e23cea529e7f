import AccessPolicy
package import AdminAPI
import Coordinator
import Encryption
import MetadataClient
package import ObjectStore
import S3Gateway
package import StoreModel

extension NodeAccess {
    /// The most attempts to change grants.
    ///
    /// An attempt fails if another request changes the bucket's policy at the same time.
    private static let attemptsMax = 10

    package func buckets() async throws -> BucketList {
        let roster = try await self.roster()
        let buckets = try await self.store.bucketsWithDocuments()
        let sizes = await self.bucketSizes()
        return BucketList(
            buckets: buckets.map { bucket in
                var report = BucketReport(bucket, roster)
                report.usage = sizes[report.name]
                return report
            }
        )
    }

    package func bucket(_ name: String) async throws -> BucketReport {
        let bucket = try await self.store.bucket(try Self.bucketName(name, kind: .unknown))
        let roster = try await self.roster()
        var report = BucketReport(bucket, roster)
        report.grants = Self.grants(of: bucket, roster)
        report.code = "\(BucketCode(self.store.layout?.code(of: bucket.settings)))"
        report.usage = (try? await self.store.usage(of: bucket.name)).map(UsageReport.init)
        return report
    }

    package func createBucket(_ request: BucketRequest) async throws -> BucketReport {
        let name = try Self.bucketName(request.name, kind: .invalid)
        var owner = ""
        if let key = request.owner {
            let found = try await self.roster().key(key)
            owner = found.isOfRoot ? "" : found.user.id
        }
        var settings = BucketSettings(privateTo: owner)
        if request.objectLock == true { settings.enableObjectLock() }
        if request.encrypt == true {
            try await self.store.checkEncryption(.managed)
            settings[.encryption] = BucketEncryption().encoded
        }
        try await self.store.createBucket(name, settings: settings)
        return try await self.bucket(request.name)
    }

    package func deleteBucket(_ name: String) async throws {
        let name = try Self.bucketName(name, kind: .unknown)
        try await self.store.deleteBucket(name)
    }

    /// Grants or revokes permissions of a key's user on a bucket.
    ///
    /// - Returns: the permissions in force afterwards.
    package func change(
        _ permissions: GrantPermissions,
        of key: String,
        on bucket: String,
        isGrant: Bool
    ) async throws -> GrantReport {
        let permissions = permissions.list
        guard !permissions.isEmpty else {
            throw AdminError(.invalid, "no permission given (valid: read, write, backup, snapshots, owner)")
        }
        let name = try Self.bucketName(bucket, kind: .unknown)
        let user = try await self.roster().grantee(key, mayBeDeleted: !isGrant)
        // An older node would deny everything under a policy with an action that it does not know.
        if isGrant, permissions.contains(.snapshots) { try await self.store.operations.buckets.checkFormat(.fourth) }
        for _ in 0..<Self.attemptsMax {
            let policy = try await self.store.bucket(name).settings[.policy]
            let changed: BucketSetting
            do throws(BucketGrants.Refusal) {
                var grants = try BucketGrants(policy: policy, of: name)
                let before = grants
                if isGrant {
                    try grants.grant(permissions, to: user.id)
                } else {
                    try grants.revoke(permissions, of: user.id)
                }
                let after = grants.permissions(of: user.id)
                if grants == before { return GrantReport(bucket, user, after) }
                changed = .replacement(.policy, of: policy, by: try grants.policy(of: name))
            } catch { throw AdminError(error) }
            // Compare and swap: the next iteration reads whether this change took effect.
            try await self.store.set(changed, of: name)
        }
        throw AdminError(.unavailable, "too many concurrent changes of the bucket's policy: retry")
    }

    package static func bucketName(_ text: String, kind: AdminError.Kind) throws(AdminError) -> BucketName {
        guard let name = BucketName(text) else {
            throw AdminError(kind, "invalid bucket name: \(text)")
        }
        return name
    }

    /// Returns the permissions that a bucket's policy grants to each user.
    package static func grants(of bucket: BucketSummary, _ roster: KeyRoster) -> [GrantReport] {
        // A policy that is not valid grants nothing.
        guard let grants = try? BucketGrants(policy: bucket.settings[.policy], of: bucket.name) else { return [] }
        return grants.users.map { id in
            GrantReport(bucket.name.text, roster.user(id), grants.permissions(of: id))
        }
    }
}

extension BucketReport {
    init(_ bucket: BucketSummary, _ roster: KeyRoster) {
        let kinds = BucketDocument.Kind.allCases.filter { bucket.settings[$0] != nil }
        self.init(
            name: bucket.name.text,
            created: Double(bucket.created.microseconds) / 1e6,
            owner: roster.user(bucket.settings.access.owner),
            versioning: "\(bucket.settings.versioning)",
            settings: kinds.map { "\($0)" }
        )
        self.defaultRetention = bucket.settings.objectLock?.defaultRetention?.description
    }
}

extension GrantReport {
    init(_ bucket: String, _ user: KeyReport.User, _ permissions: [BucketGrants.Permission]) {
        self.init(
            bucket: bucket,
            user: user,
            read: permissions.contains(.read),
            write: permissions.contains(.write),
            backup: permissions.contains(.backup),
            owner: permissions.contains(.owner)
        )
        self.snapshots = permissions.contains(.snapshots)
    }
}

extension GrantPermissions {
    fileprivate var list: [BucketGrants.Permission] {
        var list: [BucketGrants.Permission] = []
        if self.read == true { list.append(.read) }
        if self.write == true { list.append(.write) }
        if self.backup == true { list.append(.backup) }
        if self.snapshots == true { list.append(.snapshots) }
        if self.owner == true { list.append(.owner) }
        return list
    }
}

extension AdminError {
    fileprivate init(_ refusal: BucketGrants.Refusal) {
        switch refusal {
        case .unreadable:
            self.init(.conflict, "the bucket's policy is invalid: replace it with PutBucketPolicy first")
        case .foreign(let sid):
            self.init(.conflict, "the bucket's policy has another statement with the Sid \(sid): change that Sid")
        case .tooLong:
            self.init(.conflict, "the bucket's policy would be too long: revoke other grants first")
        }
    }
}

extension NodeAccess {
    /// The record of a bucket; nil if there is no such bucket.
    package func existingBucket(_ name: BucketName) async throws(ClusterError) -> BucketRecord? {
        do throws(ClusterError) {
            return try await self.store.metadata.bucketRecord(name)
        } catch {
            guard error.code == .bucketNotFound else { throw error }
            return nil
        }
    }
}
