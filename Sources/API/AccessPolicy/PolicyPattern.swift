import S3Protocol

/// A value in a policy, which is matched against a value of the request.
///
/// It has wildcards if its element allows them, and in version 2012-10-17 variables such as `${aws:username}`. Source:
/// IAM User Guide, "IAM policy elements: Variables and tags".
package struct PolicyPattern: Hashable, Sendable {
    private enum Part: Hashable, Sendable {
        case elements([Wildcard.Element])
        /// A policy variable: the name of a condition key, and the default value for requests that lack the key.
        case variable(String, fallback: String?)
    }

    package let text: String
    private var parts: [Part] = []

    /// Parses the text of a pattern.
    ///
    /// - Throws: `MalformedPolicy` for an unknown variable.
    init(_ text: String, hasWildcards: Bool = true, hasVariables: Bool) throws(S3Error) {
        self.text = text
        var rest = text[...]
        func elements(_ text: Substring) -> Part {
            .elements(hasWildcards ? Wildcard.elements(text) : Wildcard.characters(text))
        }
        while hasVariables, let start = rest.firstRange(of: "${") {
            guard let end = rest[start.upperBound...].firstIndex(of: "}") else {
                throw Self.malformed(rest[start.lowerBound...])
            }
            self.parts.append(elements(rest[..<start.lowerBound]))
            self.parts.append(try Self.variable(rest[start.upperBound..<end]))
            rest = rest[end...].dropFirst()
        }
        self.parts.append(elements(rest))
    }

    /// Parses the text inside `${…}`: a key such as `aws:username`, a key with a default such as `aws:username,
    /// 'none'`, or one of the escaped characters `*`, `?` and `$`.
    private static func variable(_ text: Substring) throws(S3Error) -> Part {
        if let scalar = text.unicodeScalars.first, ["*", "?", "$"].contains(text) {
            return .elements([.exactly(scalar)])
        }
        var name = text
        var fallback: String?
        if let separator = text.firstRange(of: ", '") {
            guard text.hasSuffix("'"), separator.upperBound < text.endIndex else {
                throw Self.malformed("${\(text)}")
            }
            name = text[..<separator.lowerBound]
            fallback = String(text[separator.upperBound...].dropLast())
        }
        guard name.lowercased().hasPrefix("aws:"), let key = PolicyConditionKey(String(name)) else {
            throw Self.malformed("${\(text)}")
        }
        return .variable(key.name, fallback: fallback)
    }

    private static func malformed(_ variable: Substring) -> S3Error {
        S3Error(
            .malformedPolicy,
            "invalid variable \"\(variable)\" (valid: ${aws:username}, ${aws:username, 'default'}, "
                + "the same with \(PolicyConditionKey.valid(like: "aws:")), and ${*}, ${?}, ${$})"
        )
    }

    /// Whether the pattern has neither wildcards nor variables, as S3 defines a fixed value.
    var isFixed: Bool { !self.text.contains { "*?".contains($0) } && !self.text.contains("${") }

    /// Returns the pattern with its variables replaced by their values.
    ///
    /// The result is nil if a variable has no value in the request, or if the budget is exceeded.
    func elements(in context: PolicyContext, _ budget: inout PolicyBudget) -> [Wildcard.Element]? {
        guard budget.spend(8) else { return nil }
        if self.parts.count == 1, case .elements(let all) = self.parts[0] { return all }
        var elements: [Wildcard.Element] = []
        for part in self.parts {
            switch part {
            case .elements(let some):
                guard budget.spend(16 + some.count) else { return nil }
                elements += some
            case .variable(let name, let fallback):
                guard budget.spend(128), let value = context[name]?.first ?? fallback,
                    budget.spend(4 * value.utf8.count)
                else { return nil }
                elements += Wildcard.characters(value)
            }
        }
        return elements
    }
}
