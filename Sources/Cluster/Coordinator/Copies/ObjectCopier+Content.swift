import ChunkClient
import Content
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StoreModel

/// The three ways in which the target gets its content.
extension ObjectCopier {
    /// Adds a reference for the target to the source's manifest, or to a child of it.
    ///
    /// No content moves. The target's ballot is promised while the reference is added.
    ///
    /// - Returns: nil if the source's content is gone.
    func copyByReference(
        _ content: SharedContent,
        plan: Plan
    ) async throws(ClusterError) -> CopyResult? {
        plan.progress.plan(.reference, chunks: 0, bytes: plan.version.size)
        async let promise = self.metadata.promise(plan.target.key)
        let wanted = ReferenceRequest(
            key: plan.target.key,
            versionID: plan.versionID,
            ceiling: self.metadata.ceiling(for: plan.target.key),
            generation: plan.target.bucket.generation
        )
        let inFlightOperations = [InFlightOperation.version(plan.versionID)]
        self.manifests.begin(inFlightOperations)
        defer { self.manifests.end(inFlightOperations) }
        #if INJECTED_BUGS
        let added = try await self.referenceWithBugs(content, wanted: wanted)
        #else
        let added = try await self.manifests.addReference(to: content, for: wanted)
        #endif
        guard let reference = added else { return nil }
        let stored = try await self.commit(
            plan,
            reference.content(content.segments),
            reference,
            from: await promise
        )
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.referenceAfterAccept) {
            _ = try? await self.manifests.addReference(reference)
        }
        #endif
        return self.result(plan, stored: stored, mode: .reference)
    }

    /// Makes the target's replicas pull all chunks into a new manifest for the target.
    ///
    /// A temporary reference keeps the source's content meanwhile.
    ///
    /// - Returns: nil if the source's content is gone.
    /// - Throws: the error of a chunk, or `cancelled`. What was stored is discarded in the
    ///   background.
    func copyIndependently(
        _ source: SharedContent,
        plan: Plan
    ) async throws(ClusterError) -> CopyResult? {
        try plan.progress.check()
        async let promise = self.metadata.promise(plan.target.key)
        guard let temporary = try await self.manifests.protect(source, for: plan.target) else {
            return nil
        }
        defer { self.manifests.release(temporary) }
        let writer = self.manifestWriter(plan)
        self.manifests.begin(writer.inFlightOperations)
        defer { self.manifests.end(writer.inFlightOperations) }
        var pulls = ChunkPulls(
            into: self.manifests.place(of: writer),
            chunks: self.manifests.chunks,
            progress: plan.progress
        )
        let segments = pulls.pull(source.segments)
        let parts = try await self.manifests.parts(of: plan.version)
        let (moved, reference) = try await self.pull(
            pulls,
            segments: segments,
            parts: parts,
            into: writer
        )
        let stored = try await self.commit(
            plan,
            reference.content(segments),
            reference,
            from: await promise
        )
        return self.result(
            plan,
            stored: stored,
            mode: .independent,
            chunksPulled: pulls.chunkCount,
            bytesMoved: moved
        )
    }

    /// Pulls chunks, and creates the manifest that lists them.
    private func pull(
        _ pulls: ChunkPulls,
        segments: [SegmentRun],
        parts: PartList?,
        into writer: ManifestWriter
    ) async throws(ClusterError) -> (bytesMoved: UInt64, ManifestReference) {
        let bytes = pulls.contentBytes
        pulls.progress.plan(.independent, chunks: pulls.chunkCount, bytes: bytes)
        let isOpen = bytes > self.manifests.chunks.settings.openManifestBytes
        let epoch = self.manifests.chunks.placementEpoch
        do throws(ClusterError) {
            if isOpen { try await self.manifests.open(writer) }
            let moved = try await pulls.run().bytesMoved
            self.manifests.chunks.instruments.pulled(storedBytes: moved)
            let reference = try await self.manifests.finish(
                writer,
                segments,
                isOpen ? .open : .absent,
                parts: parts
            )
            try await self.manifests.ensureReplicated(
                segments,
                as: writer.storageClass,
                since: epoch
            )
            return (moved, reference)
        } catch {
            self.manifests.discard(writer) { await pulls.awaitStragglers() }
            throw error
        }
    }

    /// Copies the source's inline content into chunks, when it is too long to stay inline.
    ///
    /// This happens because buckets that keep versions have a lower limit for inline content.
    func copyInline(_ bytes: [UInt8], plan: Plan) async throws(ClusterError) -> CopyResult {
        async let promise = self.metadata.promise(plan.target.key)
        let manifest = self.manifestWriter(plan)
        self.manifests.begin(manifest.inFlightOperations)
        defer { self.manifests.end(manifest.inFlightOperations) }
        let body = try await self.writer.store(
            inline: bytes,
            plan.version.encryption,
            writer: manifest
        )
        var plan = plan
        plan.version.encryption = body.encryption
        let stored = try await self.commit(plan, body.content, body.reference, from: await promise)
        return self.result(plan, stored: stored, mode: .independent, bytesMoved: plan.version.size)
    }

    /// Creates the writer of a new manifest for the target.
    func manifestWriter(_ plan: Plan) -> ManifestWriter {
        self.manifests.manifestWriter(
            of: plan.versionID,
            as: plan.request.storageClass,
            at: plan.target,
            ceiling: self.metadata.ceiling(for: plan.target.key)
        )
    }
}
