import HTTPServer
package import ObjectStore
package import S3Protocol
import StoreModel

/// The resources of a request, for errors that name them.
package struct ErrorSubject {
    var bucket: String?
    var key: String?
    /// The version of the key, as the client wrote it.
    var version: String?
    var method: String?
    var source: CopySource?
    /// The bucket of the source of a job.
    var sourceBucket: String?
    /// The header with the condition on the target.
    var condition: String?
    /// The id of a multipart upload, as the client wrote it.
    var upload: String?

    package init(
        bucket: String? = nil,
        key: String? = nil,
        version: String? = nil,
        method: String? = nil,
        source: CopySource? = nil,
        sourceBucket: String? = nil,
        condition: String? = nil,
        upload: String? = nil
    ) {
        self.bucket = bucket
        self.key = key
        self.version = version
        self.method = method
        self.source = source
        self.sourceBucket = sourceBucket
        self.condition = condition
        self.upload = upload
    }
}

extension S3Error {
    /// Translates an error of the cluster: the only such table (docs/reference/errors.md).
    package init(_ error: ClusterError, about subject: ErrorSubject) {
        if let cause = error.cause as? S3Error {
            self = cause
            return
        }
        if error.code == .bodyInvalid, let cause = error.cause {
            self = S3Error(bodyFailure: cause)
            return
        }
        if error.isTemporary {
            self = S3Error(
                .serviceUnavailable,
                "The content is on a disk that cannot be read at the moment. Please try again."
            )
            return
        }
        let (code, message): (Code, String?) = Self.row(error.code)
        let elements = Self.elements(error.code, subject: subject)
        self = S3Error(code, message, elements)
        if !error.detail.isEmpty, Self.explained.contains(error.code) {
            self = S3Error(code, "Nothing was written: \(error.detail).", elements)
        }
        if let cause = error.cause as? RemoteError, let message {
            // The store's own words may name its address, so only the log gets them.
            self = S3Error(code, "\(message) \(cause.problem.text.code).")
        }
        if let cause = error.cause as? OutboxFull { self = S3Error(code, cause.description) }
        if error.undecodable != nil {
            self = S3Error(code, "Metadata cannot be read or written; see triolet status.")
        }
        if self.status >= 500 { self.cause = "\(error)" }
        if let marker = error.marker { self.headers = Self.headers(error.code, marker: marker) }
    }

    /// The errors whose details are meant for clients.
    private static let explained: [ClusterError.Code] = [
        .quotaExceeded, .tooManyBuckets, .tooManyVersions, .bucketNotEmpty, .snapshotConflict, .snapshotUnavailable,
        .rollbackInProgress, .replicaOnly, .notAppendable, .olderRelease,
    ]

    /// Headers that identify the delete marker that an operation found.
    private static func headers(_ code: ClusterError.Code, marker: FoundMarker) -> [Element] {
        var headers = [Element("x-amz-delete-marker", "true"), Element("x-amz-version-id", marker.name.description)]
        if code == .versionIsMarker {
            headers.append(Element("Last-Modified", marker.modified.calendarTime.httpDate))
            headers.append(Element("Allow", "DELETE"))
        }
        return headers
    }

