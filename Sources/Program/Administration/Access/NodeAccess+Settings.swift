import AdminAPI
import Content
import Coordinator
import FoundationEssentials
import MetadataClient
import ObjectStore
package import StoreModel

/// Export and import of keys, buckets and quotas.
extension NodeAccess {
    func exportSettings() async throws -> SettingsDocument {
        SettingsDocument(
            try await self.store.accessKeys(),
            try await self.store.bucketsWithDocuments().map { ($0.name, $0.settings) },
            try await self.store.metadata.quotas()
        )
    }

    /// Validates keys and buckets before it changes anything.
    func importSettings(_ document: SettingsDocument) async throws {
        guard document.format == SettingsDocument().format else {
            throw AdminError(.invalid, "unknown format \(document.format) of settings (valid: 1)")
        }
        let keys = try document.keys.map(AccessKey.init)
        let buckets = try document.buckets.map { bucket throws(AdminError) in
            guard let bytes = Data(base64Encoded: bucket.settings),
                let settings = try? BucketSettings(decoding: Array(bytes)),
                (try? settings.checkDocuments(changedFrom: nil)) != nil,
                settings.keepsObjectLock(of: BucketSettings())
            else {
                throw AdminError(.invalid, "invalid settings of the bucket \(bucket.name)")
            }
            return (try Self.bucketName(bucket.name, kind: .invalid), settings)
        }
        for key in keys { try await self.restore(key) }
        for (name, settings) in buckets {
            try await self.restore(name, settings: settings)
        }
        for quota in document.quotas { try await self.set(quota, isUserKnown: true) }
    }

    private func restore(_ key: AccessKey) async throws {
        let outcome = try await self.store.change(AccessKeysChange.create(key))
        let keys = try await self.store.accessKeys()
        guard
            !keys.contains(where: {
                $0.id == key.id && $0.secret == key.secret && $0.user == key.user
            })
        else { return }
        throw AdminError(
            .conflict,
            outcome == .full
                ? "too many keys (at most \(Limit.accessKeys)): delete some"
                : "the key \(key.id) or its user exists with other values: delete it first"
        )
    }

    private func restore(_ name: BucketName, settings: BucketSettings) async throws(ClusterError) {
        do throws(ClusterError) {
            return try await self.store.restoreBucket(name, settings: settings)
        } catch {
            guard error.code == .bucketAlreadyOwned else { throw error }
        }
        let present = try await self.store.bucket(name).settings
        var settings = settings
        if present.hasObjectLock, !settings.hasObjectLock {
            // A bucket never loses its object lock.
            settings.versioning = .enabled
            settings[.objectLock] = present[.objectLock]
        }
        var changes: [BucketSetting] =
            present.access == settings.access ? [] : [.access(settings.access)]
        // A bucket never returns to the time before versioning.
        if settings.versioning != present.versioning, settings.versioning != .never {
            changes.append(.versioning(settings.versioning))
        }
        for kind in BucketDocument.Kind.allCases where settings[kind] != present[kind] {
            changes.append(.document(kind, settings[kind]))
        }
        for change in changes { try await self.store.set(change, of: name) }
    }
}

extension SettingsDocument {
    package init(_ keys: [AccessKey], _ buckets: [(BucketName, BucketSettings)], _ quotas: [Quota])
    {
        self.init()
        self.keys = keys.map {
            Key(id: $0.id, secret: $0.secret.revealed, name: $0.label, user: KeyReport($0).user)
        }
        self.buckets = buckets.map {
            Bucket(name: $0.text, settings: Data($1.encoded).base64EncodedString())
        }
        self.quotas = quotas.map(QuotaReport.init)
    }
}

extension AccessKey {
    fileprivate init(_ key: SettingsDocument.Key) throws(AdminError) {
        let user = key.user
        guard Self.isID(key.id), Self.isSecret(key.secret), Self.isLabel(key.name),
            KeyUser.isID(user.id), !KeyUser.reservedIDs.contains(user.id),
            KeyUser.isName(user.name), KeyUser.isAccount(user.account)
        else {
            throw AdminError(.invalid, "invalid key \(key.id)")
        }
        self.init(
            id: key.id,
            secret: SecretText(key.secret),
            user: KeyUser(id: user.id, name: user.name, account: user.account),
            label: key.name
        )
    }
}
