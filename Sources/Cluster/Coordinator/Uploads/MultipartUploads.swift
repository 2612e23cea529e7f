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

    func createUpload(
        _ request: CreateUploadRequest
    ) async throws(ClusterError) -> UploadSummary {
        let attempt = self.idempotency.attempt(
            request.token,
            operation: .createUpload,
            name: request.name
        )
        let drawn = UploadID(
            at: self.metadata.ballots.now(),
            random: self.metadata.environment.random.next()
        )
        let (target, promised) = try await self.locate(request.name, prepares: attempt != nil)
        if let attempt, let first = try await self.firstTry(of: attempt, at: target) {
            self.idempotency.countRepetition(.createUpload)
            return try await self.open(first, for: request, attempt: attempt, at: target).summary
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
            let opened = try await self.open(id, for: request, attempt: attempt, at: target)
            if opened.isNew { room?.markStored() }
            return opened.summary
        }
    }

    /// Reads the bucket, and prepares a ballot at the key meanwhile if that is to be changed.
    private func locate(_ name: ObjectName, prepares: Bool) async throws(ClusterError) -> (
        ObjectLocation, SharedBallot?
    ) {
        if prepares { return try await self.metadata.prepare(name) }
        let bucket = try await self.metadata.writableBucket(name.bucket)
        return (ObjectLocation(name: name, bucket: bucket), nil)
    }

    /// Creates the register of an upload, unless another try of the request has done so.
    private func open(
        _ id: UploadID,
        for request: CreateUploadRequest,
        attempt: RequestTry?,
        at target: ObjectLocation
    ) async throws(ClusterError) -> (summary: UploadSummary, isNew: Bool) {
        try target.bucket.checkAccepts(request.attributes.lock)
        var upload = self.upload(id, for: request, key: attempt?.key, at: target)
        if self.metadata.clusterFormat >= .second {
            upload.base = .version(try await self.metadata.record(target).current?.id)
        }
        try await self.addKey(to: &upload, for: request, in: target.bucket)
        let outcome = try await self.create(upload, of: target)
        if !outcome.isApplied {
            self.manifests.discard(ManifestReference(upload, of: target), of: target)
        }
        let stored = outcome.record?.upload ?? upload
        return (UploadSummary(stored, at: target, day: self.lifecycleDay), outcome.isApplied)
    }

    /// Gives an upload its content key; a plain one gets a key for parts from encrypted sources.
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
    private func firstTry(of attempt: RequestTry, at target: ObjectLocation)
        async throws(ClusterError) -> UploadID?
    {
        guard let open = try await self.openUpload(retriedBy: attempt, at: target) else {
            return nil
        }
        // Of two requests with one id the later one counts, even if its upload is not open.
        let value = try await self.metadata.state(target).value
        let now = self.metadata.ballots.now()
        return try decoding { try value.firstTry(of: attempt, at: now) }?.upload ?? open
    }

    /// The newest open upload that an earlier try has created; the key may have forgotten that try.
    private func openUpload(retriedBy attempt: RequestTry, at target: ObjectLocation)
        async throws(ClusterError) -> UploadID?
    {
        guard let key = attempt.retriedKey else { return nil }
        let name = target.name
        let oldest = try await self.metadata.uploadListing(
            of: target.bucket,
            name.bucket,
            in: target.key.partition
        ).entries(
            .uploads(
                target.bucket.id,
                prefix: UploadRowName.shifted(name.key.bytes) + [0],
                delimiter: nil
            ),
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

    /// Creates the manifest of an upload, and then the register that names it (rule U1).
    private func create(_ upload: Upload, of target: ObjectLocation) async throws(ClusterError)
        -> UploadRegisterChange.Outcome
    {
        let place = target.upload(upload.id)
        async let promise = self.metadata.promise(place.key)
        let reference = ManifestReference(upload, of: target)
        self.manifests.begin([.manifest(upload.manifest)])
        defer { self.manifests.end([.manifest(upload.manifest)]) }
        try await self.manifests.create(
            upload.manifest,
            as: upload.storageClass,
            segments: nil,
            for: Reference(owner: reference.owner, ceiling: reference.ceiling)
        )
        let terms = WriteTerms(
            promised: await promise,
            reference: self.manifests.referenceGuard(reference)
        )
        do throws(ClusterError) {
            return try await self.metadata.change(place, UploadRegisterChange.create(upload), terms)
        } catch {
            if error.code != .outcomeUnknown { self.manifests.discard(reference, of: target) }
            throw error
        }
    }

    func upload(_ name: UploadName) async throws(ClusterError) -> UploadSummary {
        UploadSummary(try await self.metadata.openUpload(name).upload)
    }

    /// Closes an upload; the garbage collector removes its parts.
    func abortUpload(_ name: UploadName) async throws(ClusterError) {
        let (target, _) = try await self.metadata.openUpload(name)
        guard try await self.metadata.uploads.abort(name.id, of: target) else {
            throw ClusterError(.uploadNotFound)
        }
    }
}
