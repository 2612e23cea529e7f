package import S3Protocol
package import StoreModel

/// A parsed policy of a user, group, role, key or session.
package final class IdentityPolicy: Sendable {
    /// The policy that applies to the temporary sessions and service accounts of the root user.
    ///
    /// The root user is exempt from policies, but its sessions and service accounts are not, so they need a policy that
    /// allows their requests.
    package static let ofRoot = IdentityPolicy(.readWrite, origin: "the permissions of root")
    /// The same with the meaning that it has in MinIO.
    package static let ofRootInMinIO = IdentityPolicy(
        StoredPolicy(ofRoot.stored.text, isOfMinIO: true),
        origin: ofRoot.origin
    )

    /// Names the policy in explanations: `the policy readonly`.
    package let origin: String
    package let stored: StoredPolicy
    package let parsed: BucketPolicy
    let conditionKeys: Set<PolicyConditionKey>
    /// Whether a statement has the meaning that it has in MinIO.
    package let hasStatementsOfMinIO: Bool

    /// Parses a stored policy.
    ///
    /// An invalid policy denies everything.
    package init(_ stored: StoredPolicy, origin: String) {
        self.origin = origin
        self.stored = stored
        self.parsed = (try? stored.parsed()) ?? .denial
        self.conditionKeys = Set(self.parsed.statements.flatMap(\.conditions).map(\.key))
        self.hasStatementsOfMinIO = stored.isOfMinIO
    }

    /// Combines the statements of several policies into one policy.
    ///
    /// The text of the result is not valid JSON, and serves only for comparisons.
    package init(uniting policies: [IdentityPolicy], origin: String) {
        self.origin = origin
        self.stored = StoredPolicy(
            policies.map(\.stored.text).joined(separator: "\n"),
            isOfMinIO: policies.allSatisfy(\.stored.isOfMinIO)
        )
        self.parsed = BucketPolicy(statements: policies.flatMap(\.parsed.statements))
        self.conditionKeys = Set(policies.flatMap(\.conditionKeys))
        self.hasStatementsOfMinIO = policies.contains(where: \.hasStatementsOfMinIO)
    }

    /// The statements of a policy that deny, which a disabled group keeps; nil if there are none.
    ///
    /// The result is also nil for a policy with MinIO's meaning, because MinIO ignores all of a disabled group.
    package init?(denialsOf policy: IdentityPolicy) {
        let denials = policy.parsed.statements.filter { !$0.isAllowing }
        guard !denials.isEmpty, !policy.stored.isOfMinIO else { return nil }
        self.origin = "the denials of \(policy.origin), which a disabled group has"
        self.stored = StoredPolicy("the denials of \(policy.stored.text)")
        self.parsed = BucketPolicy(statements: denials)
        self.conditionKeys = Set(denials.flatMap(\.conditions).map(\.key))
        self.hasStatementsOfMinIO = false
    }
}

extension StoredPolicy {
    /// Throws `MalformedPolicy` if the policy is invalid; the message names the statement and the valid values.
    package func check() throws(S3Error) { _ = try self.parsed() }

    fileprivate func parsed() throws(S3Error) -> BucketPolicy {
        try BucketPolicy(parsing: Array(self.text.utf8), of: .identity(isOfMinIO: self.isOfMinIO))
    }
}

