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
    let body: @Sendable (SegmentRun) -> any BodySource
    /// For encrypted content: returns an old chunk as it is stored, and replaces ``body``.
    package var stored: (@Sendable (ChunkName) async throws -> StoredChunk)?
    /// The part list of the new manifest, which has the extents of encrypted content.
    package var parts: PartList?

    /// - Parameters:
    ///   - runs: The old segments.
    ///   - copy: Returns nil for an old chunk that no restored version has.
    ///   - body: Returns the content of some old chunks.
    package init(
        _ runs: [SegmentRun],
        copy: @escaping @Sendable (ChunkName) -> Copy?,
        body: @escaping @Sendable (SegmentRun) -> any BodySource
    ) {
        self.runs = runs
        self.copy = copy
        self.body = body
    }
}

/// Restores versions that were made of part copies as a completed upload is stored: a manifest that
/// borrows the chunks which others have.
extension Coordinator {
    /// Visits the old chunks of a restored version with what they have become.
    ///
    /// Ends at the first chunk whose boundaries have changed.
    package func forEachCopy(
        of runs: [SegmentRun],
        in stored: Version,
        _ visit: (ChunkName, RestoredChunks.Copy) -> Void
    ) async throws(ClusterError) {
        guard case .manifest = stored.content,
            let content = try await self.manifests.content(of: stored)
        else { return }
        for (old, new) in zip(runs.chunks, content.segments.chunks) {
            guard old.bytes == new.bytes else { return }
            visit(
                old.name,
                RestoredChunks.Copy(
                    chunk: new.name,
                    lender: content.manifest,
                    digest: content.digest
                )
            )
        }
    }

    /// Stores each chunk that has no copy yet once, and borrows the others.
    ///
    /// - Returns: nil if a lender is deleted, or a manifest cannot list the result.
    func store(_ chunks: RestoredChunks, _ writer: ManifestWriter) async throws(ClusterError) -> (
        VersionContent, ManifestReference?
    )? {
        guard chunks.runs.allSatisfy({ $0.count == 1 || $0.chunkBytes == Limit.chunkBytes }) else {
            return nil
        }
        var reference: ManifestReference?
        defer { if reference == nil { self.manifests.discard(writer) } }
        let epoch = self.metadata.layouts.epoch
        try await self.manifests.open(writer)

        var own: [ChunkName: ChunkName] = [:]
        var written: [SegmentRun] = []
        var segments: [SegmentRun] = []
        var lenders: [ManifestID: UInt64] = [:]
        for run in chunks.runs {
            for index in 0..<run.count {
                let old = run.chunk(index)
                if own[old] == nil, let copy = chunks.copy(old) {
                    lenders[copy.lender] = copy.digest
                    segments.append(copy.chunk, bytes: run.bytes(ofChunk: index))
                    continue
                }
                if own[old] == nil {
                    let end = (index + 1..<run.count).first {
                        own[run.chunk($0)] != nil || chunks.copy(run.chunk($0)) != nil
                    }
                    let missing = run.chunks(index..<(end ?? run.count))
                    let new = try await self.upload(
                        missing,
                        of: chunks,
                        first: own.count,
                        writer: writer
                    )
                    for place in 0..<new.count { own[missing.chunk(place)] = new.chunk(place) }
                    written.append(new)
                }
                if let new = own[old] { segments.append(new, bytes: run.bytes(ofChunk: index)) }
            }
            let runsMax = chunks.parts == nil ? Limit.segmentRuns : Limit.encryptedRuns
            guard segments.count <= runsMax, lenders.count <= Limit.borrows else {
                return nil
            }
        }

        guard let borrows = try await self.borrow(from: lenders, for: writer) else { return nil }
        let sealed = try await self.manifests.finish(
            writer,
            segments,
            .open,
            parts: chunks.parts,
            borrows: borrows
        )
        try await self.manifests.ensureReplicated(written, as: writer.storageClass, since: epoch)
        reference = sealed
        return (sealed.content(segments), sealed)
    }

    /// Stores old chunks as those from index `first` of the writer's open manifest.
    private func upload(
        _ old: SegmentRun,
        of chunks: RestoredChunks,
        first: Int,
        writer: ManifestWriter
    )
        async throws(ClusterError) -> SegmentRun
    {
        let new = SegmentRun(manifest: writer.manifest, first: UInt32(first), length: old.length)
        let upload = ContentUpload<Void>(
            replicas: self.manifests.chunks,
            place: ChunkPlace(
                manifest: writer.manifest,
                storageClass: writer.storageClass,
                first: UInt32(first)
            ),
            inlineBytes: nil,
            bytesMax: old.length,
            open: {},
            finish: { _, _ in }
        )
        do {
            guard let stored = chunks.stored else {
                _ = try await upload.run(chunks.body(old), announced: old.length)
                return new
            }
            for index in 0..<old.count {
                let transfer = ChunkTransfer.writeChunk(try await stored(old.chunk(index)))
                _ = try await self.manifests.chunks.store(
                    new.chunk(index),
                    as: writer.storageClass,
                    transfer
                )
            }
            return new
        } catch { throw error as? ClusterError ?? ClusterError(.bodyInvalid, cause: error) }
    }

    /// References manifests, given with their digests, as the parts of an upload do.
    ///
    /// - Returns: the manifests that have the references, sorted; nil if one is deleted.
    private func borrow(from lenders: [ManifestID: UInt64], for writer: ManifestWriter)
        async throws(ClusterError) -> [ManifestID]?
    {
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
                    for: ReferenceRequest(upload: writer.manifest)
                )
            else { return nil }
            borrows.insert(added.manifest)
        }
        return borrows.sorted()
    }
}

extension SegmentRun {
    /// The run of some of its chunks.
    fileprivate func chunks(_ range: Range<Int>) -> SegmentRun {
        SegmentRun(
            manifest: self.manifest,
            part: self.part,
            attempt: self.attempt,
            first: self.first + UInt32(range.lowerBound),
            chunkBytes: Int(self.chunkBytes),
            length: UInt64(range.count - 1) * UInt64(self.chunkBytes)
                + UInt64(self.bytes(ofChunk: range.upperBound - 1))
        )
    }
}

extension [SegmentRun] {
    /// All chunks in order, each with the bytes of its content.
    fileprivate var chunks: some Sequence<(name: ChunkName, bytes: Int)> {
        self.lazy.flatMap { run in
            (0..<run.count).lazy.map { (name: run.chunk($0), bytes: run.bytes(ofChunk: $0)) }
        }
    }

    /// Adds a chunk, to the last run if it continues that.
    fileprivate mutating func append(_ chunk: ChunkName, bytes: Int) {
        var (first, length) = (chunk.index, UInt64(bytes))
        if let last = self.last, last.length.isMultiple(of: UInt64(Limit.chunkBytes)),
            (last.manifest, last.part, last.attempt) == (chunk.manifest, chunk.part, chunk.attempt),
            Int(last.first) + last.count == Int(chunk.index)
        {
            self.removeLast()
            (first, length) = (last.first, last.length + length)
        }
        self.append(
            SegmentRun(
                manifest: chunk.manifest,
                part: chunk.part,
                attempt: chunk.attempt,
                first: first,
                length: length
            )
        )
    }
}
