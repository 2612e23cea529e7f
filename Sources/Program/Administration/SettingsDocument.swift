package import AdminAPI
package import EventsAPI
package import IdentityAPI
package import RemotesAPI
package import WebsitesAPI

/// All that operators and owners have set in a cluster, without objects: `/v1/settings`.
///
/// It has secret keys, which descriptions and mirrors omit.
package struct SettingsDocument: Sendable, Codable, AuditedBody, CustomStringConvertible, CustomReflectable {
    package struct Key: Sendable, Codable {
        package var id: String
        package var secret: String
        package var name: String
        package var user: KeyReport.User
        package var expires: UInt64?
        package var disabled: Bool?
        /// Its name is empty.
        package var policy: IdentityDocument.Policy?

        package init(id: String, secret: String, name: String, user: KeyReport.User) {
            self.id = id
            self.secret = secret
            self.name = name
            self.user = user
        }
    }

    package struct Bucket: Sendable, Codable {
        package var name: String
        /// Owner, ACL, versioning and documents in Base64: docs/format/records.md.
        package var settings: String

        package init(name: String, settings: String) {
            self.name = name
            self.settings = settings
        }
    }

    /// The version of this format: 2 if release 0.2.0 would ignore restrictions of keys or users.
    package var format = 1
    package var keys: [Key] = []
    package var identities: IdentityDocument?
    package var remotes: [RemoteDocument]?
    package var webhooks: [WebhookDocument]?
    package var buckets: [Bucket] = []
    /// The domains of the web sites of these buckets.
    package var domains: [DomainDocument]?
    /// Users by canonical id.
    package var quotas: [QuotaReport] = []
    /// In an import: the entries to apply, such as `bucket/photos`, `key/*` or `*`; a cluster with settings needs them.
    package var entries: [String]?

    package init() {}

    package var withoutSecrets: Self {
        var document = self
        for index in self.keys.indices { document.keys[index].secret = "" }
        document.identities = self.identities?.withoutSecrets
        document.remotes = self.remotes?.map(\.withoutSecrets)
        document.webhooks = self.webhooks?.map(\.withoutSecrets)
        return document
    }

    package var description: String {
        let counts = [
            (self.identities?.policies?.count, "policies"),
            (self.identities?.users?.count, "users"),
            (self.identities?.groups?.count, "groups"),
            (self.identities?.issuers?.count, "issuers"),
            (self.identities?.roles?.count, "roles"),
            (self.remotes?.count, "remotes"),
            (self.webhooks?.count, "webhooks"),
            (self.domains?.count, "domains"),
        ]
        return "\(self.keys.count) keys, \(self.buckets.count) buckets, \(self.quotas.count) quotas"
            + counts.map { count, name in count ?? 0 > 0 ? ", \(count ?? 0) \(name)" : "" }.joined()
    }

    package var customMirror: Mirror { Mirror(self, children: []) }
}
