import AdminAPI

/// Policies, users, groups, issuers and roles: the body of `GET` and `PUT /v1/identities`.
///
/// In a request each entry creates or replaces the one with its name, and all others stay. Source:
/// docs/reference/admin-api.md, "Identities".
package struct IdentityDocument: Sendable, Codable, AuditedBody {
    package struct Policy: Sendable, Codable {
        package var name: String
        /// The JSON text.
        package var document: String
        /// Whether it has the meaning that it has in MinIO.
        package var minio: Bool?
        /// Only in responses.
        package var builtIn: Bool?

        package init(name: String, document: String) {
            self.name = name
            self.document = document
        }
    }

    /// A field that a request omits stays as it is.
    package struct User: Sendable, Codable {
        package var name: String
        /// By default id and account follow from the name.
        package var id: String?
        package var account: String?
        package var policies: [String]?
        package var disabled: Bool?
        /// Whether the user may create buckets without an Allow of a policy.
        package var createsBuckets: Bool?

        package init(name: String) { self.name = name }
    }

    package struct Group: Sendable, Codable {
        package var name: String
        package var members: [String]?
        package var policies: [String]?

        package init(name: String) { self.name = name }
    }

    package struct Issuer: Sendable, Codable, AuditedBody, CustomReflectable {
        package var name: String
        package var url: String
        package var caFile: String?
        package var tokenFile: String?
        package var scopes: [String]?
        /// No response has it, except the export of the settings.
        package var clientSecret: String?

        package init(name: String, url: String) {
            self.name = name
            self.url = url
        }

        package var withoutSecrets: Self {
            var issuer = self
            issuer.url = self.url.urlWithoutSecrets
            issuer.clientSecret = nil
            return issuer
        }

        package var customMirror: Mirror { Mirror(self, children: ["name": self.name]) }
    }

    package struct Role: Sendable, Codable {
        /// The pages of the console to which a role signs in.
        package enum Console: String, Sendable, Codable, CaseIterable {
            case off, buckets, cluster
        }

        package var name: String
        package var issuer: String
        package var audience: String
        /// Conditions, each `CLAIM=PATTERN`.
        package var claims: [String]
        package var policies: [String]?
        package var policyClaim: String?
        package var sessionSeconds: Int?
        package var console: Console?
        /// If a request omits it, it stays as it is.
        package var disabled: Bool?

        package init(name: String, issuer: String, audience: String, claims: [String]) {
            self.name = name
            self.issuer = issuer
            self.audience = audience
            self.claims = claims
        }
    }

    package var policies: [Policy]?
    package var users: [User]?
    package var groups: [Group]?
    package var issuers: [Issuer]?
    package var roles: [Role]?

    package init(
        policies: [Policy]? = nil,
        users: [User]? = nil,
        groups: [Group]? = nil,
        issuers: [Issuer]? = nil,
        roles: [Role]? = nil
    ) {
        self.policies = policies
        self.users = users
        self.groups = groups
        self.issuers = issuers
        self.roles = roles
    }

    package var withoutSecrets: Self {
        var document = self
        document.issuers = self.issuers?.map(\.withoutSecrets)
        return document
    }
}

/// Body of `PATCH /v1/identities/KIND/NAME`: changes of one user, group or role.
package struct IdentityPatch: Sendable, Codable {
    /// Names of policies.
    package var attach: [String]?
    package var detach: [String]?
    /// Names of users; the first member creates its group.
    package var addMembers: [String]?
    package var removeMembers: [String]?
    package var disabled: Bool?

    package init(
        attach: [String]? = nil,
        detach: [String]? = nil,
        addMembers: [String]? = nil,
        removeMembers: [String]? = nil,
        disabled: Bool? = nil
    ) {
        self.attach = attach
        self.detach = detach
        self.addMembers = addMembers
        self.removeMembers = removeMembers
        self.disabled = disabled
    }
}

/// `GET /v1/explanation`.
package struct ExplanationReport: Sendable, Codable {
    package var allowed: Bool
    /// What decides: `statement 2 (Home) of the policy team`.
    package var reason: String

    package init(allowed: Bool, reason: String) {
        self.allowed = allowed
        self.reason = reason
    }
}

/// `GET /v1/issuers/NAME/check`.
package struct IssuerReport: Sendable, Codable {
    /// The public keys that the node has just fetched.
    package var keys: Int

    package init(keys: Int) { self.keys = keys }
}
