import AdminAPI
import Content
import Coordinator
import NodeSettings
import ObjectStore
import StoreModel

/// Access keys, grants and buckets of the cluster, for the admin port.
struct NodeAccess: Sendable {
    let store: Coordinator
    let settings: KeyRoster.Settings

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

    func createKey(_ request: KeyRequest) async throws -> NewKey {
        let key = try await self.roster().newKey(
            request,
            generated: (RootKeyFile.newAccessKey(), SecretFile.random(40))
        )
        let outcome = try await self.store.change(AccessKeysChange.create(key))
        switch outcome {
        case .created: break
        case .idTaken: throw KeyRoster.taken(KeyReport(key))
        case .userDiffers(let user):
            throw AdminError(
                .conflict,
                "the user \(user.name) was created concurrently with another id or account: check"
                    + " that the users file is the same on every node"
            )
        case .full, .absent, .deleted:
            throw AdminError(
                .conflict,
                "too many keys (at most \(Limit.accessKeys)): delete some"
            )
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
                "\(key.id) is in the users file: remove it there on every node and restart the"
                    + " nodes"
            )
        case .root:
            throw AdminError(.conflict, "\(key.id) is the root key: change root.access_key")
        }
        _ = try await self.store.change(AccessKeysChange.delete(id: key.id))
        return key
    }

    func roster() async throws -> KeyRoster {
        let keys = try await self.store.accessKeys()
        return KeyRoster(self.settings, keys)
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
        case .noClusterKeys: self.init(.conflict, "set encryption.key_file on all nodes first")
        case .storageFull: self.init(.unavailable, "too few nodes have free disk space")
        case .snapshotNotFound:
            self.init(
                .unknown,
                "no such snapshot\(name) (list all with: triolet snapshot list BUCKET)"
            )
        case .snapshotUnavailable:
            self.init(.unavailable, "\(error.detail) (check with: triolet status)")
        case .snapshotConflict, .quotaExceeded, .tooManyBuckets: self.init(.conflict, error.detail)
        case .bucketNotEmpty where !error.detail.isEmpty: self.init(.conflict, error.detail)
        case .bucketNotEmpty:
            self.init(
                .conflict,
                "the bucket\(name) is not empty: delete its objects, versions and multipart"
                    + " uploads first"
            )
        case .outcomeUnknown:
            self.init(
                .unavailable,
                "the outcome is unknown: check it before a retry (triolet key list, triolet bucket"
                    + " info)"
            )
        case .notReady where !error.detail.isEmpty:
            self.init(.unavailable, "\(error.detail) (check with: triolet status)")
        case .quorumUnavailable, .notReady:
            self.init(.unavailable, "no quorum, nothing was changed (check with: triolet health)")
        case .internalError where error.undecodable != nil:
            self.init(.conflict, "\(error.detail) (check with: triolet status)")
        default: self.init(.unavailable, "nothing was changed, retry: \(error)")
        }
    }
}
