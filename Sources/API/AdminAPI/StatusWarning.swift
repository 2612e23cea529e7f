/// A warning of `triolet status`.
package struct StatusWarning: Hashable, Sendable, Codable {
    package var text: String
    /// What to run or do.
    package var cure: String
    /// True if the warning is about a set-up that works, and so leaves the health `ok`.
    package var isAdvice: Bool?

    package init(_ text: String, cure: String) {
        self.text = text
        self.cure = cure
    }
}
