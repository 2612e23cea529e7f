package import ObjectStore
import StoreModel

extension AdminError {
    package init(_ error: ClusterError) {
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
            self.init(.conflict, "the live import of the bucket is not finished (see: triolet import status)")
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

    package init(_ error: RemoteError) {
        self.init(error.problem == .sourceUnavailable ? .unavailable : .conflict, "the other store: \(error)")
    }
}
