import ChunkClient
import Content
import Encryption
import Manifests
import MetadataClient
import NIOCore
import ObjectStore
import Placement
import Register
import Runtime
import StoreModel
import Wire

/// Puts objects, and edits the tags, access lists and locks of their versions.
///
///     put ─► store(body) ─► ManifestStore.commit ─► MetadataClient.change
final class ObjectWriter: Sendable {
    let metadata: MetadataClient
    let manifests: ManifestStore
    let idempotency: Idempotency
    private let lifecycleDay: LifecycleDay

    init(manifests: ManifestStore, idempotency: Idempotency, lifecycleDay: LifecycleDay) {
        self.metadata = manifests.metadata
        self.manifests = manifests
        self.idempotency = idempotency
        self.lifecycleDay = lifecycleDay
    }

    func put(_ request: PutRequest, body: any BodySource) async throws(ClusterError)
        -> ObjectSummary
    {
        let cached = self.cachedLocation(for: request)
        let (target, promised) =
            if let cached {
                (cached, SharedBallot?.none)
            } else {
                try await self.metadata.prepare(request.name)
            }
        try target.bucket.checkAccepts(request.attributes.lock)
        let key = try await self.metadata.keyring.newKey(request.encryption, in: target.bucket)
        let attempt = self.idempotency.attempt(request.token, operation: .put, name: request.name) {
            request.condition.encode(into: &$0)
        }
        let repeatable = attempt.map {
            PutChange.Request(.put, $0, began: self.metadata.ballots.now())
        }
        try await self.checkEarly(
            request.condition,
            attempt: attempt,
            target: target,
            promised: promised
        )
        let (room, retry) = try await self.reserve(for: request, attempt, at: target)
        defer { room?.end(isStored: false) }
        let body = room.metering(body, announced: request.announcedBytes)
        // The Paxos prepare runs concurrently with receiving the body.
        async let promise = self.metadata.promise(target.key, unless: promised)
        let writer = self.manifests.manifestWriter(
            of: self.metadata.newVersion(),
            as: request.attributes.storageClass,
            at: target,
            ceiling: self.metadata.ceiling(for: target.key)
        )
        self.manifests.begin(writer.inFlightOperations)
        defer { self.manifests.end(writer.inFlightOperations) }
        let stored = try await self.store(
            body,
            announced: request.announcedBytes,
            key: key,
            writer: writer
        )
        if let retry, stored.etag != retry.etag {
            self.manifests.discard(writer)
            throw retry.refusal
        }
        var version = Version(
            id: writer.versionID,
            etag: stored.etag,
            size: stored.bytes,
            modified: self.metadata.ballots.now(),

            checksums: (request.checksums + (await body.checksumsAtEnd())).stored(
                under: self.metadata.clusterFormat
            ),
            content: stored.content,
            attributes: request.attributes
        )
        version.encryption = stored.encryption
        let put = PutChange(version, condition: request.condition, request: repeatable)
        do throws(ClusterError) {
            let committed = try await self.manifests.commit(
                put,
                at: target,
                reference: stored.reference,
                from: await promise
            )
            room?.end(isStored: true)
            return self.summary(of: committed, at: target)
        } catch {
            guard cached != nil, error.code == .bucketNotFound else { throw error }
        }
        room?.end(isStored: false)
        return try await self.putAgain(put, request: request, attempt: attempt)
    }

    /// Checks for free disk space, and reserves quota for the new version.
    ///
    /// - Returns: the reservation; or `retry` if it is refused but an earlier try of the request
    ///   has taken effect, perhaps using up the quota. A retry with the same ETag needs none.
    private func reserve(for request: PutRequest, _ attempt: RequestTry?, at target: ObjectLocation)
        async throws(ClusterError) -> (
            QuotaReservation?, retry: (etag: String, refusal: ClusterError)?
        )
    {
        do {
            return (
                try await self.metadata.admitVersion(of: request.announcedBytes, at: target), nil
            )
        } catch {
            let first = try await self.idempotency.firstTry(
                of: attempt,
                at: request.name,
                after: error
            )
            return (nil, (first.version.etag, error))
        }
    }

