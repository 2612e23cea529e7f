package import ObjectStore
package import S3Protocol

/// A user: can sign requests and own buckets and objects.
package final class S3User: Hashable, Sendable {
    /// Canonical id, as in ACLs and lists.
    package let id: String
    package let displayName: String
    /// 12 digits, for `x-amz-expected-bucket-owner`.
    package let account: String
    /// The root user may do everything; only ``Authorizer`` asks for this.
    let isRoot: Bool
    /// The user's id in stored records: empty for the root user, whose key may change.
    let recordID: String

    package init(
        id: String,
        displayName: String,
        account: String = "000000000000",
        isRoot: Bool = false
    ) {
        self.id = id
        self.displayName = displayName
        self.account = account
        self.isRoot = isRoot
        self.recordID = isRoot ? "" : id
    }

    package static func == (left: S3User, right: S3User) -> Bool {
        (left.id, left.displayName, left.account, left.recordID)
            == (right.id, right.displayName, right.account, right.recordID)
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(self.id) }
}

/// The secret key and the user of an access key.
package final class Credential: Sendable {
    package let secret: SecretKey
    package let owner: S3User
    /// Valid too, while ``secret`` is being rotated.
    package let previousSecret: SecretKey?

    package init(secret: SecretKey, owner: S3User, previousSecret: SecretKey? = nil) {
        self.secret = secret
        self.owner = owner
        self.previousSecret = previousSecret
    }
}

/// Access keys and users.
package protocol Credentials: Sendable {
    /// The credential of an access key; nil for an unknown one.
    ///
    /// - Throws: if the access keys of the cluster cannot be read.
    func credential(for accessKey: String) async throws(ClusterError) -> Credential?
    var root: S3User { get }
    /// All users, from the cache: one created seconds ago may be missing.
    func users() async -> UserDirectory
    /// All users, read again unless that happened just before.
    func latestUsers() async throws(ClusterError) -> UserDirectory

    /// Records that a request was signed with a ``Credential/previousSecret``.
    func recordUseOfPreviousSecret()
}

extension Credentials {
    package func recordUseOfPreviousSecret() {}
}

/// Access keys and users that do not change while the server runs.
package struct FixedCredentials: Credentials {
    private let credentials: [String: Credential]
    let directory: UserDirectory

    /// `credentials` by access key, the root user's among them; `emails` by canonical id.
    package init(
        root: S3User,
        _ credentials: [String: Credential],
        emails: [String: String] = [:]
    ) {
        self.credentials = credentials
        self.directory = UserDirectory(root: root, credentials.values.map(\.owner), emails: emails)
    }

    package var root: S3User { self.directory.root }

    func known(_ accessKey: String) -> Credential? { self.credentials[accessKey] }

    package func credential(
        for accessKey: String
    ) async throws(ClusterError) -> Credential? { self.known(accessKey) }

    package func users() async -> UserDirectory { self.directory }

    package func latestUsers() async throws(ClusterError) -> UserDirectory { self.directory }
}
