import Content
import Encryption
import Manifests
import MetadataClient
import ObjectStore
import Register
import Runtime
import StoreModel

/// Puts objects, and edits the tags, ACLs and locks of their versions.
///
///     put ─► VersionDraft.store ─► VersionDraft.commit ─► MetadataClient.change
final class ObjectWriter: Sendable {
    private let metadata: MetadataClient
    private let manifests: ManifestStore
    private let idempotency: Idempotency
    private let versions: VersionWriter
    private let lifecycleDay: LifecycleDay
    private let upstream: any UpstreamSource

    init(versions: VersionWriter, lifecycleDay: LifecycleDay, upstream: any UpstreamSource) {
        self.metadata = versions.metadata
        self.manifests = versions.manifests
        self.idempotency = versions.idempotency
        self.versions = versions
        self.lifecycleDay = lifecycleDay
        self.upstream = upstream
    }

    func put(_ request: PutRequest, body: any BodySource) async throws(ClusterError) -> ObjectSummary {
        let began = self.metadata.environment.time.now
        let cached = self.cachedLocation(for: request)
        var (target, promised) =
            if let cached {
                (cached, SharedBallot?.none)
            } else {
                try await self.metadata.prepare(request.name)
            }
        try target.bucket.checkAccepts(request.attributes.lock)
        let key = try await self.metadata.keyring.newKey(request.encryption, in: target.bucket)
        let attempt = self.idempotency.attempt(request.token, operation: .put, name: request.name) {
            request.condition.encode(into: &$0)
            $0.write(request.attributes, request.encryption)
        }
        let repeatable = attempt.map {
            PutChange.Request(.put, $0, began: self.metadata.ballots.now())
        }
        if try await self.upstream.prepare(for: request.condition, at: target) { promised = nil }
        try await self.checkEarly(request.condition, attempt: attempt, target: target, promised: promised)

        let admission = VersionWriter.Admission.quota(bytes: request.announcedBytes, retrying: attempt)
        var received: DraftContent?
        do throws(ClusterError) {
            return try await self.versions.withDraft(at: target, admission: admission, promised: promised) {
                draft throws(ClusterError) in
                var content = try await draft.store(
                    body,
                    announced: request.announcedBytes,
                    as: request.attributes.storageClass,
                    key: key
                )
                let checksums = request.checksums + (await body.checksumsAtEnd())
                content.checksums = checksums.stored(under: self.metadata.clusterFormat)
                received = content
                return try await self.commit(content, of: request, repeatable: repeatable, in: draft)
            }
        } catch {
            guard cached != nil, error.code == .bucketNotFound, let received else { throw error }
            return try await self.putAgain(
                received,
                of: request,
                repeatable: repeatable,
                admission: admission,
                began: began
            )
        }
    }

    private func commit(
        _ content: DraftContent,
        of request: PutRequest,
        repeatable: PutChange.Request?,
        in draft: VersionDraft
    ) async throws(ClusterError) -> ObjectSummary {
        let now = self.metadata.ballots.now()
        let version = try draft.version(
            of: content,
            attributes: request.attributes,
            modified: now,
            replica: request.replica
        )
        let committed: CommittedVersion
        do throws(ClusterError) {
            committed = try await draft.commit(version, if: request.condition, request: repeatable)
        } catch {
            // An earlier try may have taken effect before the rollback began.
            guard error.code == .rollbackInProgress else { throw error }
            let first = try await self.idempotency.firstTry(of: repeatable?.attempt, at: request.name, after: error)
            guard first.version.etag == version.etag else { throw error }
            committed = CommittedVersion(version: first.version, firstTry: first.request)
        }
        if committed.firstTry != nil { self.idempotency.countRepetition(.put) }
        return committed.version.summary(asCurrentOf: draft.target, self.lifecycleDay)
    }

    /// The put's location in the cached bucket; nil if the bucket must be revalidated first.
    ///
    /// An accept is safe with a cached bucket: if it is chosen, the bucket existed, since a deletion first fences
    /// accepts of its generation. Conditional puts revalidate, because the condition could be evaluated in the wrong
    /// bucket. So do bodies that may exceed one chunk, because they would be sent in vain if the bucket is gone.
    private func cachedLocation(for request: PutRequest) -> ObjectLocation? {
        guard request.condition == .none, request.attributes.lock.isEmpty, let announced = request.announcedBytes,
            announced <= UInt64(Limit.chunkBytes), let bucket = self.metadata.freshCachedBucket(of: request.name.bucket)
        else { return nil }
        return ObjectLocation(name: request.name, bucket: bucket)
    }

    /// Retries a put whose cached bucket was deleted, since a new bucket may have the same name.
    ///
    /// - Throws: `bucketNotFound`; `busy` if the content was stored in chunks, or encrypted, or has taken so long that
    ///   it was meant for the old bucket: the client has to send it again.
    private func putAgain(
        _ content: DraftContent,
        of request: PutRequest,
        repeatable: PutChange.Request?,
        admission: VersionWriter.Admission,
        began: MonotonicInstant
    ) async throws(ClusterError) -> ObjectSummary {
        let waited = self.metadata.environment.time.now.elapsed(since: began)
        guard case .inline = content.stored, content.encryption == nil, waited < self.metadata.settings.bucketCacheAge
        else {
            _ = try await self.metadata.writableBucket(request.name.bucket)
            throw ClusterError(.busy, "the bucket was deleted and created again")
        }
        let (target, promised) = try await self.metadata.prepare(request.name)
        return try await self.versions.withDraft(at: target, admission: admission, promised: promised) {
            draft throws(ClusterError) in
            guard self.metadata.keyring.encryption(nil, in: target.bucket) == nil else {
                throw ClusterError(.busy, "the bucket was created again, with encryption")
            }
            return try await self.commit(content, of: request, repeatable: repeatable, in: draft)
        }
    }

    /// Refuses a conditional write before its body is sent, if its condition is already false.
    ///
    /// The condition is evaluated again inside the change. This early check is skipped if an earlier try has taken
    /// effect or a rename is pending. It uses the register's value from the prepare if that value is known to be
    /// current, and reads the register otherwise.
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

    /// Changes tags, ACL or lock of a version.
    func edit(
        _ name: ObjectName,
        _ version: VersionName?,
        _ edit: VersionEdit,
        ifStill expected: VersionID?
    ) async throws(ClusterError) -> ObjectSummary {
        var (target, promised) = try await self.metadata.prepare(name)
        var change = EditChange(version, edit, ifStill: expected)
        change.authority = try await self.admit(edit, at: target)
        let exists = WriteCondition.expects(ExpectedVersion(isRequired: true))
        if try await self.upstream.prepare(for: exists, at: target) {
            promised = nil
        }
        let isRestored =
            switch edit {
            case .tags, .access: true
            case .retention, .legalHold, .key: false
            }
        let terms = WriteTerms(promised: promised, ignoresFreeze: !isRestored)
        let outcome = try await self.metadata.makingRoom(at: target) { () throws(ClusterError) in
            try await self.manifests.archive.change(target, terms) { _ in change }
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
    private func admit(_ edit: VersionEdit, at target: ObjectLocation) async throws(ClusterError) -> LockAuthority {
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
