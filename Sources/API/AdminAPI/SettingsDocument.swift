/// All that operators and owners have set in a cluster, without objects: `/v1/settings`.
///
/// It has secret keys, which descriptions and mirrors omit.
package struct SettingsDocument: Sendable, Codable, CustomStringConvertible, CustomReflectable {
    package struct Key: Sendable, Codable {
        package var id: String
        package var secret: String
        package var name: String
        package var user: KeyReport.User

        package init(id: String, secret: String, name: String, user: KeyReport.User) {
            self.id = id
            self.secret = secret
            self.name = name
            self.user = user
        }
    }

    package struct Bucket: Sendable, Codable {
        package var name: String
        /// Owner, access list, versioning and documents in Base64: docs/format/records.md.
        package var settings: String

        package init(name: String, settings: String) {
            self.name = name
            self.settings = settings
        }
    }

    /// The version of this format.
    package var format = 1
    package var keys: [Key] = []
    package var buckets: [Bucket] = []
    /// Users by canonical id.
    package var quotas: [QuotaReport] = []

    package init() {}

    package var description: String {
        "\(self.keys.count) keys, \(self.buckets.count) buckets, \(self.quotas.count) quotas"
    }

    package var customMirror: Mirror { Mirror(self, children: []) }
}
