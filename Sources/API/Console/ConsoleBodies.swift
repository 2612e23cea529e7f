import AdminAPI

/// Body of `POST /api/session`.
struct SignInRequest: Codable, Sendable, CustomReflectable {
    let accessKey: String
    let secretKey: String
    let adminToken: String?

    var customMirror: Mirror { Mirror(self, children: []) }
}

/// The roles that sign in through a provider: `GET /api/providers`.
struct ProviderList: Codable, Sendable {
    struct Provider: Codable, Sendable {
        let role: String
        let issuer: String
    }

    let providers: [Provider]
}

/// The beginning of a sign-in: `GET /api/providers/ROLE`.
struct ProviderRedirect: Codable, Sendable {
    /// The page of the provider.
    let url: String
    /// The browser keeps these two, and accepts only a code that comes with this state.
    let state: String
    let verifier: String
}

/// Body of `POST /api/provider-session`.
struct ProviderAnswer: Codable, Sendable, CustomReflectable {
    let role: String
    let redirectUri: String
    let verifier: String
    let code: String

    var customMirror: Mirror { Mirror(self, children: []) }
}

/// A session, and what the pages need to know of the node.
struct SessionReport: Codable, Sendable {
    /// For the header `Authorization: Bearer TOKEN`; only in the response to a sign-in.
    var token: String?
    let accessKey: String
    let user: String
    /// Set after a sign-in through a provider; the access key is a temporary one then.
    let role: String?
    /// Whether the session may use the admin API.
    let admin: Bool
    /// In seconds since 1970.
    let expires: Int64
    /// The address for S3 clients.
    let endpoint: String
    let region: String
    let version: String
}

/// The buckets that a user owns or was granted: `GET /api/buckets`.
struct VisibleBuckets: Codable, Sendable {
    struct Bucket: Codable, Sendable {
        let name: String
        /// In seconds since 1970.
        let created: Double
        /// Whether the user is its owner, or root.
        let owned: Bool
        /// Null unless it is owned, like the fields below.
        var `public`: Bool?
        /// `never`, `enabled` or `suspended`.
        var versioning: String?
        /// The kinds of settings that exist: `policy`, `cors`, `lifecycle`, ...
        var documents: [String]?
        var usage: UsageReport?
        var quota: QuotaReport?
    }

    let buckets: [Bucket]
}

/// Body of `POST /api/links` and `POST /api/downloads`.
struct LinkRequest: Codable, Sendable {
    let bucket: String
    let key: String
    let version: String?
    /// How long a share link is valid: 1 to 604,800; by default 3,600.
    let seconds: Int?
}

struct Link: Codable, Sendable {
    let url: String
}
