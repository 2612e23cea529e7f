extension RegisterKey {
    /// Throws unless a whole value of this register can be decoded as the record of its kind.
    ///
    /// Source: docs/protocol/registers.md, "Undecodable records".
    package func checkRecord(_ body: [UInt8]) throws(RecordError) {
        switch self {
        case .object: _ = try ObjectRecord(decoding: body)
        case .upload: _ = try UploadRecord(decoding: body)
        case .part: _ = try PartRecord(decoding: body)
        case .manifest: _ = try ManifestRecord(decoding: body)
        case .deadLetter: _ = try DeadLetter(decoding: body)
        case .bucket: _ = try BucketRecord(decoding: body)
        case .layout: _ = try LayoutRecord(decoding: body)
        case .accessKeys: _ = try AccessKeysRecord(decoding: body)
        case .quotas: _ = try QuotasRecord(decoding: body)
        case .jobs: _ = try JobsRecord(decoding: body)
        case .servers: _ = try ServersRecord(decoding: body)
        case .signOuts: _ = try SignOutsRecord(decoding: body)
        case .clusterKeys: _ = try ClusterKeysRecord(decoding: body)
        }
    }
}

extension BucketSettings {
    /// Throws unless each binary document that differs from those of `old` can be decoded.
    ///
    /// The record of a bucket holds its documents as bytes, so its decoder does not check them.
    package func checkDocuments(changedFrom old: BucketSettings?) throws(RecordError) {
        for kind in BucketDocument.Kind.allCases {
            guard let bytes = self[kind], bytes != old?[kind] else { continue }
            switch kind {
            case .lifecycle: _ = try LifecycleRules(decoding: bytes)
            case .objectLock: _ = try LockConfiguration(decoding: bytes)
            case .encryption: _ = try BucketEncryption(decoding: bytes)
            case .snapshotSchedule: _ = try SnapshotSchedule(decoding: bytes)
            case .upstream: _ = try Upstream(decoding: bytes)
            case .notification: _ = try NotificationRules(decoding: bytes)
            case .replication: _ = try ReplicationSettings(decoding: bytes)
            case .resync: _ = try ResyncProgress(decoding: bytes)
            case .acceptedSource: _ = try AcceptedSource(decoding: bytes)
            case .pointTarget: _ = try PointTarget(decoding: bytes)
            case .rounds: _ = try RoundState(decoding: bytes)
            case .code: _ = try BucketCode(decoding: bytes)
            case .publication: _ = try Publication(decoding: bytes)
            case .origins: _ = try BucketOrigins(decoding: bytes)
            case .policy, .cors, .tagging, .publicAccessBlock, .ownershipControls, .website: break
            }
        }
    }
}
