/// Judges a statement for all objects of a bucket at once, without knowing the objects.
///
/// In both functions the resource of `request` is the bucket. When in doubt, or when the budget is exceeded,
/// `mayMatchAnObject` returns true and `matchesAllObjects` returns false.
extension BucketPolicy.Statement {
    /// Whether the statement may match any object of the bucket.
    ///
    /// Conditions that depend on the object count as true.
    package func mayMatchAnObject(_ request: BucketPolicy.DecisionRequest, _ budget: inout PolicyBudget) -> Bool {
        let start = Wildcard.characters(request.resource + "/")
        let mayMatch =
            self.matchesApartFromObjects(request, &budget)
            && (self.resources.isNegated
                || self.resources.patterns.contains { pattern in
                    guard let elements = pattern.elements(in: request.context, matchRefuses: !self.isAllowing, &budget)
                    else { return false }
                    let fixed = elements.prefix { $0 != .any && $0 != .one }
                    return fixed.starts(with: start) || fixed.count < elements.count && start.starts(with: fixed)
                })
        return mayMatch || budget.isExceeded
    }

    /// Whether the statement certainly matches every object of the bucket.
    package func matchesAllObjects(_ request: BucketPolicy.DecisionRequest, _ budget: inout PolicyBudget) -> Bool {
        let start = Wildcard.characters(request.resource + "/")
        return self.matchesApartFromObjects(request, &budget) && self.conditions.allSatisfy(\.key.actions.isEmpty)
            && !self.resources.isNegated
            && self.resources.patterns.contains { pattern in
                guard let elements = pattern.elements(in: request.context, matchRefuses: !self.isAllowing, &budget)
                else { return false }
                return elements.last == .any && Wildcard.matches(elements, start, &budget)
            } && !budget.isExceeded
    }

    /// Whether the statement's principal, action and general conditions match the request.
    ///
    /// A general condition is one whose condition key applies to all actions. The resources and all other conditions
    /// are not checked, because they may depend on the object.
    private func matchesApartFromObjects(_ request: BucketPolicy.DecisionRequest, _ budget: inout PolicyBudget) -> Bool
    {
        let action = Wildcard.characters(request.action.lowercased())
        let namesAction = self.actions.contains(
            action,
            in: request.context,
            isDenying: !self.isAllowing,
            budget: &budget
        )
        let hasAction =
            self.isOfMinIO
            ? MinIOQuestion(request).concerns(self.actions, &budget) || namesAction && !self.isAllowing : namesAction
        return hasAction && self.principals.contains(request.principal, isDenying: !self.isAllowing)
            && self.conditions.allSatisfy {
                !$0.key.actions.isEmpty || $0.holds(for: request, isDenying: !self.isAllowing, &budget)
            }
    }
}
