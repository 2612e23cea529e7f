package import S3Protocol

/// The work that evaluating a policy may still do, in steps of about one compared character.
///
/// A sender chooses both the policy of its bucket and the values of its request, and the cost of matching is the
/// product of their lengths. A decision that runs out of steps denies the request. Source: docs/reference/limits.md,
/// "Work of one request".
package struct PolicyBudget: Sendable {
    /// The most steps, of about one compared character each, that evaluating the policies for one access decision may
    /// take.
    package static let decisionSteps = 1 << 20
    /// The limit on the evaluation steps of all access decisions together that one request needs in one bucket.
    ///
    /// A step is roughly one compared character.
    package static let requestSteps = 32 << 20

    /// The error of a request that has run out of steps.
    package static let exhaustion = S3Error(
        .accessDenied,
        "A policy takes too many steps for this request. Send fewer keys or shorter headers, or "
            + "simplify the policy."
    )

    /// How much work policy evaluation may still do, in steps of about one compared character; negative once the budget
    /// is exceeded.
    package private(set) var steps: Int

    package init(steps: Int = Self.decisionSteps) { self.steps = steps }

    package var isExceeded: Bool { self.steps < 0 }

    /// Subtracts steps from the budget.
    ///
    /// - Returns: false if the budget is exceeded; the caller must then discard the result of the evaluation.
    mutating func spend(_ steps: Int) -> Bool {
        self.steps -= steps
        return !self.isExceeded
    }
}
