import AdminAPI
import Coordinator
import MetadataClient
import Node
import NodeSettings
import ObjectStore
import Runtime
package import S3Gateway
import StoreModel

/// Access keys, identities, grants and buckets of the cluster, for administrators.
package struct NodeAccess: Sendable {
    let store: Coordinator
    let settings: KeyRoster.Settings
    let tokens: SecurityTokenService
    let connector: S3Connector

    package init(_ startup: NodeStartup, tokens: SecurityTokenService, connector: S3Connector) {
        self.store = startup.node.coordinator
        self.settings = KeyRoster.Settings(rootKey: tokens.keys.root.id, users: startup.configuration.users.users)
        self.tokens = tokens
        self.connector = connector
    }

    func keys() async throws -> KeyList {
        KeyList(keys: try await self.roster().keys)
    }

    func key(_ name: String) async throws -> KeyReport {
        let roster = try await self.roster()
        var key = try roster.key(name)
        guard key.source != .root else { return key }
        let buckets = try await self.store.bucketsWithDocuments()
        key.grants = buckets.flatMap { bucket in
            Self.grants(of: bucket, roster).filter { $0.user.id == key.user.id }
        }
        return key
    }

    /// `isOfMinIO` gives the key's policy MinIO's meaning, and needs an existing user or root.
    func createKey(_ request: KeyRequest, isOfMinIO: Bool = false) async throws -> NewKey {
        let roster = try await self.roster()
        var key = try roster.newKey(
            request,
            generated: (RootKeyFile.newAccessKey(), SecretFile.random(40)),
            allowsRoot: isOfMinIO
        )
        key.expiry = request.expires
        key.policy = try request.policy.map { try StoredPolicy(checking: $0, isWidened: isOfMinIO) }
        let now = self.store.metadata.environment.time.wallMicroseconds / 1_000_000
        guard key.expiry.map({ now < $0 && $0 <= UInt32.max }) ?? true else {
            throw AdminError(.invalid, "invalid expiry (valid: in the future, and before 2106)")
        }
        let stored = try await self.store.protected(key)
        let user = key.user.name
        let needsUser = isOfMinIO || roster.hasUser(named: user)
        try await self.change { editor in
            // A user that was deleted meanwhile must not return without its restrictions.
            guard !needsUser || editor.roster.hasUser(named: user) else {
                throw AdminError.absent(user, of: .users)
            }
            editor.keys.append(stored)
        }
        let made = try await self.roster().keys.first { $0.id == key.id } ?? KeyReport(key)
        return NewKey(key: made, secretKey: key.secret.revealed)
    }

    func deleteKey(_ name: String) async throws -> KeyReport {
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
        try await self.change { $0.keys.removeAll { $0.id == key.id } }
        return key
    }

    func roster() async throws -> KeyRoster {
        KeyRoster(self.settings, try await self.store.accessKeys())
    }
}

extension AdminError {
    init(_ error: ClusterError) {
        let name = (error.facts["bucket"] ?? error.facts["snapshot"]).map { " \($0)" } ?? ""
        switch error.code {
        case .bucketNotFound:
            self.init(.unknown, "no such bucket\(name) (list all with: triolet bucket list)")
        case .objectNotFound, .versionNotFound, .versionIsMarker:
            self.init(.unknown, "no such object or version")
        case .bucketAlreadyOwned: self.init(.conflict, "the bucket\(name) already exists")
        case .invalidBucketName: self.init(.invalid, "the bucket\(name) has a dash beside a dot")
        case .lockNeedsVersioning: self.init(.conflict, "\(error)")
        case .bucketMovesLive, .needsUpstream:
            self.init(.conflict, "the bucket still moves in live (see: triolet import status)")
        case .noClusterKeys: self.init(.conflict, "set encryption.key_file on all nodes first")
        case .storageFull: self.init(.unavailable, "too few nodes have free disk space")
        case .snapshotNotFound:
            self.init(.unknown, "no such snapshot\(name) (list all with: triolet snapshot list BUCKET)")
        case .snapshotUnavailable:
            self.init(.unavailable, "\(error.detail) (check with: triolet status)")
        case .snapshotConflict, .quotaExceeded, .tooManyBuckets, .replicaOnly:
            self.init(.conflict, error.detail)
        case .bucketNotEmpty where !error.detail.isEmpty: self.init(.conflict, error.detail)
        case .bucketNotEmpty:
            self.init(
                .conflict,
                "the bucket\(name) is not empty: delete its objects, versions and multipart" + " uploads first"
            )
        case .outcomeUnknown:
            self.init(
                .unavailable,
                "the outcome is unknown: check it before a retry (triolet key list, triolet bucket" + " info)"
            )
        case .notReady where !error.detail.isEmpty:
            self.init(.unavailable, "\(error.detail) (check with: triolet status)")
        case .quorumUnavailable, .notReady:
            self.init(
                .unavailable,
                "no quorum, or no free byte on the disks; nothing was changed (check with:" + " triolet status)"
            )
        case .internalError where error.undecodable != nil:
            self.init(.conflict, "\(error.detail) (check with: triolet status)")
        default: self.init(.unavailable, "nothing was changed, retry: \(error)")
        }
    }
}
