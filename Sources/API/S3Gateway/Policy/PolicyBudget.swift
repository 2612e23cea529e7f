/// The work that evaluating a policy may still do, in steps of about one compared character.
///
/// A sender chooses both the policy of its bucket and the values of its request, and matching costs
/// their lengths multiplied. A decision that runs out of steps denies the request.
/// Source: docs/reference/limits.md, "Work of one request".
struct PolicyBudget: Sendable {
    /// Steps for one decision.
    static let decisionSteps = 1 << 20
    /// Steps for all decisions that one bucket's policy makes about one request.
    static let requestSteps = 32 << 20

    /// Negative once more was needed than there was.
    private(set) var steps: Int

    init(steps: Int = Self.decisionSteps) { self.steps = steps }

    var isExceeded: Bool { self.steps < 0 }

    /// - Returns: false if the budget is exceeded; the result of the evaluation is void then.
    mutating func spend(_ steps: Int) -> Bool {
        self.steps -= steps
        return !self.isExceeded
    }
}
