package import AccessPolicy
import NIOHTTP1
import ObjectStore
package import S3Protocol
package import StoreModel

/// Decides whether an identity may perform an action on a resource; pure.
///
/// Problem: requests, sources of copies, jobs, snapshots and the console all need permissions, and a path that decides
/// for itself misses a rule. Idea: each of them only describes what it wants, and ``authorize(_:_:on:context:)``
/// applies the rules in this order:
///
///     1. the root key may do everything
///     2. the policy of a key or a session refuses all that it does not allow
///     3. a Deny of any policy refuses; only a bucket's policy cannot keep its owner from changing it
///     4. an Allow of the user's policies permits
///     5. an Allow of the bucket's policy permits, within the bucket's public access block, and
///        so does the bucket's consent to a replication
///     6. otherwise the ACL of the bucket or the object decides, or ownership
///
/// A snapshot also needs the right to read snapshots, and what is public does not count for the drafts of a web site.
///
/// Invariant: any identity other than root is refused unless a rule allows the action. Only this type knows who is
/// exempt; callers ask ``isUnrestricted(_:)`` to skip reads that no decision needs. Source: docs/reference/s3.md,
/// "Authorization".
package enum Authorizer {
    /// What an identity wants to do.
    package struct Action: Sendable {
        /// The name in policies: `s3:GetObject`.
        let name: String
        /// Who may perform it where no policy decides.
        let authority: S3Operation.Authority
        /// Further actions that it includes, and for which a policy may deny it.
        var further: [String] = []
        var purpose: BucketPolicy.Purpose?
    }

    /// What an action is performed on.
    package enum Resource {
        /// The cluster as a whole.
        case service
        /// A bucket or one of its snapshots, or a key in it; nil if the bucket has not been read.
        case bucket(BucketAccess?, key: ObjectKey? = nil)
        /// What no policy and no ACL can grant, such as a job.
        ///
        /// `owner` is the user's id in stored records.
        case property(of: String)
    }

    /// Actions that a bucket's policy cannot deny the bucket's owner, who could not replace it otherwise.
    ///
    /// Source: S3 API Reference, "PutBucketPolicy".
    private static let ofPolicies: Set<String> = ["s3:GetBucketPolicy", "s3:PutBucketPolicy", "s3:DeleteBucketPolicy"]

    /// The action that an ACL gives only to the bucket's owner, since nothing undoes it.
    ///
    /// Source: S3 User Guide, "Mapping of ACL permissions and access policy permissions".
    private static let destruction = "s3:DeleteObjectVersion"

    /// Whether an identity may do everything, so that no bucket has to be read for it.
    package static func isUnrestricted(_ identity: S3User?) -> Bool { identity?.isRoot == true }

    /// Authorizes an action, except for what depends on an object that has not been read yet.
    ///
    /// - Parameters:
    ///   - identity: The user; nil for a request without a signature.
    ///   - action: What it wants to do.
    ///   - resource: What it wants to do that to.
    ///   - context: The values of condition keys; it is evaluated only for a bucket.
    /// - Returns: for an action on an object, what is left to check against that object.
    /// - Throws: `AccessDenied`, or the error of `context`.
    @discardableResult
    package static func authorize(
        _ identity: S3User?,
        _ action: Action,
        on resource: Resource,
        context: @autoclosure () throws(S3Error) -> PolicyContext = PolicyContext()
    ) throws(S3Error) -> Authorization {
        if Self.isUnrestricted(identity) { return .unrestricted }
        switch resource {
        case .service:
            let isSigned = identity != nil && action.authority == .authenticatedUsers
            guard isSigned || action.authority == .allUsers else { throw S3Error(.accessDenied) }
            return .none
        case .property(let owner):
            guard identity?.recordID == owner else { throw S3Error(.accessDenied) }
            return .none
        case .bucket(let access, let key):
            guard let access else { throw S3Error(.accessDenied) }
            let context = try context()
            if access.snapshot != nil { try Self.authorizeReadingSnapshots(of: access, by: identity, context: context) }
            var authorization = try Self.decide(action, of: identity, in: access, key: key, context: context)
            if case .hidden(published: let version?) = access.drafts, case .object = action.authority {
                let open = try Self.decide(action, of: identity, in: access.showingDrafts, key: key, context: context)
                authorization.published = .init(version, authorization: open)
            }
            return authorization
        }
    }

    /// Whether ``authorize(_:_:on:context:)`` allows an action on the property of a user.
    package static func allows(_ identity: S3User?, _ operation: S3Operation, onPropertyOf owner: String) -> Bool {
        (try? Self.authorize(identity, Action(operation), on: .property(of: owner))) != nil
    }

    private static func decide(
        _ action: Action,
        of identity: S3User?,
        in access: BucketAccess,
        key: ObjectKey?,
        context: PolicyContext
    ) throws(S3Error) -> Authorization {
        let request = access.request(action, of: identity, key: key, context: context)
        var authorization = Authorization(
            sender: identity?.recordID ?? Principal.anonymousID,
            hasSignature: identity != nil,
            verdict: .open,
            mayList: false,
            ignoresPublicGrants: access.block.ignoresPublicAcls,
            enforcedOwner: access.ownership == .enforced ? access.owner : nil
        )
        authorization.ignoresGrants = access.snapshot != nil
        authorization.context = context
        let decision = access.decision(on: request, of: identity)
        let isOwner = access.isOwned(by: identity)
        if case .object(let permission) = action.authority {
            if decision != .allowed || access.dependsOnTags {
                authorization.ignoresPublicGrants = authorization.ignoresPublicGrants || access.drafts != .shown
                authorization.ignoresOwnership = !access.letsOwnObjects(identity, context: context)
                authorization.confirmsPrivacy =
                    permission == .readAccess && access.grants(.read, to: identity)
                    || permission == .writeAccess && access.grants(.write, to: identity)
            }
            // MinIO tells a user that a key is absent if the user may read it, and not if it may only list.
            let mayLearnByList = !access.isOfMinIO || decision == .allowed || isOwner
            authorization.mayList =
                mayLearnByList && Self.mayList(key, as: identity, in: access, context: context)
                || !action.name.hasSuffix("Attributes") && access.allowsAsInMinIO(request)
            if access.dependsOnTags {
                // Decisions that depend on tags are made when the object is known. Without an object there are no tags.
                guard !access.deniesRegardlessOfTags(request) else { throw access.denial }
                authorization.deferred = .init(identity: identity, access: access, request: request)
                authorization.mayList = authorization.mayList && decision != .denied
                return authorization
            }
        }

        switch decision {
        case .allowed:
            guard isOwner || access.allowsTags(of: request, by: identity) else { throw access.denial }
            authorization.verdict = .allowed
        case .denied where isOwner && Self.ofPolicies.contains(action.name):
            guard access.withBudget({ access.rules.decision(on: request, &$0) }) != .denied else { throw access.denial }
        case .denied: throw access.denial
        case .silent: break
        }
        let isGranted: Bool
        switch action.authority {
        case .object:
            authorization.skipsUpstream =
                authorization.verdict == .open && authorization.deferred == nil && !authorization.mayList && !isOwner
                && access.bucket.settings.readsThrough
            return authorization
        case .bucket(let permission):
            isGranted =
                authorization.isGranted(permission, by: access.bucket.settings.access)
                && (isOwner || action.name != Self.destruction)
        case .bucketOwner: isGranted = isOwner
        case .authenticatedUsers, .allUsers: isGranted = true
        }
        guard authorization.verdict == .allowed || isGranted else { throw S3Error(.accessDenied) }
        assert(decision != .denied || isOwner, "A Deny binds all users but the owner.")
        authorization.verdict = .allowed
        return authorization
    }

    /// Whether the sender may learn that a key is absent: S3 judges a list with it as the prefix.
    private static func mayList(
        _ key: ObjectKey?,
        as identity: S3User?,
        in access: BucketAccess,
        context: PolicyContext
    ) -> Bool {
        var context = context
        if access.hasPolicy { context["s3:prefix"] = key.map { [$0.description] } }
        let request = access.request(Action(.listObjectsV2), of: identity, key: nil, context: context)
        return switch access.decision(on: request, of: identity) {
        case .allowed: true
        case .denied: false
        case .silent:
            access.bucket.settings.access.grants(
                .read,
                to: identity?.recordID ?? Principal.anonymousID,
                hasSignature: identity != nil,
                ignoringPublic: access.block.ignoresPublicAcls
            )
        }
    }
}

