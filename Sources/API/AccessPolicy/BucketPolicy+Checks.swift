import S3Protocol

extension BucketPolicy.Statement {
    /// Rejects statements that can never match, as S3 does.
    ///
    /// Otherwise such a mistake would stay unnoticed, for example a `Deny` that denies nothing. Source: S3 User Guide,
    /// "Amazon S3 condition keys" ("Not all conditions make sense for all actions").
    func check() throws(S3Error) {
        try self.checkQuantifiers()
        let kinds = [PolicyAction.Resource.bucket, .object].filter(self.mayMatch)
        // Condition keys that apply to the same actions pass or fail this check together, so each such group is checked
        // only once.
        var groups: Set<Set<String>> = []
        let keys = self.conditions.map(\.key).filter {
            !$0.actions.isEmpty && groups.insert($0.actions).inserted
        }
        for pattern in self.actions.patterns { try self.check(pattern, on: kinds, with: keys) }
    }

    func checkQuantifiers() throws(S3Error) {
        for condition in self.conditions where condition.key.isMultivalued {
            guard condition.comparison.quantifier != .one || condition.comparison.kind == .null else {
                throw .malformedPolicy(
                    "\(condition.key.name) may have several values: add ForAllValues: or "
                        + "ForAnyValue: before the operator"
                )
            }
        }
    }

    private func check(
        _ pattern: PolicyPattern,
        on kinds: [PolicyAction.Resource],
        with keys: [PolicyConditionKey]
    ) throws(S3Error) {
        let actions = PolicyAction.matching(pattern.text)
        guard !actions.isEmpty else {
            throw .malformedPolicy(
                "Policy has invalid action: \"\(pattern.text)\" matches no action of S3 on buckets " + "or objects"
            )
        }
        guard !self.actions.isNegated else { return }
        let reachable = actions.filter { kinds.contains($0.resource) }
        guard !reachable.isEmpty else {
            throw .malformedPolicy(
                "Action does not apply to any resource(s) in statement: \"\(pattern.text)\" is for "
                    + (actions.contains { $0.resource == .bucket } ? "the bucket" : "objects")
            )
        }
        for key in keys {
            guard reachable.contains(where: { key.applies(to: $0.name) }) else {
                throw .malformedPolicy(
                    "Conditions do not apply to combination of actions and resources in statement: "
                        + "requests for \"\(pattern.text)\" have no \(key.name)"
                )
            }
        }
    }

    private func mayMatch(_ resource: PolicyAction.Resource) -> Bool {
        self.resources.isNegated
            || self.resources.patterns.contains { pattern in
                let isOfObjects = pattern.text.contains("/")
                return resource == .object ? isOfObjects || pattern.text.contains("*") : !isOfObjects
            }
    }
}
