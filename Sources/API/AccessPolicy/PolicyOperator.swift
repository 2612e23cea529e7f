/// A condition operator: `StringEquals`, `ForAnyValue:StringLikeIfExists`.
///
/// Source: IAM User Guide, "IAM JSON policy elements: Condition operators".
struct PolicyOperator: Hashable, Sendable {
    enum Kind: Hashable, Sendable {
        case string, stringIgnoringCase, stringLike
        /// Compares the six parts of an ARN one by one.
        case arn
        case number(Order)
        case date(Order)
        case bool, address
        /// The operator `Null`, which tests whether the request lacks the key.
        case null
    }

    enum Order: Hashable, Sendable {
        case equal, less, lessOrEqual, greater, greaterOrEqual

        func holds<Value: Comparable>(_ value: Value, _ other: Value) -> Bool {
            switch self {
            case .equal: value == other
            case .less: value < other
            case .lessOrEqual: value <= other
            case .greater: value > other
            case .greaterOrEqual: value >= other
            }
        }
    }

    /// Whether all values (`ForAllValues:`) or at least one value (`ForAnyValue:`) must match, if a condition key has
    /// several values in the request.
    enum Quantifier: Hashable, Sendable {
        /// No quantifier: the key has a single value.
        case one
        case all, any
    }

    let kind: Kind
    /// Whether the operator is negated, as `StringNotEquals` is: the condition then holds if no value of the policy
    /// matches.
    let isNegated: Bool
    let quantifier: Quantifier
    /// Whether the condition holds if the request lacks the key.
    let ifExists: Bool

    /// Parses an operator's name; returns nil for an unknown operator.
    init?(_ name: String) {
        var rest = name[...]
        func drop(prefix: String) -> Bool {
            guard rest.hasPrefix(prefix) else { return false }
            rest = rest.dropFirst(prefix.count)
            return true
        }
        self.quantifier = drop(prefix: "ForAllValues:") ? .all : drop(prefix: "ForAnyValue:") ? .any : .one
        self.ifExists = rest.hasSuffix("IfExists")
        if self.ifExists { rest = rest.dropLast("IfExists".count) }
        guard let (kind, isNegated) = Self.names[String(rest)], kind != .null || rest.count == name.count else {
            return nil
        }
        self.kind = kind
        self.isNegated = isNegated
    }

    /// Names of all operators, for errors.
    static var valid: String {
        Self.names.keys.sorted().joined(separator: ", ")
            + "; all but Null also with prefix ForAllValues: or ForAnyValue:, or suffix IfExists"
    }

    private static let names: [String: (kind: Kind, isNegated: Bool)] = [
        "StringEquals": (.string, false), "StringNotEquals": (.string, true),
        "StringEqualsIgnoreCase": (.stringIgnoringCase, false),
        "StringNotEqualsIgnoreCase": (.stringIgnoringCase, true), "StringLike": (.stringLike, false),
        "StringNotLike": (.stringLike, true), "ArnEquals": (.arn, false), "ArnNotEquals": (.arn, true),
        "ArnLike": (.arn, false), "ArnNotLike": (.arn, true), "NumericEquals": (.number(.equal), false),
        "NumericNotEquals": (.number(.equal), true), "NumericLessThan": (.number(.less), false),
        "NumericLessThanEquals": (.number(.lessOrEqual), false), "NumericGreaterThan": (.number(.greater), false),
        "NumericGreaterThanEquals": (.number(.greaterOrEqual), false), "DateEquals": (.date(.equal), false),
        "DateNotEquals": (.date(.equal), true), "DateLessThan": (.date(.less), false),
        "DateLessThanEquals": (.date(.lessOrEqual), false), "DateGreaterThan": (.date(.greater), false),
        "DateGreaterThanEquals": (.date(.greaterOrEqual), false), "Bool": (.bool, false),
        "IpAddress": (.address, false), "NotIpAddress": (.address, true), "Null": (.null, false),
    ]
}
