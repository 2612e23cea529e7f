package import S3Protocol

/// The work that evaluating a policy may still do, in steps of about one compared character.
///
/// A sender chooses both the policy of its bucket and the values of its request, and matching costs their lengths
/// multiplied. A decision that runs out of steps denies the request.
/// Source: docs/reference/limits.md, "Work of one request".
package struct PolicyBudget: Sendable {
    /// Steps for one decision.
    package static let decisionSteps = 1 << 20
    /// Steps for all decisions about one request in one bucket.
    package static let requestSteps = 32 << 20

    /// The error of a request that has run out of steps.
    package static let exhaustion = S3Error(
        .accessDenied,
        "A policy takes too many steps for this request. Send fewer keys or shorter headers, or "
            + "simplify the policy."
    )

    /// Negative once more was needed than there was.
    package private(set) var steps: Int

    package init(steps: Int = Self.decisionSteps) { self.steps = steps }

    package var isExceeded: Bool { self.steps < 0 }

    /// - Returns: false if the budget is exceeded; the result of the evaluation is void then.
    mutating func spend(_ steps: Int) -> Bool {
        self.steps -= steps
        return !self.isExceeded
    }
}
