import Cryptography
import StoreModel

/// All users, by canonical id and email address.
package struct UserDirectory: Sendable {
    package let root: S3User
    let byID: [String: S3User]
    private let byEmail: [String: String]

    /// If several users have one id, the first counts; `emails` by canonical id.
    package init(root: S3User, _ users: some Sequence<S3User>, emails: [String: String] = [:]) {
        self.root = root
        self.byID = Dictionary(users.map { ($0.id, $0) }) { first, _ in first }
        self.byEmail = Dictionary(emails.map { ($0.value, $0.key) }) { first, _ in first }
    }

    /// A directory with additional users; existing ones take precedence.
    func adding(_ users: some Sequence<S3User>) -> UserDirectory {
        UserDirectory(self, self.byID.merging(users.map { ($0.id, $0) }) { first, _ in first })
    }

    private init(_ other: UserDirectory, _ byID: [String: S3User]) {
        self.root = other.root
        self.byID = byID
        self.byEmail = other.byEmail
    }

    /// The user with a canonical id; nil if there is none.
    package func user(id: String) -> S3User? { self.byID[id] }

    package func user(email: String) -> S3User? {
        self.byEmail[email].flatMap { self.byID[$0] }
    }

    /// The account of the user with this id in stored records; nil for an unknown one.
    func account(of recordID: String) -> String? {
        recordID.isEmpty ? self.root.account : self.byID[recordID]?.account
    }

    /// The user with this id in stored records; for an unknown one a user without a name.
    package func owner(_ recordID: String) -> S3User {
        if recordID.isEmpty { return self.root }
        return self.byID[recordID] ?? S3User(id: recordID, displayName: "")
    }
}

extension KeyUser {
    /// Default canonical id and account of a user of the users file: a hash of the name, the same on every node.
    package static func identity(of name: String) -> (id: String, account: String) {
        let digest = Digest.sha256(of: Array("triolet user \(name)".utf8))
        return (Hexadecimal.text(digest), Self.account(ofID: digest))
    }

    /// The account that follows from the bytes of a canonical id.
    package static func account(ofID id: [UInt8]) -> String {
        let digits = String(id.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) } % 1_000_000_000_000)
        return String(repeating: "0", count: 12 - digits.count) + digits
    }
}
