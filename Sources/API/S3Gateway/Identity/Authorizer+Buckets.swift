package import AccessPolicy
import ObjectStore
package import S3Protocol
package import StoreModel

/// The decisions on buckets as a whole: their creation, their snapshots and their forks.
///
/// Source: docs/operate/policies.md, "Who may do what".
extension Authorizer {
    /// Authorizes the creation of a bucket, and the actions that would set its settings.
    ///
    /// - Returns: whether a policy of the user allows it.
    @discardableResult
    static func authorizeCreation(
        of bucket: BucketName,
        by identity: S3User?,
        with settings: BucketSettings = BucketSettings(privateTo: ""),
        context: PolicyContext
    ) throws(S3Error) -> Bool {
        guard let identity else { throw S3Error(.accessDenied) }
        var budget = PolicyBudget()
        let actions: KeyValuePairs = [
            "s3:CreateBucket": true,
            "s3:PutBucketAcl": !settings.access.grants.isEmpty,
            "s3:PutBucketObjectLockConfiguration": settings.hasObjectLock,
            "s3:PutBucketOwnershipControls": ObjectOwnership(of: settings) != .enforced,
            "s3:PutBucketTagging": settings[.tagging] != nil,
        ]
        let decisions = actions.filter(\.value).map(\.key).map { action in
            var request = identity.request(action, on: bucket.arn, context: context)
            request.purpose = action == "s3:PutBucketAcl" ? .grant : nil
            return identity.rules.decision(on: request, &budget)
        }
        if settings.hasObjectLock, Self.createsAsInMinIO(bucket, by: identity, context: context) {
            for action in ["s3:PutBucketObjectLockConfiguration", "s3:PutBucketVersioning"]
            where identity.rules.decision(on: identity.request(action, on: bucket.arn, context: context), &budget)
                != .allowed
            {
                throw S3Error(.accessDenied)
            }
        }
        guard !decisions.contains(.denied), decisions[0] == .allowed || identity.rules.createsBuckets else {
            throw S3Error(.accessDenied)
        }
        return decisions[0] == .allowed
    }

    /// Whether a policy for MinIO allows a new bucket to a user who has come from MinIO, or needs an Allow for that.
    ///
    /// Such a bucket is private and belongs to root, because MinIO gives the creator of a bucket no right to it.
    /// The result is also true if the policies take too many steps.
    static func createsAsInMinIO(_ bucket: BucketName, by identity: S3User?, context: PolicyContext) -> Bool {
        guard let identity, identity.rules.isOfMinIO || !identity.rules.createsBuckets else { return false }
        var budget = PolicyBudget()
        return identity.rules.allowsAsInMinIO(
            identity.request("s3:CreateBucket", on: bucket.arn, context: context),
            &budget
        ) || budget.isExceeded
    }

    /// Authorizes an operation on the snapshots of a bucket, which no bucket policy can allow.
    package static func authorizeSnapshots(
        _ operation: S3Operation,
        of access: BucketAccess,
        by identity: S3User?,
        context: PolicyContext
    ) throws(S3Error) {
        if Self.isUnrestricted(identity) { return }
        let request = access.request(Action(operation), of: identity, key: nil, context: context)
        let own = access.withBudget { access.rules.decision(on: request, &$0) }
        let isAllowed =
            access.isOwned(by: identity)
            ? own != .denied : own == .allowed && access.decision(on: request, of: identity) != .denied
        guard isAllowed else { throw access.denial }
    }

    /// Throws unless the sender owns the bucket, or a policy allows it to read the bucket's snapshots.
    ///
    /// A snapshot keeps what was deleted, so the right to read the bucket does not suffice.
    static func authorizeReadingSnapshots(
        of access: BucketAccess,
        by identity: S3User?,
        context: PolicyContext
    ) throws(S3Error) {
        let decision = access.decision(
            on: access.request(.readSnapshot, of: identity, key: nil, context: context),
            of: identity
        )
        guard decision == .allowed || decision == .silent && access.isOwned(by: identity) else {
            throw S3Error(.accessDenied, "Reading a snapshot needs \(PolicyAction.readSnapshot).")
        }
    }

    /// Authorizes a fork, whose owner can change its policy, and so read all of its objects.
    ///
    /// So every boundary has to allow reading all objects, and no Deny may concern any of them. The bucket's own policy
    /// does not bind an owner without a boundary, who could replace it. A sender who is denied that change may not fork
    /// at all.
    package static func authorizeFork(
        of access: BucketAccess,
        as fork: BucketName,
        by identity: S3User?,
        context: PolicyContext
    ) throws(S3Error) {
        if Self.isUnrestricted(identity) { return }
        let isOwner = access.isOwned(by: identity)
        guard isOwner || identity?.recordID == "" else { throw S3Error(.accessDenied) }
        try Self.authorizeCreation(of: fork, by: identity, context: context)
        let rules = access.rules
        for name in ["s3:PutBucketPolicy", "s3:DeleteBucketPolicy"] {
            let change = access.request(
                Action(name: name, authority: .bucketOwner),
                of: identity,
                key: nil,
                context: context
            )
            guard !rules.hasDenial(of: change) else {
                throw S3Error(.accessDenied, "A fork has a policy of its own, so it is denied together with \(name).")
            }
        }
        let bindingPolicy = isOwner && rules.boundaries.isEmpty ? nil : access.policy
        let binding = (rules.policies + rules.boundaries).map(\.parsed) + [bindingPolicy].compactMap(\.self)
        let denials = binding.flatMap(\.statements).filter { !$0.isAllowing }
        var request = access.request(Action(.listObjectsV2), of: identity, key: nil, context: context)
        let mayList = bindingPolicy == nil || access.decision(on: request, of: identity) != .denied
        let readsAll = access.withBudget { budget in
            mayList && rules.decision(on: request, &budget) != .denied
                && ["s3:GetObject", "s3:GetObjectVersion", "s3:GetObjectTagging"].allSatisfy { action in
                    request.action = action
                    return !denials.contains { $0.mayMatchAnObject(request, &budget) }
                        && rules.boundaries.allSatisfy {
                            $0.parsed.statements.contains {
                                $0.isAllowing && $0.matchesAllObjects(request, &budget)
                            }
                        }
                }
        }
        guard readsAll else {
            throw S3Error(.accessDenied, "A fork needs the right to list and read all objects of its source.")
        }
    }
}
