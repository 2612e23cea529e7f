import ObjectStore
import S3Protocol
import StoreModel
import Synchronization

/// Access control of a bucket for one sender: ACL, policy and settings combined.
///
/// The only place that decides, for all operations, including reads of the source of a copy.
/// Source: docs/reference/s3.md, "Authorization".
final class BucketAccess: Sendable {
    let bucket: BucketSummary
    /// Nil for a request without a signature.
    private let user: S3User?
    private let policy: BucketPolicy?
    private let block: PublicAccessBlock
    /// The account of the bucket's owner; nil without a policy.
    private let account: String?
    private let dependsOnTags: Bool
    /// Whether the policy is public, and so applies only to users of the owner's account.
    private let isRestricted: Bool
    /// Whether a snapshot of the bucket is read, and not the bucket itself.
    private let isSnapshot: Bool
    private let stepsLeft = Atomic(PolicyBudget.requestSteps)

    /// `users` is called only if the bucket has a policy.
    init(
        _ user: S3User?,
        _ bucket: BucketSummary,
        users: () async -> UserDirectory
    ) async {
        self.user = user
        self.bucket = bucket
        self.isSnapshot = false
        self.block = PublicAccessBlock(of: bucket.settings)
        self.policy = bucket.settings[.policy].map {
            BucketPolicy(stored: $0, bucket: bucket.name.text)
        }
        self.dependsOnTags = self.policy?.dependsOnTags ?? false
        self.isRestricted = self.block.restrictsPublicBuckets && self.policy?.isPublic == true
        self.account =
            self.policy == nil ? nil : await users().account(of: bucket.settings.access.owner)
    }

    private init(_ other: BucketAccess, isSnapshot: Bool) {
        self.isSnapshot = isSnapshot
        (self.user, self.bucket, self.policy) = (other.user, other.bucket, other.policy)
        (self.block, self.account) = (other.block, other.account)
        (self.dependsOnTags, self.isRestricted) = (other.dependsOnTags, other.isRestricted)
    }

    /// The same access control, for another request: no step of the policy's budget is spent.
    var withNewBudget: BucketAccess {
        self.hasPolicy ? BucketAccess(self, isSnapshot: self.isSnapshot) : self
    }

    /// This access control for the bucket itself, or for its snapshots.
    ///
    /// A snapshot needs the rights for old versions, and grants of its objects do not count.
    func reading(isSnapshot: Bool) -> BucketAccess {
        isSnapshot == self.isSnapshot ? self : BucketAccess(self, isSnapshot: isSnapshot)
    }

    private static let ofSnapshots = [
        "s3:GetObject": "s3:GetObjectVersion", "s3:GetObjectTagging": "s3:GetObjectVersionTagging",
        "s3:GetObjectAttributes": "s3:GetObjectVersionAttributes",
        "s3:ListBucket": "s3:ListBucketVersions",
    ]

    var hasPolicy: Bool { self.policy != nil }

    var dependsOnEncryption: Bool { self.policy?.dependsOnEncryption ?? false }

    /// The steps of ``PolicyBudget`` that the decisions have taken so far.
    var stepsSpent: Int { PolicyBudget.requestSteps - self.stepsLeft.load(ordering: .relaxed) }

    /// The error for a request that the policy has denied.
    var denial: S3Error {
        guard self.stepsSpent > PolicyBudget.requestSteps else { return S3Error(.accessDenied) }
        return S3Error(
            .accessDenied,
            "The bucket policy takes too many steps for this request. Send fewer keys or "
                + "shorter headers, or simplify the policy."
        )
    }

    var ownership: ObjectOwnership { ObjectOwnership(of: self.bucket.settings) }

    private var recordID: String { self.user?.recordID ?? Principal.anonymousID }
    private var isOfOwnersAccount: Bool { self.user != nil && self.user?.account == self.account }
    private var owner: String { self.bucket.settings.access.owner }

    private var isOwner: Bool { self.user != nil && self.recordID == self.owner }

