package import CommandSupport
import Cryptography
package import S3Gateway
import StoreModel

/// Users besides the root user, with their access keys, from a YAML file.
///
///     users:
///       - name: alice
///         id: 79a59df900b949e55d96a1e698fbacedfd6e09d98eacf8f8d5218e7cd47ef2be
///         account: "123456789012"
///         email: alice@example.com
///         keys:
///           - { access_key: AKIAALICE, secret_key: ... }
///
/// Name and keys are required. Canonical id and account are derived from the name by default; they must not change
/// while the user owns buckets or objects (docs/reference/settings.md).
package struct UsersFile: Hashable, Sendable {
    package struct User: Hashable, Sendable {
        package var name: String
        package var id: String
        package var account: String
        package var email: String?
        package var keys: [Key]

        package var owner: S3User {
            S3User(id: self.id, displayName: self.name, account: self.account)
        }
    }

    package struct Key: Hashable, Sendable {
        package var accessKey: String
        package var secretKey: Secret
    }

    /// Maximum number of users in a file.
    static let usersMax = 10_000

    package private(set) var users: [User] = []

    /// No users.
    init() {}

    /// Reads a file, which must not be readable by all users.
    init(reading path: String) throws(SecretFile.Refused) {
        try self.init(parsing: try SecretFile.wholeText(path), path)
    }

    init(parsing text: String, _ path: String) throws(SecretFile.Refused) {
        let users: [UserEntry]
        do {
            users = try UserEntry.all(in: text)
        } catch { throw .init(description: "invalid users file \(path): \(error)") }
        guard users.count <= Self.usersMax else {
            throw .init(description: "\(path) has \(users.count) users (at most \(Self.usersMax))")
        }
        for user in users { self.users.append(try Self.checked(user, path)) }
        for (what, values) in [
            ("name", self.users.map(\.name)), ("id", self.users.map(\.id)), ("email", self.users.compactMap(\.email)),
            ("access key", self.users.flatMap { $0.keys.map(\.accessKey) }),
        ] {
            var seen: Set<String> = []
            for value in values where !seen.insert(value).inserted {
                throw .init(description: "\(path): duplicate \(what) \(value)")
            }
        }
    }

    private static func checked(_ user: UserEntry, _ path: String) throws(SecretFile.Refused) -> User {
        func check(_ isValid: Bool, _ error: String) throws(SecretFile.Refused) {
            if !isValid { throw .init(description: "\(path): user \(user.name): \(error)") }
        }
        try check(
            KeyUser.isName(user.name) && user.name.utf8.count <= Limit.plainNameBytes,
            "invalid name (expected 1 to 64 bytes without control characters)"
        )
        let made = KeyUser.identity(of: user.name)
        let id = user.id ?? made.id
        try check(
            KeyUser.isID(id) && !KeyUser.reservedIDs.contains(id),
            "invalid id (expected 1 to 64 printable characters)"
        )
        let account = user.account ?? made.account
        try check(
            account.utf8.count == 12 && account.utf8.allSatisfy { (0x30...0x39).contains($0) },
            "invalid account (expected 12 digits)"
        )
        try check(!user.keys.isEmpty, "no access key (expected at least one)")
        for key in user.keys {
            try check(
                (3...128).contains(key.accessKey.utf8.count) && key.secretKey.text.utf8.count >= 8,
                "invalid key (access_key: 3 to 128 characters, secret_key: at least 8)"
            )
        }
        return User(name: user.name, id: id, account: account, email: user.email, keys: user.keys)
    }
}

/// A user as the file has it.
private struct UserEntry {
    /// Why the file has another form; contains none of its values, which may be secret.
    struct Wrong: Error, CustomStringConvertible {
        let description: String
    }

    let name: String
    let id: String?
    let account: String?
    let email: String?
    let keys: [UsersFile.Key]

    static func all(in text: String) throws(Wrong) -> [UserEntry] {
        let root: YAMLNode?
        do throws(YAMLError) { root = try YAMLNode.parse(text) } catch {
            throw Wrong(description: "no valid YAML, \(error)")
        }
        let users = try self.items("users", of: root ?? .mapping([:]))
        var entries: [UserEntry] = []
        for user in users { entries.append(try UserEntry(user)) }
        return entries
    }

    private init(_ node: YAMLNode) throws(Wrong) {
        self.name = try Self.text("name", of: node)
        self.id = try Self.optionalText("id", of: node)
        self.account = try Self.optionalText("account", of: node)
        self.email = try Self.optionalText("email", of: node)
        var keys: [UsersFile.Key] = []
        for key in try Self.items("keys", of: node) {
            keys.append(
                UsersFile.Key(
                    accessKey: try Self.text("access_key", of: key),
                    secretKey: Secret(try Self.text("secret_key", of: key))
                )
            )
        }
        self.keys = keys
    }

    private static func value(_ key: String, of node: YAMLNode) throws(Wrong) -> YAMLNode {
        guard let value = node.entries?[key] else { throw Wrong(description: "missing \(key)") }
        return value
    }

    private static func items(_ key: String, of node: YAMLNode) throws(Wrong) -> [YAMLNode] {
        guard let items = try self.value(key, of: node).items else { throw self.wrongType(key) }
        return items
    }

    private static func text(_ key: String, of node: YAMLNode) throws(Wrong) -> String {
        guard let text = try self.value(key, of: node).text else { throw self.wrongType(key) }
        return text
    }

    /// Nil if the key is missing or its value is null.
    private static func optionalText(_ key: String, of node: YAMLNode) throws(Wrong) -> String? {
        guard let value = node.entries?[key] else { return nil }
        guard let text = value.text else { throw self.wrongType(key) }
        return ["", "~", "null"].contains(text) ? nil : text
    }

    private static func wrongType(_ key: String) -> Wrong {
        Wrong(description: "wrong type of \(key)")
    }
}
