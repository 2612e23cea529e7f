import ChunkClient
import Encryption
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
import Placement
import Runtime
import StoreModel

/// Stores the parts of multipart uploads.
///
///     putPart ─► store (chunks) ─► ensureReplicated ─► commit (the part's record)
///
/// Source: docs/protocol/content.md, "Multipart uploads".
final class PartWriter: Sendable {
    let metadata: MetadataClient
    let manifests: ManifestStore
    let cleaner: UploadCleaner
    let hints: UploadHints

    init(manifests: ManifestStore, cleaner: UploadCleaner, hints: UploadHints) {
        self.metadata = manifests.metadata
        self.manifests = manifests
        self.cleaner = cleaner
        self.hints = hints
    }

    func putPart(_ request: PutPartRequest, body: any BodySource) async throws(ClusterError) -> PartSummary {
        let (target, upload) = try await self.metadata.openUpload(request.upload, records: request.records)
        let place = target.part(request.number, of: upload.id)
        let room = try await self.metadata.admitPart(of: request.announcedBytes, at: place)
        return try await room.covering { () throws(ClusterError) in
            try await self.putPart(request, body: body, of: upload, at: target, room: room)
        }
    }

    private func putPart(
        _ request: PutPartRequest,
        body: any BodySource,
        of upload: Upload,
        at target: ObjectLocation,
        room: QuotaReservation?
    ) async throws(ClusterError) -> PartSummary {
        let place = target.part(request.number, of: upload.id)
        let body = room.metering(body, announced: request.announcedBytes)
        // The promise travels while the body arrives.
        async let promise = self.metadata.promise(place.key)
        let (part, writes, epoch) = try await self.receive(request, body: body, of: upload, in: target.bucket)
        var stored: PartRecord
        do throws(ClusterError) {
            stored = try await self.commit(
                part,
                at: place,
                of: upload,
                target,
                WriteTerms(promised: await promise, reference: writes.reference),
                keepsChunks: true
            )
        } catch {
            // A record that one replica has accepted may still be chosen, by another coordinator.
            if !writes.areProposed { self.drop(writes) }
            throw error
        }
        room?.markStored()
        do throws(ClusterError) {
            if stored.segments != part.segments {
                // The part was stored before, with the same bytes.
                if await self.isReplicated(stored.segments, as: upload.storageClass) {
                    self.drop(writes)
                    return PartSummary(request.number, stored)
                }
                let terms = WriteTerms()
                stored = try await self.commit(part, at: place, of: upload, target, terms)
            }
            try await self.manifests.ensureReplicated(part.segments, as: upload.storageClass, since: epoch)
            return PartSummary(request.number, stored)
        } catch { throw error.afterWrite }
    }

    /// Stores the body of a part that no record names yet.
    ///
    /// - Returns: the part, its chunks, and the layout by which enough nodes have them.
    /// - Throws: the error of the body or of a chunk, and `cancelled` if the client has disconnected. The chunks are
    ///   dropped.
    private func receive(
        _ request: PutPartRequest,
        body: any BodySource,
        of upload: Upload,
        in bucket: BucketRecord
    ) async throws(ClusterError) -> (part: PartRecord, writes: ChunkWrites, epoch: UInt64) {
        let epoch = self.manifests.chunks.placementEpoch
        let place = self.manifests.place(ofNewAttemptAt: request.number, of: upload, in: bucket)
        let key = try self.metadata.keyring.key(of: upload, with: request.key)
        let content = try await self.store(body, announced: request.announcedBytes, at: place, key: key)
        do throws(ClusterError) {
            let replicated = try await self.manifests.ensureReplicated(
                content.segments,
                as: upload.storageClass,
                since: epoch
            )
            // The client will send the part again.
            if await body.isAbandoned() { throw ClusterError(.cancelled) }
            var part = PartRecord(
                of: upload.manifest,
                etag: content.etag,
                size: content.size,
                modified: self.metadata.ballots.now(),
                checksums: request.checksums + (await body.checksumsAtEnd()),
                segments: content.segments
            )
            part.extents = content.extents
            return (part, content.writes, replicated)
        } catch {
            self.drop(content.writes)
            throw error
        }
    }

    /// Whether enough nodes have verified copies of chunks, before others with the same bytes are dropped.
    ///
    /// The request that stored them may have failed before they were replicated, and copies may have been lost since.
    private func isReplicated(_ segments: [SegmentRun], as storageClass: StorageClass) async -> Bool {
        do throws(ClusterError) {
            try await self.manifests.ensureReplicated(segments, as: storageClass, since: 0)
            return true
        } catch { return false }
    }

    /// The chunks of a part's content.
    struct StoredContent: Sendable {
        let etag: String
        let size: UInt64
        let segments: [SegmentRun]
        let extents: [Extent]
        let writes: ChunkWrites
    }

    /// Stores a body as chunks of the upload's manifest, however short it is.
    ///
    /// `key` encrypts them. They are dropped if this throws.
    func store(
        _ body: any BodySource,
        announced: UInt64?,
        at place: ChunkPlace,
        key: ContentKey? = nil
    ) async throws(ClusterError) -> StoredContent {
        let dataKey = key?.newDataKey(self.metadata.environment.random)
        let writes = ChunkWrites()
        let upload = ContentUpload<Void>(
            replicas: self.manifests.chunks,
            place: place,
            inlineBytes: nil,
            bytesMax: Limit.partBytesMax,
            writes: writes,
            key: dataKey,
            open: { () throws(ClusterError) in },
            finish: { _, _ throws(ClusterError) in }
        )
        do {
            let stored = try await upload.run(body, announced: announced)
            guard case .chunks(let segments, _) = stored.content else {
                throw ClusterError(.internalError)
            }
            return StoredContent(
                etag: key?.partETag(forMD5: stored.etag) ?? stored.etag,
                size: stored.bytes,
                segments: segments,
                extents: dataKey?.extent(of: stored.bytes).map { [$0] } ?? [],
                writes: writes
            )
        } catch {
            self.drop(writes)
            if let error = error as? ClusterError { throw error }
            throw ClusterError(.bodyInvalid, cause: error)
        }
    }
}