    /// A row of the table: the code, and a message if the default one does not fit.
    static func row(_ code: ClusterError.Code) -> (Code, String?) {
        switch code {
        case .bucketNotFound, .sourceBucketNotFound: (.noSuchBucket, nil)
        case .bucketAlreadyOwned: (.bucketAlreadyOwnedByYou, nil)
        case .bucketNotEmpty: (.bucketNotEmpty, nil)
        case .notAuthorized: (.accessDenied, nil)
        case .invalidBucketName: (.invalidBucketName, "A bucket name has no dash beside a dot.")
        case .objectNotFound, .sourceNotFound: (.noSuchKey, nil)
        case .versionNotFound: (.noSuchVersion, nil)
        case .versionIsMarker: (.methodNotAllowed, nil)
        case .sourceIsMarker:
            (
                .invalidRequest,
                "The source of a copy request may not specifically refer to a delete marker by " + "version id."
            )
        case .preconditionFailed, .sourcePreconditionFailed: (.preconditionFailed, nil)
        case .invalidWriteOffset: (.invalidWriteOffset, nil)
        case .notAppendable: (.invalidRequest, nil)
        case .entityTooLarge: (.entityTooLarge, nil)
        case .tooManyVersions:
            (.slowDown, "Old versions of the key cannot be archived now: too few nodes are available.")
        case .bucketKeepsVersions:
            (.notImplemented, "RenameObject is not implemented for buckets that have or had versioning enabled.")
        case .locked: (.accessDenied, "Access Denied because object protected by object lock.")
        case .lockNotEnabled: (.invalidRequest, "Bucket is missing Object Lock Configuration")
        case .lockNeedsVersioning:
            (.invalidBucketState, "Versioning must be 'Enabled' on a bucket with an Object Lock configuration.")
        case .timeUnconfirmed:
            (
                .serviceUnavailable,
                "No majority of the nodes agrees on the time, which retention needs; nothing was "
                    + "changed. Please try again."
            )
        case .noClusterKeys:
            (.notImplemented, "Encryption by the server needs keys: set encryption.key_file on all nodes.")
        case .unknownKey: (.invalidArgument, "The key id names no encryption key of this cluster.")
        case .keyUnavailable:
            (.serviceUnavailable, "An encryption key is missing on some nodes; triolet status names them.")
        case .wrongCustomerKey:
            (.accessDenied, "The provided encryption key is not the one that the object has.")
        case .customerKeyBlocked:
            (.accessDenied, "This bucket blocks encryption with customer-provided keys (SSE-C).")
        case .snapshotNotFound: (.noSuchBucket, "The specified snapshot does not exist.")
        case .snapshotConflict: (.invalidBucketState, nil)
        case .snapshotProtected: (.accessDenied, "Only an administrator can delete this snapshot.")
        case .snapshotUnavailable: (.serviceUnavailable, nil)
        case .forkInProgress: (.slowDown, "This fork is not complete. Please try again.")
        case .rollbackInProgress: (.rollbackInProgress, nil)
        case .replicaOnly: (.accessDenied, nil)
        case .bucketMovesLive:
            (
                .invalidBucketState,
                "The bucket still moves in from another store. Versioning, snapshots, renames and "
                    + "jobs work after the finish of that import."
            )
        case .needsUpstream:
            (.serviceUnavailable, "The bucket still moves in from another store, which has given no usable answer.")
        case .olderRelease:
            (.serviceUnavailable, "This works once all nodes have run release 0.3.0 or later.")
        case .tokenReused: (.idempotencyParameterMismatch, nil)
        case .busy: (.slowDown, nil)
        case .uploadNotFound: (.noSuchUpload, nil)
        case .uploadConflict:
            (
                .conditionalRequestConflict,
                "This upload is already being completed with another list of parts. Repeat that "
                    + "request, or abort the upload."
            )
        case .keyChanged:
            (
                .conditionalRequestConflict,
                "The conditional request cannot succeed due to a conflicting operation against " + "this resource."
            )
        case .tooFragmented:
            (
                .invalidRequest,
                "The object would have more than \(Limit.segmentRuns) pieces (\(Limit.encryptedRuns) if encrypted): "
                    + "each part of a source is one, and so is each append of 1 MiB or more. Join fewer sources, "
                    + "upload some parts, or begin another object."
            )
        case .bodyInvalid: (.incompleteBody, nil)
        case .versionGone:
            (.serviceUnavailable, "The object was overwritten while it was read. Please try again.")
        case .quorumUnavailable:
            (.serviceUnavailable, "Too few nodes answered; nothing was changed. Please try again.")
        case .cancelled:
            (
                .slowDown,
                "The connection was closed, or the node was paused; nothing was changed. Please try again."
            )
        case .notReady: (.serviceUnavailable, "The cluster is starting. Please try again.")
        case .quotaExceeded: (.quotaExceeded, nil)
        case .tooManyBuckets: (.tooManyBuckets, nil)
        case .storageFull:
            (.slowDown, "Too few nodes have free disk space; nothing was changed. Please try again later.")
        case .outcomeUnknown:
            (
                .internalError,
                "We encountered an internal error: the change may or may not have been made. " + "Please try again."
            )
        case .dataUnavailable, .internalError: (.internalError, nil)
        }
    }

    private static func elements(_ code: ClusterError.Code, subject: ErrorSubject) -> [Element] {
        switch code {
        case .bucketNotFound, .bucketAlreadyOwned, .bucketNotEmpty, .invalidBucketName:
            subject.bucket.map { [Element("BucketName", $0)] } ?? []
        case .sourceBucketNotFound:
            Self.elements(("BucketName", subject.source?.bucket.text ?? subject.sourceBucket))
        case .objectNotFound: subject.key.map { [Element("Key", $0)] } ?? []
        case .sourceNotFound: subject.source.map { [Element("Key", $0.key.description)] } ?? []
        case .versionNotFound:
            Self.elements(
                ("Key", subject.source?.key.description ?? subject.key),
                ("VersionId", subject.source?.version ?? subject.version)
            )
        case .versionIsMarker:
            Self.elements(("Method", subject.method), ("ResourceType", "DeleteMarker"))
        case .uploadNotFound: subject.upload.map { [Element("UploadId", $0)] } ?? []
        case .preconditionFailed: subject.condition.map { [Element("Condition", $0)] } ?? []
        case .uploadConflict, .keyChanged:
            Self.elements(("Condition", subject.condition), ("Key", subject.key))
        default: []
        }
    }

    private static func elements(_ pairs: (name: String, value: String?)...) -> [Element] {
        pairs.compactMap { pair in pair.value.map { Element(pair.name, $0) } }
    }

    /// The error for a body that could not be read to its end.
    init(bodyFailure error: any Error) {
        switch error {
        case let error as S3Error: self = error
        case HTTPConnectionError.bodyTooSlow: self = S3Error(.requestTimeout)
        case HTTPConnectionError.malformed: self = S3Error(.badRequest)
        default: self = S3Error(.incompleteBody)
        }
    }

    /// Whether the response tells the client to retry.
    var isOverload: Bool { self.code.status == 503 }
}
