import AccessPolicy
package import Jobs
package import ObjectStore
import Runtime
package import S3Gateway
import S3Protocol
package import StoreModel
import Synchronization

/// Authorizes each key of a job as if the job's sender had sent a single request for that key.
///
/// Source: docs/reference/jobs.md, "Permissions".
package struct JobAccessControl: JobAuthority {
    private let credentials: any Credentials
    private let store: any ObjectStore
    private let encryptsAll: Bool
    private let time: any TimeSource

    /// Jobs are authorized with the users and the settings of `gateway`.
    package init(of gateway: S3Service) {
        self.credentials = gateway.accessControl.credentials
        self.store = gateway.accessControl.store
        self.encryptsAll = gateway.settings.encryptsAll
        self.time = gateway.environment.time
    }

    package func accepts(_ sender: JobSender) async throws(ClusterError) -> Bool {
        try await self.user(of: sender) != nil
    }

    /// Returns the job's sender with its current policies; a job continues after the session that has started it has
    /// expired.
    private func user(of sender: JobSender) async throws(ClusterError) -> S3User? {
        guard let credential = try await self.credentials.credential(for: sender.accessKey, token: sender.sessionToken),
            credential.revocation(at: self.time.calendarTime) == nil, credential.owner.recordID == sender.user
        else { return nil }
        return credential.owner
    }

    package func permissions(
        of job: JobRecord,
        source: BucketSummary,
        target: BucketSummary
    ) async throws(ClusterError) -> Result<any JobPermissions, JobProblem> {
        guard let user = try await self.user(of: job.sender) else {
            return .failure(.accessKeyDeleted)
        }
        if Authorizer.isUnrestricted(user) { return .success(AllPermissions()) }
        let context = PolicyContext(of: job.sender, as: user, at: self.time.calendarTime)
        let written = await BucketAccess(target, for: user, credentials: self.credentials)
        let isForOwner = written.ownership == .enforced || written.writesForOwner(user, context: context)
        let permissions = UserPermissions(
            user: user,
            definition: job.definition,
            context: context,
            source: await BucketAccess(source, for: user, credentials: self.credentials),
            target: written,
            access: ACL(owner: isForOwner ? written.owner : user.recordID),
            defaultEncryption: PolicyEncryption(defaultOf: target, encryptsAll: self.encryptsAll),
            store: self.store
        )
        do throws(S3Error) {
            try job.definition.authorizeListing(for: user, in: permissions.source, context: permissions.context)
        } catch { return .failure(.accessDenied) }
        return .success(permissions)
    }

    /// Returns the ACL that a rollback restores: grants that the bucket's settings now forbid are dropped, so that the
    /// rollback does not fail.
    package func restored(_ list: ACL, under settings: BucketSettings) -> ACL {
        guard ObjectOwnership(of: settings) != .enforced else {
            return ACL(owner: settings.access.owner)
        }
        guard list.isBlocked(by: settings) else { return list }
        var list = list
        list.grants.removeAll(where: \.isPublic)
        return list
    }

    package func criteria(in bucket: BucketSummary) async throws(ClusterError) -> PolicyCriteria {
        var criteria = PolicyCriteria()
        criteria.tags = try await self.credentials.decidingTags()
        guard let stored = bucket.settings[.policy] else { return criteria }
        let policy = BucketPolicy(stored: stored, bucket: bucket.name.text)
        criteria.tags.formUnion(policy.decidingTags)
        criteria.hasEncryption = policy.hasCondition(on: \.isOfEncryption)
        return criteria
    }

    package func policy(ofFork name: BucketName, source: BucketSettings) -> [UInt8]? {
        PolicyText.denials(forFork: name, of: source)
    }
}

/// The permissions of a job whose sender is not the root user.
///
/// Each permission check may take as many steps of policy evaluation (``PolicyBudget``) as one ordinary S3 request.
private struct UserPermissions: JobPermissions {
    /// How long a job pauses for every ``PolicyBudget/decisionSteps`` steps of policy evaluation that it has used.
    ///
    /// The pause is longer than those steps take, so a job with expensive policies cannot keep a processor busy.
    private static let pause = Duration.milliseconds(10)

    /// Counts the steps of policy evaluation that the job has used and not yet made up for by pausing.
    ///
    /// `takePause()` converts these steps into a pause, which limits the processor time that the job spends on
    /// policies.
    final class Debt: Sendable {
        let steps = Atomic(0)
    }

    let user: S3User
    let definition: JobDefinition
    let context: PolicyContext
    let source: BucketAccess
    let target: BucketAccess
    let access: ACL
    /// The default encryption of the target bucket.
    let defaultEncryption: PolicyEncryption?
    let store: any ObjectStore
    let debt = Debt()

    var hasPolicy: Bool { self.source.hasPolicy || self.target.hasPolicy }

    func takePause() -> Duration {
        let pauses = self.debt.steps.load(ordering: .relaxed) / PolicyBudget.decisionSteps
        self.debt.steps.subtract(pauses * PolicyBudget.decisionSteps, ordering: .relaxed)
        return Self.pause * pauses
    }

