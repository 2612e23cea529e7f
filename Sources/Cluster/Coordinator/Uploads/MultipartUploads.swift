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
    /// Open uploads of a key, oldest first, among which a retry searches its first try.
    private static let searchedMax = 100

    init(manifests: ManifestStore, idempotency: Idempotency) {
        self.metadata = manifests.metadata
        self.manifests = manifests
        self.idempotency = idempotency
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
        let (target, id, room) = try await self.choose(drawn, for: attempt, name: request.name)
        defer { room?.end(isStored: false) }
        try target.bucket.checkAccepts(request.attributes.lock)
        if id != drawn { self.idempotency.countRepetition(.createUpload) }

        // Each try creates the register, unless another one has.
        var upload = self.upload(id, for: request, key: attempt?.key, at: target)
        if self.metadata.clusterFormat >= .second {
            upload.base = .version(try await self.metadata.record(target).current?.id)
        }
        try await self.addKey(to: &upload, for: request, in: target.bucket)
        let outcome = try await self.create(upload, of: target)
        room?.end(isStored: outcome.isApplied)
        if !outcome.isApplied {
            self.manifests.discard(ManifestReference(upload, of: target), of: target)
        }
        return UploadSummary(outcome.record?.upload ?? upload)
    }

    /// Gives an upload its content key; a plain one gets a key for parts from encrypted sources.
    private func addKey(
        to upload: inout Upload,
        for request: CreateUploadRequest,
        in bucket: BucketRecord
    ) async throws(ClusterError) {
        let keyring = self.metadata.keyring
        if let key = try await keyring.newKey(request.encryption, in: bucket) {
            (upload.key, upload.isEncrypted) = (key.wrapped, true)
        } else if let wrapper = try await keyring.defaultWrapper() {
            upload.key = ContentKey(wrappedBy: wrapper, self.metadata.environment.random).wrapped
        }
    }

    /// Reads the bucket and the id that an earlier try has chosen, `drawn` if there is none, and
    /// admits the upload unless that try has opened it.
    private func choose(_ drawn: UploadID, for attempt: RequestTry?, name: ObjectName)
        async throws(ClusterError) -> (ObjectLocation, UploadID, QuotaReservation?)
    {
        guard let attempt else {
            let bucket = try await self.metadata.writableBucket(name.bucket)
            let target = ObjectLocation(name: name, bucket: bucket)
            return (target, drawn, try await self.admit(at: target))
        }
        let (target, promised) = try await self.metadata.prepare(name)
        if let open = try await self.openUpload(retriedBy: attempt, at: target) {
            // Of two requests with one id the later one counts, even if its upload is not open.
            let value = try await self.metadata.state(target).value
            let now = self.metadata.ballots.now()
            let latest = try decoding { try value.firstTry(of: attempt, at: now) }
            return (target, latest?.upload ?? open, nil)
        }
        let room = try await self.admit(at: target)
        do throws(ClusterError) {
            let change = ChooseUploadChange(drawn, for: attempt)
            let id = try await self.metadata.change(target, change, WriteTerms(promised: promised))
            return (target, id, room)
        } catch {
            room?.end(isStored: false)
            throw error
        }
    }

    private func admit(at target: ObjectLocation) async throws(ClusterError) -> QuotaReservation? {
        try await self.metadata.admit(.init(uploads: 1), at: target) { QuotaLedger.Amount() }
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
        async let promise = self.metadata.promise(place.key, unless: nil)
        let reference = ManifestReference(upload, of: target)
        self.manifests.begin([.manifest(upload.manifest)])
        defer { self.manifests.end([.manifest(upload.manifest)]) }
        try await self.manifests.create(
            upload.manifest,
            as: upload.storageClass,
            segments: nil,
            for: Reference(owner: reference.owner, ceiling: reference.ceiling)
        )
        return try await self.manifests.commit(at: place, reference: reference, from: await promise)
        { _ in UploadRegisterChange.create(upload) }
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
