import S3Protocol

/// The elements in which a policy of an identity differs from that of a bucket.
///
/// Such a policy may also name other services, and resources of S3 that Triolet lacks. They match no request. What
/// could be a misspelling of something that exists here is refused instead, because a Deny would then deny nothing.
/// Source: docs/operate/policies.md, "The language".
extension PolicyElements {
    /// The actions that requests have besides those of ``PolicyAction``.
    private static let furtherActions = Self.texts(
        of: """
            s3:ListAllMyBuckets s3:CreateSnapshot s3:ListSnapshots s3:DeleteSnapshot s3:DeleteBucketCors
            sts:AssumeRole sts:AssumeRoleWithWebIdentity
            """
    )

    /// The actions of MinIO, and those of Amazon on an account, that no request here has.
    private static let absentActions = Self.texts(
        of: """
            s3:ForceDeleteBucket s3:HeadBucket s3:ListenBucketNotification s3:ListenNotification s3:PutObjectFanOut
            s3:ResetBucketReplicationState s3:PauseReplication s3:GetAccountPublicAccessBlock
            s3:PutAccountPublicAccessBlock s3:CreateJob s3:DescribeJob s3:ListJobs s3:UpdateJobPriority
            s3:UpdateJobStatus s3:GetJobTagging s3:PutJobTagging s3:DeleteJobTagging s3:GetDataAccess
            """
    )

    /// The words in the names of Amazon's many actions on resources that Triolet lacks.
    private static let absentSubjects = ["accesspoint", "accessgrant", "storagelens"]

    /// The types of resources that an ARN of S3 with a region or an account names.
    private static let absentResources = ["accesspoint", "access-grants", "job", "storage-lens", "async-request"]

    /// The services whose condition keys a statement for all actions may have; any other prefix may be a misspelling.
    private static let commonServices: Set<Substring> = [
        "ec2", "iam", "kms", "dynamodb", "glue", "lambda", "rds", "sns", "sqs",
    ]

    private static func texts(of names: String) -> [[Wildcard.Element]] {
        names.split(whereSeparator: \.isWhitespace).map { Wildcard.characters($0.lowercased()) }
    }

    /// Whether a pattern in lower case matches an action that a request to Triolet can have.
    private static func matchesOwnAction(_ pattern: String) -> Bool {
        let elements = Wildcard.elements(pattern)
        return !PolicyAction.matching(pattern).isEmpty
            || Self.furtherActions.contains { Wildcard.matches(elements, $0) }
    }

    /// Rejects a `Principal` in an identity policy, except `*`.
    ///
    /// That value changes nothing, and many published examples have it.
    func checkNoPrincipal() throws(S3Error) {
        guard self["Principal"] != nil || self["NotPrincipal"] != nil, try self.principals() != .all else { return }
        throw .malformedPolicy("This policy applies to its holder: remove the Principal.")
    }

    func identityActions() throws(S3Error) -> BucketPolicy.PatternSet {
        try self.patterns("Action") { text throws(S3Error) in
            let pattern = text.lowercased()
            let elements = Wildcard.elements(pattern)
            guard
                Self.matchesOwnAction(pattern) || Self.otherService(in: pattern) != nil
                    || Self.absentActions.contains(where: { Wildcard.matches(elements, $0) })
                    || pattern.hasPrefix("s3:") && Self.absentSubjects.contains(where: { pattern.contains($0) })
            else {
                throw .malformedPolicy("Policy has invalid action: \"\(text)\" (valid: s3:*, s3:GetObject, s3:List*)")
            }
            return PolicyPattern(action: pattern)
        }
    }

    /// The service of an action in lower case; nil for S3, and for a text that is no action.
    private static func otherService(in action: String) -> Substring? {
        let parts = action.split(separator: ":", omittingEmptySubsequences: false)
        return parts.count == 2 && !parts[1].isEmpty && Self.isOtherService(parts[0]) ? parts[0] : nil
    }

