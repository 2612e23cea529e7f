import Content
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Opens and aborts multipart uploads.
///
/// An upload is an entry in the record of its key, and an open manifest that owns the chunks of its
/// parts. Source: docs/protocol/content.md, "Multipart uploads".
final class MultipartUploads: Sendable {
    private let metadata: MetadataClient
    private let manifests: ManifestStore
    private let idempotency: Idempotency

    init(manifests: ManifestStore, idempotency: Idempotency) {
        self.metadata = manifests.metadata
        self.manifests = manifests
        self.idempotency = idempotency
    }

    func createUpload(
        _ request: CreateUploadRequest
    ) async throws(ClusterError) -> UploadSummary {
        let (target, promised) = try await self.metadata.prepare(request.name)
        async let promise = self.metadata.promise(target.key, unless: promised)
        let random = self.metadata.environment.random
        let upload = Upload(
            id: UploadID(high: random.next(), low: random.next()),
            manifest: self.metadata.ballots.manifest(in: target.key.partition),
            ceiling: self.metadata.ceiling(for: target.key),
            storageClass: request.storageClass,
            initiated: self.metadata.ballots.now(),
            checksum: request.checksum,
            metadata: request.metadata,
            tags: request.tags,
            access: request.access,
            idempotencyKey: self.idempotency.key(request.token, .createUpload, request.name)
        )
        let reference = ManifestReference(upload, of: target)
        self.manifests.begin([.manifest(upload.manifest)])
        defer { self.manifests.end([.manifest(upload.manifest)]) }
        try await self.manifests.create(
            upload.manifest,
            as: upload.storageClass,
            segments: nil,
            for: Reference(owner: reference.owner, ceiling: reference.ceiling)
        )
        let outcome = try await self.manifests.commit(
            at: target,
            reference: reference,
            from: await promise
        ) { _ in OpenUploadChange(upload) }
        switch outcome {
        case .opened(let opened): return UploadSummary(opened)
        case .repeated(let first):
            self.manifests.discard(reference, of: target)
            self.idempotency.countRepetition(.createUpload)
            return UploadSummary(first)
        case .full:
            self.manifests.discard(reference, of: target)
            throw ClusterError(.tooManyUploads, facts: ["max": "\(Limit.uploads)"])
        }
    }

    func upload(_ name: UploadName) async throws(ClusterError) -> UploadSummary {
        UploadSummary(try await self.metadata.openUpload(name).upload)
    }

    /// Closes an upload; the garbage collector removes its parts.
    func abortUpload(_ name: UploadName) async throws(ClusterError) {
        let (target, promised) = try await self.metadata.prepare(name.object)
        switch try await self.metadata.change(
            target,
            AbortUploadChange(name.id, now: self.metadata.ballots.now()),
            WriteTerms(promised: promised)
        ) {
        case .aborted: return
        case .notOpen: throw ClusterError(.uploadNotFound)
        case .refused(let refusal): throw ClusterError(refusal)
        }
    }
}
