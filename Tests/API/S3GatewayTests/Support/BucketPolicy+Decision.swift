import AccessPolicy

@testable import S3Gateway

extension BucketPolicy {
    /// The decision within the budget of one decision.
    func decision(on request: DecisionRequest) -> Decision {
        var budget = PolicyBudget()
        return self.decision(on: request, &budget)
    }
}
