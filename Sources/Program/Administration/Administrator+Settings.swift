import AdminAPI
import AdminCore
import Content
import Coordinator
import EventsAPI
import FoundationEssentials
import HTTPServer
import IdentityAPI
import MetadataClient
import ObjectStore
import RemotesAPI
package import StoreModel
import WebsitesAPI

/// Export and import of keys, identities, buckets and quotas.
extension Administrator {
    private var store: Coordinator { self.access.store }

    func exportSettings() async throws -> SettingsDocument {
        let buckets = try await self.store.bucketsWithDocuments()
        var servers = try await self.store.servers()
        // The document names buckets without their ids, so it would give an orphaned domain to a later bucket.
        let ids = Set(buckets.map(\.id))
        servers.domains.removeAll { !ids.contains($0.bucketID) }
        return SettingsDocument(
            try await self.store.accessKeys(),
            servers: servers,
            buckets: buckets.map { ($0.name, $0.settings) },
            quotas: try await self.store.metadata.quotas()
        )
    }

    /// Applies the entries that the document names; in a cluster without settings all by default.
    func importSettings(_ document: SettingsDocument) async throws {
        try document.checkFormat()
        // The command sends a long selection in parts, for each of which a plan would read all buckets.
        guard document.entries != ["*"] else { return try await self.restore(document) }
        let plan = try SettingsPlan(importing: document, into: try await self.exportSettings())
        guard !plan.needsEntries else {
            let some = plan.changes.prefix(10).map(\.entry).joined(separator: ", ")
            throw AdminError(
                .conflict,
                "the cluster has settings, and \(plan.changes.count) entries differ, such as \(some):"
                    + " name those to apply in the field entries"
            )
        }
        try await self.restore(plan.selection)
    }

    /// Applies the identities and webhooks that a tool provides, and withdraws those that it no longer does.
    func manageSettings(_ document: SettingsDocument, as manager: String) async throws -> ManagedReport {
        try document.checkFormat()
        try AdminError.require(KeyRoster.isNewName(manager), "name (valid: 1 to 64 letters, digits and +=,.@_-)")
        guard document.keys.isEmpty, document.buckets.isEmpty, document.quotas.isEmpty, document.remotes == nil,
            document.domains == nil
        else { throw AdminError(.invalid, "a managed file has only identities and webhooks") }
        let entries = ManagedEntries(document.entryNames, of: manager)
        let imports = try await self.store.accessKeys().imports
        try entries.checkAreOwn(in: imports)
        for webhook in document.webhooks ?? [] { _ = try await self.features.events.set(webhook) }
        // Webhooks go first, since the change of the identities forgets which entries have vanished.
        let present = try await self.store.servers().webhooks
        for name in entries.vanished("webhook", from: imports) where present[name] != nil {
            try await self.features.events.deleteWebhook(name)
        }
        try await self.features.identity.set(document.identities ?? IdentityDocument(), managedBy: entries)
        return ManagedReport(withdrawn: entries.vanished(from: imports))
    }

    /// Validates keys and buckets before it changes anything.
    private func restore(_ document: SettingsDocument) async throws {
        let keys = try document.keys.map(AccessKey.init)
        let remotes = try (document.remotes ?? []).map { ($0.name, try RemoteRecord(checking: $0)) }
        let buckets = try document.buckets.map { bucket throws(AdminError) in
            guard var settings = bucket.decoded,
                (try? settings.checkDocuments(changedFrom: nil)) != nil, settings.keepsObjectLock(of: BucketSettings())
            else {
                throw AdminError(.invalid, "invalid settings of the bucket \(bucket.name)")
            }
            settings[.upstream] = nil
            settings[.pointTarget] = nil
            // The snapshot of a publication is not restored, and the site must not serve drafts instead.
            if settings[.publication] != nil { settings.publication = .lost }
            settings.pauseReplication(at: self.store.metadata.ballots.now())
            return (try NodeAccess.bucketName(bucket.name, kind: .invalid), settings)
        }
        let present = try await self.store.servers().remotes
        for (name, remote) in remotes { try present[name]?.checkAddress(of: remote, named: name) }
        for webhook in document.webhooks ?? [] { _ = try await self.features.events.set(webhook) }
        if !keys.isEmpty || document.identities != nil {
            try await self.features.identity.set(
                document.identities ?? IdentityDocument(),
                adding: try await self.missing(of: keys),
                isRestore: true
            )
        }
        for (name, settings) in buckets {
            try await self.restore(name, settings: settings)
        }
        for (name, remote) in remotes { try await self.features.remotes.set(remote, named: name) }
        if let domains = document.domains {
            try await self.features.websites.give(domains)
            for domain in domains { self.audit(domain, of: "domains/\(domain.domain)", .changed) }
        }
        for quota in document.quotas {
            try await self.access.set(quota, isUserKnown: true)
            let subject = quota.bucket.map { "buckets/\($0)" } ?? "users/\(quota.user ?? "")"
            self.audit(quota, of: "quotas/" + subject, .changed)
        }
    }

    /// Gives an entry a line in the audit log, since that of the request cuts a long document.
    private func audit(_ values: some Encodable, of entry: String, _ kind: AuditEvent.Change.Kind) {
        AuditNote.current?.record([.init(of: entry, kind, values: AuditNote.text(of: values))])
    }