/// The identity policies of a sender, which apply to the sender's requests in every bucket.
///
/// Source: IAM User Guide, "Policy evaluation logic" and "Session policies".
package struct IdentityRules: Sendable {
    /// The policies of the user and the user's groups, or of the role.
    ///
    /// An Allow in any of these policies permits a request.
    package var policies: [IdentityPolicy]
    /// The policies of the access key and of the session.
    ///
    /// These policies only restrict: a request needs an Allow from each of them as well.
    package var boundaries: [IdentityPolicy]
    /// Whether the user may create buckets without a policy that allows it.
    ///
    /// See `UserRecord.createsBuckets`.
    package var createsBuckets: Bool
    /// Whether the sender has come from MinIO; see `UserRecord.isOfMinIO`.
    package var isOfMinIO = false
    package var attributes = SenderAttributes()

    package init(policies: [IdentityPolicy] = [], boundaries: [IdentityPolicy] = [], createsBuckets: Bool = true) {
        self.policies = policies
        self.boundaries = boundaries
        self.createsBuckets = createsBuckets
    }

    package var hasPolicy: Bool { !self.policies.isEmpty || !self.boundaries.isEmpty }

    /// Whether the sender's own statements for MinIO allow a request, within the boundaries.
    package func allowsAsInMinIO(_ request: BucketPolicy.DecisionRequest, _ budget: inout PolicyBudget) -> Bool {
        guard self.policies.contains(where: \.hasStatementsOfMinIO) else { return false }
        let statements = self.policies.lazy.flatMap { $0.parsed.statements }
        return MinIOQuestion(request).decision(of: statements, &budget) == .allowed
            && self.decision(on: request, &budget) == .allowed
    }

    package func hasCondition(on matches: (PolicyConditionKey) -> Bool) -> Bool {
        self.policies.contains { $0.conditionKeys.contains(where: matches) }
            || self.boundaries.contains { $0.conditionKeys.contains(where: matches) }
    }

    package func isWithinBoundaries(_ request: BucketPolicy.DecisionRequest, _ budget: inout PolicyBudget) -> Bool {
        self.boundaries.allSatisfy { boundary in
            guard boundary.parsed.decision(on: request, &budget) == .allowed else { return false }
            // If the request also sets tags, the boundary must allow `s3:PutObjectTagging` as well, because a tag can
            // give other users access to the object. A policy that is interpreted as in MinIO (`isOfMinIO`) does not
            // need this second Allow.
            var tagging = request
            tagging.action = "s3:PutObjectTagging"
            return !request.furtherActions.contains(tagging.action) || boundary.stored.isOfMinIO
                || boundary.parsed.decision(on: tagging, &budget) == .allowed
        }
    }

    /// Returns the combined decision of all `policies` on a request.
    ///
    /// The request is denied unless each of `boundaries`, the restricting policies of the access key and of the
    /// session, allows it.
    package func decision(on request: BucketPolicy.DecisionRequest, _ budget: inout PolicyBudget)
        -> BucketPolicy.Decision
    {
        if request.action == "s3:ListBucketVersions", request.purpose == nil,
            self.boundaries.contains(where: \.hasStatementsOfMinIO)
        {
            // MinIO needs one and the same action in the user's policies and in the boundary.
            let decisions = MinIOQuestion.listsOfVersions.map { action in
                var request = request
                request.purpose = .listOfVersions(as: action)
                return self.decision(on: request, &budget)
            }
            return budget.isExceeded ? .denied : [.allowed, .silent].first(where: decisions.contains) ?? .denied
        }
        guard self.isWithinBoundaries(request, &budget) else { return .denied }
        guard !self.policies.isEmpty else { return .silent }
        return BucketPolicy.decision(of: self.policies.lazy.flatMap { $0.parsed.statements }, on: request, &budget)
    }

    /// Whether a request is denied because `original` is: the same request to the bucket from which its objects come.
    ///
    /// An Allow for all buckets must not get around a Deny by way of a copy. An Allow that covers only the copy is an
    /// explicit decision, and lifts that.
    package func inheritsDenial(
        of original: BucketPolicy.DecisionRequest,
        for request: BucketPolicy.DecisionRequest,
        _ budget: inout PolicyBudget
    ) -> Bool {
        let statements = (self.policies + self.boundaries).flatMap(\.parsed.statements)
        let denials = statements.filter { !$0.isAllowing && !$0.resources.isNegated }
        guard BucketPolicy.decision(of: denials, on: original, &budget) == .denied else { return false }
        let isLifted = statements.contains {
            BucketPolicy.decision(of: [$0], on: request, &budget) == .allowed
                && BucketPolicy.decision(of: [$0], on: original, &budget) != .allowed
        }
        return !isLifted || budget.isExceeded
    }

    /// Whether a Deny statement matches the request.
    ///
    /// Callers use this for actions that need no Allow. Only the statements for which `counts` returns true are asked.
    package func hasDenial(
        of request: BucketPolicy.DecisionRequest,
        among counts: (BucketPolicy.Statement) -> Bool = { _ in true }
    ) -> Bool {
        var budget = PolicyBudget()
        return (self.policies + self.boundaries).contains {
            BucketPolicy.decision(
                of: $0.parsed.statements.filter(counts),
                on: request,
                &budget
            ) == .denied
        }
    }
}
