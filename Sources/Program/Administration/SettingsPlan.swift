package import AdminAPI
import EventsAPI
import FoundationEssentials
import IdentityAPI
import ObjectStore
import RemotesAPI
import S3Gateway
import S3Protocol
import StoreModel
import WebsitesAPI

/// What the import of a document of settings would change in a cluster.
///
/// An old export cannot tell what was lost from what was revoked on purpose. So in a cluster that has settings, only
/// the entries that the operator names are applied. Source: docs/operate/backup.md, "Settings".
package struct SettingsPlan {
    package struct Change: Sendable, Codable {
        /// For example `bucket/photos`.
        package let entry: String
        /// The fields that the file would replace; empty for an entry that the cluster lacks.
        package let fields: [String]
        /// Whether the import applies it.
        package var isSelected: Bool
        /// Whether the entry is a bucket that would allow requests without a key, and does not now.
        package var becomesPublic = false
    }

    /// The entries of the file that differ from the cluster.
    package private(set) var changes: [Change] = []
    /// Whether the cluster has settings, the file differs, and no entry is named.
    package let needsEntries: Bool
    /// The file, cut down to the selected changes.
    package private(set) var selection: SettingsDocument

    /// - Throws: if the file has no entry of a given name, or a selected entry would lack its restrictions.
    package init(importing file: SettingsDocument, into present: SettingsDocument) throws(AdminError) {
        let known = Dictionary(present.all.map { ($0.name, $0.fields) }) { first, _ in first }
        let patterns = file.entries ?? (known.isEmpty ? ["*"] : [])
        let named = Set(patterns)
        let entries = file.all
        let valid = Set(entries.flatMap(\.patterns))
        if let name = patterns.first(where: { !valid.contains($0) && $0 != "*" }) {
            throw AdminError(.invalid, "the file has no entry \(name) (expected for example bucket/photos, key/* or *)")
        }
        let opened = file.publicBuckets.subtracting(present.publicBuckets)
        for entry in entries {
            let fields = known[entry.name].map(entry.differences)
            guard fields?.isEmpty != true else { continue }
            let isSelected = entry.patterns.contains(where: named.contains)
            var change = Change(entry: entry.name, fields: fields ?? [], isSelected: isSelected)
            change.becomesPublic = opened.contains(entry.name)
            self.changes.append(change)
        }
        self.needsEntries = patterns.isEmpty && !self.changes.isEmpty
        self.selection = file.keeping(Set(self.changes.filter(\.isSelected).map(\.entry)))
        self.selection.entries = ["*"]
        try self.checkRestrictions(in: file, besides: present)
    }

    /// Refuses a user that would return without its record or its groups, which may have denials.
    private func checkRestrictions(in file: SettingsDocument, besides present: SettingsDocument) throws(AdminError) {
        let skipped = Set(self.changes.filter { !$0.isSelected }.map(\.entry))
        let existing = Set(present.users)
        for user in self.selection.users where !existing.contains(user) {
            let groups = (file.identities?.groups ?? []).filter { $0.members?.contains(user) == true }
            let needed = (["user/\(user)"] + groups.map { "group/\($0.name)" }).filter(skipped.contains)
            guard needed.isEmpty else {
                throw AdminError(
                    .invalid,
                    "\(user) would lack its restrictions: also name \(needed.joined(separator: ", "))"
                )
            }
        }
    }
}

extension SettingsDocument {
    fileprivate struct Entry {
        let name: String
        let fields: [String: JSONValue]

        /// The names by which an operator selects the entry.
        var patterns: [String] { [self.name, self.name.prefix { $0 != "/" } + "/*", "*"] }

        func differences(from present: [String: JSONValue]) -> [String] {
            // An import keeps these fields if the file omits them.
            let keepsAll = self.name.hasPrefix("user/") || self.name.hasPrefix("webhook/")
            let reset = present.keys.filter { !keepsAll && ($0 != "disabled" || self.name.hasPrefix("key/")) }
            return Set(reset).union(self.fields.keys).filter { self.fields[$0] != present[$0] }.sorted()
        }
    }

    /// The names of all entries.
    var entryNames: [String] { self.all.map(\.name) }

    fileprivate var publicBuckets: Set<String> {
        let all = self.buckets.filter { bucket in
            guard let name = BucketName(bucket.name), let settings = bucket.decoded else { return false }
            return BucketSummary(name: name, created: HybridTime(microseconds: 0), settings: settings).isPublic
        }
        return Set(all.map { "bucket/" + $0.name })
    }

    fileprivate var users: [String] { self.keys.map(\.user.name) + (self.identities?.users ?? []).map(\.name) }

    fileprivate var all: [Entry] {
        var entries: [Entry] = []
        _ = self.filter { name, value in
            entries.append(Entry(name: name, fields: (value as? Bucket)?.fields ?? Self.fields(of: value)))
            return true
        }
        return entries
    }

    fileprivate func keeping(_ names: Set<String>) -> Self { self.filter { name, _ in names.contains(name) } }

    /// The document with the entries that `isKept` accepts by their names and values.
    private func filter(_ isKept: (String, any Encodable) -> Bool) -> Self {
        func kept<Value: Encodable>(_ kind: String, _ values: [Value]?, _ name: (Value) -> String) -> [Value]? {
            values?.filter { isKept("\(kind)/\(name($0))", $0) }
        }
        var document = self
        document.keys = kept("key", self.keys, \.id) ?? []
        document.identities = self.identities.map {
            IdentityDocument(
                policies: kept("policy", $0.policies, \.name),
                users: kept("user", $0.users, \.name),
                groups: kept("group", $0.groups, \.name),
                issuers: kept("issuer", $0.issuers, \.name),
                roles: kept("role", $0.roles, \.name)
            )
        }
        document.remotes = kept("remote", self.remotes, \.name)
        document.webhooks = kept("webhook", self.webhooks, \.name)
        document.buckets = kept("bucket", self.buckets, \.name) ?? []
        document.domains = kept("domain", self.domains, \.domain)
        document.quotas =
            kept("quota", self.quotas) { $0.bucket.map { "bucket/\($0)" } ?? "user/\($0.user ?? "")" } ?? []
        return document
    }

    private static func fields(of value: any Encodable) -> [String: JSONValue] {
        guard let data = try? AdminJSON.encode(value),
            case .object(let fields)? = try? JSONReader.value(of: Array(data))
        else { return [:] }
        return fields
    }
}

extension SettingsDocument.Bucket {
    /// Nil if the settings cannot be read.
    var decoded: BucketSettings? {
        Data(base64Encoded: self.settings).flatMap { try? BucketSettings(decoding: Array($0)) }
    }

    /// The settings that an import restores, without what each cluster assigns itself; nil if they cannot be read.
    fileprivate var fields: [String: JSONValue]? {
        guard var settings = self.decoded else { return nil }
        settings.pauseReplication(at: HybridTime(microseconds: 0))
        if let rules = try? settings.notificationRules() {
            settings[.notification] = NotificationRules(rules.rules).encoded
        }
        let list = ACL(owner: "", grants: settings.access.grants, isOwnerLimited: settings.access.isOwnerLimited)
        var fields = [
            "owner": Array(settings.access.owner.utf8), "acl": list.encoded,
            "versioning": Array("\(settings.versioning)".utf8),
        ]
        for kind in BucketDocument.Kind.restored { fields["\(kind)"] = settings[kind] }
        return fields.mapValues { .text(Data($0).base64EncodedString()) }
    }
}