    /// Authorizes an action, except for what depends on the object.
    ///
    /// - Throws: `AccessDenied`.
    func authorization(
        _ action: String,
        also furtherActions: [String] = [],
        authority: S3Operation.Authority,
        key: ObjectKey?,
        context: PolicyContext
    ) throws(S3Error) -> Authorization {
        let ofSnapshot = self.isSnapshot ? Self.ofSnapshots[action] : nil
        var request = self.request(ofSnapshot ?? action, key: key, context: context)
        // What a policy denies of the bucket, it denies of its snapshots, too.
        request.furtherActions = ofSnapshot == nil ? furtherActions : furtherActions + [action]
        var authorization = Authorization(
            sender: self.recordID,
            hasSignature: self.user != nil,
            verdict: .open,
            mayList: false,
            ignoresPublicGrants: self.block.ignoresPublicAcls,
            enforcedOwner: self.ownership == .enforced ? self.owner : nil
        )
        authorization.ignoresGrants = self.isSnapshot
        let decision = self.decision(on: request)
        if case .object = authority { authorization.mayList = self.mayList(key, context: context) }
        if case .object = authority, let policy = self.policy, self.dependsOnTags {
            // Decisions that depend on tags are made when the object is known. Without an object
            // there are no tags.
            guard !self.withBudget({ policy.deniesRegardlessOfTags(request, budget: &$0) }) else {
                throw self.denial
            }
            authorization.deferred = .init(access: self, request: request)
            authorization.mayList = authorization.mayList && decision != .denied
            return authorization
        }
        switch decision {
        case .allowed: authorization.verdict = .allowed
        case .denied where self.isOwner && Self.ofPolicies.contains(action): break
        case .denied: throw self.denial
        case .silent: break
        }
        switch authority {
        case .object: return authorization
        case .bucket(let permission):
            guard
                authorization.verdict == .allowed
                    || authorization.isGranted(permission, by: self.bucket.settings.access)
            else { throw S3Error(.accessDenied) }
        case .bucketOwner:
            guard authorization.verdict == .allowed || self.isOwner else {
                throw S3Error(.accessDenied)
            }
        case .authenticatedUsers, .allUsers: break
        }
        authorization.verdict = .allowed
        return authorization
    }

    /// Actions that no policy can deny the bucket's owner, who could not replace it otherwise.
    ///
    /// Source: S3 API Reference, "PutBucketPolicy".
    private static let ofPolicies: Set<String> = [
        "s3:GetBucketPolicy", "s3:PutBucketPolicy", "s3:DeleteBucketPolicy",
    ]

    /// Whether the sender may learn that a key is absent: S3 judges a list with it as the prefix.
    private func mayList(_ key: ObjectKey?, context: PolicyContext) -> Bool {
        var context = context
        if self.hasPolicy { context["s3:prefix"] = key.map { [$0.description] } }
        return switch self.decision(on: self.request("s3:ListBucket", key: nil, context: context)) {
        case .allowed: true
        case .denied: false
        case .silent:
            self.bucket.settings.access.grants(
                .read,
                to: self.recordID,
                hasSignature: self.user != nil,
                ignoringPublic: self.block.ignoresPublicAcls
            )
        }
    }

    /// The policy's decision, limited by the bucket's public access block.
    func decision(on request: BucketPolicy.DecisionRequest) -> BucketPolicy.Decision {
        guard let policy = self.policy else { return .silent }
        let decision = self.withBudget { policy.decision(on: request, &$0) }
        // A public policy applies only to users of the owner's account (`RestrictPublicBuckets`).
        if decision == .allowed, self.isRestricted, !self.isOwner, !self.isOfOwnersAccount {
            return .silent
        }
        return decision
    }

    /// Runs one evaluation; one that exceeds its budget uses up that of the request.
    private func withBudget<Value>(_ evaluate: (inout PolicyBudget) -> Value) -> Value {
        let left = self.stepsLeft.load(ordering: .relaxed)
        let granted = min(left, PolicyBudget.decisionSteps)
        var budget = PolicyBudget(steps: granted)
        let value = evaluate(&budget)
        self.stepsLeft.store(
            budget.isExceeded ? -1 : left - granted + budget.steps,
            ordering: .relaxed
        )
        return value
    }

    private func request(
        _ action: String,
        key: ObjectKey?,
        context: PolicyContext
    ) -> BucketPolicy.DecisionRequest {
        let resource = "arn:aws:s3:::\(self.bucket.name)"
        var context = context
        if let account = self.account {
            for name in ["aws:ResourceAccount", "s3:ResourceAccount"] { context[name] = [account] }
        }
        return BucketPolicy.DecisionRequest(
            principal: self.user?.principal,
            action: action,
            resource: key.map { "\(resource)/\($0)" } ?? resource,
            context: context
        )
    }
}
