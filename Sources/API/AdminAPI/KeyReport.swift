/// An access key without its secret: `GET /v1/keys/ID`.
package struct KeyReport: Hashable, Sendable, Codable {
    /// Origin of a key; only those of the cluster can be deleted at runtime.
    package enum Source: String, Hashable, Sendable, Codable, CaseIterable {
        /// Created at runtime.
        case cluster
        /// From the file of the setting `users.file`.
        case file
        /// The root key of the responding node.
        case root
    }

    package struct User: Hashable, Sendable, Codable {
        /// Canonical user id.
        package var id: String
        package var name: String
        package var account: String

        package init(id: String, name: String, account: String) {
            self.id = id
            self.name = name
            self.account = account
        }
    }

    package var id: String
    /// Label of the key; may be empty.
    package var name: String
    package var user: User
    package var source: Source
    /// In seconds since 1970; null for keys from settings.
    package var created: Double?
    /// From this time on the key is refused, in seconds since 1970.
    package var expires: UInt64?
    /// Whether the key is refused, since `mc admin` or an import has disabled it.
    package var disabled: Bool?
    /// The JSON text of the policy that narrows the key.
    package var policy: String?
    /// Bucket grants of the user; null in lists.
    package var grants: [GrantReport]?

    package init(
        id: String,
        name: String,
        user: User,
        source: Source,
        created: Double? = nil,
        grants: [GrantReport]? = nil
    ) {
        self.id = id
        self.name = name
        self.user = user
        self.source = source
        self.created = created
        self.grants = grants
    }
}

/// `GET /v1/keys`.
package struct KeyList: Hashable, Sendable, Codable {
    package var keys: [KeyReport]

    package init(keys: [KeyReport]) { self.keys = keys }
}

/// Response to `POST /v1/keys`, the only one that contains a secret key.
///
/// The secret is redacted in descriptions and mirrors.
package struct NewKey: Hashable, Sendable, Codable, CustomStringConvertible, CustomDebugStringConvertible,
    CustomReflectable
{
    package var key: KeyReport
    package var secretKey: String

    package init(key: KeyReport, secretKey: String) {
        self.key = key
        self.secretKey = secretKey
    }

    package var description: String { "new key \(self.key.id)" }
    package var debugDescription: String { self.description }
    package var customMirror: Mirror { Mirror(self, children: ["key": self.key]) }
}

/// Body of `POST /v1/keys`.
///
/// The secret is redacted in descriptions and mirrors.
package struct KeyRequest: Hashable, Sendable, Codable, AuditedBody, CustomStringConvertible,
    CustomDebugStringConvertible, CustomReflectable
{
    /// Name of the user; nil creates a user with the name of the key.
    package var user: String?
    /// Label of the key.
    package var name: String?
    /// An existing key pair to import, both halves or neither; nil generates one.
    package var accessKey: String?
    package var secretKey: String?
    /// As in ``KeyReport``.
    package var expires: UInt64?
    package var policy: String?

    package init(user: String? = nil, name: String? = nil, accessKey: String? = nil, secretKey: String? = nil) {
        self.user = user
        self.name = name
        self.accessKey = accessKey
        self.secretKey = secretKey
    }

    package var withoutSecrets: Self {
        var request = self
        request.secretKey = nil
        return request
    }

    package var description: String { "key request of user \(self.user ?? "(new)")" }
    package var debugDescription: String { self.description }
    package var customMirror: Mirror { Mirror(self, children: []) }
}

/// Permissions to grant or revoke: the body of `PUT /v1/keys/ID/grants/BUCKET`.
package struct GrantPermissions: Hashable, Sendable, Codable {
    package var read: Bool?
    package var write: Bool?
    package var backup: Bool?
    package var snapshots: Bool?
    package var owner: Bool?

    package init(read: Bool? = nil, write: Bool? = nil, backup: Bool? = nil, snapshots: Bool? = nil, owner: Bool? = nil)
    {
        self.read = read
        self.write = write
        self.backup = backup
        self.snapshots = snapshots
        self.owner = owner
    }

    package static let all = GrantPermissions(read: true, write: true, backup: true, snapshots: true, owner: true)

    package var isEmpty: Bool { ![self.read, self.write, self.backup, self.snapshots, self.owner].contains(true) }
}

/// The granted permissions of a user on a bucket.
package struct GrantReport: Hashable, Sendable, Codable {
    package var bucket: String
    package var user: KeyReport.User
    package var read: Bool
    package var write: Bool
    package var backup: Bool
    /// Null from a node of an older release.
    package var snapshots: Bool?
    package var owner: Bool

    package init(bucket: String, user: KeyReport.User, read: Bool, write: Bool, backup: Bool = false, owner: Bool) {
        self.bucket = bucket
        self.user = user
        self.read = read
        self.write = write
        self.backup = backup
        self.owner = owner
    }
}

extension KeyReport.User {
    /// The name, or the id of a user that does not exist any more.
    package var shown: String { self.name.isEmpty ? self.id : self.name }
}
