import AccessPolicy
import Cryptography
import S3Protocol
package import StoreModel

/// The role of a web identity.
package struct AssumedRole: Sendable {
    package let name: String
    let issuerURL: String
    package let console: RoleRecord.Console

    package static func arn(of name: String) -> String {
        "arn:aws:iam::\(KeyUser.root.account):role/\(name)"
    }
}

/// One value of the register `access keys`, prepared so that a request only looks up its key.
package final class IdentityIndex: Sendable {
    package let record: AccessKeysRecord
    let users: UserDirectory
    /// By access key: all but the root key.
    let credentials: [String: Credential]
    /// By name: each user but root, with the policies of itself and of its groups.
    let members: [String: (user: S3User, isDisabled: Bool)]
    /// See ``Credentials/decidingTags()``.
    let decidingTags: Set<String>
    private let policies: [String: IdentityPolicy]

    /// The built-in policies as users from MinIO have them.
    private static let builtInOfMinIO = Dictionary(
        uniqueKeysWithValues: StoredPolicy.builtIn.map { name, policy in
            (name, IdentityPolicy(StoredPolicy(policy.text, isOfMinIO: true), origin: "the policy \(name)"))
        }
    )

    /// Parses only those named policies that differ from the ones of `previous`.
    init(_ record: AccessKeysRecord, fixed: FixedCredentials, previous: IdentityIndex? = nil) {
        var policies: [String: IdentityPolicy] = [:]
        for (name, stored) in record.identities.allPolicies {
            let known = previous?.policies[name]
            policies[name] = known?.stored == stored ? known : IdentityPolicy(stored, origin: "the policy \(name)")
        }
        let users = fixed.directory.adding(
            record.users.filter { $0 != .root }.map {
                S3User(id: $0.id, displayName: $0.name, account: $0.account)
            }
        )
        let members = Self.members(of: users, in: record.identities, policies: policies)

        var credentials: [String: Credential] = [:]
        for key in record.keys {
            guard var (user, status) = key.user == .root ? (fixed.root, .init()) : members[key.user.id] else {
                continue
            }
            var rules = user.rules
            rules.boundaries = key.policy.map { [IdentityPolicy($0, origin: "the key's policy")] } ?? []
            if key.user == .root {
                // Only `mc admin` and imports from MinIO give root further keys.
                rules.policies = [.ofRootInMinIO]
                rules.isOfMinIO = true
            }
            rules.attributes.minIOType = key.user == .root ? .root : key.id == key.user.name ? .user : .derived
            user = S3User(user, rules: rules)
            status.expiry = key.expiry.map { CalendarTime(seconds: Int64(clamping: $0)) }
            status.isDisabled = status.isDisabled || key.isDisabled
            status.generation.append(key.created.microseconds)
            credentials[key.id] = Credential(secret: SecretKey(key.secret.revealed), owner: user, status: status)
        }
        for (id, credential) in fixed.credentials {
            credentials[id] = members[credential.owner.id].map {
                Credential(secret: credential.secret, owner: $0.user, status: $0.status)
            }
        }
        self.record = record
        self.users = users
        self.policies = policies
        self.credentials = credentials
        let all = policies.values + credentials.values.flatMap(\.owner.rules.boundaries)
        self.decidingTags = Set(all.flatMap(\.parsed.decidingTags))
        // A record may be older than the user of its name in the users file, and then has another id.
        self.members = Dictionary(members.values.map { ($0.user.displayName, ($0.user, $0.status.isDisabled)) }) {
            fixed.directory.byID[$0.0.id] == nil ? $1 : $0
        }
    }

    /// By canonical id, each user but root with its policies and its status.
    private static func members(
        of users: UserDirectory,
        in identities: Identities,
        policies: [String: IdentityPolicy]
    ) -> [String: (user: S3User, status: Credential.Status)] {
        var inherited: [String: Set<String>] = [:]
        var ofDisabledGroups: [String: Set<String>] = [:]
        for group in identities.groups.values {
            for member in group.members {
                if group.isDisabled {
                    ofDisabledGroups[member, default: []].formUnion(group.policies)
                } else {
                    inherited[member, default: []].formUnion(group.policies)
                }
            }
        }
        let disabled = Set(ofDisabledGroups.values.joined())
        let denials = policies.filter { disabled.contains($0.key) }.compactMapValues { IdentityPolicy(denialsOf: $0) }
        let byID = Dictionary(identities.users.values.map { ($0.user.id, $0) }) { first, _ in first }
        return users.byID.filter { $0.value != users.root }.mapValues { user in
            // A user keeps its restrictions if the users file changes its name, or its id.
            let record = byID[user.id] ?? identities.users[user.displayName]
            var status = Credential.Status()
            status.generation = [record?.epoch ?? 0]
            guard let record else { return (user, status) }
            status.isDisabled = record.isDisabled
            let names = inherited[record.user.name, default: []].union(record.policies).sorted()
            var rules = IdentityRules(createsBuckets: record.createsBuckets)
            rules.policies = names.compactMap { name in
                record.isOfMinIO && identities.policies[name] == nil ? Self.builtInOfMinIO[name] : policies[name]
            }
            // A disabled group keeps its denials, or disabling it would give its members further rights.
            rules.policies += ofDisabledGroups[record.user.name, default: []].sorted().compactMap { denials[$0] }
            rules.isOfMinIO = record.isOfMinIO
            return (S3User(user, rules: rules), status)
        }
    }

    /// The parent of the sessions that a key has in a role: the role's policies are a boundary.
    ///
    /// - Returns: nil if the role does not exist or is disabled.
    package func narrow(_ key: Credential, toRole name: String) -> Credential? {
        guard let role = self.record.identities.roles[name], !role.isDisabled else { return nil }
        var rules = key.owner.rules
        rules.boundaries.append(
            IdentityPolicy(uniting: role.policies.compactMap { self.policies[$0] }, origin: "the role \(name)")
        )
        var status = key.status
        status.generation.append(role.epoch)
        return Credential(
            secret: key.secret,
            owner: S3User(key.owner, rules: rules),
            previousSecret: key.previousSecret,
            status: status
        )
    }

    /// The parent of the sessions of a web identity; nil if its role does not exist or is disabled.
    ///
    /// Its id follows from the issuer's URL and the subject. Its name is `ISSUER:SUBJECT` with escaped slashes, so
    /// `home/${aws:username}/*` never reaches into the folder of another one.
    package func credential(of identity: WebIdentity) -> Credential? {
        guard let role = self.record.identities.roles[identity.role], !role.isDisabled,
            let url = self.record.identities.issuers[role.trust.issuer]?.url
        else { return nil }
        let subject = identity.subject.unicodeScalars.map {
            $0 == "%" ? "%25" : $0 == "/" ? "%2F" : String($0)
        }
        let name = "\(role.trust.issuer):\(subject.joined())"
        // The name of a user in the users file can begin like that of a web identity.
        guard self.members[name] == nil else { return nil }
        let user = S3User(
            id: Hexadecimal.text(Digest.sha256(of: Array("\(url)\n\(identity.subject)".utf8))),
            displayName: name,
            account: Digest.sha256(of: Array(url.utf8)).prefix(12).map { "\($0 % 10)" }.joined(),
            role: AssumedRole(name: identity.role, issuerURL: url, console: role.console)
        )
        let names = role.policies.filter { identity.policies?.contains($0) ?? true }
        var rules = IdentityRules(policies: names.compactMap { self.policies[$0] }, createsBuckets: false)
        let claims = role.trust.passedClaims.enumerated().map {
            ($1.lowercased(), identity.claims.dropFirst($0).first ?? [])
        }
        rules.attributes.claims = Dictionary(claims) { first, _ in first }
        var status = Credential.Status()
        status.generation = [role.epoch]
        // No request is verified by this secret; it only binds sessions to the issuer.
        return Credential(secret: SecretKey(url), owner: S3User(user, rules: rules), status: status)
    }
}
