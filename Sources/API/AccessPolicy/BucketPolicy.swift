import S3Protocol

/// Bucket policy: allows or denies actions on a bucket and its objects, in addition to ACLs.
///
/// Source: IAM User Guide, "Policy evaluation logic" and "IAM JSON policy elements".
package struct BucketPolicy: Hashable, Sendable {
    package enum Decision: Hashable, Sendable {
        case allowed
        /// A Deny statement matches, or the budget is exceeded. The request is refused regardless of ACLs and other
        /// statements.
        case denied
        /// No statement matches.
        case silent
    }

    /// Why a request needs its action, where that matters to a policy for MinIO.
    package enum Purpose: Hashable, Sendable {
        /// The request gives other users access by an ACL.
        case grant
        /// The request copies an object with its tags.
        case copyOfTags
        /// The request renames an object that has grants, which the new name keeps.
        case moveOfGrants
        /// The request deletes a setting of a bucket, for which S3 has the action of its put.
        case deletionOfSetting
        /// The request lists versions, and only this one of `MinIOQuestion.listsOfVersions` may allow it.
        ///
        /// `IdentityRules` tries both actions.
        case listOfVersions(as: String)
    }

    /// The request that a policy is evaluated for.
    package struct DecisionRequest: Sendable {
        /// The sender; nil for a request without a signature.
        let principal: Principal?
        /// The action's name in policies: `s3:GetObject`.
        package var action: String
        /// Further actions that the request includes, such as `s3:PutObjectAcl`.
        ///
        /// A Deny of any of them refuses the request.
        package var furtherActions: [String] = []
        /// The ARN of the bucket or object: `arn:aws:s3:::photos/cat.jpg`.
        private(set) var resource: String
        package var context: PolicyContext
        package var purpose: Purpose?

        package init(
            principal: Principal?,
            action: String,
            furtherActions: [String] = [],
            resource: String,
            context: PolicyContext
        ) {
            self.principal = principal
            self.action = action
            self.furtherActions = furtherActions
            self.resource = resource
            self.context = context
        }

        /// The action in lower case, without `s3:`.
        var actionName: String { String(self.action.lowercased().dropFirst("s3:".count)) }

        /// The same request for the same key in another bucket.
        package func moved(to bucket: String) -> Self {
            var request = self
            let key = self.resource.utf8.drop { $0 != UInt8(ascii: "/") }
            request.resource = "arn:aws:s3:::\(bucket)\(String(decoding: key, as: UTF8.self))"
            return request
        }
    }

    /// The sender of a request, with all identifiers by which a policy can name it.
    package struct Principal: Hashable, Sendable {
        let canonicalID: String
        let name: String
        let account: String
        /// The name of the role that a web identity has assumed.
        var role: String?
        /// The role that a user has named in AssumeRole to get the current session.
        ///
        /// Such a role can only take permissions away: a Deny statement that names the role applies to the user, but an
        /// Allow statement that names the role does not.
        var narrowingRole: String?

        package init(
            canonicalID: String,
            name: String,
            account: String,
            role: String? = nil,
            narrowingRole: String? = nil
        ) {
            self.canonicalID = canonicalID
            self.name = name
            self.account = account
            self.role = role
            self.narrowingRole = narrowingRole
        }
    }

    /// The elements of one statement, all of which have to match.
    package struct Statement: Hashable, Sendable {
        package var isAllowing: Bool
        var principals: PolicyPrincipals
        /// The statement's `Action` or `NotAction`, in lower case.
        package var actions: PatternSet
        package var resources: PatternSet
        var conditions: [PolicyCondition]
        /// The statement's `Sid`, which may be empty.
        package var id = ""
        /// Whether the statement has the meaning that it has in MinIO; see ``MinIOQuestion``.
        package var isOfMinIO = false
        /// Whether the statement matches requests to STS whatever its resources are, since clients make up roles.
        var bindsAllRoles = false

        /// Whether the statement matches a request that asks for `action`, in lower case, on `resource`.
        func matches(
            _ request: DecisionRequest,
            action: [Wildcard.Element],
            on resource: [Wildcard.Element],
            _ budget: inout PolicyBudget
        ) -> Bool {
            let isDenying = !self.isAllowing
            let context = request.context
            return budget.spend(16 + 8 * self.principals.names.count)
                && self.principals.contains(request.principal, isDenying: isDenying)
                && self.actions.contains(action, in: context, isDenying: isDenying, budget: &budget)
                && (self.bindsAllRoles && request.action.hasPrefix("sts:")
                    || self.resources.contains(
                        resource,
                        in: context,
                        isDenying: isDenying,
                        isFinalSlashOptional: self.isOfMinIO,
                        budget: &budget
                    ))
                && self.conditions.allSatisfy { $0.holds(for: request, isDenying: isDenying, &budget) }
        }
    }

    /// The value of `Action` or `Resource`.
    ///
    /// It matches if one of its patterns does; as `NotAction` or `NotResource` it matches if none does.
    package struct PatternSet: Hashable, Sendable {
        package var patterns: [PolicyPattern]
        package var isNegated: Bool

        /// Whether this `Action` or `Resource` element, or its negated form, matches `text`, the action or the resource
        /// of a request.
        ///
        /// A pattern whose variable has no value in the request matches nothing. S3 does not define whether the
        /// negation of that pattern matches; here the negation matches only in a `Deny` statement.
        ///
        /// With `isFinalSlashOptional` a pattern without wildcards also matches its own text followed by a slash.
        func contains(
            _ text: [Wildcard.Element],
            in context: PolicyContext,
            isDenying: Bool,
            isFinalSlashOptional: Bool = false,
            budget: inout PolicyBudget
        ) -> Bool {
            var isUndefined = false
            for pattern in self.patterns {
                guard let elements = pattern.elements(in: context, matchRefuses: isDenying && !self.isNegated, &budget)
                else {
                    isUndefined = true
                    continue
                }
                if Wildcard.matches(elements, text, &budget) { return !self.isNegated }
                if isFinalSlashOptional, text.last == .exactly("/"), elements.last != text.last,
                    elements[...] == text.dropLast()
                {
                    return !self.isNegated
                }
            }
            return self.isNegated && (isDenying || !isUndefined)
        }
    }

    package var statements: [Statement]

    /// Evaluates all statements: an explicit denial takes precedence.
    ///
    /// - Returns: `denied` also if the budget is exceeded.
    package func decision(on request: DecisionRequest, _ budget: inout PolicyBudget) -> Decision {
        Self.decision(of: self.statements, on: request, &budget)
    }

    /// Evaluates the statements of any number of policies together: an explicit denial takes precedence.
    package static func decision(
        of statements: some Collection<Statement>,
        on request: DecisionRequest,
        _ budget: inout PolicyBudget
    ) -> Decision {
        if Self.denies(request, by: statements, budget: &budget) { return .denied }
        let ofMinIO =
            statements.contains(where: \.isOfMinIO) ? MinIOQuestion(request).decision(of: statements, &budget) : .silent
        if ofMinIO != .silent { return budget.isExceeded ? .denied : ofMinIO }
        let isAllowed = Self.matches(request, statements: statements.lazy.filter(\.isAllowing), budget: &budget)
        return budget.isExceeded ? .denied : isAllowed ? .allowed : .silent
    }

    private static func denies(
        _ request: DecisionRequest,
        by statements: some Collection<Statement>,
        budget: inout PolicyBudget
    ) -> Bool {
        ([request.action] + request.furtherActions).contains { action in
            var request = request
            request.action = action
            return Self.matches(request, statements: statements.lazy.filter { !$0.isAllowing }, budget: &budget)
        } || budget.isExceeded
    }

    /// Whether one of the statements that have Amazon's meaning matches the request.
    private static func matches(
        _ request: DecisionRequest,
        statements: some Sequence<Statement>,
        budget: inout PolicyBudget
    ) -> Bool {
        let action = Wildcard.characters(request.action.lowercased())
        let resource = Wildcard.characters(request.resource)
        return budget.spend(resource.count)
            && statements.contains { !$0.isOfMinIO && $0.matches(request, action: action, on: resource, &budget) }
    }

    package var hasStatementsOfMinIO: Bool { self.statements.contains(where: \.isOfMinIO) }

    /// Whether the statements for MinIO allow a request.
    package func allowsAsInMinIO(_ request: DecisionRequest, _ budget: inout PolicyBudget) -> Bool {
        self.hasStatementsOfMinIO && MinIOQuestion(request).decision(of: self.statements, &budget) == .allowed
            && self.decision(on: request, &budget) == .allowed
    }

    /// Whether a decision may depend on tags: those of the object, or those that the request sets.
    package var dependsOnTags: Bool { self.statements.contains(where: \.dependsOnTags) }

    /// Whether a statement has a condition on a key for which `matches` returns true.
    package func hasCondition(on matches: (PolicyConditionKey) -> Bool) -> Bool {
        self.statements.contains { $0.conditions.contains { matches($0.key) } }
    }

    /// Whether the request is denied by a statement that does not depend on tags.
    ///
    /// If so, the request is denied whatever tags are involved.
    package func deniesRegardlessOfTags(_ request: DecisionRequest, budget: inout PolicyBudget) -> Bool {
        Self.denies(request, by: self.statements.filter { !$0.dependsOnTags }, budget: &budget)
    }

    /// Whether a statement allows something to the public.
    ///
    /// Source: S3 User Guide, "The meaning of public".
    package var isPublic: Bool { self.statements.contains(where: \.isPublic) }

    /// The tags of existing objects on which a decision depends, by their keys in lower case.
    package var decidingTags: Set<String> {
        Set(self.statements.flatMap(\.conditions).compactMap(\.key.existingTagName))
    }
}

extension BucketPolicy.Statement {
    /// Whether the statement allows something to the public.
    package var isPublic: Bool {
        self.isAllowing && self.principals.isPublic && !self.conditions.contains(where: \.isNarrow)
    }

    fileprivate var dependsOnTags: Bool {
        self.conditions.contains { $0.key.dependsOnTags }
    }
}

extension S3Error {
    /// `MalformedPolicy` with a message that says what is wrong and what is valid.
    static func malformedPolicy(_ message: String) -> S3Error { S3Error(.malformedPolicy, message) }
}
