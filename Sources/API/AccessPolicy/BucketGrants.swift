import S3Protocol
package import StoreModel

/// Grants that administrators give to users: statements of the bucket's own policy.
///
/// Each permission has its statements, identified by their `Sid`, with the canonical ids of all users who have the
/// permission. The rest of the policy is left unchanged. So the bucket's owner can see and revoke every permission, and
/// there is no second set of rules for requests. Source: docs/operate/users.md, "What a grant is".
package struct BucketGrants: Equatable, Sendable {
    package enum Permission: String, CaseIterable, Hashable, Sendable, Codable {
        /// List the bucket, and read objects including versions, tags, attributes and locks.
        case read
        /// Write and delete objects, and perform multipart uploads.
        case write
        /// Read and write, set and extend locks, and delete versions that no lock protects.
        case backup
        /// Read in snapshots what the user may read in the bucket.
        case snapshots
        /// All actions, like the bucket's owner.
        case owner
    }

    /// Why grants cannot be changed.
    package enum Refusal: Error, Hashable, Sendable {
        /// The bucket's policy cannot be parsed.
        case unreadable
        /// The policy has a statement with a `Sid` that is reserved for grants, but that statement does not have the
        /// form of a grant.
        case foreign(sid: String)
        /// The policy would exceed ``BucketPolicy/bytesMax``.
        case tooLong
    }

    /// One of the bucket policy statements that grant a ``Permission``, without `Principal` (the users) and `Resource`.
    fileprivate struct Template {
        let sid: String
        let actions: [String]
        /// Actions that belong to this statement, but that release 0.2.0 did not write into it.
        ///
        /// A stored statement without these actions is still recognized as a grant. It gets them the next time that its
        /// permission is granted or revoked.
        var addedActions: [String] = []
        var condition: JSONValue?
    }

    private let resources: JSONValue
    private var text: PolicyText

    /// Reads the grants from a bucket's policy.
    ///
    /// - Throws: `unreadable` if the policy cannot be parsed.
    package init(policy: [UInt8]?, of bucket: BucketName) throws(Refusal) {
        let own = "arn:aws:s3:::\(bucket)"
        self.resources = .list([.text(own), .text("\(own)/*")])
        guard let text = PolicyText(policy) else { throw .unreadable }
        self.text = text
    }

    /// Encodes the bucket's whole policy as JSON, including the statements that express the grants; nil if the policy
    /// has no statements.
    ///
    /// - Throws: `tooLong` if the JSON exceeds the size limit of a bucket policy; `unreadable` if PutBucketPolicy would
    ///   reject the policy for another reason.
    package func policy(of bucket: BucketName) throws(Refusal) -> [UInt8]? {
        guard let data = self.text.encoded else { return nil }
        guard data.count <= BucketPolicy.bytesMax else { throw .tooLong }
        do throws(S3Error) {
            _ = try BucketPolicy(parsing: data, bucket: bucket.text)
        } catch { throw .unreadable }
        return data
    }

    /// The permissions that a user has been granted.
    package func permissions(of user: String) -> [Permission] {
        Permission.allCases.filter { permission in
            permission.templates.contains { self.users(of: $0)?.contains(user) == true }
        }
    }

    /// Canonical ids of all users with a grant, sorted.
    package var users: [String] {
        let all = Permission.allCases.flatMap(\.templates).compactMap(self.users(of:))
        return Set(all.joined()).sorted()
    }

    /// Gives a user these permissions, by adding the user to the bucket policy's statements for each permission.
    ///
    /// - Throws: `Refusal.foreign` if someone has edited one of those statements, so that it no longer has the form
    ///   that this type generates.
    package mutating func grant(_ permissions: [Permission], to user: String) throws(Refusal) {
        try self.change(permissions) { $0.insert(user) }
    }

    /// Takes these permissions from a user.
    ///
    /// - Throws: `foreign` if someone has edited the statement of a permission.
    package mutating func revoke(_ permissions: [Permission], of user: String) throws(Refusal) {
        try self.change(permissions) { $0.remove(user) }
    }

    private mutating func change(_ permissions: [Permission], _ change: (inout Set<String>) -> Void) throws(Refusal) {
        for template in permissions.flatMap(\.templates) {
            guard var users = self.users(of: template).map(Set.init) else {
                throw .foreign(sid: template.sid)
            }
            change(&users)
            let place = self.place(of: template)
            let statement = self.statement(template, users: users.sorted())
            switch (place, users.isEmpty) {
            case (let place?, true): self.text.statements.remove(at: place)
            case (let place?, false): self.text.statements[place] = statement
            case (nil, true): break
            case (nil, false): self.text.statements.append(statement)
            }
        }
    }

    private func place(of template: Template) -> Int? {
        self.text.statements.firstIndex { statement in
            guard case .object(let elements) = statement else { return false }
            return elements["Sid"] == .text(template.sid)
        }
    }

    /// Returns the canonical ids of the users in the policy statement that has the `Sid` of `template`.
    ///
    /// The result is empty if the policy has no such statement. It is nil if the statement has been edited, so that it
    /// no longer has the form that a grant generates.
    private func users(of template: Template) -> [String]? {
        guard let place = self.place(of: template) else { return [] }
        guard case .object(let elements) = self.text.statements[place],
            case .object(let principal)? = elements["Principal"],
            case .list(let ids)? = principal["CanonicalUser"]
        else { return nil }
        let users = ids.compactMap { id in if case .text(let text) = id { text } else { nil } }
        var former = template
        former.addedActions = []
        let forms = [template, former].map { self.statement($0, users: users) }
        return forms.contains(self.text.statements[place]) ? users : nil
    }

    private func statement(_ template: Template, users: [String]) -> JSONValue {
        var elements: [String: JSONValue] = [
            "Sid": .text(template.sid),
            "Effect": .text("Allow"),
            "Principal": .object(["CanonicalUser": .list(users.map(JSONValue.text))]),
            "Action": .list((template.actions + template.addedActions).map { .text("s3:\($0)") }),
            "Resource": self.resources,
        ]
        elements["Condition"] = template.condition
        return .object(elements)
    }
}

