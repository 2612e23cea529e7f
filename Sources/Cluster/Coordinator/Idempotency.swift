import Content
import Cryptography
import Encryption
import MetadataClient
import Metrics
package import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel

/// Makes writes idempotent: derives the idempotency key of a request, and looks up its first try if a retry is refused
/// before it reaches the register.
///
/// Problem: a client whose answer is lost sends its request again, perhaps to another node, and must not write twice.
/// Idea: the change that writes also records a key of the request in the same register, and a retry that finds it gets
/// the first answer. This type derives those keys, and looks one up if a retry is refused before it reaches the
/// register.
///
/// Invariant: a retry is only ever answered by a try with the same token, user, operation, object and parameters.
///
/// Source: docs/protocol/idempotency.md.
package final class Idempotency: Sendable {
    /// An idempotent operation; its raw value is hashed into the key and used as a metric label.
    package enum Operation: String {
        case put = "PutObject"
        case copy = "CopyObject"
        case delete = "DeleteObject"
        case rename = "RenameObject"
        case createUpload = "CreateMultipartUpload"
        case completeUpload = "CompleteMultipartUpload"
        case createSnapshot = "CreateSnapshot"
    }

    /// A try that has taken effect.
    struct FirstTry {
        let request: RecentRequest
        let location: ObjectLocation
        /// The version that the response to this try reported.
        let version: Version
    }

    private let metadata: MetadataClient
    private let local: any LocalStorage

    init(metadata: MetadataClient, local: any LocalStorage) {
        self.metadata = metadata
        self.local = local
    }

    /// Derives the idempotency key for this try of a request.
    ///
    /// `parameters` encodes what distinguishes the request from others with the same token.
    ///
    /// - Returns: nil without a token.
    package func attempt(
        _ token: ClientToken?,
        operation: Operation,
        name: ObjectName,
        parameters: (inout ByteWriter) -> Void = { _ in }
    ) -> RequestTry? {
        guard let token else { return nil }
        var writer = ByteWriter(reserving: 256)
        writer.writeString(token.text)
        var accessKey = token.accessKey
        #if INJECTED_BUGS
        let bugs = self.metadata.settings
        if bugs.injects(.idempotencyKeyPerNode) { self.local.id.encode(into: &writer) }
        if bugs.injects(.idempotencyKeyWithoutUser) { accessKey = "" }
        #endif
        writer.writeString(accessKey)
        writer.writeString(operation.rawValue)
        writer.write(name)
        parameters(&writer)
        let digest = Digest.sha256(of: writer.bytes)
        let key = IdempotencyKey(high: Self.word(digest[0..<8]), low: Self.word(digest[8..<16]))
        #if INJECTED_BUGS
        if bugs.injects(.firstTryCountsAsRetry) { return RequestTry(key) }
        #endif
        return RequestTry(key, isFirst: token.isFirstTry)
    }

    /// 64 bits of the SHA-256 of some parameters.
    package static func hash(_ parameters: (inout ByteWriter) -> Void) -> UInt64 {
        var writer = ByteWriter()
        parameters(&writer)
        return Self.word(Digest.sha256(of: writer.bytes)[0..<8])
    }

    /// Looks up the first try of a request that was refused before its change was evaluated.
    ///
    /// The first try, or a later write, may have caused the refusal: for example, a retried rename finds that its
    /// source is gone.
    ///
    /// - Throws: `refusal` if no earlier try has taken effect; the lookup's error if that fails.
    func firstTry(
        of attempt: RequestTry?,
        at name: ObjectName,
        after refusal: ClusterError
    ) async throws(ClusterError) -> FirstTry {
        guard let key = attempt?.retriedKey, refusal.code.dependsOnObjects else { throw refusal }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.refusalIgnoresFirstTry) { throw refusal }
        #endif
        let bucket = try await self.metadata.bucketRecord(name.bucket)
        let location = ObjectLocation(name: name, bucket: bucket)
        let value = try await self.metadata.state(location).value
        do throws(RecordError) {
            if let first = try value?.recentRequests.find(key, at: self.metadata.ballots.now()) {
                assert(first.key == key, "The answer is that of the same request.")
                let stored = try ObjectRecord(value).versions.first { $0.id == first.version }
                let version = Version(answering: first, like: stored)
                return FirstTry(request: first, location: location, version: version)
            }
        } catch { throw ClusterError(.internalError, cause: error) }
        throw refusal
    }

    /// Counts a request that gets the answer of its first try.
    func countRepetition(_ operation: Operation) {
        Counter(label: "s3_requests_deduplicated_total", dimensions: [("op", operation.rawValue)]).increment()
    }

    private static func word(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reduce(0) { $0 << 8 | UInt64($1) }
    }
}

