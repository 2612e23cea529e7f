import S3Protocol

/// The elements in which a policy of an identity differs from that of a bucket.
///
/// Source: docs/operate/policies.md, "The language".
extension PolicyElements {
    /// The other services whose actions a policy may name.
    ///
    /// The only such action that a request can have is `sts:AssumeRole`.
    private static let otherServices = ["admin:", "iam:", "kms:", "sts:"]

    /// The actions that only identity policies may name: actions on the whole service, on snapshots, and MinIO's own
    /// actions.
    private static let furtherActions = [
        "ListAllMyBuckets", "CreateSnapshot", "ListSnapshots", "DeleteSnapshot", "ForceDeleteBucket", "HeadBucket",
        "ListenBucketNotification", "ListenNotification", "DeleteBucketCors", "PutObjectFanOut",
        "ResetBucketReplicationState",
    ].map { Wildcard.characters("s3:" + $0.lowercased()) }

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
                Self.otherServices.contains(where: pattern.hasPrefix) || !PolicyAction.matching(pattern).isEmpty
                    || Self.furtherActions.contains(where: { Wildcard.matches(elements, $0) })
            else {
                throw .malformedPolicy("Policy has invalid action: \"\(text)\" (valid: s3:*, s3:GetObject, s3:List*)")
            }
            return try PolicyPattern(pattern, hasVariables: false)
        }
    }

    /// Parses the `Resource` or `NotResource` element of a statement in an identity policy.
    ///
    /// If the statement's `Action` names only actions of services other than S3, the element is not parsed or
    /// validated, and the result matches every resource.
    func identityResources(
        for actions: BucketPolicy.PatternSet,
        hasVariables: Bool
    ) throws(S3Error) -> BucketPolicy.PatternSet {
        let isForeign = actions.patterns.allSatisfy {
            Self.otherServices.contains(where: $0.text.hasPrefix)
        }
        if isForeign, !actions.isNegated { return .everything }
        return try self.patterns("Resource") { text throws(S3Error) in
            guard text == "*" || text.hasPrefix("arn:aws:s3:::") else {
                throw .malformedPolicy(
                    "Policy has invalid resource: \"\(text)\" (valid: arn:aws:s3:::BUCKET, "
                        + "arn:aws:s3:::BUCKET/*, *)"
                )
            }
            guard hasVariables || !text.contains("${") else {
                throw .malformedPolicy("A variable needs \"Version\": \"2012-10-17\".")
            }
            return try PolicyPattern(text, hasVariables: hasVariables)
        }
    }
}

extension BucketPolicy.Statement {
    /// Pairs of actions for which a MinIO policy that allows or denies the first action also allows or denies the
    /// second one.
    private static let includedInMinIO: KeyValuePairs = [
        "s3:getobject": "s3:getobjectversion",
        "s3:deleteobject": "s3:deleteobjectversion",
        "s3:listbucket": "s3:listbucketversions",
        "s3:getobjecttagging": "s3:getobjectversiontagging",
        "s3:putobjecttagging": "s3:putobjectversiontagging",
        "s3:deleteobjecttagging": "s3:deleteobjectversiontagging",
    ]

    /// Widens an Allow or a Deny to the meaning that it has in MinIO.
    ///
    /// In MinIO an action also covers old versions, and `BUCKET/*` also names the bucket itself.
    mutating func widenAsMinIO(hasVariables: Bool) throws(S3Error) {
        let patterns = self.actions.patterns.map { Wildcard.elements($0.text) }
        for (action, included) in Self.includedInMinIO
        where patterns.contains(where: { Wildcard.matches($0, Wildcard.characters(action)) }) {
            self.actions.patterns.append(try PolicyPattern(included, hasVariables: false))
        }
        for text in self.resources.patterns.map(\.text) where text.hasSuffix("/*") {
            let bucket = text.dropLast(2)
            // `BUCKET/*` is extended to the bucket itself only if the text before `/*` has no slash, no `?`, and no `*`
            // except at its end. Otherwise the shortened pattern could match objects that the original pattern does not
            // match.
            guard !bucket.contains(where: "/?".contains), !bucket.dropLast().contains("*") else { continue }
            self.resources.patterns.append(try PolicyPattern(String(bucket), hasVariables: hasVariables))
        }
    }
}
