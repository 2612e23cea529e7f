import S3Protocol
import StoreModel

/// The `Principal` or `NotPrincipal` element of a statement.
///
/// Source: IAM User Guide, "AWS JSON policy elements: Principal" and "NotPrincipal".
struct PolicyPrincipals: Hashable, Sendable {
    enum Name: Hashable, Sendable {
        case everyone
        /// The senders of requests without a signature, which are the only ones that a bucket's policy in MinIO judges.
        case anonymous
        /// All users of an account.
        case account(String)
        /// A user, by name or canonical id.
        ///
        /// If `account` is nil, the user may be in any account.
        case user(String, account: String?)
        case canonicalUser(String)
        /// A role, which matches the web identities that have assumed it, or only the identity with the session name
        /// `session` if that is set.
        ///
        /// All roles belong to the account of the root user. `account` matches if it is that account, or the sender's
        /// own account, which for a web identity is the account of the token's issuer.
        case role(String, account: String, session: String? = nil)
        /// A principal that sends no requests to this server: a service of AWS, or a user of GetFederationToken.
        case absent
        /// The users of an identity provider of AWS.
        ///
        /// They match no sender here, but S3 counts them as the public.
        case federated
    }

    var names: [Name]
    var isNegated: Bool

    static let all = PolicyPrincipals(names: [.everyone], isNegated: false)

    /// Whether a statement with this element applies to a sender.
    ///
    /// If the sender is a user who has named a role in AssumeRole (`narrowingRole`), a Deny statement for that role
    /// also applies to the sender. An Allow statement for that role does not, so assuming the role cannot give the user
    /// more permissions.
    func contains(_ principal: BucketPolicy.Principal?, isDenying: Bool) -> Bool {
        if self.contains(principal) { return true }
        guard isDenying, let principal, let role = principal.narrowingRole else { return false }
        return self.contains(.init(canonicalID: "", name: "", account: principal.account, role: role))
    }

    private func contains(_ principal: BucketPolicy.Principal?) -> Bool {
        // Naming an account in `NotPrincipal` does not exempt the account's users: each user has to be named.
        self.names.contains { name in
            if self.isNegated, case .account = name { return false }
            return name.matches(principal)
        } != self.isNegated
    }

    /// Whether the element includes an unlimited set of users.
    var isPublic: Bool {
        self.names.contains(.everyone) || self.names.contains(.anonymous) || self.names.contains(.federated)
    }
}

extension PolicyPrincipals.Name {
    fileprivate func matches(_ principal: BucketPolicy.Principal?) -> Bool {
        if self == .everyone { return true }
        guard let principal else { return self == .anonymous }
        return switch self {
        case .everyone: true
        case .account(let account): account == principal.account
        case .user(let name, let account):
            (account ?? principal.account) == principal.account
                && (name.hasSameBytes(as: principal.name) || name.hasSameBytes(as: principal.canonicalID))
        case .canonicalUser(let id): id.hasSameBytes(as: principal.canonicalID)
        case .role(let name, let account, let session):
            principal.role?.hasSameBytes(as: name) == true
                && (account == KeyUser.root.account || account == principal.account)
                && session?.hasSameBytes(as: principal.name) != false
        case .anonymous, .absent, .federated: false
        }
    }

    /// Parses a value of the principal type `AWS`; returns nil if the value is invalid.
    fileprivate init?(aws text: String) {
        if text == "*" {
            self = .everyone
        } else if Self.isAccount(text) {
            self = .account(text)
        } else {
            self.init(arn: text.split(separator: ":", maxSplits: 5, omittingEmptySubsequences: false))
        }
    }

    /// Parses an ARN such as `arn:aws:iam::123456789012:user/alice`.
    ///
    /// The ARN may also name `root`, a role or a session.
    private init?(arn parts: [Substring]) {
        guard parts.count == 6, parts[0] == "arn", parts[1] == "aws", parts[3].isEmpty, !parts[5].contains("*"),
            !parts[5].contains("?")
        else { return nil }
        let resource = parts[5].split(separator: "/", maxSplits: 1)
        let hasAccount = Self.isAccount(parts[4])
        switch (parts[2], resource.first, resource.count) {
        case ("iam", "root", 1) where hasAccount: self = .account(String(parts[4]))
        case ("iam", "user", 2) where hasAccount || parts[4].isEmpty:
            self = .user(String(resource[1]), account: hasAccount ? String(parts[4]) : nil)
        case ("iam", "role", 2) where hasAccount:
            // A path before the name is ignored, as it is in the parameter `RoleArn`.
            let name = resource[1].split(separator: "/").last ?? ""
            self = .role(String(name), account: String(parts[4]))
        case ("sts", "assumed-role", 2) where hasAccount:
            let names = resource[1].utf8.split(separator: UInt8(ascii: "/"), maxSplits: 1).map {
                String(decoding: $0, as: UTF8.self)
            }
            guard let role = names.first else { return nil }
            self = .role(role, account: String(parts[4]), session: names.dropFirst().first)
        // An origin access identity of CloudFront sends no requests to this server.
        case ("iam", "user", 2) where parts[4] == "cloudfront": self = .absent
        case ("sts", "federated-user", 2) where hasAccount: self = .absent
        default: return nil
        }
    }

    private static func isAccount(_ text: some StringProtocol) -> Bool {
        text.utf8.count == 12 && text.hasOnlyDigits
    }
}

extension PolicyPrincipals {
    private static let valid = """
        "*", or {"AWS": ...} with "*", an account of 12 digits, arn:aws:iam::ACCOUNT:root, \
        arn:aws:iam::ACCOUNT:user/NAME or the ARN of a role or session, or with CanonicalUser, \
        Service or Federated instead of AWS
        """

    /// - Throws: `MalformedPolicy`.
    init(_ value: JSONValue, isNegated: Bool) throws(S3Error) {
        self.isNegated = isNegated
        self.names = []
        if value == .text("*") {
            self.names = [.everyone]
            return
        }
        guard case .object(let kinds) = value, !kinds.isEmpty else { throw Self.invalid(value) }
        for (kind, names) in kinds.sorted(by: { ExactText($0.key) < ExactText($1.key) }) {
            guard let texts = names.texts else { throw Self.invalid(value) }
            for text in texts {
                guard let name = Self.name(kind, text: text) else {
                    throw Self.invalid(.text(text))
                }
                self.names.append(name)
            }
        }
    }

    private static func name(_ kind: String, text: String) -> Name? {
        if kind == "AWS" { return Name(aws: text) }
        guard !text.isEmpty, !text.contains("*") else { return nil }
        return switch kind {
        case "CanonicalUser": .canonicalUser(text)
        case "Service": .absent
        case "Federated": .federated
        default: nil
        }
    }

    static func invalid(_ value: JSONValue) -> S3Error {
        .malformedPolicy("Invalid principal in policy: \(value) (valid: \(Self.valid))")
    }
}