    private func summary(of committed: CommittedVersion, at target: ObjectLocation) -> ObjectSummary
    {
        if committed.firstTry != nil { self.idempotency.countRepetition(.put) }
        return committed.version.summary(asCurrentOf: target, self.lifecycleDay)
    }

    /// The put's location in the cached bucket; nil if the bucket must be revalidated first.
    ///
    /// An accept is safe with a cached bucket: if it is chosen, the bucket existed, since a
    /// deletion first fences accepts of its generation. Conditional puts revalidate, because the
    /// condition could be evaluated in the wrong bucket. So do bodies that may exceed one chunk,
    /// because they would be sent in vain if the bucket is gone.
    private func cachedLocation(for request: PutRequest) -> ObjectLocation? {
        guard request.condition == .none, request.attributes.lock.isEmpty,
            let announced = request.announcedBytes, announced <= UInt64(Limit.chunkBytes),
            let bucket = self.metadata.freshCachedBucket(of: request.name.bucket)
        else { return nil }
        return ObjectLocation(name: request.name, bucket: bucket)
    }

    /// Retries a put whose cached bucket was deleted, since a new bucket may have the same name.
    ///
    /// - Throws: `bucketNotFound`; `busy` if the content was stored in chunks, or encrypted:
    ///   the client has to send it again.
    private func putAgain(
        _ put: PutChange,
        request: PutRequest,
        attempt: RequestTry?
    ) async throws(ClusterError) -> ObjectSummary {
        guard case .inline = put.version.content, put.version.encryption == nil else {
            _ = try await self.metadata.writableBucket(request.name.bucket)
            throw ClusterError(.busy, "the bucket was deleted and created again")
        }
        let (target, promised) = try await self.metadata.prepare(request.name)
        let (room, retry) = try await self.reserve(for: request, attempt, at: target)
        defer { room?.end(isStored: false) }
        guard self.metadata.keyring.encryption(nil, in: target.bucket) == nil else {
            throw ClusterError(.busy, "the bucket was created again, with encryption")
        }
        if let retry, put.version.etag != retry.etag { throw retry.refusal }
        let committed = try await self.manifests.commit(
            put,
            at: target,
            reference: nil,
            from: promised
        )
        room?.end(isStored: true)
        return self.summary(of: committed, at: target)
    }

    /// Refuses a conditional write before its body is sent, if its condition is already false.
    ///
    /// The condition is evaluated again inside the change. This early check is skipped if an
    /// earlier try has taken effect or a rename is pending. It uses the register's value from the
    /// prepare if that value is known to be current, and reads the register otherwise.
    private func checkEarly(
        _ condition: WriteCondition,
        attempt: RequestTry?,
        target: ObjectLocation,
        promised: SharedBallot?
    ) async throws(ClusterError) {
        guard condition != .none else { return }
        let value =
            if let shown = promised?.prepared, shown.isEvidence { shown.value } else {
                try await self.metadata.state(target).value
            }
        let record: ObjectRecord
        do throws(RecordError) {
            let now = self.metadata.ballots.now()
            if try value.firstTry(of: attempt, at: now) != nil { return }
            record = try ObjectRecord(value)
        } catch { throw ClusterError(.internalError, cause: error) }
        guard record.incoming == nil else { return }
        if let refusal = condition.refusal(on: record.current) { throw ClusterError(refusal) }
    }

    /// Stores a body: inline if it is short, otherwise in chunks of a manifest of its own.
    ///
    /// `key` encrypts it, and the manifest lists `parts`. What was stored is discarded if this
    /// throws.
    func store(
        _ body: any BodySource,
        announced: UInt64?,
        bytesMax: UInt64 = Limit.objectBytes,
        key: ContentKey? = nil,
        parts: PartList? = nil,
        writer: ManifestWriter
    ) async throws(ClusterError) -> StoredBody {
        let dataKey = key?.newDataKey(self.metadata.environment.random)
        let upload = ContentUpload(
            replicas: self.manifests.chunks,
            place: self.manifests.place(of: writer),
            inlineBytes: parts == nil ? writer.target.bucket.inlineBytes : nil,
            bytesMax: bytesMax,
            key: dataKey,
            open: { () throws(ClusterError) in try await self.manifests.open(writer) },
            creation: { parts == nil ? self.manifests.creation(writer, segments: $0) : nil },
            finish: { segments, progress throws(ClusterError) in
                try await self.manifests.finish(writer, segments, progress, parts: parts)
            }
        )
        let epoch = self.manifests.chunks.placementEpoch
        do {
            let stored = try await upload.run(body, announced: announced)
            if case .chunks(let segments, _) = stored.content {
                try await self.manifests.ensureReplicated(
                    segments,
                    as: writer.storageClass,
                    since: epoch
                )
            }
            return StoredBody(stored, key: key, dataKey: dataKey)
        } catch {
            self.manifests.discard(writer)
            if let error = error as? ClusterError { throw error }
            throw ClusterError(.bodyInvalid, cause: error)
        }
    }

