import ChunkClient
import Manifests
import MetadataClient
package import ObjectStore
import Placement
package import StoreModel
package import Wire

/// The content of a version of another cluster, as the chunks that it had there.
package struct RestoredChunks: Sendable {
    /// What an old chunk has become.
    package struct Copy: Sendable {
        let chunk: ChunkName
        /// The manifest of a version that has the chunk, and the digest of its segments.
        let lender: ManifestID
        let digest: UInt64
    }

    let runs: [SegmentRun]
    let copy: @Sendable (ChunkName) -> Copy?
    /// Returns an old chunk as it is stored, so that encrypted content needs no key.
    let stored: @Sendable (ChunkName) async throws -> StoredChunk
    /// The part list of the new manifest, which has the extents of encrypted content.
    package var parts: PartList?

    /// - Parameters:
    ///   - runs: The old segments.
    ///   - copy: Returns nil for an old chunk that no restored version has.
    ///   - stored: Returns an old chunk as it is stored.
    package init(
        _ runs: [SegmentRun],
        copy: @escaping @Sendable (ChunkName) -> Copy?,
        stored: @escaping @Sendable (ChunkName) async throws -> StoredChunk
    ) {
        self.runs = runs
        self.copy = copy
        self.stored = stored
    }
}

/// Restores versions that were made of part copies as a completed upload is stored: a manifest that borrows the chunks
/// which others have.
extension Coordinator {
    /// Visits the old chunks of a restored version with what they have become.
    ///
    /// Ends at the first chunk whose boundaries have changed.
    package func forEachCopy(
        of runs: [SegmentRun],
        in stored: Version,
        _ visit: (ChunkName, RestoredChunks.Copy) -> Void
    ) async throws(ClusterError) {
        guard case .manifest = stored.content, let content = try await self.manifests.content(of: stored) else {
            return
        }
        for (old, new) in zip(runs.chunks, content.segments.chunks) {
            guard old.bytes == new.bytes else { return }
            visit(old.name, RestoredChunks.Copy(chunk: new.name, lender: content.manifest, digest: content.digest))
        }
    }

    /// Stores each chunk that has no copy yet once, and borrows the others.
    ///
    /// - Returns: nil if a lender is deleted, or a manifest cannot list the result.
    func store(
        _ chunks: RestoredChunks,
        of version: Version,
        in draft: VersionDraft
    ) async throws(ClusterError) -> DraftContent? {
        let writer = draft.newManifest(as: version.storageClass)
        let epoch = self.manifests.chunks.placementEpoch
        try await self.manifests.open(writer)

        var place = ChunkPlace(manifest: writer.manifest, storageClass: writer.storageClass)
        var own: [ChunkName: ChunkName] = [:]
        var written: [SegmentRun] = []
        var segments: [SegmentRun] = []
        var lenders: [ManifestID: UInt64] = [:]
        for run in chunks.runs {
            for index in 0..<run.count {
                let old = run.chunk(index)
                if own[old] == nil, let copy = chunks.copy(old) {
                    lenders[copy.lender] = copy.digest
                    segments.append(copy.chunk, as: index, of: run)
                    continue
                }
                if own[old] == nil {
                    let end = (index + 1..<run.count).first {
                        own[run.chunk($0)] != nil || chunks.copy(run.chunk($0)) != nil
                    }
                    let missing = run.chunks(index...((end ?? run.count) - 1))
                    let new = try await self.upload(missing, of: chunks, to: &place, writer: writer)
                    for place in 0..<new.count { own[missing.chunk(place)] = new.chunk(place) }
                    written.append(new)
                }
                if let new = own[old] { segments.append(new, as: index, of: run) }
            }
            let runsMax = chunks.parts == nil ? Limit.segmentRuns : Limit.encryptedRuns
            guard segments.count <= runsMax, lenders.count <= Limit.borrows else { return nil }
        }

        guard let referenced = try await self.borrow(from: lenders, for: writer) else { return nil }
        let sealed = try await self.manifests.finish(writer, segments, .open, parts: chunks.parts, lenders: referenced)
        try await self.manifests.ensureReplicated(written, as: writer.storageClass, since: epoch)
        return draft.keep(DraftContent(of: version), in: segments, by: sealed)
    }

    /// Stores old chunks as the next ones of the writer's open manifest, with the sizes they had.
    ///
    /// Coded chunks keep their code if the new cluster has it.
    private func upload(
        _ old: SegmentRun,
        of chunks: RestoredChunks,
        to place: inout ChunkPlace,
        writer: ManifestWriter
    ) async throws(ClusterError) -> SegmentRun {
        let code = old.code.flatMap { self.metadata.layouts.layout?.record.sets(of: $0)?.code }
        let new = place.nextRun(of: code, chunkBytes: Int(old.chunkBytes), length: old.length)
        func stored(_ index: Int) async throws(ClusterError) -> StoredChunk {
            do { return try await chunks.stored(old.chunk(index)) } catch {
                throw ClusterError(.bodyInvalid, cause: error)
            }
        }
        guard code == nil else {
            try await self.manifests.chunks.store(coded: new, stored)
            return new
        }
        for index in 0..<old.count {
            _ = try await self.manifests.chunks.store(
                new.chunk(index),
                as: writer.storageClass,
                .writeChunk(try await stored(index))
            )
        }
        return new
    }

    /// References manifests, given with their digests, as the parts of an upload do.
    ///
    /// - Returns: the manifests that have the references; nil if one is deleted.
    private func borrow(
        from lenders: [ManifestID: UInt64],
        for writer: ManifestWriter
    ) async throws(ClusterError) -> Lenders? {
        var borrows: Set<ManifestID> = []
        for (lender, digest) in lenders.sorted(by: { $0.key < $1.key }) {
            let content = SharedContent(
                manifest: lender,
                storageClass: writer.storageClass,
                segments: [],
                digest: digest
            )
            guard
                let added = try await self.manifests.addReference(
                    to: content,
                    for: ReferenceRequest(borrower: writer.manifest)
                )
            else { return nil }
            borrows.insert(added.manifest)
        }
        return Lenders(borrows)
    }
}

extension [SegmentRun] {
    /// All chunks in order, each with the bytes of its content.
    fileprivate var chunks: some Sequence<(name: ChunkName, bytes: Int)> {
        self.lazy.flatMap { run in
            (0..<run.count).lazy.map { (name: run.chunk($0), bytes: run.bytes(ofChunk: $0)) }
        }
    }

    /// Adds the new name of a chunk of an old run, to the last run if it continues that.
    fileprivate mutating func append(_ chunk: ChunkName, as index: Int, of old: SegmentRun) {
        self.join([SegmentRun(from: chunk, chunkBytes: Int(old.chunkBytes), length: UInt64(old.bytes(ofChunk: index)))])
    }
}
