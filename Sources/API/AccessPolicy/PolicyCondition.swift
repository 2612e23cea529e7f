import Platform
import S3Protocol
import StoreModel

/// One condition of a statement: an operator, a key and the values it is compared with.
///
/// Source: IAM User Guide, "IAM JSON policy elements: Condition operators", "Single-valued vs. multivalued context
/// keys" and "Conditions with multiple context keys or values".
struct PolicyCondition: Hashable, Sendable {
    /// A value of the policy, in the type of its operator.
    enum Value: Hashable, Sendable {
        case pattern(PolicyPattern)
        case number(Double)
        case date(CalendarTime)
        case bool(Bool)
        case address(AddressRange)
    }

    let comparison: PolicyOperator
    let key: PolicyConditionKey
    let values: [Value]
    /// The values as the policy has them.
    let spellings: [String]
    private let isOfMinIO: Bool

    /// Whether the condition holds for a request.
    ///
    /// The result is undefined if it depends on a policy variable that has no value in the request, or on which of two
    /// tags counts when their keys differ only in case. An undefined condition counts as true in a `Deny` statement and
    /// as false in an `Allow` statement, so that the doubt never grants access.
    ///
    /// A key whose value is not known yet (see `PolicyContext.pending`) is treated the opposite way: its condition
    /// counts as true in an `Allow` statement and as false in a `Deny` statement, so that the request is not refused
    /// before the value has been read.
    func holds(for request: BucketPolicy.DecisionRequest, isDenying: Bool, _ budget: inout PolicyBudget) -> Bool {
        guard budget.spend(256 + 4 * self.key.name.utf8.count) else { return false }
        if request.context.isWithheld(self.key.name) { return isDenying }
        let found = self.key.applies(to: request.actionName) ? request.context.values(of: self.key.name) : nil
        // An absent claim allows nothing, not even under a negated operator. MinIO's `aws:groups` of a local user is no
        // claim.
        let isClaim = self.key.name != PolicyConditionKey.groups || request.context.sender.claims != nil
        if found == nil, !isDenying, isClaim, PolicyConditionKey.claim(in: self.key.name) != nil { return false }
        if self.isOfMinIO { return self.holdsAsInMinIO(for: request, isDenying: isDenying, &budget) }
        if request.context.isPending(self.key) { return !isDenying }
        if self.comparison.kind == .null {
            return budget.spend(8 * self.values.count) && self.values.contains(.bool(found == nil))
        }
        let quantifier = self.comparison.quantifier
        guard let found, quantifier == .one || found.contains(where: { !$0.isEmpty }) else {
            return switch quantifier {
            case .one: self.comparison.ifExists || self.comparison.isNegated
            case .all: true
            case .any: self.comparison.ifExists
            }
        }
        func holds(_ text: String) -> Bool {
            let results = self.matches(text, context: request.context, isDenying: isDenying, budget: &budget)
            if results.contains(true) { return !self.comparison.isNegated }
            return self.comparison.isNegated && (isDenying || !results.contains(nil))
        }
        return quantifier == .any || quantifier == .one && isDenying
            ? found.contains(where: holds) : found.allSatisfy(holds)
    }

    /// Returns, for each value of the condition, whether the text matches that value.
    ///
    /// An entry is nil if the value contains a variable that is undefined in this request.
    func matches(_ text: String, context: PolicyContext, isDenying: Bool, budget: inout PolicyBudget) -> [Bool?] {
        guard budget.spend(8 * (text.utf8.count + self.values.count)) else { return [] }
        switch self.comparison.kind {
        case .number(let order):
            let found = Self.number(text)
            return self.values.map {
                if case .number(let value) = $0, let found {
                    order.holds(found, value)
                } else {
                    false
                }
            }
        case .date(let order):
            let found = Self.date(text)
            return self.values.map {
                if case .date(let value) = $0, let found {
                    order.holds(found, value)
                } else {
                    false
                }
            }
        case .bool, .null:
            let found = text.isASCII ? Bool(text.lowercased()).map(Value.bool) : nil
            return self.values.map { $0 == found }
        case .address:
            let found = text.isASCII ? AddressRange(text) : nil
            return self.values.map {
                if case .address(let range) = $0, let found { range.contains(found) } else { false }
            }
        case .string, .stringIgnoringCase, .stringLike, .arn:
            let ignoresCase = self.comparison.kind == .stringIgnoringCase
            let found = Wildcard.characters(ignoresCase ? text.lowercased() : text)
            let matchRefuses = isDenying && !self.comparison.isNegated
            return self.values.map { value in
                guard case .pattern(let pattern) = value,
                    let elements = pattern.elements(in: context, matchRefuses: matchRefuses, &budget)
                else {
                    return nil
                }
                if self.comparison.kind == .arn {
                    return Self.matchesARN(found, pattern: elements, budget: &budget)
                }
                guard ignoresCase else { return Wildcard.matches(elements, found, &budget) }
                return budget.spend(32 * elements.count)
                    && Wildcard.matches(elements.flatMap(\.lowercased), found, &budget)
            }
        }
    }

    private static func matchesARN(
        _ text: [Wildcard.Element],
        pattern: [Wildcard.Element],
        budget: inout PolicyBudget
    ) -> Bool {
        guard budget.spend(256 + text.count + pattern.count) else { return false }
        let sides = [pattern, text].map {
            $0.split(separator: .exactly(":"), maxSplits: 5, omittingEmptySubsequences: false)
        }
        return sides[0].count == sides[1].count
            && zip(sides[0], sides[1]).allSatisfy {
                Wildcard.matches(Array($0), Array($1), &budget)
            }
    }

