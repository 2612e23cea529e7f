import S3Protocol
import StoreModel

/// Conditions with the meaning that they have in MinIO.
///
/// Source: docs/reference/mc-admin.md, "Policies".
extension PolicyCondition {
    /// Whether a condition of a policy for MinIO holds.
    ///
    /// MinIO judges a write by its headers, and Triolet by the object that it creates. Where the two can differ, an
    /// Allow needs both readings, and one of them is enough for a Deny.
    func holdsAsInMinIO(for request: BucketPolicy.DecisionRequest, isDenying: Bool, _ budget: inout PolicyBudget)
        -> Bool
    {
        let context = request.context
        let isPending = context.isPending(self.key)
        if isPending, self.key.dependsOnTags, request.actionName != "putobject" { return !isDenying }
        let asSent = self.holds(
            on: context.minIOValues(of: self.key, for: request.actionName),
            context,
            isDenying,
            &budget
        )
        guard self.key.describesObject, self.key.applies(to: request.actionName), !isPending else { return asSent }
        let asStored = self.holds(on: context[self.key.name] ?? [], context, isDenying, &budget)
        return isDenying ? asSent || asStored : asSent && asStored
    }

    /// MinIO's operators: one value of the request is enough without `ForAllValues:`, a negation applies to the whole
    /// result, and a comparison of numbers or dates never holds without a value.
    private func holds(on found: [String], _ context: PolicyContext, _ isDenying: Bool, _ budget: inout PolicyBudget)
        -> Bool
    {
        let comparison = self.comparison
        switch comparison.kind {
        case .null: return budget.spend(8 * self.values.count) && self.values.contains(.bool(found.isEmpty))
        case _ where found.isEmpty && comparison.ifExists: return true
        case .number where found.isEmpty, .date where found.isEmpty: return false
        default: break
        }
        let results = found.map { self.matches($0, context: context, isDenying: isDenying, budget: &budget) }
        let matches = results.map { $0.contains(true) }
        if comparison.quantifier == .all ? !matches.contains(false) : matches.contains(true) {
            return !comparison.isNegated
        }
        return comparison.isNegated && (isDenying || !results.joined().contains(nil))
    }
}

extension PolicyContext {
    /// The values that MinIO has for a condition key; `action` is in lower case, without `s3:`.
    fileprivate func minIOValues(of key: PolicyConditionKey, for action: String) -> [String] {
        if key.dependsOnTags {
            // MinIO has one set of tags for each request: those that it sets, or those of an object that it reads.
            let tags =
                switch action {
                case "putobject": self.sent?.tags ?? self.requestTags
                case "putobjecttagging", "putobjectversiontagging": self.requestTags
                case "getobject", "getobjectversion", "getobjecttagging", "getobjectversiontagging",
                    "deleteobjecttagging", "deleteobjectversiontagging", "listobjectannotations",
                    "listobjectversionannotations":
                    self.existingTags
                default: [Tag]()
                }
            guard let name = key.tagName else { return tags.map(\.key) }
            return tags.filter { $0.key.hasSameBytes(as: name) }.map(\.value)
        }
        switch key.name {
        case "aws:referer", "aws:useragent", PolicyConditionKey.versionID: return self[key.name] ?? [""]
        case "s3:max-keys" where self.sent?.hasMaxKeys == false: return []
        case _ where key.describesObject:
            guard let headers = self.sent?.headers else { return self[key.name] ?? [] }
            return headers.first(String(key.name.dropFirst("s3:".count))).map { [key.normalized($0)] } ?? []
        default: return self.values(of: key.name) ?? []
        }
    }
}