extension Authorizer.Action {
    /// The action of an operation, for a request that names a version or not.
    package init(_ operation: S3Operation, hasVersion: Bool = false, also further: [String] = []) {
        self.init(name: operation.action(hasVersion: hasVersion), authority: operation.authority, further: further)
        if operation.route.method == .DELETE, operation.route.resource == .bucket { self.purpose = .deletionOfSetting }
    }

    static let readSnapshot = Self(name: PolicyAction.readSnapshot, authority: .bucketOwner)

    /// Reading the tags of an object in order to copy them with it.
    package static func copyOfTags(hasVersion: Bool) -> Self {
        var action = Self(.getObjectTagging, hasVersion: hasVersion)
        action.purpose = .copyOfTags
        return action
    }

    /// The actions that read current objects, each with the one that reads old versions.
    private static let reads = [
        (current: "s3:GetObject", old: "s3:GetObjectVersion"),
        (current: "s3:GetObjectTagging", old: "s3:GetObjectVersionTagging"),
        (current: "s3:GetObjectAttributes", old: "s3:GetObjectVersionAttributes"),
        (current: "s3:ListBucket", old: "s3:ListBucketVersions"),
    ]

    /// The same action on a snapshot, which has both current objects and old versions.
    ///
    /// So it has to be allowed for old versions, and a Deny for either refuses it.
    var onSnapshot: Self {
        let names = ([self.name] + self.further).flatMap { name in
            let pair = Self.reads.first { $0.current == name || $0.old == name }
            return pair.map { [$0.old, $0.current] } ?? [name]
        }
        return Self(name: names[0], authority: self.authority, further: Array(names.dropFirst()), purpose: self.purpose)
    }
}

extension GatewayRequest {
    /// Authorizes an action of the sender on the request's bucket, or on a key in it.
    @discardableResult
    func authorize(
        _ action: Authorizer.Action,
        key: ObjectKey?,
        context: @autoclosure () throws(S3Error) -> PolicyContext
    ) throws(S3Error) -> Authorization {
        try Authorizer.authorize(self.sender.user, action, on: .bucket(self.access, key: key), context: context())
    }
}