    /// Keys that identify the sender or its network: a fixed value for one of them makes a statement not public.
    ///
    /// `aws:username` is not among them: other accounts may have a user of that name. Neither is the id of an
    /// encryption key, since every client can name every key here.
    /// Source: S3 User Guide, "The meaning of public".
    private static let narrowKeys: Set<String> = [
        "aws:principalaccount", "aws:principalarn", "aws:principalorgid", "aws:sourceaccount", "aws:sourcearn",
        "aws:sourceip", "aws:sourcevpc", "aws:sourcevpce", "aws:userid",
    ]

    /// Whether the condition restricts a statement to fixed senders or networks, so that the statement does not count
    /// as public even if its principal is `*`.
    var isNarrow: Bool {
        guard !self.comparison.isNegated, !self.comparison.ifExists, self.comparison.quantifier != .all,
            Self.narrowKeys.contains(self.key.name)
        else { return false }
        return self.values.allSatisfy { value in
            switch value {
            case .pattern(let pattern): pattern.isFixed
            // A range of addresses makes a statement public if its prefix is shorter than these lengths.
            case .address(let range): range.bits >= (range.bytes.count == 4 ? 8 : 32)
            default: false
            }
        }
    }
}

extension PolicyCondition {
    /// Parses a condition from its operator's name, its key and its values.
    ///
    /// The keys of the services for which `isAbsent` returns true are valid, and no request has a value for them.
    ///
    /// - Throws: `MalformedPolicy` if S3 rejects the condition, or if its result here could differ from that of S3.
    init(
        _ name: String,
        _ key: String,
        _ values: [String],
        in dialect: PolicyDialect,
        isAbsent: (_ service: Substring) -> Bool
    ) throws(S3Error) {
        let isBinary = dialect.isOfMinIO && name == "BinaryEquals"
        guard let comparison = PolicyOperator(isBinary ? "StringEquals" : name) else {
            throw .malformedPolicy("Invalid Condition type : \(name) (valid: \(PolicyOperator.valid))")
        }
        let absent =
            key.contains(":") && isAbsent(key.lowercased().prefix { $0 != ":" })
            ? PolicyConditionKey(ofAllActions: "absent:") : nil
        guard let known = PolicyConditionKey(key, in: dialect) ?? absent else {
            throw .malformedPolicy(
                "Policy has an invalid condition key: \"\(key)\" (valid: " + "\(PolicyConditionKey.valid(like: key)))"
            )
        }
        self.comparison = comparison
        self.key = known
        self.isOfMinIO = dialect.isOfMinIO
        var parsed: [Value] = []
        for var value in values {
            if isBinary {
                guard let bytes = Base64.bytes(value) else { throw .malformedPolicy("BinaryEquals needs Base64") }
                value = String(decoding: bytes, as: UTF8.self)
            }
            parsed.append(try Value(value, of: known, for: comparison.kind, name, in: dialect))
        }
        self.values = parsed
        self.spellings = values
    }

    /// Parses a decimal number; returns nil for any other text.
    fileprivate static func number(_ text: String) -> Double? {
        guard text.utf8.allSatisfy({ (0x2B...0x39).contains($0) && $0 != 0x2C && $0 != 0x2F }) else { return nil }
        return Double(text)
    }

    /// Parses a date in ISO 8601, or in seconds since 1970.
    fileprivate static func date(_ text: String) -> CalendarTime? {
        guard text.isASCII else { return nil }
        return CalendarTime(iso8601: text) ?? Int64(text).map(CalendarTime.init(seconds:))
    }
}

extension PolicyCondition.Value {
    fileprivate init(
        _ text: String,
        of key: PolicyConditionKey,
        for kind: PolicyOperator.Kind,
        _ name: String,
        in dialect: PolicyDialect
    ) throws(S3Error) {
        let value: Self?
        let valid: String
        switch kind {
        case .string, .stringIgnoringCase, .stringLike, .arn:
            valid = "an ARN of six parts, such as arn:aws:iam::123456789012:user/*"
            let parts = text.split(separator: ":", maxSplits: 5, omittingEmptySubsequences: false)
            let isRight = kind != .arn || parts.count == 6 && parts[0] == "arn"
            let pattern = try PolicyPattern(
                key.normalized(text),
                hasWildcards: kind == .stringLike || kind == .arn,
                in: dialect
            )
            value = isRight ? .pattern(pattern) : nil
        case .number:
            valid = "a decimal number"
            value = PolicyCondition.number(text).map(Self.number)
        case .date:
            valid = "a date such as 2026-01-31T12:00:00Z, or seconds since 1970"
            // Release 0.2.0 reads the policies of buckets, and knows no offsets.
            value = PolicyCondition.date(text).map(Self.date)
        case .bool, .null:
            valid = "true, false"
            value = Bool(text.lowercased()).map(Self.bool)
        case .address:
            valid = "an address or a range, such as 192.0.2.0/24 or 2001:db8::/32"
            value = AddressRange(text).map(Self.address)
        }
        guard let value else { throw .malformedPolicy("invalid value \"\(text)\" for \(name) (valid: \(valid))") }
        self = value
    }
}
