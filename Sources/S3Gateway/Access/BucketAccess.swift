import ObjectStore
import S3Protocol
import StoreModel

/// Access control of a bucket for one sender: ACL, policy and settings combined.
///
/// The only place that decides, for all operations, including reads of the source of a copy.
/// Source: docs/reference/s3.md, "Authorization".
final class BucketAccess: Sendable {
    let bucket: BucketSummary
    private let sender: Principal
    private let policy: BucketPolicy?
    private let block: PublicAccessBlock
    private let isOfOwnersAccount: Bool

    /// `users` is called only if the settings make the owner's account count.
    init(
        _ sender: Principal,
        _ bucket: BucketSummary,
        users: () async -> UserDirectory
    ) async {
        self.sender = sender
        self.bucket = bucket
        self.block = PublicAccessBlock(of: bucket.settings)
        self.policy = bucket.settings[.policy].map {
            BucketPolicy(stored: $0, bucket: bucket.name.text)
        }
        var isOfOwnersAccount = false
        if self.block.restrictsPublicBuckets, let account = sender.user?.account {
            isOfOwnersAccount = await users().account(of: bucket.settings.access.owner) == account
        }
        self.isOfOwnersAccount = isOfOwnersAccount
    }

    var ownership: ObjectOwnership { ObjectOwnership(of: self.bucket.settings) }

    private var owner: String { self.bucket.settings.access.owner }

    private var isOwner: Bool { self.sender.user != nil && self.sender.recordID == self.owner }

    /// Authorizes an action, except for what depends on the object.
    ///
    /// - Throws: `AccessDenied`.
    func authorization(
        _ action: String,
        also furtherActions: [String] = [],
        _ authority: S3Operation.Authority,
        key: ObjectKey?,
        _ context: PolicyContext
    ) throws(S3Error) -> Authorization {
        var request = self.request(action, key, context)
        request.furtherActions = furtherActions
        var authorization = Authorization(
            sender: self.sender.recordID,
            hasSignature: self.sender.user != nil,
            verdict: .open,
            mayList: self.mayList(context),
            ignoresPublicGrants: self.block.ignoresPublicAcls,
            enforcedOwner: self.ownership == .enforced ? self.owner : nil
        )
        let decision = self.decision(on: request)
        if case .object = authority, let policy = self.policy, policy.dependsOnTags {
            // Decisions that depend on tags are made when the object is known. Without an object
            // there are no tags.
            guard !policy.deniesRegardlessOfTags(request) else { throw S3Error(.accessDenied) }
            authorization.deferred = .init(access: self, request: request)
            authorization.mayList = authorization.mayList && decision != .denied
            return authorization
        }
        switch decision {
        case .allowed: authorization.verdict = .allowed
        case .denied where self.isOwner && Self.ofPolicies.contains(action): break
        case .denied: throw S3Error(.accessDenied)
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

    private func mayList(_ context: PolicyContext) -> Bool {
        switch self.decision(on: self.request("s3:ListBucket", nil, context)) {
        case .allowed: true
        case .denied: false
        case .silent:
            self.bucket.settings.access.grants(
                .read,
                to: self.sender.recordID,
                hasSignature: self.sender.user != nil,
                ignoringPublic: self.block.ignoresPublicAcls
            )
        }
    }

    /// The policy's decision, limited by the bucket's public access block.
    func decision(on request: BucketPolicy.DecisionRequest) -> BucketPolicy.Decision {
        guard let policy = self.policy else { return .silent }
        let decision = policy.decision(on: request)
        // A public policy applies only to users of the owner's account (`RestrictPublicBuckets`).
        if decision == .allowed, self.block.restrictsPublicBuckets, policy.isPublic,
            !self.isOwner, !self.isOfOwnersAccount
        {
            return .silent
        }
        return decision
    }

    private func request(
        _ action: String,
        _ key: ObjectKey?,
        _ context: PolicyContext
    ) -> BucketPolicy.DecisionRequest {
        let resource = "arn:aws:s3:::\(self.bucket.name)"
        return BucketPolicy.DecisionRequest(
            principal: self.sender.user?.principal,
            action: action,
            resource: key.map { "\(resource)/\($0)" } ?? resource,
            context: context
        )
    }
}
