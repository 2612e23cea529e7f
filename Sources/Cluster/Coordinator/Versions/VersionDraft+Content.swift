import ChunkClient
package import Encryption
import Manifests
import MetadataClient
import NIOCore
package import ObjectStore
import PeerProtocol
import Placement
import Runtime
package import StoreModel
import Wire

/// The ways in which a draft gets its content.
extension VersionDraft {
    /// Stores a body: inline if it is short, otherwise in chunks of a manifest of its own.
    ///
    /// `announced` is its length in bytes, if that is known. `key` encrypts it, and the manifest lists what `parts`
    /// returns once the body has ended.
    package func store(
        _ body: any BodySource,
        announced: UInt64?,
        as storageClass: StorageClass,
        bytesMax: UInt64 = Limit.objectBytes,
        key: ContentKey? = nil,
        parts: (@Sendable () async -> PartList?)? = nil
    ) async throws(ClusterError) -> DraftContent {
        let manifests = self.manifests
        let body = self.room.reservation.metering(body, announced: announced)
        let writer = self.newManifest(as: storageClass)
        let dataKey = key?.newDataKey(self.metadata.environment.random)
        // Inline content has no chunks to wait for.
        let writes = announced ?? .max > self.target.bucket.inlineBytes ? ChunkWrites() : nil
        if let writes { self.beforeDiscarding { _ = await writes.finished() } }
        let upload = ContentUpload(
            replicas: manifests.chunks,
            place: manifests.place(of: writer),
            inlineBytes: parts == nil ? self.target.bucket.inlineBytes : nil,
            bytesMax: bytesMax,
            writes: writes,
            key: dataKey,
            open: { () throws(ClusterError) in try await manifests.open(writer) },
            creation: { parts == nil ? manifests.creation(writer, segments: $0) : nil },
            finish: { segments, progress throws(ClusterError) in
                try await manifests.finish(writer, segments, progress, parts: await parts?())
            }
        )
        let epoch = manifests.chunks.placementEpoch
        return try await self.preparingBallot { () throws(ClusterError) in
            let uploaded: UploadedContent<ManifestReference>
            do { uploaded = try await upload.run(body, announced: announced) } catch {
                throw error as? ClusterError ?? ClusterError(.bodyInvalid, cause: error)
            }
            switch uploaded.content {
            case .inline: self.keep(nil)
            case .chunks(let segments, let reference):
                try await manifests.ensureReplicated(segments, as: storageClass, since: epoch)
                self.keep(reference)
            }
            return DraftContent(uploaded, key: key, dataKey: dataKey)
        }
    }

    /// Whether the content is inline, but longer than the target's bucket allows for that.
    func needsChunk(for content: DraftContent) -> Bool {
        guard case .inline(let bytes) = content.stored else { return false }
        return bytes.count > self.target.bucket.inlineBytes
    }

    /// Takes over the inline content of another version: as a chunk if ``needsChunk(for:)``.
    ///
    /// Encrypted content stays as it is, so this needs no key.
    func store(inline source: DraftContent, as storageClass: StorageClass) async throws(ClusterError) -> DraftContent {
        guard self.needsChunk(for: source), case .inline(let bytes) = source.stored else { return source }
        var content = source
        guard let encryption = source.encryption else {
            let body = InlineBody(ByteBuffer(bytes: bytes))
            content.stored = try await self.store(body, announced: source.size, as: storageClass).stored
            return content
        }

        // The chunk has the authentication tag from now on.
        content.encryption?.tag = nil
        let writer = self.newManifest(as: storageClass)
        let run = SegmentRun(manifest: writer.manifest, length: UInt64(bytes.count))
        let epoch = self.manifests.chunks.placementEpoch
        return try await self.preparingBallot { () throws(ClusterError) in
            _ = try await self.manifests.chunks.store(
                run.chunk(0),
                as: storageClass,
                .writeChunk(StoredChunk(inline: bytes, tag: encryption.tag))
            )
            let reference = try await self.manifests.finish(writer, [run], .absent)
            try await self.manifests.ensureReplicated([run], as: storageClass, since: epoch)
            return self.keep(content, in: [run], by: reference)
        }
    }

    /// Adds a reference to the manifest of `source`, or to a child of it; no content moves.
    ///
    /// - Returns: `content` in that manifest; nil if the manifest has been deleted.
    func share(_ source: SharedContent, as content: DraftContent) async throws(ClusterError) -> DraftContent? {
        let wanted = ReferenceRequest(
            key: self.target.key,
            versionID: self.id,
            ceiling: self.metadata.ceiling(for: self.target.key),
            generation: self.target.bucket.generation
        )
        return try await self.preparingBallot { () throws(ClusterError) in
            try await self.manifests.addReference(to: source, for: wanted).map {
                self.keep(content, in: source.segments, by: $0)
            }
        }
    }

    /// Makes the target's replicas pull the chunks of `source` into a manifest that lists `parts`.
    ///
    /// - Precondition: the draft protects the source.
    /// - Throws: the error of a chunk, or `cancelled` once `progress` is stopped.
    func pull(
        _ source: SharedContent,
        as content: DraftContent,
        storageClass: StorageClass,
        parts: PartList?,
        progress: CopyProgress
    ) async throws(ClusterError) -> CopiedContent {
        let chunks = self.manifests.chunks
        let writer = self.newManifest(as: storageClass)
        var planned = ChunkPulls(into: self.manifests.place(of: writer), chunks: chunks, progress: progress)
        let segments = planned.pull(source.segments)
        let pulls = planned
        self.beforeDiscarding { await pulls.awaitStragglers() }
        progress.plan(.independent, chunks: pulls.chunkCount, bytes: pulls.contentBytes)

        let isOpen = pulls.contentBytes > chunks.settings.openManifestBytes
        let epoch = chunks.placementEpoch
        return try await self.preparingBallot { () throws(ClusterError) in
            if isOpen { try await self.manifests.open(writer) }
            let moved = try await pulls.run().bytesMoved
            chunks.instruments.pulled(storedBytes: moved)
            let reference = try await self.manifests.finish(writer, segments, isOpen ? .open : .absent, parts: parts)
            try await self.manifests.ensureReplicated(segments, as: storageClass, since: epoch)
            return CopiedContent(
                content: self.keep(content, in: segments, by: reference),
                chunksPulled: pulls.chunkCount,
                bytesMoved: moved
            )
        }
    }
}

/// Content that a draft has got from another version, and what that has cost.
struct CopiedContent: Sendable {
    var content: DraftContent
    var chunksPulled = 0
    /// Bytes sent between nodes, as they are stored.
    var bytesMoved: UInt64 = 0
}

/// Inline content as a body.
private actor InlineBody: BodySource {
    private var bytes: ByteBuffer?

    init(_ bytes: ByteBuffer) { self.bytes = bytes.readableBytes > 0 ? bytes : nil }

    func next() -> ByteBuffer? { self.bytes.take() }
}
