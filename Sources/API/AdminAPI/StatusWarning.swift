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

    /// Advice about some things, of which it names the first ten; nil if there are none.
    package init?(advice text: String, about names: [String], cure: String) {
        guard !names.isEmpty else { return nil }
        let more = names.count > 10 ? " and \(names.count - 10) more" : ""
        self.init("\(text): \(names.prefix(10).joined(separator: ", "))\(more)", cure: cure)
        self.isAdvice = true
    }
}
