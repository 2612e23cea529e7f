import AdminAPI

/// Policies, users, groups, issuers and roles: the body of `GET` and `PUT /v1/identities`.
///
/// In a request each entry creates or replaces the one with its name, and all others stay. Source:
/// docs/reference/admin-api.md, "Identities".
package struct IdentityDocument: Sendable, Codable, AuditedBody {
    package struct Policy: Sendable, Codable {
        package var name: String
        /// The policy, as JSON text.
        package var document: String
        /// Whether the policy is evaluated by MinIO's rules instead of Amazon's.
        package var minio: Bool?
        /// Whether Triolet has defined this policy; only responses have the field.
        package var builtIn: Bool?

        package init(name: String, document: String) {
            self.name = name
            self.document = document
        }
    }

    /// A user.
    ///
    /// If a request omits a field, that field keeps its value.
    package struct User: Sendable, Codable {
        package var name: String
        /// The canonical id of the user; by default a new user gets a random one, from which its account follows.
        package var id: String?
        package var account: String?
        package var policies: [String]?
        package var disabled: Bool?
        /// Whether the user may create buckets without an Allow of a policy.
        package var createsBuckets: Bool?
        /// Whether built-in policies and the policies of its sessions have MinIO's meaning for the user.
        package var minio: Bool?

        package init(name: String) { self.name = name }
    }

    package struct Group: Sendable, Codable {
        package var name: String
        package var members: [String]?
        package var policies: [String]?
        /// Whether the group's policies allow nothing; if a request omits the field, the group keeps its state.
        package var disabled: Bool?

        package init(name: String) { self.name = name }
    }

    package struct Issuer: Sendable, Codable, AuditedBody, CustomReflectable {
        package var name: String
        package var url: String
        /// The address under which nodes reach what the issuer publishes under `url`.
        package var discoveryUrl: String?
        /// Whether `url` and `discoveryUrl` may have plain HTTP on another machine.
        package var allowHttp: Bool?
        package var caFile: String?
        package var tokenFile: String?
        package var scopes: [String]?
        /// The client secret for the sign-in to the console; only the export of the settings returns it.
        package var clientSecret: String?

        package init(name: String, url: String) {
            self.name = name
            self.url = url
        }

        package var withoutSecrets: Self {
            var issuer = self
            issuer.url = self.url.urlWithoutSecrets
            issuer.discoveryUrl = self.discoveryUrl?.urlWithoutSecrets
            issuer.clientSecret = nil
            return issuer
        }

        package var customMirror: Mirror { Mirror(self, children: ["name": self.name]) }
    }

    package struct Role: Sendable, Codable {
        /// Which pages of the console the holders of a role may use.
        package enum Console: String, Sendable, Codable, CaseIterable {
            case off, buckets, cluster
        }

        package var name: String
        package var issuer: String
        package var audience: String
        /// The conditions that a token has to meet, each of the form `CLAIM=PATTERN`.
        package var claims: [String]
        package var policies: [String]?
        package var policyClaim: String?
        /// The claims that the role's policies may use as `jwt:CLAIM`.
        package var passedClaims: [String]?
        package var sessionSeconds: Int?
        package var console: Console?
        /// Whether the role is disabled; if a request omits the field, the role keeps its state.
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
    /// The names of the policies to attach.
    package var attach: [String]?
    package var detach: [String]?
    /// The names of the users to add to the group; a group that does not exist is created.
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

/// The response of `GET /v1/explanation`: whether a request would be allowed, and why.
package struct ExplanationReport: Sendable, Codable {
    package var allowed: Bool
    /// The rule that decides the request, for example `statement 2 (Home) of the policy team`.
    package var reason: String

    package init(allowed: Bool, reason: String) {
        self.allowed = allowed
        self.reason = reason
    }
}

/// The response of `GET /v1/issuers/NAME/check`.
package struct IssuerReport: Sendable, Codable {
    /// The number of public keys that the node has just fetched from the issuer.
    package var keys: Int

    package init(keys: Int) { self.keys = keys }
}

extension IdentityDocument {
    /// The document without `disabled: false`, so that its import leaves a user, group or role disabled that has been
    /// disabled since.
    package var enablingNothing: Self {
        func kept<Entry>(_ entries: [Entry]?, _ isDisabled: WritableKeyPath<Entry, Bool?>) -> [Entry]? {
            entries?.map { entry in
                var entry = entry
                if entry[keyPath: isDisabled] == false { entry[keyPath: isDisabled] = nil }
                return entry
            }
        }
        var document = self
        document.users = kept(self.users, \.disabled)
        document.groups = kept(self.groups, \.disabled)
        document.roles = kept(self.roles, \.disabled)
        return document
    }
}
