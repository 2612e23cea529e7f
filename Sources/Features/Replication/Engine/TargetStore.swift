package import ObjectStore
package import StoreModel

/// Opens connections to the targets of replication.
///
/// One implementation reaches real stores, and the simulation has another.
package protocol TargetConnector: Sendable {
    /// Connects to a target and asks what it can do; the call fails if the target's bucket or key does not work.
    ///
    /// The caller passes `remote` with its secret decrypted. The problem `sourceDenied` means that the store has
    /// answered, but lacks the bucket or refuses the key.
    func open(
        _ target: ReplicationTarget,
        at remote: RemoteRecord,
        throttle: UploadThrottle?
    ) async throws(RemoteError) -> any TargetStore
}

/// What a target can do.
package struct TargetProfile: Hashable, Sendable {
    /// Whether the target is Triolet, which stores `RemoteCopyAttributes` and checks a server-side copy against them.
    package var isTriolet = false
    package var keepsVersions = false
    package var hasObjectLock = false
    /// Whether the target's bucket has a schedule of snapshots.
    package var takesSnapshots = false
    /// A number that changes when the target's bucket is replaced or restored; 0 if the store does not report one.
    package var identity: UInt64 = 0
    /// The state of the target's recovery points; nil if the target cannot receive recovery points.
    package var points: PointProfile?

    package init() {}
}

/// The bucket and key under which a replicated object is stored at the target, together with a number that identifies
/// the bucket and key from which it comes.
package struct RemoteCopyName: Hashable, Sendable {
    package let bucket: String
    package let key: ObjectKey
    /// Identifies the source bucket and key; each remote copy of the key has this value in `RemoteCopyMark.source`.
    package let source: UInt64
    private let interimSource: UInt64
    /// The `Epoch.ticket` that each write of the key carries; 0 if the target keeps no recovery points.
    package var ticket: UInt64 = 0

    /// Derives the name at the target from the source's key; returns nil if that name would be too long.
    package init?(of source: ObjectKey, in bucket: BucketID, named name: BucketName, at target: ReplicationTarget) {
        guard let key = target.key(for: source) else { return nil }
        self.bucket = target.bucket
        self.key = key
        self.source = RemoteCopyMark.source(source, in: bucket)
        self.interimSource = RemoteCopyMark.interimSource(source, in: name)
    }

    /// Whether a mark names this bucket and key as its source.
    package func isSource(of mark: RemoteCopyMark) -> Bool { [self.source, self.interimSource].contains(mark.source) }
}

/// What a read has found at a target.
package struct TargetObject: Sendable {
    package let name: RemoteCopyName
    package let state: TargetState
    /// The object at the target, if it is a remote copy.
    ///
    /// Its tags have not been read.
    package let object: RemoteObject?
    /// Whether the object may have tags at the target; false only if the store is known to have none.
    package var mayHaveTags = true

    package init(_ name: RemoteCopyName, state: TargetState, object: RemoteObject? = nil) {
        self.name = name
        self.state = state
        self.object = object
    }

    package var mark: RemoteCopyMark? {
        if case .replica(let mark) = self.state { mark } else { nil }
    }

    /// Returns the state of the target's key, after checking that a remote copy which claims to be `version` has that
    /// version's content.
    ///
    /// The claim is the version id in the object's `RemoteCopyMark`. If the size, checksum or MD5 differs, the object
    /// is reported as a remote copy of an unknown version, so that `version` is sent again.
    package func state(beside version: Version?) -> TargetState {
        guard let version, let object = self.object, let mark = self.mark, mark.version == version.id else {
            return self.state
        }
        let hasOtherChecksum = version.checksums.contains {
            $0.parts == 0 && object.checksum?.parts == 0 && $0.algorithm == object.checksum?.algorithm
                && $0 != object.checksum
        }
        // The ETags are compared only if both are MD5 digests of the content, which is the case for unencrypted objects
        // that were not uploaded in parts.
        let md5s = [version.etag, object.etag].compactMap { $0.flatMap { Hexadecimal.bytes($0) } }
        let hasOtherMD5 = md5s.count == 2 && md5s[0] != md5s[1] && !version.hasOpaqueETag && object.encryption == nil
        guard object.size != version.size || hasOtherChecksum || hasOtherMD5 else { return self.state }
        return .replica(RemoteCopyMark(source: mark.source, version: .unstored, time: version.modified))
    }
}

/// The bucket at another store to which objects are replicated.
///
/// Each call is bounded in time and memory, and throws a ``RemoteError``. The problem `sourceUnavailable` means that
/// the call may succeed later. The problem `targetChanged` means that the key no longer has the object that was found
/// there; some stores do not check that condition.
package protocol TargetStore: Sendable {
    var profile: TargetProfile { get }

    /// Reads a version of a key, or its current object if `version` is nil.
    func find(_ name: RemoteCopyName, version: String?) async throws -> TargetObject

    /// Lists the versions of a key at the target, up to about the newest 1,000.
    func versions(of name: RemoteCopyName) async throws -> [RemoteVersion]

    /// Stores a version as the newest one of its key.
    ///
    /// An encrypted version is never stored unencrypted.
    ///
    /// `twin` names an object at the target with the same content. If it is given, the target copies that object,
    /// and no byte of `content` is read.
    func put(
        _ version: Version,
        content: any ObjectHandle,
        twin: TargetObject?,
        replacing old: TargetObject
    ) async throws

    /// Gives a remote copy the tags and the legal hold of its source version, and extends its retention.
    ///
    /// With `keepsEdits` the call replaces no tag and lifts no hold, because a client of the target may have set them.
    func update(_ replica: TargetObject, to version: Version, keepsEdits: Bool) async throws

    /// Deletes the current object of a key, as a DELETE without a version id does.
    ///
    /// `time` is when the client deleted the object at the source.
    func delete(_ replica: TargetObject, at time: HybridTime) async throws

    /// Lists one page of the target's keys that have an object, starting after a position.
    ///
    /// - Precondition: the target has ``TargetProfile/points``.
    func keys(
        of bucket: String,
        after position: ObjectKey?,
        limit: Int
    ) async throws -> (keys: [ObjectKey], isTruncated: Bool)

    /// Asks the target to execute one step of a round of recovery points.
    ///
    /// - Precondition: the target has ``TargetProfile/points``.
    func perform(_ request: RoundRequest, in bucket: String) async throws
}
