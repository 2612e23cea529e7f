/// The user that an access key belongs to.
///
///     canonical id text | name text | account text (12 digits)
package struct KeyUser: Hashable, Sendable, BinaryRecord {
    /// The canonical id that ACLs and policies use.
    package let id: String
    package let name: String
    package let account: String

    /// Records use these ids for requests without a signature and for a group, so no user gets one.
    package static let reservedIDs = ["anonymous", Grantee.logDeliveryID]

    /// The user of root's service accounts, which policies bind like any other key.
    package static let root = KeyUser(id: "root", name: "root", account: "000000000000")

    /// - Precondition: all three are valid.
    package init(id: String, name: String, account: String) {
        precondition(Self.isID(id), "The caller has checked the canonical id.")
        precondition(Self.isName(name), "The caller has checked the name.")
        precondition(Self.isAccount(account), "The caller has checked the account.")
        self.id = id
        self.name = name
        self.account = account
    }

    /// 1 to ``ACL/ownerBytes`` printable characters.
    package static func isID(_ text: String) -> Bool {
        (1...ACL.ownerBytes).contains(text.utf8.count) && text.utf8.allSatisfy { (0x21...0x7E).contains($0) }
    }

    /// 1 to ``Limit/userNameBytes`` bytes without control characters.
    package static func isName(_ text: String) -> Bool {
        (1...Limit.userNameBytes).contains(text.utf8.count) && text.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7F }
    }

    /// A name that every response can carry unchanged, and that has no space at either end.
    package static func isPrintableName(_ text: String) -> Bool {
        Self.isName(text) && text.utf8.first != 0x20 && text.utf8.last != 0x20
            && text.unicodeScalars.allSatisfy {
                !(0x80...0x9F).contains($0.value) && !(0xFFFD...0xFFFF).contains($0.value)
            }
    }

    package static func isAccount(_ text: String) -> Bool {
        text.utf8.count == 12 && text.utf8.allSatisfy { (0x30...0x39).contains($0) }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let id = try reader.readString(limit: ACL.ownerBytes)
        let name = try reader.readString(limit: Limit.userNameBytes)
        let account = try reader.readString(limit: 12)
        guard Self.isID(id), Self.isName(name), Self.isAccount(account) else {
            throw .invalid("user of an access key")
        }
        self.init(id: id, name: name, account: account)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.id)
        writer.writeString(self.name)
        writer.writeString(self.account)
    }
}

/// An access key created while the cluster runs.
///
///     id text | secret text | user | label text | created u64
///     | encrypted secret, if the secret is empty
///
/// ``AccessKeysRecord`` stores the expiry, the policy and the status.
package struct AccessKey: Hashable, Sendable, BinaryRecord, SingleSecretHolder {
    /// The access key id in requests.
    package let id: String
    /// The key that signs requests; empty while it is encrypted.
    package var secret: SecretText
    /// The stored form of the secret in a cluster with keys.
    package var encryptedSecret: EncryptedSecret?
    package var user: KeyUser
    /// A description for operators; may be empty.
    package let label: String
    package var created: HybridTime
    /// From this time on the key is refused, in seconds since 1970.
    package var expiry: UInt64?
    /// The key may do only what both this policy and the permissions of its user allow.
    package var policy: StoredPolicy?
    package var isDisabled = false

    package var secretLabel: String { self.id }

    /// - Precondition: id, secret and label are valid.
    package init(
        id: String,
        secret: SecretText,
        user: KeyUser,
        label: String = "",
        created: HybridTime = HybridTime(microseconds: 0)
    ) {
        precondition(Self.isID(id), "The caller has checked the id.")
        precondition(Self.isSecret(secret.revealed), "The caller has checked the secret.")
        precondition(Self.isLabel(label), "The caller has checked the label.")
        self.id = id
        self.secret = secret
        self.user = user
        self.label = label
        self.created = created
    }

    /// A ``KeyUser/isPrintableName(_:)`` of at least 3 bytes, without the comma that separates the fields of a
    /// signature.
    package static func isID(_ text: String) -> Bool {
        text.utf8.count >= 3 && KeyUser.isPrintableName(text) && !text.utf8.contains(UInt8(ascii: ","))
    }

    /// 8 to 128 bytes without control characters.
    package static func isSecret(_ text: String) -> Bool { text.utf8.count >= 8 && KeyUser.isName(text) }

    /// Whether release 0.2.0 reads the key.
    var isOfFirstFormat: Bool {
        Self.isPlainID(self.id) && (self.secret.revealed.isEmpty || Self.isPlainSecret(self.secret.revealed))
            && max(self.label.utf8.count, self.user.name.utf8.count) <= Limit.plainNameBytes && self.expiry == nil
            && self.policy == nil && !self.isDisabled && self.user != .root
    }

    /// 3 to 128 letters, digits, dots, hyphens and underscores, which need no escaping in any client.
    static func isPlainID(_ text: String) -> Bool {
        (3...Limit.accessKeyBytes).contains(text.utf8.count)
            && text.utf8.allSatisfy { byte in
                switch byte {
                case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F: true
                default: false
                }
            }
    }

    /// 8 to 128 printable ASCII characters without spaces.
    static func isPlainSecret(_ text: String) -> Bool {
        (8...Limit.accessKeyBytes).contains(text.utf8.count) && text.utf8.allSatisfy { (0x21...0x7E).contains($0) }
    }

    package static func isLabel(_ text: String) -> Bool { text.isEmpty || KeyUser.isName(text) }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let id = try reader.readString(limit: Limit.accessKeyBytes)
        let secret = try reader.readString(limit: Limit.accessKeyBytes)
        let user = try KeyUser(from: &reader)
        let label = try reader.readString(limit: Limit.userNameBytes)
        guard Self.isID(id), secret.isEmpty || Self.isSecret(secret), Self.isLabel(label) else {
            throw .invalid("access key")
        }
        self.id = id
        self.secret = SecretText(secret)
        self.user = user
        self.label = label
        self.created = try HybridTime(from: &reader)
        if secret.isEmpty { self.encryptedSecret = try EncryptedSecret(from: &reader) }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.id)
        writer.writeString(self.secret.revealed)
        self.user.encode(into: &writer)
        writer.writeString(self.label)
        self.created.encode(into: &writer)
        self.encryptedSecret?.encode(into: &writer)
    }
}
