import AdminAPI
import OutgoingHTTP
import S3Gateway
import S3Protocol
package import StoreModel

extension IdentityDocument {
    /// Builds the document of all stored identities, including the client secrets of issuers.
    package init(_ identities: Identities) {
        self.init(
            policies: identities.policies.sortedByName.map { Policy(name: $0.key, $0.value) },
            users: identities.users.sortedByName.map { User($0.value) },
            groups: identities.groups.sortedByName.map { Group(name: $0.key, $0.value) },
            issuers: identities.issuers.sortedByName.map { Issuer(name: $0.key, $0.value) },
            roles: identities.roles.sortedByName.map { Role(name: $0.key, $0.value) }
        )
    }
}

// MARK: - Policies

extension IdentityDocument.Policy {
    package init(name: String, _ policy: StoredPolicy) {
        self.init(name: name, document: policy.text)
        self.minio = policy.isOfMinIO ? true : nil
    }
}

// MARK: - Users and groups

extension IdentityDocument.User {
    package init(_ record: UserRecord) {
        self.init(name: record.user.name)
        self.id = record.user.id
        self.account = record.user.account
        self.policies = record.policies
        self.disabled = record.isDisabled
        self.createsBuckets = record.createsBuckets
        self.minio = record.isOfMinIO
    }
}

extension IdentityDocument.Group {
    package init(name: String, _ record: GroupRecord) {
        self.init(name: name)
        self.members = record.members
        self.disabled = record.isDisabled
        self.policies = record.policies
    }
}

// MARK: - Issuers

extension IdentityDocument.Issuer {
    package init(name: String, _ record: IssuerRecord) {
        self.init(name: name, url: record.url)
        self.discoveryUrl = record.discoveryURL.unlessEmpty
        self.allowHttp = [record.url, record.innerURL].contains { ServerURL($0) == nil } ? true : nil
        self.caFile = record.caFile.unlessEmpty
        self.tokenFile = record.tokenFile.unlessEmpty
        self.scopes = record.scopes
        self.clientSecret = record.secret.revealed.unlessEmpty
    }
}

extension IssuerRecord {
    init(checking issuer: IdentityDocument.Issuer) throws(AdminError) {
        self.init(url: issuer.url)
        // MinIO's setting `config_url` has the address of the document itself.
        let inner = issuer.discoveryUrl ?? ""
        self.discoveryURL =
            inner.hasSuffix(Self.discoveryPath) ? String(inner.dropLast(Self.discoveryPath.count)) : inner
        self.caFile = issuer.caFile ?? ""
        self.tokenFile = issuer.tokenFile ?? ""
        self.scopes = issuer.scopes ?? []
        self.secret = SecretText(issuer.clientSecret ?? "")
        let allowsHTTP = issuer.allowHttp == true
        for text in [self.url, self.discoveryURL].filter({ $0 == self.url || !$0.isEmpty }) {
            guard ServerURL(text, allowsPlain: allowsHTTP)?.target.contains("?") == false else {
                throw AdminError(
                    .invalid,
                    "invalid URL of an issuer (valid: https://HOST/PATH; http only on loopback, or with --allow-http)"
                )
            }
        }
        // The token in the file is valid at the issuer, so it goes to no other address, and never in clear text.
        guard self.tokenFile.isEmpty || self.discoveryURL.isEmpty && ServerURL(self.url) != nil else {
            throw AdminError(.invalid, "a bearer file needs HTTPS, and does not go with a discovery URL")
        }
        guard [self.caFile, self.tokenFile].allSatisfy({ $0.isEmpty || $0.hasPrefix("/") }) else {
            throw AdminError(.invalid, "invalid file (expected an absolute path on every node)")
        }
        guard issuer.clientSecret.map(AccessKey.isSecret) ?? true else {
            throw AdminError(.invalid, "invalid client secret (8 to 128 printable characters)")
        }
    }
}

// MARK: - Roles

extension IdentityDocument.Role {
    package init(name: String, _ record: RoleRecord) {
        let trust = record.trust
        self.init(name: name, issuer: trust.issuer, audience: trust.audience, claims: trust.conditions)
        self.policies = record.policies
        self.policyClaim = trust.policyClaim.unlessEmpty
        self.passedClaims = trust.passedClaims
        self.sessionSeconds = Int(record.sessionSecondsMax)
        self.console = Console.allCases.first { $0.stored == record.console }
        self.disabled = record.isDisabled
    }
}

extension IdentityDocument.Role.Console {
    fileprivate var stored: RoleRecord.Console {
        switch self {
        case .off: .off
        case .buckets: .buckets
        case .cluster: .cluster
        }
    }
}

extension RoleRecord {
    /// The most conditions that one role may have, and the most bytes of each condition.
    private static let conditionsMax = (count: 64, bytes: 1_024)

    init(checking role: IdentityDocument.Role) throws(AdminError) {
        guard (1...255).contains(role.audience.utf8.count) else {
            throw AdminError(.invalid, "invalid audience (expected 1 to 255 bytes)")
        }
        try Self.check(conditions: role.claims)
        let seconds = role.sessionSeconds ?? Int(Limit.sessionSeconds)
        guard (1...Int(Limit.sessionSeconds)).contains(seconds) else {
            throw AdminError(.invalid, "invalid length of sessions (valid: 1 second to 12 hours)")
        }
        self.init(trust: RoleTrust(issuer: role.issuer, audience: role.audience, conditions: Set(role.claims).sorted()))
        self.trust.policyClaim = role.policyClaim ?? ""
        let passed = Set(role.passedClaims ?? []).sorted()
        // Policies do not tell the case of a condition key apart.
        guard passed.count <= 16, Set(passed.map { $0.lowercased() }).count == passed.count,
            passed.allSatisfy(KeyUser.isName)
        else {
            throw AdminError(.invalid, "invalid passed claims (valid: 16 names that differ in more than their case)")
        }
        self.trust.passedClaims = passed
        self.policies = Set(role.policies ?? []).sorted()
        self.sessionSecondsMax = UInt32(seconds)
        self.console = role.console?.stored ?? .off
    }

    /// Throws unless the conditions are well-formed and at least one of them restricts which users may assume the role.
    ///
    /// Conditions on `iss` or `aud`, and patterns that have only wildcards, do not count as restrictions, because a
    /// public issuer gives any of its users a token for any audience.
    private static func check(conditions: [String]) throws(AdminError) {
        let (count, bytes) = Self.conditionsMax
        let pairs = conditions.map {
            $0.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        }
        guard conditions.count <= count, conditions.allSatisfy({ $0.utf8.count <= bytes }),
            pairs.allSatisfy({ $0.count == 2 && !$0.contains("") })
        else {
            throw AdminError(.invalid, "invalid claims (valid: \(count) times CLAIM=PATTERN, of \(bytes) bytes each)")
        }
        let open = ["iss", "aud"] + pairs.filter { $0[1].allSatisfy("*?".contains) }.map { $0[0] }
        guard pairs.contains(where: { !open.contains($0[0]) }) else {
            throw AdminError(.invalid, "a role needs a claim that not every token matches, such as sub=NAME")
        }
    }
}