extension BucketGrants.Permission {
    fileprivate var templates: [BucketGrants.Template] {
        switch self {
        case .read: [.read]
        case .write: [.write]
        case .backup: [.backup, .holds]
        case .snapshots: [.snapshots]
        case .owner: [.owner]
        }
    }
}

extension BucketGrants.Template {
    static let read = Self(
        sid: "TrioletRead",
        actions: [
            "GetBucketLocation", "ListBucket", "ListBucketVersions", "ListBucketMultipartUploads", "GetObject",
            "GetObjectVersion", "GetObjectAttributes", "GetObjectVersionAttributes", "GetObjectTagging",
            "GetObjectVersionTagging",
        ],
        addedActions: [
            "GetBucketVersioning", "GetBucketObjectLockConfiguration", "GetObjectRetention", "GetObjectLegalHold",
        ]
    )
    static let write = Self(
        sid: "TrioletWrite",
        actions: [
            "PutObject", "DeleteObject", "PutObjectTagging", "DeleteObjectTagging", "AbortMultipartUpload",
            "ListMultipartUploadParts",
        ]
    )
    static let backup = Self(
        sid: "TrioletBackup",
        actions: Self.read.actions + Self.read.addedActions + Self.write.actions + [
            "PutObjectRetention", "DeleteObjectVersion",
        ]
    )
    /// The statement that lets a user with the `backup` permission set a legal hold, but not remove one.
    ///
    /// S3 uses `PutObjectLegalHold` for both, so the statement has a condition that allows only the value `ON`.
    static let holds = Self(
        sid: "TrioletBackupHolds",
        actions: ["PutObjectLegalHold"],
        condition: .object(["StringEquals": .object(["s3:object-lock-legal-hold": .text("ON")])])
    )
    static let snapshots = Self(sid: "TrioletSnapshots", actions: ["ReadSnapshot"])
    static let owner = Self(sid: "TrioletOwner", actions: ["*"])
}

extension BucketPolicy.Statement {
    /// Whether the statement is that of an administrator's grant which includes `read`, `write` or `owner`.
    package func isGrant(to permission: BucketGrants.Permission) -> Bool {
        let including = permission == .owner ? [permission] : [permission, .backup, .owner]
        return self.isAllowing && including.contains { $0.templates[0].sid == self.id }
    }
}

extension BucketPolicy {
    /// Whether an administrator's grant includes `read` or `write` for a user.
    package func grants(_ permission: BucketGrants.Permission, to user: Principal) -> Bool {
        self.statements.contains { $0.isGrant(to: permission) && $0.principals.contains(user, isDenying: false) }
    }
}