    private static func isOtherService(_ name: Substring) -> Bool {
        !name.isEmpty && name != "s3"
            && name.allSatisfy { $0.isASCII && ($0.isLowercase || $0.isNumber || $0 == "-") }
    }

    /// Parses the resources and the conditions of a statement in an identity policy.
    ///
    /// If the statement can match no request, whatever else it says, they are not validated. `bindsAllRoles` is true
    /// for a Deny that names an action of STS or the ARN of a role.
    func identityScope(
        of actions: BucketPolicy.PatternSet,
        isAllowing: Bool,
        in dialect: PolicyDialect
    ) throws(S3Error) -> (resources: BucketPolicy.PatternSet, conditions: [PolicyCondition], bindsAllRoles: Bool) {
        let own = actions.patterns.map(\.text).filter(Self.matchesOwnAction)
        let namesRole = self["Resource"]?.texts?.contains(where: Self.mayNameRole)
        let reachesS3 = actions.isNegated || own.contains { !$0.hasPrefix("sts:") }
        let namesSTS = !actions.isNegated && own.contains { $0.hasPrefix("sts:") }
        let bindsAllRoles = !isAllowing && (namesSTS || namesRole == true && reachesS3)
        var resources = BucketPolicy.PatternSet.nothing
        if reachesS3 {
            resources = try self.patterns("Resource") { text throws(S3Error) in
                try Self.resource(text, isRefusing: isAllowing == (self["NotResource"] != nil), in: dialect)
            }
        }
        guard resources != .nothing || bindsAllRoles else { return (.nothing, [], false) }
        let named = actions.patterns.map { Self.otherService(in: $0.text) }
        let coversAllServices = actions.isNegated || own.contains("*")
        let conditions = try self.conditions(in: dialect) { service in
            Self.isOtherService(service) && !["aws", "sts", "ldap"].contains(service)
                && (named.contains(service) || coversAllServices && Self.commonServices.contains(service))
        }
        return (resources, conditions, bindsAllRoles)
    }

    /// Whether a resource is an ARN of IAM that may be that of a role.
    private static func mayNameRole(_ text: String) -> Bool {
        let parts = text.split(separator: ":", maxSplits: 5, omittingEmptySubsequences: false)
        guard parts.count > 3, parts[2] == "iam", let name = parts.last else { return false }
        let fixed = name.prefix { !"*?".contains($0) }
        return fixed.hasPrefix("role/") || fixed != name && "role/".hasPrefix(fixed)
    }

    /// Parses one resource; nil if it names nothing that Triolet has.
    ///
    /// `isRefusing` is true if a match of the resource can only refuse a request.
    private static func resource(_ text: String, isRefusing: Bool, in dialect: PolicyDialect) throws(S3Error)
        -> PolicyPattern?
    {
        let prefix = "arn:aws:s3:::"
        let parts = text.split(separator: ":", maxSplits: 5, omittingEmptySubsequences: false)
        let isOwn = zip(parts.prefix(5), ["arn", "aws", "s3", "", ""]).allSatisfy {
            Wildcard.matches(Wildcard.elements($0), Wildcard.characters($1))
        }
        if parts.count > 2, parts[0] == "arn", Self.isOtherService(parts[2]) { return nil }
        if parts.count == 6, !text.hasPrefix(prefix), parts[2] == "s3", !isOwn || !isRefusing,
            Self.absentResources.contains(where: parts[5].hasPrefix)
        {
            return nil
        }
        // An ARN with fewer parts is valid if its last wildcard covers the rest.
        guard isOwn, parts.count == 6 || text.hasSuffix("*") else {
            throw .malformedPolicy(
                "Policy has invalid resource: \"\(text)\" (valid: \(prefix)BUCKET, \(prefix)BUCKET/*, *)"
            )
        }
        guard dialect.hasVariables || !text.contains("${") else {
            throw .malformedPolicy("A variable needs \"Version\": \"2012-10-17\".")
        }
        return try PolicyPattern(parts.count == 6 ? prefix + parts[5] : "*", in: dialect)
    }
}
