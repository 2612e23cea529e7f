/// Wildcard pattern of a policy: `*` matches any number of characters, `?` one.
package enum Wildcard {
    /// One element of a pattern, or one character of a text.
    package struct Element: Hashable, Sendable {
        /// The code point of a Unicode scalar; a wildcard has a number above all code points.
        private let value: UInt32

        static let one = Element(value: .max - 1)
        /// The wildcard `*`, which matches any number of characters.
        static let any = Element(value: .max)

        static func exactly(_ scalar: Unicode.Scalar) -> Element { Element(value: scalar.value) }

        var lowercased: [Element] {
            guard let scalar = Unicode.Scalar(self.value) else { return [self] }
            return scalar.properties.lowercaseMapping.unicodeScalars.map(Self.exactly)
        }
    }

    /// Converts the text of a pattern into elements; `*` and `?` become wildcards.
    package static func elements(_ text: some StringProtocol) -> [Element] {
        text.unicodeScalars.map { $0 == "*" ? .any : $0 == "?" ? .one : .exactly($0) }
    }

    /// Converts a text into elements; `*` and `?` stay ordinary characters.
    package static func characters(_ text: some StringProtocol) -> [Element] {
        text.unicodeScalars.map(Element.exactly)
    }

    /// Whether the pattern matches the whole text; false if the budget is exceeded.
    ///
    /// - Complexity: O(pattern length × text length).
    package static func matches(_ pattern: [Element], _ text: [Element], _ budget: inout PolicyBudget) -> Bool {
        var index = 0
        var at = 0
        // Backtracking point: the last star, and the end of its current match.
        var star: (index: Int, at: Int)?
        while at < text.count {
            guard budget.spend(1) else { return false }
            if index < pattern.count, pattern[index] == .any {
                if index == pattern.count - 1 { return true }
                star = (index, at)
                index += 1
            } else if index < pattern.count, pattern[index] == text[at] || pattern[index] == .one {
                index += 1
                at += 1
            } else if let last = star {
                star = (last.index, last.at + 1)
                index = last.index + 1
                at = last.at + 1
            } else {
                return false
            }
        }
        return pattern[index...].allSatisfy { $0 == .any && budget.spend(1) }
    }

    /// Whether the pattern matches a text, without a budget.
    ///
    /// The text must be short, and not chosen by a client.
    package static func matches(_ pattern: [Element], _ text: [Element]) -> Bool {
        var budget = PolicyBudget(steps: .max)
        return Self.matches(pattern, text, &budget)
    }
}
