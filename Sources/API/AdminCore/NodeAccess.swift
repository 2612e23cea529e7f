package import AdminAPI
import CommandSupport
package import Coordinator
package import HTTPServer
import MetadataClient
import ObjectStore
import Runtime
package import S3Gateway
package import StoreModel

/// Access keys, grants, buckets and quotas of the cluster, for administrators.
package struct NodeAccess: Sendable {
    package typealias ChangeDescriber =
        @Sendable (_ old: AccessKeysRecord, _ new: AccessKeysRecord) -> [AuditEvent.Change]

    package let store: Coordinator
    package let settings: KeyRoster.Settings
    /// See ``S3Settings/hasTLS``.
    package let hasTLS: Bool
    package let keyDirectory: KeyDirectory
    package let auditLog: AuditLog
    /// Describes the difference between two records, without secrets, for the audit log.
    let describeChanges: ChangeDescriber
    /// Asks all nodes to drop their caches of keys and identities.
    ///
    /// The call returns within a second.
    let announceChange: @Sendable () async -> Void

    /// `fileUsers` are the users of this node's users file.
    package init(
        store: Coordinator,
        keyDirectory: KeyDirectory,
        fileUsers: [KeyRoster.FileUser],
        hasTLS: Bool,
        auditLog: AuditLog,
        describeChanges: @escaping ChangeDescriber,
        announceChange: @escaping @Sendable () async -> Void
    ) {
        self.store = store
        self.settings = KeyRoster.Settings(rootKey: keyDirectory.root.id, users: fileUsers)
        self.hasTLS = hasTLS
        self.keyDirectory = keyDirectory
        self.auditLog = auditLog
        self.describeChanges = describeChanges
        self.announceChange = announceChange
    }

    package func keys() async throws -> KeyList {
        KeyList(keys: try await self.roster().keys)
    }

    package func key(_ name: String) async throws -> KeyReport {
        let roster = try await self.roster()
        var key = try roster.key(name)
        guard key.source != .root else { return key }
        let buckets = try await self.store.bucketsWithDocuments()
        key.grants = buckets.flatMap { bucket in
            Self.grants(of: bucket, roster).filter { $0.user.id == key.user.id }
        }
        return key
    }

    /// Creates an access key.
    ///
    /// With `isOfMinIO` the key's policy gets MinIO's meaning, and the key must belong to root or to an existing user.
    /// `expected` is the user of the request with the id that the caller has already used.
    package func createKey(_ request: KeyRequest, for expected: KeyUser? = nil, isOfMinIO: Bool = false) async throws
        -> NewKey
    {
        let roster = try await self.roster()
        var key = try roster.newKey(
            request,
            generated: (AccessKey.randomID(), SecretFile.random(40)),
            isOfMinIO: isOfMinIO
        )
        key.user = expected ?? key.user
        key.expiry = request.expires
        key.policy = try request.policy.map { try StoredPolicy(checking: $0, isOfMinIO: isOfMinIO) }
        let now = self.store.metadata.environment.time.wallMicroseconds / 1_000_000
        guard key.expiry.map({ now < $0 && $0 <= UInt32.max }) ?? true else {
            throw AdminError(.invalid, "invalid expiry (valid: in the future, and before 2106)")
        }
        let stored = try await self.store.protected(key)
        let user = key.user.name
        let needsUser = isOfMinIO || roster.hasUser(named: user)
        try await self.change { editor in
            // If the user was deleted meanwhile, creating the key must not create the user again, now without policies
            // that restrict it.
            guard !needsUser || editor.roster.hasUser(named: user) else {
                throw AdminError.absent(user, of: .users)
            }
            var key = stored
            // Another request may have created the user meanwhile, with another id.
            if key.user != .root, expected == nil, request.user != nil, editor.roster.hasUser(named: user) {
                key.user = try editor.roster.user(named: user)
            }
            editor.add(key)
        }
        let made = try await self.roster().keys.first { $0.id == key.id } ?? KeyReport(key)
        return NewKey(key: made, secretKey: key.secret.revealed)
    }

    package func deleteKey(_ name: String) async throws -> KeyReport {
        let key = try await self.roster().key(name)
        switch key.source {
        case .cluster: break
        case .file:
            throw AdminError(
                .conflict,
                "\(key.id) is in the users file: remove it there on every node and restart the" + " nodes"
            )
        case .root:
            throw AdminError(.conflict, "\(key.id) is the root key: change root.access_key")
        }
        let keepsUsers = self.store.metadata.clusterFormat >= .second
        try await self.change { editor in
            if keepsUsers { editor.keepUser(ofKey: key.id) }
            editor.keys.removeAll { $0.id == key.id }
        }
        return key
    }

    package func roster() async throws -> KeyRoster {
        KeyRoster(self.settings, try await self.store.accessKeys())
    }
}
