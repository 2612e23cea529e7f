package import S3Protocol
import StoreModel

extension BucketPolicy {
    /// Longest policy, in bytes.
    ///
    /// Source: S3 User Guide, "Bucket policies".
    package static let bytesMax = 20 << 10

    /// A statement of a bucket's policy has MinIO's meaning if its `Sid` begins with this text.
    ///
    /// An import from MinIO gives its statements such ids. Source: docs/reference/mc-admin.md, "Policies of buckets".
    package static let idPrefixOfMinIO = "FromMinIO"

    /// What a policy is attached to.
    enum Holder {
        case bucket(String)
        /// The policy is attached to a user, group, role, access key or session, so it may name any bucket and has no
        /// principal.
        ///
        /// If `isOfMinIO` is true, the statements get the meaning that they have in MinIO; see ``MinIOQuestion``.
        case identity(isOfMinIO: Bool)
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
        let document = try PolicyDocument(parsing: bytes, of: holder)
        try document.check()
        self.statements = []
        for (index, elements) in document.statements.enumerated() {
            do throws(S3Error) {
                self.statements.append(try Statement(elements, of: holder, in: document.dialect))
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
    let dialect: PolicyDialect

    init(parsing bytes: [UInt8], of holder: BucketPolicy.Holder) throws(S3Error) {
        var budget = TextBudget(of: "the policy", bytesMax: BucketPolicy.bytesMax)
        do throws(TextBudget.Exceeded) {
            try budget.charge(json: bytes, valuesUpTo: Limit.keyBytes)
        } catch {
            throw S3Error(error, code: .malformedPolicy)
        }
        let value: JSONValue
        do throws(JSONReader.SyntaxError) { value = try JSONReader.value(of: bytes) } catch {
            throw .malformedPolicy(
                "This policy contains invalid Json: in line \(error.line), at byte \(error.offset), where "
                    + "\(error.expected) is expected"
            )
        }
        var dialect = PolicyDialect(hasVariables: true)
        if case .identity(let isOfMinIO) = holder {
            dialect.isOfIdentity = true
            dialect.isOfMinIO = isOfMinIO
        }
        func read(_ value: JSONValue, _ name: String, valid: [String]) throws(S3Error) -> PolicyElements {
            try PolicyElements(value, name).respelled(as: dialect.isOfMinIO ? valid : []).withoutEmptyFields
        }
        self.elements = try read(value, "a policy", valid: ["Version", "ID", "Statement"])
        switch self.elements["Statement"] {
        case .list(let list)?:
            self.statements = try list.map { value throws(S3Error) in
                try read(value, "a Statement", valid: BucketPolicy.Statement.elements)
            }
        case let value?: self.statements = [try read(value, "Statement", valid: BucketPolicy.Statement.elements)]
        case nil: self.statements = []
        }
        // Version 2012-10-17 introduced variables, and a policy without `Version` has version 2008-10-17.
        dialect.hasVariables = dialect.isOfMinIO || self.elements["Version"] == .text("2012-10-17")
        self.dialect = dialect
    }

    func check() throws(S3Error) {
        try self.elements.check(valid: ["Version", "Id", "ID", "Statement"])
        // MinIO spells the element `ID`, so both spellings are accepted.
        for name in ["Id", "ID"] { _ = try self.elements.text(name) }
        let version = try self.elements.text("Version")
        guard ["", "2012-10-17", "2008-10-17"].contains(version ?? "") else {
            throw .malformedPolicy("The policy must contain a valid version string (valid: 2012-10-17, 2008-10-17)")
        }
        guard !self.statements.isEmpty || self.dialect.isOfMinIO && self.elements["Statement"] == .list([]) else {
            throw .malformedPolicy("Missing required field Statement")
        }
        let ids = self.statements.compactMap { $0["Sid"] }.filter { $0 != .text("") }
        guard self.dialect.isOfMinIO || Set(ids).count == ids.count else {
            throw .malformedPolicy("Statement IDs (SID) in a single policy must be unique")
        }
    }
}

extension BucketPolicy.Statement {
    fileprivate static let elements = [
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

    fileprivate init(_ elements: PolicyElements, of holder: BucketPolicy.Holder, in dialect: PolicyDialect)
        throws(S3Error)
    {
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
        case .bucket(let bucket) where self.id.hasPrefix(BucketPolicy.idPrefixOfMinIO):
            guard try elements.principals() == .all else {
                throw .malformedPolicy(
                    "A statement whose Sid begins with \(BucketPolicy.idPrefixOfMinIO) needs the Principal *."
                )
            }
            let dialect = PolicyDialect(hasVariables: true, isOfMinIO: true)
            self.principals = PolicyPrincipals(names: [.anonymous], isNegated: false)
            self.actions = try elements.identityActions()
            self.resources = try elements.resources(of: bucket, in: dialect)
            self.conditions = try elements.conditions(in: dialect)
            self.isOfMinIO = true
        case .bucket(let bucket):
            self.principals = try elements.principals()
            guard !self.isAllowing || !self.principals.isNegated else {
                throw .malformedPolicy(
                    "NotPrincipal is valid with Effect Deny only. With Allow, list users in " + "Principal."
                )
            }
            self.actions = try elements.actions()
            self.resources = try elements.resources(of: bucket, in: dialect)
            self.conditions = try elements.conditions(in: dialect)
            try self.check()
        case .identity(let isOfMinIO):
            // MinIO ignores a principal in the policy of a user.
            if !isOfMinIO { try elements.checkNoPrincipal() }
            self.principals = .all
            self.actions = try elements.identityActions()
            let scope = try elements.identityScope(of: self.actions, isAllowing: self.isAllowing, in: dialect)
            self.resources = scope.resources
            self.conditions = scope.conditions
            self.bindsAllRoles = scope.bindsAllRoles
            self.isOfMinIO = isOfMinIO
            if !isOfMinIO { try self.checkQuantifiers() }
        }
        // In MinIO the action for old versions also stands for the one for current objects.
        if self.isOfMinIO, self.actions.patterns.contains(where: { $0.text == "s3:getobjectversion" }) {
            self.actions.patterns.append(PolicyPattern(action: "s3:getobject"))
        }
    }
}

extension BucketPolicy.PatternSet {
    /// A set that matches every value: it is the negation of the empty set.
    static let everything = Self(patterns: [], isNegated: true)
    static let nothing = Self(patterns: [], isNegated: false)
}
