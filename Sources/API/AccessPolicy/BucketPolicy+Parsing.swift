package import S3Protocol
import StoreModel

extension BucketPolicy {
    /// Longest policy, in bytes.
    ///
    /// Source: S3 User Guide, "Bucket policies".
    package static let bytesMax = 20 << 10

    /// What a policy is attached to.
    enum Holder {
        case bucket(String)
        /// The policy is attached to a user, group, role, access key or session, so it may name any bucket and has no
        /// principal.
        ///
        /// If `isWidened` is true, the statements get the broader meaning that they have in MinIO; see `widenAsMinIO`.
        case identity(isWidened: Bool)
    }

    static let denial = BucketPolicy(statements: [.denial])

    /// Parses the body of a PutBucketPolicy.
    ///
    /// - Throws: `MalformedPolicy` for what S3 rejects, and for what cannot be evaluated as in S3.
    package init(parsing bytes: [UInt8], bucket: String) throws(S3Error) {
        try self.init(parsing: bytes, of: .bucket(bucket))
    }

    /// Parses a policy by the rules for the kind of its holder.
    ///
    /// - Throws: `MalformedPolicy`.
    init(parsing bytes: [UInt8], of holder: Holder) throws(S3Error) {
        guard bytes.count <= Self.bytesMax else {
            throw .malformedPolicy("Policies must be at most \(Self.bytesMax) bytes.")
        }
        let document = try PolicyDocument(parsing: bytes)
        try document.check()
        self.statements = []
        for (index, elements) in document.statements.enumerated() {
            do throws(S3Error) {
                self.statements.append(try Statement(elements, of: holder, hasVariables: document.hasVariables))
            } catch {
                throw .malformedPolicy("Statement \(index + 1): \(error.message)")
            }
        }
    }

    /// Parses the stored policy of a bucket.
    ///
    /// An invalid policy denies everything.
    package init(stored bytes: [UInt8], bucket: String) {
        self = (try? Self(parsing: bytes, bucket: bucket)) ?? .denial
    }
}

/// The outer elements of a policy.
///
/// Source: IAM User Guide, "Grammar of the IAM JSON policy language".
private struct PolicyDocument {
    private let elements: PolicyElements
    let statements: [PolicyElements]

    init(parsing bytes: [UInt8]) throws(S3Error) {
        var budget = TextBudget(of: "the policy", bytesMax: BucketPolicy.bytesMax)
        do throws(TextBudget.Exceeded) {
            try budget.charge(json: bytes, valuesUpTo: Limit.keyBytes)
        } catch {
            throw S3Error(error, code: .malformedPolicy)
        }
        let value: JSONValue
        do throws(JSONReader.SyntaxError) { value = try JSONReader.value(of: bytes) } catch {
            throw .malformedPolicy(
                "This policy contains invalid Json: at byte \(error.offset), where " + "\(error.expected) is expected"
            )
        }
        self.elements = try PolicyElements(value, "a policy").withoutEmptyFields
        switch self.elements["Statement"] {
        case .list(let list)?:
            self.statements = try list.map { value throws(S3Error) in
                try PolicyElements(value, "a Statement").withoutEmptyFields
            }
        case let value?:
            self.statements = [try PolicyElements(value, "Statement").withoutEmptyFields]
        case nil: self.statements = []
        }
    }

    /// Whether `${…}` in the policy is a variable.
    ///
    /// Version 2012-10-17 introduced variables, and a policy without `Version` has version 2008-10-17.
    var hasVariables: Bool { self.elements["Version"] == .text("2012-10-17") }

    func check() throws(S3Error) {
        try self.elements.check(valid: ["Version", "Id", "ID", "Statement"])
        // MinIO spells the element `ID`, so both spellings are accepted.
        for name in ["Id", "ID"] { _ = try self.elements.text(name) }
        let version = try self.elements.text("Version")
        guard (version ?? "").isEmpty || self.hasVariables || version == "2008-10-17" else {
            throw .malformedPolicy("The policy must contain a valid version string (valid: 2012-10-17, 2008-10-17)")
        }
        guard !self.statements.isEmpty else {
            throw .malformedPolicy("Missing required field Statement")
        }
        let ids = self.statements.compactMap { $0["Sid"] }.filter { $0 != .text("") }
        guard Set(ids).count == ids.count else {
            throw .malformedPolicy("Statement IDs (SID) in a single policy must be unique")
        }
    }
}

extension BucketPolicy.Statement {
    private static let elements = [
        "Sid", "Effect", "Principal", "NotPrincipal", "Action", "NotAction", "Resource", "NotResource", "Condition",
    ]

    /// A statement that denies every request.
    fileprivate static let denial = Self(
        isAllowing: false,
        principals: .all,
        actions: .everything,
        resources: .everything,
        conditions: []
    )

    fileprivate init(_ elements: PolicyElements, of holder: BucketPolicy.Holder, hasVariables: Bool) throws(S3Error) {
        try elements.check(valid: Self.elements)
        self.id = try elements.text("Sid") ?? ""
        switch try elements.text("Effect") {
        case "Allow": self.isAllowing = true
        case "Deny": self.isAllowing = false
        case nil: throw .malformedPolicy("Missing required field Effect")
        case let effect?:
            throw .malformedPolicy("Invalid effect: \(effect) (valid: Allow, Deny)")
        }
        switch holder {
        case .bucket(let bucket):
            self.principals = try elements.principals()
            guard !self.isAllowing || !self.principals.isNegated else {
                throw .malformedPolicy(
                    "NotPrincipal is valid with Effect Deny only. With Allow, list users in " + "Principal."
                )
            }
            self.actions = try elements.actions()
            self.resources = try elements.resources(of: bucket, hasVariables: hasVariables)
            self.conditions = try elements.conditions(hasVariables: hasVariables)
            try self.check()
        case .identity(let isWidened):
            try elements.checkNoPrincipal()
            self.principals = .all
            self.actions = try elements.identityActions()
            self.resources = try elements.identityResources(for: self.actions, hasVariables: hasVariables)
            self.conditions = try elements.conditions(hasVariables: hasVariables)
            try self.checkQuantifiers()
            if isWidened { try self.widenAsMinIO(hasVariables: hasVariables) }
        }
    }
}

extension BucketPolicy.PatternSet {
    /// A set that matches every value: it is the negation of the empty set.
    static let everything = Self(patterns: [], isNegated: true)
}
