package import CommandSupport
import Cryptography
import Platform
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
        let root: YAMLNode
        do throws(YAMLError) { root = try YAMLNode.parse(text) } catch {
            throw Wrong(description: "no valid YAML, \(error)")
        }
        let file = try Fields(root, among: ["users"])
        guard root.entries?["users"] != nil else { throw Wrong(description: "missing users") }
        return try file.items("users").map(UserEntry.init)
    }

    private init(_ node: YAMLNode) throws(Wrong) {
        let user = try Fields(node, among: ["name", "id", "account", "email", "keys"])
        self.name = try user.text("name")
        self.id = try user.optionalText("id")
        self.account = try user.optionalText("account")
        self.email = try user.optionalText("email")
        self.keys = try user.items("keys").map { node throws(Wrong) in
            let key = try Fields(node, among: ["access_key", "secret_key"])
            return UsersFile.Key(accessKey: try key.text("access_key"), secretKey: Secret(try key.text("secret_key")))
        }
    }
}

/// A mapping of the users file; null counts as no value.
private struct Fields {
    typealias Wrong = UserEntry.Wrong

    private let entries: [String: YAMLNode]
    private let line: Int

    /// Refuses any other field: one such as `disabled` would be ignored against its author's will.
    init(_ node: YAMLNode, among names: [String]) throws(Wrong) {
        let valid = names.joined(separator: ", ")
        guard let entries = node.isNull ? [:] : node.entries else {
            throw Wrong(description: "line \(node.line): expected a mapping with \(valid)")
        }
        // The name is not shown: a secret with a comma or a colon becomes a field.
        if let line = entries.filter({ !names.contains($0.key) }).map(\.value.line).min() {
            throw Wrong(description: "line \(line): unknown field (valid: \(valid))")
        }
        self.entries = entries.filter { !$0.value.isNull }
        self.line = node.line
    }

    func items(_ name: String) throws(Wrong) -> [YAMLNode] {
        guard let node = self.entries[name] else { return [] }
        guard let items = node.items else { throw Wrong(description: "line \(node.line): \(name) is not a list") }
        return items
    }

    func text(_ name: String) throws(Wrong) -> String {
        guard let text = try self.optionalText(name) else {
            throw Wrong(description: "line \(self.line): missing \(name)")
        }
        return text
    }

    func optionalText(_ name: String) throws(Wrong) -> String? {
        guard let node = self.entries[name] else { return nil }
        guard let text = node.text, !text.hasControlCharacter else {
            throw Wrong(description: "line \(node.line): \(name) is not one line of text (write |- for |)")
        }
        return text.isEmpty ? nil : text
    }
}