    func mayCopy(_ version: ObjectSummary?, of key: ObjectKey, to target: ObjectKey) -> Bool {
        guard let version else {
            return self.allows(.init(.deleteObject), key: target, in: self.target)
        }
        let name = self.definition.includesVersions ? version.name : nil
        let read = Authorizer.Action(.getObject, hasVersion: name != nil)
        for action in version.tags.isEmpty ? [read] : [read, .copyOfTags(hasVersion: name != nil)] {
            guard
                self.allows(
                    action,
                    key: key,
                    in: self.source,
                    reading: version,
                    context: self.context.with("s3:VersionId", name?.description)
                )
            else { return false }
        }

        var context = self.context
        context["s3:ObjectCreationOperation"] = ["true"]
        context[PolicyConditionKey.copySource] = ["\(self.definition.source.bucket)/\(key)"]
        context["s3:If-None-Match"] = self.definition.existing == .keep ? ["*"] : nil
        context["s3:x-amz-website-redirect-location"] = version.metadata.websiteRedirect.map {
            [$0]
        }
        let storageClass =
            self.definition.storageClass ?? (version.storageClass == .standard ? nil : version.storageClass)
        context["s3:x-amz-storage-class"] = storageClass.map { [$0.rawValue] }
        context.set(requestTags: version.tags)
        // A job has no customer key, so it copies SSE-C content without decrypting it.
        let encryption = PolicyEncryption(of: version.encryption, in: self.store)
        context.set(encryption == .customer ? .customer : self.defaultEncryption ?? encryption)
        return self.allows(
            .init(.copyObject, also: version.tags.isEmpty ? [] : ["s3:PutObjectTagging"]),
            key: target,
            in: self.target,
            context: context
        )
    }

    func mayCompare(with object: ObjectSummary, at target: ObjectKey) -> Bool {
        [Authorizer.Action(.getObject), .copyOfTags(hasVersion: false)].allSatisfy {
            self.allows($0, key: target, in: self.target, reading: object)
        }
    }

    func mayDelete(_ version: VersionName?, of key: ObjectKey) -> Bool {
        self.allows(
            .init(.deleteObject, hasVersion: version != nil),
            key: key,
            in: self.source,
            context: self.context.with("s3:VersionId", version?.description)
        )
    }

    /// Authorizes one request of the job.
    ///
    /// For a read, `object` is the object that is read; `context` replaces the job's own policy context.
    private func allows(
        _ action: Authorizer.Action,
        key: ObjectKey,
        in bucket: BucketAccess,
        reading object: ObjectSummary? = nil,
        context: PolicyContext? = nil
    ) -> Bool {
        let bucket = bucket.withNewBudget
        defer { self.debt.steps.add(bucket.stepsSpent, ordering: .relaxed) }
        do throws(S3Error) {
            let authorization = try Authorizer.authorize(
                self.user,
                action,
                on: .bucket(bucket, key: key),
                context: context ?? self.context
            )
            guard let object else { return authorization.verdict == .allowed }
            try authorization.check(.read, on: object)
            return true
        } catch { return false }
    }
}

extension JobDefinition {
    /// Throws `AccessDenied` unless a user may list the job's keys in the source bucket.
    func authorizeListing(for user: S3User, in source: BucketAccess?, context: PolicyContext) throws(S3Error) {
        try Authorizer.authorize(
            user,
            .init(self.includesVersions ? .listObjectVersions : .listObjectsV2),
            on: .bucket(source),
            context: context.with("s3:prefix", self.source.text).with("s3:max-keys", String(Limit.listEntries))
        )
    }
}

extension PolicyContext {
    /// The policy condition keys that describe the sender's connection, as opposed to what a request asks for.
    ///
    /// A job keeps only these keys from the request that starts it. Otherwise the sender could satisfy a policy
    /// condition by adding a header to that request, although the job never applies the header.
    private static let ofSender = [
        "aws:SourceIp", "aws:SecureTransport", "aws:UserAgent", "aws:Referer", "s3:signatureversion", "s3:authType",
        "s3:signatureAge", "s3:x-amz-content-sha256", "s3:TlsVersion", "aws:RequestedRegion",
    ]

    /// The condition keys that a job keeps from the request that starts the job.
    var senderAttributes: [JobSender.Attribute] {
        Self.ofSender.compactMap { name in
            self[name]?.first.map { JobSender.Attribute(name: name, value: $0) }
        }
    }

    /// Builds the policy context in which a job acts at the time `now`.
    init(of sender: JobSender, as user: S3User, at now: CalendarTime) {
        self.init(of: user, at: now)
        for attribute in sender.context { self[attribute.name] = [attribute.value] }
    }
}

extension JobSender {
    /// Describes the sender of a job.
    ///
    /// The token of a session is stored, too; without its secret key the token cannot sign anything.
    package init?(accessKey: String, of user: S3User, context: [Attribute] = []) {
        let token = user.session.map {
            [Attribute(name: SecurityToken.header, value: $0.token.revealed)]
        }
        self.init(accessKey: accessKey, user: user.recordID, context: context + (token ?? []))
    }

    /// The role with which a web identity has started this job; nil for other senders, and once the job has ended.
    var role: String? {
        guard case .web(let identity)? = self.sessionToken.flatMap(SecurityToken.init(parsing:))?.claims.parent else {
            return nil
        }
        return identity.role
    }

    fileprivate var sessionToken: String? {
        self.context.first { $0.name == SecurityToken.header }?.value
    }
}