extension ByteWriter {
    mutating func write(_ name: ObjectName) {
        self.writeString(name.bucket.name.text)
        self.writeBytes(name.key.bytes)
        if let snapshot = name.snapshot { self.write(snapshot) }
    }

    /// Writes all that a request asks of its new object; a request that asks for something else is no retry.
    mutating func write(_ attributes: ObjectAttributes, _ encryption: EncryptionRequest?) {
        attributes.metadata.encode(into: &self)
        attributes.storageClass.encode(into: &self)
        self.writeList(attributes.tags)
        attributes.access.encode(into: &self)
        attributes.lock.encode(into: &self)
        self.writeOptional(encryption) { $1.writeIdentity(to: &$0) }
    }

    mutating func writeConditions(of token: ClientToken?) {
        self.writeList(token?.conditions ?? []) { $0.writeString($1) }
    }
}

extension Version {
    /// Reconstructs the version that a first try reported, which may have been deleted since.
    ///
    /// Size, metadata and checksums are those of `other` if it has the same ETag, otherwise empty.
    init(answering first: RecentRequest, like other: Version?) {
        let same = other?.etag == first.etag ? other : nil
        self.init(
            id: first.version,
            etag: first.etag,
            size: same?.size ?? 0,
            storageClass: other?.storageClass ?? .standard,
            modified: first.time,
            metadata: same?.metadata ?? ObjectMetadata(),
            checksums: same?.checksums ?? [],
            content: .inline([]),
            tags: same?.tags ?? [],
            isNull: first.isNull
        )
        self.encryption = same?.encryption
    }
}

extension ClusterError.Code {
    /// Whether clients do not retry this error, although an earlier try may have succeeded.
    var dependsOnObjects: Bool {
        switch self {
        case .objectNotFound, .versionNotFound, .versionIsMarker, .sourceBucketNotFound, .sourceNotFound,
            .sourceIsMarker, .preconditionFailed, .sourcePreconditionFailed, .entityTooLarge, .tooManyVersions,
            .bucketKeepsVersions, .uploadNotFound, .uploadConflict, .keyChanged, .quotaExceeded, .wrongCustomerKey,
            .snapshotNotFound, .bucketMovesLive, .rollbackInProgress, .customerKeyBlocked, .replicaOnly,
            .invalidWriteOffset, .notAppendable:
            true
        case .needsUpstream, .bucketNotFound, .bucketAlreadyOwned, .bucketNotEmpty, .tooManyBuckets, .versionGone,
            .tokenReused, .tooFragmented, .bodyInvalid, .busy, .quorumUnavailable, .cancelled, .outcomeUnknown,
            .dataUnavailable, .storageFull, .notReady, .internalError, .locked, .lockNotEnabled, .lockNeedsVersioning,
            .timeUnconfirmed, .olderRelease, .noClusterKeys, .unknownKey, .keyUnavailable, .snapshotConflict,
            .snapshotProtected, .snapshotUnavailable, .forkInProgress, .invalidBucketName, .notAuthorized:
            false
        }
    }
}
