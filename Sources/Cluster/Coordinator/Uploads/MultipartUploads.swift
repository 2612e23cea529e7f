import Content
import Encryption
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import StoreModel

/// Opens and aborts multipart uploads.
///
/// An upload is a register, and an open manifest that owns the chunks of its parts.
/// Source: docs/protocol/uploads.md.
final class MultipartUploads: Sendable {
    /// An upload whose manifest exists, and whose register has a prepared ballot and no value yet.
    private struct StagedUpload: Sendable {
        var upload: Upload
        let target: ObjectLocation
        var promised: SharedBallot?
        /// Set if a step has failed; the manifest may then be missing.
        var failure: ClusterError?
    }

    private let metadata: MetadataClient
    private let manifests: ManifestStore
    private let idempotency: Idempotency
    private let lifecycleDay: LifecycleDay
    /// Open uploads of a key, oldest first, among which a retry searches its first try.
    private static let searchedMax = 100

    init(manifests: ManifestStore, idempotency: Idempotency, lifecycleDay: LifecycleDay) {
        self.metadata = manifests.metadata
        self.manifests = manifests
        self.idempotency = idempotency
        self.lifecycleDay = lifecycleDay
    }

    func createUpload(_ request: CreateUploadRequest) async throws(ClusterError) -> UploadSummary {
        let attempt = self.idempotency.attempt(request.token, operation: .createUpload, name: request.name) {
            $0.write(request.attributes, request.encryption)
            $0.writeOptional(request.checksum)
        }
        let drawn = UploadID(at: self.metadata.ballots.now(), random: self.metadata.environment.random.next())
        async let staging = self.stageInCachedBucket(drawn, for: request, attempt: attempt)
        let located = await outcome { () throws(ClusterError) in
            try await self.locate(request.name, prepares: attempt != nil)
        }
        var early = await staging
        defer { if let early { self.end(early, discarding: true) } }
        let (target, promised) = try located.get()
        try await self.metadata.checkFreeze(at: target, ticketOnly: true)
        func open(_ id: UploadID) async throws(ClusterError) -> (summary: UploadSummary, isNew: Bool) {
            try target.bucket.checkAccepts(request.attributes.lock)
            if let staged = early, staged.upload.id == id, staged.target.bucket.isSameGeneration(as: target.bucket) {
                early = nil
                return try await self.open(staged, for: request, at: target)
            }
            let staged = await self.stage(id, for: request, key: attempt?.key, at: target)
            return try await self.open(staged, for: request, at: target)
        }
        if let attempt, let first = try await self.firstTry(of: attempt, at: target) {
            self.idempotency.countRepetition(.createUpload)
            return try await open(first).summary
        }

        let room = try await self.metadata.admit(.init(uploads: 1), at: target) {
            QuotaLedger.Amount()
        }
        return try await room.covering { () throws(ClusterError) in
            var id = drawn
            if let attempt {
                // All tries of the request get the id that the first of them has recorded.
                let change = ChooseUploadChange(drawn, for: attempt)
                let terms = WriteTerms(promised: promised, ignoresFreeze: true)
                id = try await self.metadata.change(target, change, terms)
            }
            if id != drawn { self.idempotency.countRepetition(.createUpload) }
            let opened = try await open(id)
            if opened.isNew { room?.markStored() }
            return opened.summary
        }
    }

