package import ObjectStore
package import StoreModel

/// Reaches the targets of replication: the gateway has one for real stores, as has the simulation.
package protocol ReplicaConnector: Sendable {
    /// Asks the target what it is; so this fails if its bucket or its key does not work.
    ///
    /// The secret of `remote` is plain. The problem `sourceDenied` says that the store has answered, and lacks the
    /// bucket or refuses the key.
    func open(
        _ target: ReplicationTarget,
        at remote: RemoteRecord,
        throttle: UploadThrottle?
    ) async throws(RemoteError) -> any ReplicaStore
}

/// What a target can do.
package struct TargetProfile: Hashable, Sendable {
    /// Whether it keeps `ReplicaAttributes`, and checks a copy against them.
    package var isTriolet = false
    package var keepsVersions = false
    package var hasObjectLock = false
    /// Whether it has a schedule of snapshots.
    package var takesSnapshots = false
    /// Changes when the bucket is replaced or restored; 0 at a store that does not tell.
    package var identity: UInt64 = 0
    /// Nil at a store that has no recovery points.
    package var points: PointProfile?

    package init() {}
}

/// A key at a target.
package struct ReplicaName: Hashable, Sendable {
    package let bucket: String
    package let key: ObjectKey
    /// The `ReplicaMark.source` that its replicas have.
    package let source: UInt64
    /// The `Epoch.ticket` that its writes carry; 0 without recovery points.
    package var ticket: UInt64 = 0

    /// Nil if the key would be too long.
    package init?(of source: ObjectKey, in bucket: BucketID, at target: ReplicationTarget) {
        guard let key = target.key(for: source) else { return nil }
        self.bucket = target.bucket
        self.key = key
        self.source = ReplicaMark.source(source, in: bucket)
    }
}

/// What a read has found at a target.
package struct TargetObject: Sendable {
    package let name: ReplicaName
    package let state: TargetState
    /// Set for a replica; its tags are not read.
    package let object: RemoteObject?
    /// False only if the store is known to have no tags for it.
    package var mayHaveTags = true

    package init(_ name: ReplicaName, state: TargetState, object: RemoteObject? = nil) {
        self.name = name
        self.state = state
        self.object = object
    }

    package var mark: ReplicaMark? {
        if case .replica(let mark) = self.state { mark } else { nil }
    }

    /// The state, in which an object with a version's mark and other content is an older replica.
    package func state(beside version: Version?) -> TargetState {
        guard let version, let object = self.object, let mark = self.mark, mark.version == version.id else {
            return self.state
        }
        let hasOtherChecksum = version.checksums.contains {
            $0.parts == 0 && object.checksum?.parts == 0 && $0.algorithm == object.checksum?.algorithm
                && $0 != object.checksum
        }
        // Only the ETag of a plain object that was written at once follows from its content.
        let md5s = [version.etag, object.etag].compactMap { $0.flatMap { Hexadecimal.bytes($0) } }
        let hasOtherMD5 = md5s.count == 2 && md5s[0] != md5s[1] && !version.hasOpaqueETag && object.encryption == nil
        guard object.size != version.size || hasOtherChecksum || hasOtherMD5 else { return self.state }
        return .replica(ReplicaMark(source: mark.source, version: .unstored, time: version.modified))
    }
}

/// The target of a replication.
///
/// Each call is bounded in time and memory. It throws a ``RemoteError``: `sourceUnavailable` if it may succeed later,
/// and `targetChanged` if the key does not have what was found there any more. Some stores do not check the latter.
package protocol ReplicaStore: Sendable {
    var profile: TargetProfile { get }

    /// Reads a version of a key, or its current object if `version` is nil.
    func find(_ name: ReplicaName, version: String?) async throws -> TargetObject

    /// About the newest 1,000 versions of a key.
    func versions(of name: ReplicaName) async throws -> [RemoteVersion]

    /// Stores a version as the newest one of its key; an encrypted one never arrives plain.
    ///
    /// If a `twin` has the same content, the target copies that and no byte of `content` is read.
    func put(
        _ version: Version,
        content: any ObjectHandle,
        twin: TargetObject?,
        replacing old: TargetObject
    ) async throws

    /// Gives a replica the tags and the legal hold of its version, and extends its retention.
    ///
    /// With `keepsEdits` it replaces no tag and lifts no hold: a client there may have set those.
    func update(_ replica: TargetObject, to version: Version, keepsEdits: Bool) async throws

    /// Deletes the current object, and never names a version; `time` is that of the client.
    func delete(_ replica: TargetObject, at time: HybridTime) async throws

    /// The first keys after a position that have an object.
    ///
    /// - Precondition: the target has ``TargetProfile/points``.
    func keys(
        of bucket: String,
        after position: ObjectKey?,
        limit: Int
    ) async throws -> (keys: [ObjectKey], isTruncated: Bool)

    /// Executes a step of a round, under the same precondition.
    func perform(_ request: RoundRequest, in bucket: String) async throws
}
