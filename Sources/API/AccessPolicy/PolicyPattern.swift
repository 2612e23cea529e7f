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
    init(_ text: String, hasWildcards: Bool = true, in dialect: PolicyDialect) throws(S3Error) {
        self.text = text
        var rest = text[...]
        func elements(_ text: Substring) -> Part {
            .elements(hasWildcards ? Wildcard.elements(text) : Wildcard.characters(text))
        }
        while dialect.hasVariables, let start = rest.firstRange(of: "${") {
            guard let end = rest[start.upperBound...].firstIndex(of: "}") else {
                if dialect.isOfMinIO { break }
                throw Self.malformed(rest[start.lowerBound...])
            }
            let name = rest[start.upperBound..<end]
            if dialect.isOfMinIO, !Self.isVariableOfMinIO(name) {
                self.parts.append(elements(rest[..<start.upperBound]))
                rest = rest[start.upperBound...]
                continue
            }
            self.parts.append(elements(rest[..<start.lowerBound]))
            self.parts.append(try Self.variable(name, in: dialect))
            rest = rest[end...].dropFirst()
        }
        self.parts.append(elements(rest))
    }

    /// A pattern of actions, which has no variables.
    init(action text: String) {
        self.text = text
        self.parts = [.elements(Wildcard.elements(text))]
    }

    /// Whether `${name}` is a variable in a policy for MinIO, in which any other text of that form is literal.
    private static func isVariableOfMinIO(_ name: Substring) -> Bool {
        name.hasPrefix("jwt:") && name.count > 4 && !name.contains(",")
            || [
                "aws:username", "aws:userid", "aws:groups", "aws:principaltype", "aws:SourceIp", "aws:Referer",
                "aws:UserAgent", "aws:SecureTransport", "aws:CurrentTime", "aws:EpochTime", "ldap:user",
                "ldap:username", "ldap:groups",
            ].contains(name)
    }

    /// Parses the text inside `${…}`: a key such as `aws:username`, a key with a default such as `aws:username,
    /// 'none'`, or one of the escaped characters `*`, `?` and `$`.
    private static func variable(_ text: Substring, in dialect: PolicyDialect) throws(S3Error) -> Part {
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
        guard !name.lowercased().hasPrefix("s3:"), let key = PolicyConditionKey(String(name), in: dialect) else {
            throw Self.malformed("${\(text)}")
        }
        return .variable(key.name, fallback: fallback)
    }

    private static func malformed(_ variable: Substring) -> S3Error {
        S3Error(
            .malformedPolicy,
            "invalid variable \"\(variable)\" (valid: ${aws:username}, ${aws:username, 'default'}, "
                + "the same with \(PolicyConditionKey.valid(like: "aws:")), ${*}, ${?}, ${$}, "
                + "and for a role ${jwt:CLAIM})"
        )
    }

    /// Whether the pattern has neither wildcards nor variables, as S3 defines a fixed value.
    var isFixed: Bool { !self.text.contains { "*?".contains($0) } && !self.text.contains("${") }

    /// Returns the pattern with its variables replaced by their values.
    ///
    /// A value is never a wildcard. The name of a user and the value of a claim also never span folders: if one has a
    /// slash, it counts only where `matchRefuses`. That is true if a match can only refuse the request, as in the
    /// `Resource` of a Deny.
    ///
    /// The result is nil if a variable has no usable value in the request, or if the budget is exceeded.
    func elements(in context: PolicyContext, matchRefuses: Bool, _ budget: inout PolicyBudget) -> [Wildcard.Element]? {
        guard budget.spend(8) else { return nil }
        if self.parts.count == 1, case .elements(let all) = self.parts[0] { return all }
        var elements: [Wildcard.Element] = []
        for part in self.parts {
            switch part {
            case .elements(let some):
                guard budget.spend(16 + some.count) else { return nil }
                elements += some
            case .variable(let name, let fallback):
                guard budget.spend(128) else { return nil }
                let values = context.values(of: name) ?? []
                if values.count > 1 || context.isWithheld(name) {
                    guard matchRefuses else { return nil }
                    elements.append(.any)
                    continue
                }
                guard let value = values.first ?? fallback, budget.spend(4 * value.utf8.count) else { return nil }
                let isName = name == "aws:username" || PolicyConditionKey.claim(in: name) != nil
                if isName, !matchRefuses, !values.isEmpty, value.utf8.contains(UInt8(ascii: "/")) { return nil }
                elements += Wildcard.characters(value)
            }
        }
        return elements
    }
}
