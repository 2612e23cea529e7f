import S3Protocol
import StoreModel

/// The elements of a policy, or of one of its statements, by their names.
struct PolicyElements {
    private var values: [String: JSONValue]

    /// Reads the members of a JSON object.
    ///
    /// Error messages call the object by `name`.
    init(_ value: JSONValue, _ name: String) throws(S3Error) {
        guard case .object(let values) = value else {
            throw .malformedPolicy("invalid value \(value) for \(name) (valid: a JSON object)")
        }
        self.values = values
    }

    subscript(name: String) -> JSONValue? { self.values[name] }

    /// The same elements without the empty placeholders that clients written in Go send for fields they have not set.
    ///
    /// Two kinds are removed: an `Id`, `ID`, `Sid` or `Condition` that is `null`, and an element that is `null` or `[]`
    /// while its counterpart is present, such as `"NotAction": []` next to `Action`.
    var withoutEmptyFields: PolicyElements {
        var elements = self
        elements.values = self.values.filter { name, value in
            guard value == .null || value == .list([]) else { return true }
            let opposite = name.hasPrefix("Not") ? String(name.dropFirst(3)) : "Not" + name
            return self.values[opposite] == nil && !(value == .null && ["Id", "ID", "Sid", "Condition"].contains(name))
        }
        return elements
    }

    /// The same elements under the names in `valid` that differ from theirs only in case, as MinIO reads them.
    func respelled(as valid: [String]) -> PolicyElements {
        var elements = self
        elements.values = Dictionary(
            self.values.map { name, value in (valid.first { $0.lowercased() == name.lowercased() } ?? name, value) }
        ) { _, _ in .repeated }
        return elements
    }

    /// Rejects unknown and repeated elements.
    func check(valid: [String]) throws(S3Error) {
        for (name, value) in self.values.sorted(by: { ExactText($0.key) < ExactText($1.key) }) {
            guard valid.contains(name) else {
                throw .malformedPolicy("Unknown field \(name) (valid: \(valid.joined(separator: ", ")))")
            }
            guard value != .repeated else {
                throw .malformedPolicy("The field \(name) occurs more than once")
            }
        }
    }

    func text(_ name: String) throws(S3Error) -> String? {
        guard let value = self.values[name] else { return nil }
        guard case .text(let text) = value else {
            throw .malformedPolicy("invalid value \(value) for \(name) (valid: a string)")
        }
        return text
    }

    /// The value of an element or of its negation: `Action` or `NotAction`.
    private func either(_ name: String) throws(S3Error) -> (value: JSONValue, isNegated: Bool) {
        switch (self.values[name], self.values["Not\(name)"]) {
        case (let value?, nil): return (value, false)
        case (nil, let value?): return (value, true)
        case (nil, nil): throw .malformedPolicy("Missing required field \(name)")
        default: throw .malformedPolicy("\(name) and Not\(name) are mutually exclusive")
        }
    }

    func principals() throws(S3Error) -> PolicyPrincipals {
        let (value, isNegated) = try self.either("Principal")
        return try PolicyPrincipals(value, isNegated: isNegated)
    }

    func actions() throws(S3Error) -> BucketPolicy.PatternSet {
        try self.patterns("Action") { text throws(S3Error) in
            let pattern = text.lowercased()
            guard pattern == "*" || pattern.hasPrefix("s3:") else {
                throw .malformedPolicy(
                    "Policy has invalid action: \"\(text)\" (valid: *, s3:*, s3:GetObject, " + "s3:List*)"
                )
            }
            return PolicyPattern(action: pattern)
        }
    }

    /// Parses the resources of a statement in a bucket policy.
    ///
    /// - Throws: `MalformedPolicy`, also for resources of other buckets.
    func resources(of bucket: String, in dialect: PolicyDialect) throws(S3Error) -> BucketPolicy.PatternSet {
        let own = "arn:aws:s3:::\(bucket)"
        return try self.patterns("Resource") { text throws(S3Error) in
            let name = String(text.prefix { $0 != "/" })
            guard
                text == "*"
                    || text.hasPrefix("arn:aws:s3:::")
                        && Wildcard.matches(Wildcard.elements(name), Wildcard.characters(own))
            else {
                throw .malformedPolicy(
                    "Policy has invalid resource: \"\(text)\" (valid: \(own), \(own)/KEY, " + "\(own)/*, *)"
                )
            }
            return try PolicyPattern(text, in: dialect)
        }
    }

    /// Parses `Action`, `Resource` or their negation; a text for which `pattern` returns nil is left out.
    func patterns(
        _ name: String,
        _ pattern: (String) throws(S3Error) -> PolicyPattern?
    ) throws(S3Error) -> BucketPolicy.PatternSet {
        let (value, isNegated) = try self.either(name)
        guard let texts = value.texts else {
            throw .malformedPolicy(
                "invalid value \(value) for \(isNegated ? "Not" : "")\(name) (valid: a string, or "
                    + "a list of strings that is not empty)"
            )
        }
        return .init(patterns: try texts.map(pattern).compactMap(\.self), isNegated: isNegated)
    }

    /// Parses `Condition`; the keys of the services for which `isAbsent` returns true never have a value.
    func conditions(in dialect: PolicyDialect, isAbsent: (_ service: Substring) -> Bool = { _ in false })
        throws(S3Error) -> [PolicyCondition]
    {
        guard let value = self.values["Condition"] else { return [] }
        var conditions: [PolicyCondition] = []
        for (name, keys) in try Self.members(value, name: "Condition") {
            let keys = try Self.members(keys, name: name)
            guard !keys.isEmpty, Set(keys.map { $0.name.lowercased() }).count == keys.count else {
                throw .malformedPolicy("\(name) must have at least one condition key, and each key only once")
            }
            for (key, value) in keys {
                guard let values = value.scalars else {
                    throw .malformedPolicy(
                        "invalid value \(value) for \(key) (valid: a string, a number, true, "
                            + "false, or a list of them that is not empty)"
                    )
                }
                conditions.append(try PolicyCondition(name, key, values, in: dialect, isAbsent: isAbsent))
            }
        }
        return conditions
    }

    /// The members of an object, sorted by name.
    private static func members(_ value: JSONValue, name: String) throws(S3Error) -> [(name: String, value: JSONValue)]
    {
        let elements = try PolicyElements(value, name)
        return elements.values.sorted { ExactText($0.key) < ExactText($1.key) }.map {
            ($0.key, $0.value)
        }
    }
}