    /// Stores the inline content of a version for another bucket: as a chunk if it is too long.
    ///
    /// Encrypted content stays as it is, so this needs no key.
    func store(inline bytes: [UInt8], _ encryption: VersionEncryption?, writer: ManifestWriter)
        async throws(ClusterError) -> StoredBody
    {
        let size = UInt64(bytes.count)
        guard let encryption else {
            return try await self.store(
                InlineBody(ByteBuffer(bytes: bytes)),
                announced: size,
                writer: writer
            )
        }
        var stored = StoredBody(inline: bytes, encryption)
        guard bytes.count > writer.target.bucket.inlineBytes else { return stored }
        let run = SegmentRun(manifest: writer.manifest, length: size)
        let epoch = self.manifests.chunks.placementEpoch
        do throws(ClusterError) {
            let chunk = StoredChunk(inline: bytes, tag: encryption.tag)
            _ = try await self.manifests.chunks.store(
                run.chunk(0),
                as: writer.storageClass,
                .writeChunk(chunk)
            )
            let reference = try await self.manifests.finish(writer, [run], .absent)
            try await self.manifests.ensureReplicated([run], as: writer.storageClass, since: epoch)
            (stored.content, stored.reference) = (reference.content([run]), reference)
            stored.encryption?.tag = nil
            return stored
        } catch {
            self.manifests.discard(writer)
            throw error
        }
    }

    /// Changes tags, access list or lock of a version.
    func edit(
        _ name: ObjectName,
        _ version: VersionName?,
        _ edit: VersionEdit,
        ifStill expected: VersionID?
    ) async throws(ClusterError) -> ObjectSummary {
        let (target, promised) = try await self.metadata.prepare(name)
        var change = EditChange(version, edit, ifStill: expected)
        change.authority = try await self.admit(edit, at: target)
        let outcome = try await self.metadata.makingRoom(at: target) { () throws(ClusterError) in
            try await self.manifests.archive.change(target, WriteTerms(promised: promised)) { _ in
                change
            }
        } refusal: {
            $0 == .full ? .tooManyVersions : nil
        }
        switch outcome {
        case .edited(let edited): return edited.summary(in: target.bucket)
        case .replaced: throw ClusterError(.busy, "the object was replaced")
        case .full: throw ClusterError(.tooManyVersions)
        case .absent: throw ClusterError(version == nil ? .objectNotFound : .versionNotFound)
        case .marker(let marker): throw ClusterError(found: marker, isNamed: version != nil)
        case .refused(let refusal): throw self.metadata.error(of: refusal)
        }
    }

    /// Checks that the bucket and the disks allow an edit, and returns its authority over locks.
    ///
    /// Full disks refuse no change of a lock: lifting one may be the only way to free space.
    private func admit(_ edit: VersionEdit, at target: ObjectLocation) async throws(ClusterError)
        -> LockAuthority
    {
        switch edit {
        case .key: break
        case .tags, .access:
            if edit != .tags([]) { try self.metadata.checkRoom(in: target.key.partition) }
        case .retention, .legalHold:
            guard target.bucket.settings.hasObjectLock else { throw ClusterError(.lockNotEnabled) }
        }
        guard case .retention(_, let bypasses) = edit else { return .none }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.editIgnoresRetention) { return LockAuthority(now: .max) }
        #endif
        return await self.metadata.lockAuthority(in: target.bucket, bypassingGovernance: bypasses)
    }
}
