package import StoreModel

/// A delete marker that an operation found in place of an object.
package struct FoundMarker: Hashable, Sendable {
    package let name: VersionName
    package let modified: HybridTime

    package init(name: VersionName, modified: HybridTime) {
        self.name = name
        self.modified = modified
    }
}

/// Why a cluster operation failed, and what is true now.
///
/// The only error type that crosses the coordinator's border.
package struct ClusterError: Error, Sendable, CustomStringConvertible {
    /// What the caller can do about it; each has one row in the gateway's table (docs/reference/errors.md).
    ///
    /// The operation had no visible effect, except possibly after ``outcomeUnknown`` and ``internalError``.
    package enum Code: String, Hashable, Sendable, CaseIterable {
        case bucketNotFound
        case bucketAlreadyOwned
        case bucketNotEmpty
        /// A new bucket would have a dash beside a dot.
        case invalidBucketName
        /// The request has waited, and its right has ended or cannot be confirmed.
        case notAuthorized
        /// The user owns as many buckets as allowed.
        case tooManyBuckets
        /// The key has no version, or the newest one is a delete marker: ``ClusterError/marker``.
        case objectNotFound
        case versionNotFound
        /// The version was deleted or overwritten while it was read, and its content is deleted.
        ///
        /// Open the object again.
        case versionGone
        /// The version that the request names is a delete marker: ``ClusterError/marker``.
        case versionIsMarker
        case sourceBucketNotFound
        case sourceNotFound
        /// The version to be copied is a delete marker.
        case sourceIsMarker
        /// A condition on the target is false.
        case preconditionFailed
        /// A condition on the source of a copy is false.
        case sourcePreconditionFailed
        /// The offset of an append is not the size of the object, or another write has overtaken the append.
        case invalidWriteOffset
        /// The bucket's versioning or the object's encryption forbids an append: see ``ClusterError/detail``.
        case notAppendable
        /// The object or part exceeds the limit for one request.
        case entityTooLarge
        /// The record of the key is full, and its old versions cannot be archived now. Retry.
        case tooManyVersions
        /// The bucket keeps versions, or did: its objects cannot be renamed.
        case bucketKeepsVersions
        /// A retention or a legal hold protects the version.
        case locked
        /// The request concerns a lock, and the bucket has no object lock.
        case lockNotEnabled
        /// The setting would end the bucket's object lock, or leave it without versioning.
        case lockNeedsVersioning
        /// No majority of members has confirmed the time, which a retention needs. Retry.
        case timeUnconfirmed
        /// The request needs a cluster key, and the node has no key file.
        case noClusterKeys
        /// No cluster key has the name that the request gives.
        case unknownKey
        /// A cluster key is not active yet, or this node's file lacks it. Retry.
        case keyUnavailable
        /// The content is under SSE-C, and the request has no key or another one.
        case wrongCustomerKey
        /// The bucket refuses new objects under SSE-C.
        case customerKeyBlocked
        /// The bucket has no such snapshot, or not any more.
        case snapshotNotFound
        /// The snapshots or jobs of the bucket forbid the request: see ``ClusterError/detail``.
        case snapshotConflict
        /// Only the admin API can delete the snapshot.
        case snapshotProtected
        /// A snapshot needs all nodes, and a stable layout: see ``ClusterError/detail``. Retry.
        case snapshotUnavailable
        /// The bucket is a fork that does not have all its objects yet. Retry.
        case forkInProgress
        /// A rollback has frozen the key: see ``ClusterError/detail``.
        case rollbackInProgress
        /// The bucket gets recovery points, so only its source writes: see ``ClusterError/detail``.
        case replicaOnly
        /// The request would see only those keys of a live import that have arrived.
        case bucketMovesLive
        /// The answer needs the source of a live import, and that has given none. Retry.
        case needsUpstream
        /// The request needs a format that a member does not read yet.
        case olderRelease
        /// The client token was used for a rename with another target or other conditions.
        case tokenReused
        /// The upload is not open: it never existed, or was completed or aborted.
        case uploadNotFound
        /// An interrupted completion of the upload has sealed another list of parts.
        ///
        /// Repeat that completion, or abort the upload.
        case uploadConflict
        /// A completion has a condition, and the key has changed since its upload was opened.
        case keyChanged
        /// The parts consist of more pieces than one object may have.
        case tooFragmented
        /// The client's body ended early, or failed its checks.
        case bodyInvalid
        /// Too many conflicting operations, or too many waiting ones.
        ///
        /// Retry.
        case busy
        /// Too few nodes replied.
        ///
        /// Retry.
        case quorumUnavailable
        /// The client has disconnected, or may have given up while the node was suspended; nothing was written.
        case cancelled
        /// The change was made, will be made later, or will never be made.
        case outcomeUnknown
        /// No intact copy of the content could be read.
        case dataUnavailable
        /// Too few nodes have free disk space.
        case storageFull
        /// The write would exceed a quota of the bucket or of its owner.
        case quotaExceeded
        /// The node has no layout yet: the cluster is starting.
        case notReady
        case internalError
    }

    package let code: Code
    /// What happened, if the code does not say it all: "the bucket was deleted and created again".
    package let detail: String
    /// The values that explain it: ["answered": "1", "needed": "2"].
    package let facts: [String: String]
    package let cause: (any Error)?
    /// The delete marker that was found in place of an object.
    package var marker: FoundMarker?
    /// For `dataUnavailable`: whether a disk that hangs or is being scanned may have the content.
    package var isTemporary = false

    package init(_ code: Code, _ detail: String = "", facts: [String: String] = [:], cause: (any Error)? = nil) {
        self.code = code
        self.detail = detail
        self.facts = facts
        self.cause = cause
    }

    /// An error that names its bucket, for messages to administrators.
    package init(_ code: Code, bucket: BucketName) {
        self.init(code, facts: ["bucket": bucket.text])
    }

    /// The refusal of a write to a frozen key.
    package init(_ freeze: WriteFreeze) {
        self.init(
            .rollbackInProgress,
            "the rollback \(freeze.job) is restoring keys of \(freeze.keys.bucket)."
                + " Stop this client, and start it anew after the rollback"
        )
    }

    /// The refusal of a write to a bucket that has recovery points, and is not promoted.
    package init(replicaOnly bucket: BucketName) {
        self.init(
            .replicaOnly,
            "only its replication changes \(bucket). To fail over, an administrator runs: "
                + "triolet replication promote \(bucket)"
        )
    }

    /// The error of an operation whose change was refused.
    package init(_ refusal: WriteRefusal) {
        switch refusal {
        case .preconditionFailed: self.init(Code.preconditionFailed)
        case .targetMissing: self.init(Code.objectNotFound)
        case .garbageFull: self.init(Code.busy, "the key has no room for more garbage")
        case .tooManyVersions: self.init(Code.tooManyVersions)
        case .locked: self.init(Code.locked)
        case .timeUnconfirmed: self.init(Code.timeUnconfirmed)
        }
    }

    /// This error as reported by an operation that fails after its change was chosen.
    ///
    /// `outcomeUnknown` replaces codes that say that nothing was written. `uploadNotFound` and `bucketNotFound` stay,
    /// because what was written is deleted with the upload or the bucket.
    package var afterWrite: ClusterError {
        switch self.code {
        case .uploadNotFound, .bucketNotFound, .outcomeUnknown, .internalError: self
        default: ClusterError(.outcomeUnknown, cause: self)
        }
    }

    /// For logs: `quorumUnavailable: too few nodes replied (answered: 1, needed: 2)`.
    package var description: String {
        var text = "\(self.code.rawValue): "
        text += self.detail.isEmpty ? self.code.explanation : self.detail
        if !self.facts.isEmpty {
            let facts = self.facts.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)" }
            text += " (\(facts.joined(separator: ", ")))"
        }
        if let cause = self.cause { text += "; cause: \(cause)" }
        return text
    }
}