    /// Reads the bucket, and prepares a ballot at the key meanwhile if that is to be changed.
    private func locate(
        _ name: ObjectName,
        prepares: Bool
    ) async throws(ClusterError) -> (ObjectLocation, SharedBallot?) {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.uploadTrustsCachedBucket),
            let cached = self.metadata.buckets.value(for: name.bucket)
        {
            return (ObjectLocation(name: name, bucket: cached), nil)
        }
        #endif
        if prepares { return try await self.metadata.prepare(name) }
        let bucket = try await self.metadata.writableBucket(name.bucket)
        return (ObjectLocation(name: name, bucket: bucket), nil)
    }

    /// Stages an upload while its bucket is being read (rule U8).
    ///
    /// - Returns: nil if the bucket is not cached, or if the manifest would probably be in vain.
    private func stageInCachedBucket(
        _ id: UploadID,
        for request: CreateUploadRequest,
        attempt: RequestTry?
    ) async -> StagedUpload? {
        guard attempt?.retriedKey == nil, let bucket = self.metadata.buckets.value(for: request.name.bucket),
            bucket.state == .active, (try? bucket.checkAccepts(request.attributes.lock)) != nil
        else { return nil }
        let target = ObjectLocation(name: request.name, bucket: bucket)
        guard self.metadata.wouldAdmit(.init(uploads: 1), at: target) else { return nil }
        return await self.stage(id, for: request, key: attempt?.key, at: target)
    }

    /// Creates the manifest, reads the key and prepares the upload's register, in one round trip.
    ///
    /// None of that depends on the settings of the bucket. ``end(_:discarding:)`` must follow.
    private func stage(
        _ id: UploadID,
        for request: CreateUploadRequest,
        key: IdempotencyKey?,
        at target: ObjectLocation
    ) async -> StagedUpload {
        let upload = self.upload(id, for: request, key: key, at: target)
        var staged = StagedUpload(upload: upload, target: target)
        self.manifests.begin([.manifest(upload.manifest)])
        async let promise = self.metadata.promise(target.upload(id).key)
        async let base = outcome { () throws(ClusterError) -> Upload.Base in
            guard self.metadata.clusterFormat >= .second else { return .unknown }
            return .version(try await self.metadata.record(target).current?.id)
        }
        do throws(ClusterError) {
            try await self.createManifest(of: upload, at: target)
            staged.upload.base = try await base.get()
            staged.promised = await promise
        } catch { staged.failure = error }
        return staged
    }

    /// Ends the protection from orphan searches, and deletes a manifest that no register names.
    private func end(_ staged: StagedUpload, discarding: Bool) {
        self.manifests.end([.manifest(staged.upload.manifest)])
        guard discarding else { return }
        self.manifests.discard(ManifestReference(staged.upload, of: staged.target), of: staged.target)
    }

    /// Creates the register of an upload (rule U1), unless another try of the request has done so.
    private func open(
        _ staged: StagedUpload,
        for request: CreateUploadRequest,
        at target: ObjectLocation
    ) async throws(ClusterError) -> (summary: UploadSummary, isNew: Bool) {
        var upload = staged.upload
        let terms = WriteTerms(
            promised: staged.promised,
            reference: self.manifests.referenceGuard(ManifestReference(upload, of: target))
        )
        do throws(ClusterError) {
            if let failure = staged.failure { throw failure }
            try await self.addKey(to: &upload, for: request, in: target.bucket)
            try await request.name.bucket.confirmPermissions()
            let change = UploadRegisterChange.create(upload)
            let outcome = try await self.metadata.change(target.upload(upload.id), change, terms)
            self.end(staged, discarding: !outcome.isApplied)
            let stored = outcome.record?.upload ?? upload
            return (UploadSummary(stored, at: target, day: self.lifecycleDay), outcome.isApplied)
        } catch {
            self.end(staged, discarding: error.code != .outcomeUnknown)
            throw error
        }
    }

    /// Gives an upload its content key; an unencrypted one gets a key for parts from encrypted sources.
    private func addKey(
        to upload: inout Upload,
        for request: CreateUploadRequest,
        in bucket: BucketRecord
    ) async throws(ClusterError) {
        let keyring = self.metadata.keyring
        if let key = try await keyring.newKey(request.encryption, in: bucket) {
            upload.key = key.wrapped
            upload.isEncrypted = true
        } else if let wrapper = try await keyring.defaultWrapper() {
            upload.key = ContentKey(wrappedBy: wrapper, self.metadata.environment.random).wrapped
        }
    }

    /// The id that an earlier try of the request has chosen; nil unless it has an open upload.
    private func firstTry(of attempt: RequestTry, at target: ObjectLocation) async throws(ClusterError) -> UploadID? {
        guard let open = try await self.openUpload(retriedBy: attempt, at: target) else { return nil }
        // Of two requests with one id the later one counts, even if its upload is not open.
        let value = try await self.metadata.state(target).value
        let now = self.metadata.ballots.now()
        return try decoding { try value.firstTry(of: attempt, at: now) }?.upload ?? open
    }

    /// The newest open upload that an earlier try has created; the key may have forgotten that try.
    private func openUpload(
        retriedBy attempt: RequestTry,
        at target: ObjectLocation
    ) async throws(ClusterError) -> UploadID? {
        guard let key = attempt.retriedKey else { return nil }
        let name = target.name
        let oldest = try await self.metadata.uploadListing(of: target.bucket, name.bucket, in: target.key.partition)
            .entries(
                .uploads(target.bucket.id, prefix: UploadRowName.shifted(name.key.bytes) + [0], delimiter: nil),
                after: nil,
                limit: Self.searchedMax
            )
        for case .row(_, let body) in oldest.entries.reversed() {
            let upload = try decoding { try Upload(decoding: body) }
            if upload.idempotencyKey == key { return upload.id }
        }
        return nil
    }

    private func upload(
        _ id: UploadID,
        for request: CreateUploadRequest,
        key: IdempotencyKey?,
        at target: ObjectLocation
    ) -> Upload {
        Upload(
            id: id,
            manifest: self.metadata.ballots.manifest(in: target.key.partition),
            ceiling: self.metadata.ceiling(for: target.key),

            initiated: id.time,
            checksum: request.checksum,
            attributes: request.attributes,
            idempotencyKey: key
        )
    }

    private func createManifest(of upload: Upload, at target: ObjectLocation) async throws(ClusterError) {
        let reference = ManifestReference(upload, of: target)
        @Sendable func create() async throws(ClusterError) {
            try await self.manifests.create(
                upload.manifest,
                as: upload.storageClass,
                segments: nil,
                for: Reference(owner: reference.owner, ceiling: reference.ceiling)
            )
        }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.uploadBeforeManifest) {
            self.metadata.environment.background.run { try? await create() }
            return
        }
        #endif
        try await create()
    }

    func upload(_ name: UploadName) async throws(ClusterError) -> UploadSummary {
        let (target, upload) = try await self.metadata.openUpload(name)
        var summary = UploadSummary(upload)
        summary.records = UploadRecords(upload, in: target.bucket)
        return summary
    }

    /// Closes an upload; the garbage collector removes its parts.
    func abortUpload(_ name: UploadName) async throws(ClusterError) {
        let (target, _) = try await self.metadata.openUpload(name)
        try await name.object.bucket.confirmPermissions()
        guard try await self.metadata.uploads.abort(name.id, of: target) else {
            throw ClusterError(.uploadNotFound)
        }
    }
}
