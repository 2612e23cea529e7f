import S3Protocol
package import StoreModel

/// Finds the restrictions of a policy that would have an effect in Amazon S3, and have none here.
///
/// A new policy with one is refused. A stored one stays in force, so this is no part of parsing.
/// Source: docs/reference/s3.md, "Bucket policies".
extension BucketPolicy {
    /// Describes the first such restriction; `hasTLS` says whether clients reach the node itself by TLS.
    package func voidRestriction(hasTLS: Bool) -> String? {
        for (index, statement) in self.statements.enumerated() {
            if let reason = statement.voidRestriction(hasTLS: hasTLS) { return "Statement \(index + 1): \(reason)" }
        }
        return nil
    }

    /// The users that a Deny names by an ARN with an account.
    package var deniedUsers: [(name: String, account: String)] {
        self.statements.filter { !$0.isAllowing && !$0.principals.isNegated }.flatMap(\.principals.names).compactMap {
            if case .user(let name, let account?) = $0 { (name, account) } else { nil }
        }
    }
}

extension StoredPolicy {
    /// See ``BucketPolicy/voidRestriction(hasTLS:)``.
    package func voidRestriction(hasTLS: Bool) -> String? {
        IdentityPolicy(self, origin: "").parsed.voidRestriction(hasTLS: hasTLS)
    }
}

extension BucketPolicy.Statement {
    /// The actions that Amazon S3 needs for an object under SSE-KMS.
    private static let actionsOfKMS = ["kms:decrypt", "kms:encrypt", "kms:generatedatakey"]

    fileprivate func voidRestriction(hasTLS: Bool) -> String? {
        for condition in self.conditions where condition.comparison.isNegated != self.isAllowing {
            // Here a match is the way to a permission, so a pattern must not match too much.
            guard condition.key.name == PolicyConditionKey.keyID,
                let text = condition.spellings.first(where: Self.losesPath)
            else { continue }
            return "\"\(text)\" would match other keys, since only its last segment counts: name the keys"
        }
        guard !self.isAllowing else { return nil }
        if !self.isOfMinIO, !self.actions.isNegated, !self.names("s3:getobject"),
            let action = Self.actionsOfKMS.first(where: self.names)
        {
            return "a Deny of \(action) would have no effect, since there is no KMS: deny the actions of s3:"
        }
        return self.conditions.lazy.compactMap { self.reasonToNeverHold($0, hasTLS: hasTLS) }.first
    }

    private func names(_ action: String) -> Bool {
        self.actions.patterns.contains { Wildcard.matches(Wildcard.elements($0.text), Wildcard.characters(action)) }
    }

    /// Whether a pattern for keys of encryption has wildcards below a path, as `alias/team/*` has.
    private static func losesPath(_ pattern: String) -> Bool {
        let segments = pattern.split(separator: "/")
        return segments.count > 2 && segments.last?.contains(where: "*?".contains) == true
    }

    private func reasonToNeverHold(_ condition: PolicyCondition, hasTLS: Bool) -> String? {
        let key = condition.key
        if key.name == PolicyConditionKey.copySource, !condition.comparison.isNegated,
            let text = condition.spellings.first(where: { $0.contains(/%[0-9A-Fa-f]{2}|\?versionId=/) })
        {
            return
                "\"\(text)\" would never match: write the source of a copy as BUCKET/KEY, decoded and without a version"
        }
        let cause: String
        if key.existsOnlyInAWS {
            cause = "no request here has \(key.name): allow only what is needed"
        } else if key.name == "s3:tlsversion", !hasTLS {
            cause = "this node does not end TLS, and so knows no s3:TlsVersion: set the version in your proxy"
        } else if !self.isOfMinIO, !key.actions.isEmpty, !self.actions.isNegated,
            !key.actions.contains(where: { self.names("s3:" + $0) })
        {
            cause = "requests for its actions have no \(key.name)"
        } else {
            return nil
        }
        var budget = PolicyBudget()
        let lacking = BucketPolicy.DecisionRequest(
            principal: nil,
            action: "s3:",
            resource: "",
            context: PolicyContext()
        )
        return condition.holds(for: lacking, isDenying: true, &budget)
            ? nil : "this Deny would never apply, since \(cause)"
    }
}
