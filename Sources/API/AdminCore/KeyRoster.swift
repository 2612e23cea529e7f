package import AdminAPI
package import CommandSupport
import Cryptography
import S3Gateway
package import StoreModel

/// All access keys that a node accepts: the keys in the node's settings and the keys that the cluster stores.
///
/// The roster resolves names and validates new keys.
package struct KeyRoster {
    /// A user of the users file, with the ids of its keys.
    package typealias FileUser = (user: KeyReport.User, keys: [String])

    package struct Settings: Sendable {
        package let rootKey: String
        package let users: [FileUser]
    }

    /// The fewest characters by which an access key id may be abbreviated.
    private static let prefixMin = 4

    private let settings: Settings
    /// All keys: first the root key, then the keys of the users file, then the keys that the cluster stores.
    ///
    /// Each group is sorted by id.
    package let keys: [KeyReport]
    /// All users: the users of the users file, root, and the users that the cluster stores.
    ///
    /// A user may occur twice.
    package let users: [KeyReport.User]
    private let issuers: [String]

    package init(_ settings: Settings, _ record: AccessKeysRecord) {
        self.settings = settings
        let root = KeyReport(id: settings.rootKey, name: "", user: Self.root(settings), source: .root)
        var filed: [KeyReport] = []
        for (user, keys) in settings.users {
            for key in keys where key != root.id {
                filed.append(KeyReport(id: key, name: "", user: user, source: .file))
            }
        }
        filed.sort { $0.id < $1.id }
        let known = Set(filed.map(\.id) + [root.id])
        // Keys of the settings take precedence, as in the gateway.
        let others = record.keys.filter { !known.contains($0.id) }.map(KeyReport.init)
        self.keys = [root] + filed + others
        self.issuers = record.identities.issuers.sortedByName.map(\.key)
        self.users = settings.users.map(\.user) + [root.user] + record.users.map(KeyReport.User.init)
    }

    private static func root(_ settings: Settings) -> KeyReport.User {
        KeyReport.User(id: settings.rootKey, name: "root", account: "000000000000")
    }

    /// Returns the user that has this id in stored records; the empty id means root.
    package func user(_ recordID: String) -> KeyReport.User {
        if recordID.isEmpty { return Self.root(self.settings) }
        let known = self.users.first { $0.id == recordID }
        return known ?? KeyReport.User(id: recordID, name: "", account: "")
    }

    /// Returns the id under which records store the user with this name or canonical id.
    ///
    /// A canonical id of the default form is accepted even if no user has it, because that user may have been
    /// deleted.
    package func recordID(ofUser name: String) throws(AdminError) -> String {
        if name == "root" || name == self.settings.rootKey { return "" }
        if let user = self.users.first(where: { $0.name == name || $0.id == name }) {
            return user.id
        }
        guard Hexadecimal.bytes(name)?.count == 32 else {
            throw AdminError(.unknown, "no such user: \(name) (list all with: triolet key list)")
        }
        return name
    }

    /// The key with this id, or with this unique prefix of its id.
    func key(_ name: String) throws(AdminError) -> KeyReport {
        if let key = self.keys.first(where: { $0.id == name }) { return key }
        let found = self.keys.filter {
            name.utf8.count >= Self.prefixMin && $0.id.hasPrefix(name)
        }
        guard let key = found.first else {
            throw AdminError(.unknown, "no such key: \(name) (list all with: triolet key list)")
        }
        guard found.count == 1 else {
            let ids = found.map(\.id).joined(separator: ", ")
            throw AdminError(.conflict, "ambiguous key \(name) (matches \(ids))")
        }
        return key
    }

    /// The user of a key, which must not be root's; with `mayBeDeleted` also any user by its canonical id.
    func grantee(_ name: String, mayBeDeleted: Bool) throws(AdminError) -> KeyReport.User {
        if mayBeDeleted, Hexadecimal.bytes(name)?.count == 32, !self.keys.contains(where: { $0.id == name }) {
            return self.user(name)
        }
        let key = try self.key(name)
        guard !key.isOfRoot else { throw AdminError(.invalid, "\(key.id) is a key of root, who has all permissions") }
        return key.user
    }

    /// Validates a new key; `generated` is the default of its id and secret.
    ///
    /// With `isOfMinIO` the key may belong to root, and its user may have any name that MinIO takes.
    package func newKey(
        _ request: KeyRequest,
        generated: (accessKey: String, secretKey: Secret),
        isOfMinIO: Bool = false
    ) throws(AdminError) -> AccessKey {
        guard (request.accessKey == nil) == (request.secretKey == nil) else {
            throw AdminError(.invalid, "access_key and secret_key need each other")
        }
        let id = request.accessKey ?? generated.accessKey
        let secret = request.secretKey ?? generated.secretKey.text
        guard AccessKey.isID(id), AccessKey.isSecret(secret) else {
            throw AdminError(
                .invalid,
                "invalid key (access key: 3 to 128 printable bytes without a comma; secret key: 8 to 128)"
            )
        }
        guard AccessKey.isLabel(request.name ?? "") else {
            throw AdminError(.invalid, "invalid name (expected 1 to \(Limit.userNameBytes) bytes)")
        }
        if let key = self.keys.first(where: { $0.id == id }) { throw Self.taken(key) }
        return AccessKey(
            id: id,
            secret: SecretText(secret),
            user: isOfMinIO && request.user == KeyUser.root.name
                ? .root : try self.newUser(request, of: id, isOfMinIO: isOfMinIO),
            label: request.name ?? ""
        )
    }

    static func taken(_ key: KeyReport) -> AdminError {
        let reason =
            switch key.source {
            case .root: "it is the root key"
            case .file: "it is in the users file"
            case .cluster: "delete it first or choose another"
            }
        return AdminError(.conflict, "the access key \(key.id) already exists: \(reason)")
    }

    private func newUser(_ request: KeyRequest, of id: String, isOfMinIO: Bool) throws(AdminError) -> KeyUser {
        let name = request.user ?? request.name ?? id
        guard name != "root" else {
            throw AdminError(.invalid, "the key of the root user is the setting root.access_key")
        }
        guard request.user != nil || !self.hasUser(named: name) else {
            throw AdminError(.conflict, "the user \(name) already exists (pass user for a further key of this user)")
        }
        return try self.user(named: name, isOfMinIO: isOfMinIO || name == id)
    }

    package func hasUser(named name: String) -> Bool { self.users.contains { $0.name == name } }

    /// Returns the user that has this name, or a new user with a new id if the name is unknown.
    ///
    /// The result is never root. With `isOfMinIO` a new user may have any name that MinIO takes.
    package func user(named name: String, isOfMinIO: Bool = false) throws(AdminError) -> KeyUser {
        guard name != "root" else {
            throw AdminError(.invalid, "no policy, group or status applies to root")
        }
        if let user = self.users.first(where: { $0.name == name }) {
            guard user.name.hasSameBytes(as: name) else {
                throw AdminError(.conflict, "the user \(name) exists in another Unicode normalization")
            }
            return KeyUser(id: user.id, name: user.name, account: user.account)
        }
        guard isOfMinIO ? Self.isFreeFormName(name) : Self.isNewName(name) else {
            let valid = isOfMinIO ? Self.freeFormNames : "1 to 64 letters, digits and +=,.@_-"
            throw AdminError(.invalid, "invalid user name (expected \(valid))")
        }
        if let issuer = self.issuers.first(where: { Self.isName(name, ofIssuer: $0) }) {
            throw AdminError(.conflict, "names that begin with \(issuer): are those of that issuer's web identities")
        }
        // The id is random, so that the buckets and grants of a deleted user do not pass to the next of its name.
        let id = Digest.sha256(of: Array(SecretFile.random(43).text.utf8))
        return KeyUser(id: Hexadecimal.text(id), name: name, account: KeyUser.account(ofID: id))
    }

    /// Whether a web identity of an issuer could have this name.
    package static func isName(_ name: String, ofIssuer issuer: String) -> Bool {
        name.utf8.starts(with: "\(issuer):".utf8)
    }

    /// The names for which ``isFreeFormName(_:)`` holds, for errors.
    package static let freeFormNames = "1 to 128 printable bytes, without a comma or a space at either end"

    /// Whether a name is valid for a group, a policy, or a user from MinIO.
    ///
    /// It has no comma, because MinIO's clients and the claims of tokens separate names by commas.
    package static func isFreeFormName(_ name: String) -> Bool {
        KeyUser.isPrintableName(name) && !name.utf8.contains(UInt8(ascii: ","))
            && !["anonymous", ".", ".."].contains(name)
    }

    /// Whether a name is valid for a new user, an issuer, a role, a remote or a webhook.
    ///
    /// Source: AWS Identity and Access Management, CreateUser.
    package static func isNewName(_ name: String) -> Bool {
        (1...Limit.plainNameBytes).contains(name.utf8.count) && !["anonymous", ".", ".."].contains(name)
            && name.utf8.allSatisfy { byte in
                switch byte {
                case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: true
                default: "+=,.@_-".utf8.contains(byte)
                }
            }
    }
}

extension KeyReport {
    /// Whether the key is the root key, or one of root's service accounts.
    var isOfRoot: Bool { self.source == .root || self.user == User(KeyUser.root) }

    init(_ key: AccessKey) {
        self.init(
            id: key.id,
            name: key.label,
            user: User(key.user),
            source: .cluster,
            created: Double(key.created.microseconds) / 1e6
        )
        self.expires = key.expiry
        self.disabled = key.isDisabled ? true : nil
        self.policy = key.policy?.text
    }
}

extension KeyReport.User {
    package init(_ user: KeyUser) { self.init(id: user.id, name: user.name, account: user.account) }
}