extension ClusterError.Code {
    /// What happened, for logs.
    fileprivate var explanation: String {
        switch self {
        case .bucketNotFound: "the bucket does not exist"
        case .bucketAlreadyOwned: "the bucket already exists"
        case .bucketNotEmpty: "the bucket has objects, versions or open uploads"
        case .notAuthorized: "the request is not authorized any more"
        case .invalidBucketName: "the name of a bucket has no dash beside a dot"
        case .tooManyBuckets: "the user has too many buckets"
        case .objectNotFound: "the object does not exist"
        case .versionNotFound: "the version does not exist"
        case .versionGone: "the version was deleted while it was read"
        case .versionIsMarker: "the version is a delete marker"
        case .sourceBucketNotFound: "the source's bucket does not exist"
        case .sourceNotFound: "the source does not exist"
        case .sourceIsMarker: "the source is a delete marker"
        case .preconditionFailed: "a condition on the target is false"
        case .sourcePreconditionFailed: "a condition on the source is false"
        case .invalidWriteOffset: "the object does not end at the offset of the append"
        case .notAppendable: "the object takes no append"
        case .entityTooLarge: "the object exceeds the size limit of one request"
        case .tooManyVersions: "old versions of the key cannot be archived now"
        case .bucketKeepsVersions: "objects of a bucket with versions cannot be renamed"
        case .locked: "a retention or a legal hold protects the version"
        case .lockNotEnabled: "the bucket has no object lock"
        case .lockNeedsVersioning: "object lock needs versioning, and neither can be switched off"
        case .timeUnconfirmed: "no majority of the nodes agrees on the time"
        case .noClusterKeys: "the node has no file of encryption keys"
        case .unknownKey: "no cluster key has that name"
        case .keyUnavailable: "a cluster key is not active yet, or this node lacks it"
        case .wrongCustomerKey: "the customer's key is missing or wrong"
        case .customerKeyBlocked: "the bucket blocks SSE-C"
        case .snapshotNotFound: "the snapshot does not exist"
        case .snapshotConflict: "a snapshot or a job of the bucket forbids it"
        case .snapshotProtected: "the snapshot is protected"
        case .snapshotUnavailable: "a snapshot needs all nodes"
        case .forkInProgress: "the fork is still being filled, or is being removed after a failure"
        case .rollbackInProgress: "a rollback restores the key"
        case .replicaOnly: "only its replication changes the bucket"
        case .bucketMovesLive: "this has to wait for the finish of the bucket's live import"
        case .needsUpstream: "the bucket still moves in from another store"
        case .olderRelease: "a node has not run release 0.3.0 or later yet"
        case .tokenReused: "the client token was used with other parameters"
        case .uploadNotFound: "the upload is not open"
        case .uploadConflict: "another list of parts is sealed"
        case .keyChanged: "the key has changed since the upload was opened"
        case .tooFragmented: "the parts consist of too many pieces"
        case .bodyInvalid: "the body ended early or failed its checks"
        case .busy: "too many conflicting or waiting operations"
        case .quorumUnavailable: "too few nodes replied"
        case .cancelled: "the client disconnected, or this node was suspended"
        case .outcomeUnknown: "the change may or may not have been made"
        case .dataUnavailable: "no intact copy of the content could be read"
        case .storageFull: "too few nodes have free disk space"
        case .quotaExceeded: "a quota would be exceeded"
        case .notReady: "the node has no layout yet"
        case .internalError: "internal error"
        }
    }
}

/// Returns the result of `decode`; a record that cannot be decoded is an `internalError`.
package func decoding<Value>(_ decode: () throws -> Value) throws(ClusterError) -> Value {
    do {
        return try decode()
    } catch {
        throw ClusterError(.internalError, "a record cannot be decoded", cause: error)
    }
}

extension Sequence {
    /// The values of concurrent operations; nil stands for one whose caller was cancelled.
    ///
    /// - Throws: the first error.
    @discardableResult
    package func values<Value>() throws(ClusterError) -> [Value] where Element == Result<Value, ClusterError>? {
        try self.map { result throws(ClusterError) in
            guard let result else { throw ClusterError(.cancelled) }
            return try result.get()
        }
    }
}
