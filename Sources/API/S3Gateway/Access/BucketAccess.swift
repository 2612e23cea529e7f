import AccessPolicy
package import ObjectStore
import S3Protocol
import StoreModel
import Synchronization

/// The rules of one bucket as one request has read them: ACL, policy and settings.
///
/// ``Authorizer`` decides by them. The value also has the sender's own policies, and the request's budget of policy
/// steps.
package final class BucketAccess: Sendable {
    /// Whether the public may read objects that the bucket's web site has not published.
    enum Drafts: Hashable, Sendable {
        /// The bucket has no publication, or the request is that of the site itself, which reads the snapshot.
        case shown
        /// Only this version of the request's key is public; nil if none is, or the snapshot was not read.
        case hidden(published: VersionID?)
    }

    let bucket: BucketSummary
    let drafts: Drafts
    let block: PublicAccessBlock
    /// Whether a decision of the policy may depend on the tags of an object.
    let dependsOnTags: Bool
    /// Set if a snapshot of the bucket is read, and not the bucket itself.
    let snapshot: SnapshotFacts?
    let policy: BucketPolicy?
    let rules: IdentityRules
    /// Whether the sender is the bucket's accepted source, and acts as that.
    let isReplicating: Bool
    /// The account of the bucket's owner; nil without a policy.
    private let account: String?
    /// Whether the policy is public, and so applies only to users of the owner's account.
    private let isRestricted: Bool
    /// Whether the request has no signature, and the bucket's policy has statements for MinIO.
    private let isAnonymousInMinIO: Bool
    private let stepsLeft = Atomic(PolicyBudget.requestSteps)

    /// The users of `credentials` are read only if a policy applies.
    ///
    /// Only a request that `mayReplicate` gets the permissions of an accepted source.
    package init(
        _ bucket: BucketSummary,
        for sender: S3User?,
        credentials: any Credentials,
        mayReplicate: @autoclosure () -> Bool = false
    ) async {
        self.isReplicating =
            bucket.settings.acceptedSource.map { $0.user == sender?.recordID && mayReplicate() } ?? false
        self.bucket = bucket
        self.drafts = bucket.settings[.publication] == nil ? .shown : .hidden(published: nil)
        self.snapshot = nil
        let rules = sender?.rules ?? IdentityRules()
        self.rules = rules
        self.block = PublicAccessBlock(of: bucket.settings)
        self.policy = bucket.settings[.policy].map {
            BucketPolicy(stored: $0, bucket: bucket.name.text)
        }
        self.dependsOnTags = self.policy?.dependsOnTags == true || rules.hasCondition(on: \.dependsOnTags)
        self.isAnonymousInMinIO = sender == nil && self.policy?.hasStatementsOfMinIO == true
        self.isRestricted = self.block.restrictsPublicBuckets && self.policy?.isPublic == true
        self.account =
            self.policy == nil && !rules.hasPolicy
            ? nil : await credentials.users().account(of: bucket.settings.access.owner)
    }

    private init(_ other: BucketAccess, snapshot: SnapshotFacts?, drafts: Drafts? = nil) {
        self.snapshot = snapshot
        self.drafts = drafts ?? other.drafts
        self.isReplicating = other.isReplicating && snapshot == nil
        self.bucket = other.bucket
        self.policy = other.policy
        self.rules = other.rules
        self.block = other.block
        self.account = other.account
        self.dependsOnTags = other.dependsOnTags
        self.isAnonymousInMinIO = other.isAnonymousInMinIO
        self.isRestricted = other.isRestricted
    }

    /// The same access control, for another request: no step of the policy's budget is spent.
    package var withNewBudget: BucketAccess {
        self.hasPolicy ? BucketAccess(self, snapshot: self.snapshot) : self
    }

    /// This access control for a snapshot of the bucket.
    ///
    /// A snapshot needs the permissions for old versions, and grants of its objects do not count.
    func readingSnapshot(_ facts: SnapshotFacts) -> BucketAccess {
        BucketAccess(self, snapshot: facts)
    }

    /// This access control for a key of which the web site has published a version.
    func publishing(_ version: VersionID?) -> BucketAccess {
        BucketAccess(self, snapshot: self.snapshot, drafts: .hidden(published: version))
    }

    /// This access control for what the web site has published.
    package var showingDrafts: BucketAccess { BucketAccess(self, snapshot: self.snapshot, drafts: .shown) }

    package var hasPolicy: Bool { self.policy != nil || self.rules.hasPolicy }

    /// Whether a policy has a condition on such a key.
    func hasCondition(on matches: (PolicyConditionKey) -> Bool) -> Bool {
        self.policy?.hasCondition(on: matches) == true || self.rules.hasCondition(on: matches)
    }

    /// The steps of ``PolicyBudget`` that the decisions have taken so far.
    package var stepsSpent: Int { PolicyBudget.requestSteps - self.stepsLeft.load(ordering: .relaxed) }

    /// The error for a request that the policy has denied.
    var denial: S3Error {
        self.stepsSpent > PolicyBudget.requestSteps ? PolicyBudget.exhaustion : S3Error(.accessDenied)
    }

    package var ownership: ObjectOwnership { ObjectOwnership(of: self.bucket.settings) }

    /// The id of the bucket's owner in stored records.
    package var owner: String { self.bucket.settings.access.owner }

    func isOwned(by user: S3User?) -> Bool { user?.recordID == self.owner }

    /// Whether statements for MinIO allow a request: those of the sender, or without a sender those of the bucket.
    func allowsAsInMinIO(_ request: BucketPolicy.DecisionRequest) -> Bool {
        if self.isAnonymousInMinIO {
            return !self.isRestricted && self.withBudget { self.policy?.allowsAsInMinIO(request, &$0) == true }
        }
        return self.rules.hasPolicy && self.withBudget { self.rules.allowsAsInMinIO(request, &$0) }
    }

    /// Whether the sender has come from MinIO, or is judged by a bucket's policy that has.
    var isOfMinIO: Bool { self.rules.isOfMinIO || self.isAnonymousInMinIO }

    /// Whether a request must not change an ACL, because it is judged as in MinIO, which has no ACLs.
    ///
    /// That concerns a sender from MinIO, a key that a policy for MinIO narrows, and a request that such a policy
    /// allows in the bucket of another user. A statement that allows `grant`, the action that sets the ACL, with the
    /// meaning that it has in S3 lifts it. `action` is the action of the request itself.
    func withholdsGrant(
        _ grant: String,
        in action: Authorizer.Action,
        of user: S3User?,
        key: ObjectKey?,
        context: PolicyContext
    ) -> Bool {
        let isNarrowed = self.rules.boundaries.contains(where: \.hasStatementsOfMinIO)
        guard self.isOfMinIO || isNarrowed || self.rules.policies.contains(where: \.hasStatementsOfMinIO) else {
            return false
        }
        let granting = self.request(
            .init(name: grant, authority: .bucketOwner, purpose: .grant),
            of: user,
            key: key,
            context: context
        )
        guard self.decision(on: granting, of: user) != .allowed else { return false }
        return self.isOfMinIO
            || isNarrowed && !self.withBudget { self.rules.isWithinBoundaries(granting, &$0) }
            || !self.isOwned(by: user)
                && self.allowsAsInMinIO(self.request(action, of: user, key: key, context: context))
            || self.stepsSpent > PolicyBudget.requestSteps
    }

    /// The decision of the sender's policies and of the bucket's: any Deny wins.
    func decision(on request: BucketPolicy.DecisionRequest, of user: S3User?) -> BucketPolicy.Decision {
        let own = self.rules.hasPolicy ? self.withBudget { self.rules.decision(on: request, &$0) } : .silent
        guard own != .denied else { return .denied }
        let ofBucket = self.bucketDecision(on: request, of: user)
        guard ofBucket == .silent else { return ofBucket }
        for name in self.rules.hasPolicy ? self.originalNames(for: request) : []
        where self.withBudget({ self.rules.inheritsDenial(of: request.moved(to: name), for: request, &$0) }) {
            return .denied
        }
        return self.isReplicating && AcceptedSource.actions.contains(request.action) ? .allowed : own
    }

    /// The names under which the sender's policies may deny the objects of this bucket.
    ///
    /// Those are the sources of a fork for reads, and the name in MinIO for a user who has come from there.
    private func originalNames(for request: BucketPolicy.DecisionRequest) -> [String] {
        guard self.bucket.settings[.origins] != nil else { return [] }
        let origins = self.bucket.settings.origins
        let reads = ["s3:GetObject", "s3:ListBucket"].contains(where: request.action.hasPrefix)
        guard reads || origins.sources.isEmpty else { return [] }
        return origins.sources + (self.rules.isOfMinIO ? [origins.imported].compactMap(\.self) : [])
    }

    /// The decision of the bucket's policy, limited by its public access block.
    func bucketDecision(on request: BucketPolicy.DecisionRequest, of user: S3User?) -> BucketPolicy.Decision {
        guard let policy = self.policy else { return .silent }
        let decision = self.withBudget { budget in
            if self.drafts != .shown, request.action.hasPrefix("s3:GetObject") {
                return BucketPolicy.decision(of: policy.statements.filter { !$0.isPublic }, on: request, &budget)
            }
            if self.changesRightsByTags(request) {
                let statements = policy.statements.filter { !$0.isGrant(to: .write) || $0.isGrant(to: .owner) }
                return BucketPolicy.decision(of: statements, on: request, &budget)
            }
            return policy.decision(on: request, &budget)
        }
        guard decision == .allowed, self.isRestricted else { return decision }
        // A public policy applies only to users of the owner's account (`RestrictPublicBuckets`).
        let isOfOwnersAccount = user != nil && user?.account == self.account
        return self.isOwned(by: user) || isOfOwnersAccount ? .allowed : .silent
    }

    /// Whether a policy denies a request whatever tags the object has.
    func deniesRegardlessOfTags(_ request: BucketPolicy.DecisionRequest) -> Bool {
        var open = request
        open.context.pending.insert(.tags)
        return self.withBudget { budget in
            self.rules.decision(on: open, &budget) == .denied
                || self.policy?.deniesRegardlessOfTags(request, budget: &budget) == true
        }
    }

    /// Runs one evaluation; one that exceeds its budget uses up that of the request.
    func withBudget<Value>(_ evaluate: (inout PolicyBudget) -> Value) -> Value {
        let left = self.stepsLeft.load(ordering: .relaxed)
        let granted = min(left, PolicyBudget.decisionSteps)
        var budget = PolicyBudget(steps: granted)
        let value = evaluate(&budget)
        self.stepsLeft.store(budget.isExceeded ? -1 : left - granted + budget.steps, ordering: .relaxed)
        return value
    }

    /// What the policy is asked for an action on the bucket, or on a key in it.
    func request(
        _ action: Authorizer.Action,
        of user: S3User?,
        key: ObjectKey?,
        context: PolicyContext
    ) -> BucketPolicy.DecisionRequest {
        let resource = "arn:aws:s3:::\(self.bucket.name)"
        var context = context
        if let account = self.account {
            for name in ["aws:ResourceAccount", "s3:ResourceAccount"] { context[name] = [account] }
        }
        if let version = self.snapshot?.version {
            context[PolicyConditionKey.versionID] = [version.description]
        }
        let action = self.snapshot == nil ? action : action.onSnapshot
        var request = BucketPolicy.DecisionRequest(
            principal: user?.principal,
            action: action.name,
            furtherActions: action.further,
            resource: key.map { "\(resource)/\($0)" } ?? resource,
            context: context
        )
        request.purpose = action.purpose
        return request
    }
}
