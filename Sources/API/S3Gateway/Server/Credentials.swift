package import AccessPolicy
package import ObjectStore
package import S3Protocol
package import StoreModel

/// A user: can sign requests and own buckets and objects.
///
/// Each key and session has an instance of its own, with the policies that apply to it.
package final class S3User: Hashable, Sendable {
    /// Canonical id, as in ACLs and lists.
    package let id: String
    package let displayName: String
    /// 12 digits, for `x-amz-expected-bucket-owner`.
    package let account: String
    /// The root key may do everything; only ``Authorizer`` asks for this.
    let isRoot: Bool
    /// The user's id in stored records: empty for the root user, whose key may change.
    package let recordID: String
    package let rules: IdentityRules
    /// Set for a web identity.
    package let role: AssumedRole?
    /// Set if the key is a temporary one.
    package let session: (claims: SessionClaims, token: SecretText)?

    package init(
        id: String,
        displayName: String,
        account: String = "000000000000",
        isRoot: Bool = false,
        role: AssumedRole? = nil
    ) {
        self.id = id
        self.displayName = displayName
        self.account = account
        self.isRoot = isRoot
        self.recordID = isRoot ? "" : id
        self.rules = IdentityRules(policies: isRoot ? [.ofRoot] : [])
        self.role = role
        self.session = nil
    }

    /// The same user under policies, which then also bind root.
    init(_ user: S3User, rules: IdentityRules, session: (claims: SessionClaims, token: SecretText)? = nil) {
        self.id = user.id
        self.displayName = user.displayName
        self.account = user.account
        self.isRoot = false
        self.recordID = user.recordID
        self.rules = rules
        self.role = user.role
        self.session = session
    }

    package static func == (left: S3User, right: S3User) -> Bool {
        // Each request with the root key compares its user with itself.
        if left === right { return true }
        return (left.id, left.displayName, left.account, left.recordID) == (
            right.id, right.displayName, right.account, right.recordID
        )
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(self.id) }
}

/// The secret key and the user of an access key.
package final class Credential: Sendable {
    /// Whether a key is accepted; a session has the status of its parent.
    package struct Status: Sendable {
        var isDisabled = false
        var expiry: CalendarTime?
        /// Sessions are bound to these numbers: the key's creation, and the user's epoch.
        package var generation: [UInt64] = []

        package init() {}
    }

    package let secret: SecretKey
    package let owner: S3User
    /// Valid too, while ``secret`` is being rotated.
    package let previousSecret: SecretKey?
    package let status: Status

    package init(secret: SecretKey, owner: S3User, previousSecret: SecretKey? = nil, status: Status = Status()) {
        self.status = status
        self.secret = secret
        self.owner = owner
        self.previousSecret = previousSecret
    }

    /// Why the key is refused although its signature is right; nil if it is accepted.
    package func refusal(at now: CalendarTime) -> S3Error? {
        if let end = self.owner.session?.claims.end, end <= now { return S3Error(.expiredToken) }
        return self.revocation(at: now)
    }

    /// The same without the expiry of a session.
    package func revocation(at now: CalendarTime) -> S3Error? {
        if self.status.isDisabled {
            return S3Error(.invalidAccessKeyId, "This access key, or its user, is disabled.")
        }
        guard let expiry = self.status.expiry, expiry <= now else { return nil }
        return S3Error(.invalidAccessKeyId, "The access key has expired at \(expiry.iso8601).")
    }
}

/// Access keys and users.
package protocol Credentials: Sendable {
    /// The credential of an access key; nil for an unknown one.
    ///
    /// - Throws: if the access keys of the cluster cannot be read.
    func credential(for accessKey: String) async throws(ClusterError) -> Credential?
    /// The credential of a temporary key; nil if its token is altered or revoked.
    func session(of accessKey: String, token: String) async throws(ClusterError) -> Credential?
    var root: S3User { get }
    /// All users, from the cache: one created seconds ago may be missing.
    func users() async -> UserDirectory
    /// All users, read again unless that happened just before.
    func latestUsers() async throws(ClusterError) -> UserDirectory

    /// The tags of objects on which the policies of users, roles and keys depend, by their keys in lower case.
    func decidingTags() async throws(ClusterError) -> Set<String>

    /// Records that a request was signed with a ``Credential/previousSecret``.
    func recordUseOfPreviousSecret()
}

extension Credentials {
    /// The credential of any key; a token beside a permanent key is ignored.
    ///
    /// The caller verifies a proof by its secret, and then checks ``Credential/refusal(at:)``.
    package func credential(for accessKey: String, token: String?) async throws(ClusterError) -> Credential? {
        guard let token, SessionClaims.isTemporary(accessKey) else {
            return try await self.credential(for: accessKey)
        }
        return try await self.session(of: accessKey, token: token)
    }

    package func session(of accessKey: String, token: String) -> Credential? { nil }

    package func decidingTags() -> Set<String> { [] }

    package func recordUseOfPreviousSecret() {}
}

/// Access keys and users that do not change while the server runs.
package struct FixedCredentials: Credentials {
    let credentials: [String: Credential]
    let directory: UserDirectory

    /// `credentials` by access key, the root user's among them; `emails` by canonical id.
    package init(root: S3User, _ credentials: [String: Credential], emails: [String: String] = [:]) {
        self.credentials = credentials
        self.directory = UserDirectory(root: root, credentials.values.map(\.owner), emails: emails)
    }

    package var root: S3User { self.directory.root }

    func known(_ accessKey: String) -> Credential? { self.credentials[accessKey] }

    package func credential(for accessKey: String) async throws(ClusterError) -> Credential? { self.known(accessKey) }

    package func users() async -> UserDirectory { self.directory }

    package func latestUsers() async throws(ClusterError) -> UserDirectory { self.directory }
}