    /// The keys that the cluster lacks.
    private func missing(of keys: [AccessKey]) async throws -> [AccessKey] {
        let present = try await self.store.accessKeys().keys
        return try keys.filter { key in
            guard let other = present.first(where: { $0.id == key.id }) else { return true }
            guard
                (other.secret, other.user, other.expiry, other.policy) == (
                    key.secret, key.user, key.expiry, key.policy
                ), other.isDisabled == key.isDisabled
            else {
                throw AdminError(
                    .conflict,
                    "the key \(key.id) has another secret, user, expiry, policy or status than in the file:"
                        + " remove it from the file to keep it as it is, or delete it to get the file's"
                )
            }
            return false
        }
    }

    private func restore(_ name: BucketName, settings: BucketSettings) async throws {
        let values = SettingsDocument.Bucket(name: name.text, settings: Data(settings.encoded).base64EncodedString())
        do throws(ClusterError) {
            try await self.store.restoreBucket(name, settings: settings)
            return self.audit(values, of: "buckets/\(name)", .created)
        } catch {
            guard error.code == .bucketAlreadyOwned else { throw error }
        }
        let existing = try await self.store.bucket(name)
        let bucket = BucketReference(name, id: existing.id)
        let present = existing.settings
        if present.access.owner != settings.access.owner {
            let page = try await self.store.listVersions(
                ListVersionsRequest(bucket: name, prefix: [], after: nil, limit: 1)
            )
            guard page.entries.isEmpty, page.next == nil, existing.snapshots.isEmpty else {
                throw AdminError(
                    .conflict,
                    "\(name) is another bucket, with objects of another owner: leave its entry out"
                )
            }
        }
        var settings = settings
        if present.hasObjectLock, !settings.hasObjectLock {
            // A bucket never loses its object lock.
            settings.versioning = .enabled
            settings[.objectLock] = present[.objectLock]
        }
        // No document undoes a promotion, or shortens the life of recovery points.
        if present.pointTarget != nil { settings[.acceptedSource] = present[.acceptedSource] }
        var changes: [BucketSetting] = present.access == settings.access ? [] : [.access(settings.access)]
        if let lost = settings[.publication], present[.publication] == nil,
            [.website, .policy].contains(where: { settings[$0] != present[$0] })
        {
            changes.insert(.replacement(.publication, of: nil, by: lost), at: 0)
        }
        // A bucket never returns to the time before versioning.
        if settings.versioning != present.versioning, settings.versioning != .never {
            changes.append(.versioning(settings.versioning))
        }
        for kind in BucketDocument.Kind.restored where settings[kind] != present[kind] {
            changes.append(.document(kind, settings[kind]))
        }
        // The line precedes the changes, since only some of them may succeed.
        if !changes.isEmpty { self.audit(values, of: "buckets/\(name)", .changed) }
        for change in changes { try await self.store.set(change, of: bucket) }
    }
}

extension SettingsDocument {
    fileprivate func checkFormat() throws(AdminError) {
        guard [1, 2].contains(self.format) else {
            throw AdminError(.invalid, "unknown format \(self.format) of settings (valid: 1, 2)")
        }
    }

    package init(
        _ record: AccessKeysRecord,
        servers: ServersRecord,
        buckets: [(BucketName, BucketSettings)],
        quotas: [Quota]
    ) {
        self.init()
        self.keys = record.keys.map {
            var key = Key(id: $0.id, secret: $0.secret.revealed, name: $0.label, user: .init($0.user))
            key.expires = $0.expiry
            key.disabled = $0.isDisabled ? true : nil
            key.policy = $0.policy.map { .init(name: "", $0) }
            return key
        }
        if record.format > .first || servers != ServersRecord() {
            self.format = 2
            self.identities = IdentityDocument(record.identities).enablingNothing
        }
        if !servers.remotes.isEmpty {
            self.remotes = servers.remotes.sortedByName.map {
                RemoteDocument(name: $0.key, $0.value)
            }
        }
        if !servers.webhooks.isEmpty {
            self.webhooks = servers.webhooks.sortedByName.map {
                WebhookDocument(name: $0.key, $0.value)
            }
        }
        if !servers.domains.isEmpty { self.domains = servers.domains.map(DomainDocument.init) }
        self.buckets = buckets.map {
            Bucket(name: $0.text, settings: Data($1.encoded).base64EncodedString())
        }
        self.quotas = quotas.map(QuotaReport.init)
    }
}

extension AccessKey {
    fileprivate init(_ key: SettingsDocument.Key) throws(AdminError) {
        guard Self.isID(key.id), Self.isSecret(key.secret), Self.isLabel(key.name),
            let user = KeyUser(checking: key.user)
        else {
            throw AdminError(.invalid, "invalid key \(key.id)")
        }
        self.init(id: key.id, secret: SecretText(key.secret), user: user, label: key.name)
        self.expiry = key.expires
        self.isDisabled = key.disabled == true
        if let policy = key.policy {
            self.policy = try StoredPolicy(checking: policy.document, isOfMinIO: policy.minio == true)
        }
    }
}
