import ChunkClient
import Cryptography
import Encryption
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// The content of an append.
///
///     manifest of the version ─► piece ─► the piece before ─► … ─► manifest of the first object
///     lists all runs             each lists only its own run
///
/// The next append skips the version's manifest, so a list of all runs is stored only once. Source:
/// docs/protocol/appends.md.
extension VersionDraft {
    /// Stores a body of `bytes` bytes after the content of `base`; `key` is the content key of the result.
    ///
    /// - Throws: `versionGone` if the content of `base` is deleted, and `tooFragmented`.
    func store(
        _ body: AppendBody,
        bytes: UInt64,
        after base: Version?,
        for request: AppendRequest,
        key: ContentKey?
    ) async throws(ClusterError) -> DraftContent {
        guard let base else {
            return try await self.store(body, announced: bytes, as: request.attributes.storageClass, key: key)
        }
        let reader = ObjectReader(manifests: self.manifests, target: self.target, version: base)
        do throws(ClusterError) {
            let runs = SharedContent(of: base) == nil ? [] : try await reader.segments()
            let extents = runs.isEmpty ? [] : try await self.manifests.extents(of: base, in: runs)
            let merge = TailMerge(runs, extents: extents)
            let customer: CustomerKey? = if case .customer(let key)? = request.encryption { key } else { nil }
            let merged = self.range(of: merge, in: base)
            let tail = merged.isEmpty ? nil : reader.read(merged, key: customer)
            let piece = Piece(
                body: MergedBody(old: tail, new: body),
                bytes: base.size - merge.keptBytes + bytes,
                key: key
            )
            guard merge.keptBytes > 0, let source = SharedContent(of: base) else {
                // No old chunk stays, so the result is an ordinary object.
                let bytes = piece.bytes
                return try await self.store(
                    piece.body,
                    announced: bytes,
                    as: base.storageClass,
                    bytesMax: bytes,
                    key: key
                )
            }
            let extentCount = extents.isEmpty ? 0 : merge.extents.count + 1
            guard self.metadata.clusterFormat.holds(runs: merge.runs.count + 1, extents: extentCount) else {
                throw ClusterError(.tooFragmented, facts: ["runs": "\(merge.runs.count)"])
            }
            // The last owners are the lenders that the piece skips or references, so one round reads them all.
            let likely = Set(runs[(merge.runs.count - 1)...].map(\.manifest))
            return try await self.preparingBallot { () throws(ClusterError) in
                try await self.store(piece, after: merge, of: base, source: source.manifest, likelyLenders: likely)
            }
        } catch { throw await reader.explain(error) }
    }

    /// The bytes of a version that a merge stores again (rule APPEND-3).
    private func range(of merge: TailMerge, in base: Version) -> Range<UInt64> {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.mergeReadsOtherRange) { return 0..<base.size - merge.keptBytes }
        #endif
        return merge.keptBytes..<base.size
    }

    /// The bytes that an append stores.
    private struct Piece {
        let body: MergedBody
        let bytes: UInt64
        let key: ContentKey?
    }

    private func store(
        _ piece: Piece,
        after merge: TailMerge,
        of base: Version,
        source: ManifestID,
        likelyLenders: Set<ManifestID>
    ) async throws(ClusterError) -> DraftContent {
        let manifests = self.manifests
        let writer = self.newManifest(as: base.storageClass)
        let pieceWriter = manifests.pieceWriter(for: writer)
        self.begin(.manifest(pieceWriter.manifest))
        let borrowed = AsyncPromise<Result<Lenders, ClusterError>>()
        // The references travel while the body arrives. A failed upload waits for them, so that it can release them.
        // If only some of them are added, the orphan search releases those.
        manifests.metadata.environment.background.run {
            let result = await outcome { () throws(ClusterError) in
                var lineage = Lineage()
                try await manifests.read(likelyLenders.union([source]), into: &lineage)
                let borrower = pieceWriter.manifest
                guard
                    let lenders = try await manifests.borrow(merge.runs, from: [source], for: borrower, known: lineage)
                else { throw ClusterError(.dataUnavailable, "the content of the object is deleted") }
                return lenders
            }
            borrowed.fulfil(result)
        }
        let writes = ChunkWrites()
        let dataKey = piece.key?.newDataKey(self.metadata.environment.random)
        let upload = ContentUpload(
            replicas: manifests.chunks,
            place: manifests.place(of: pieceWriter),
            inlineBytes: nil,
            bytesMax: piece.bytes,
            writes: writes,
            key: dataKey,
            open: { () throws(ClusterError) in try await manifests.open(pieceWriter) },
            finish: { runs, progress throws(ClusterError) in
                let lenders = try await borrowed.value.get()
                _ = try await manifests.finish(pieceWriter, runs, progress, lenders: lenders)
                return lenders
            }
        )
        let epoch = manifests.chunks.placementEpoch
        do {
            let stored = try await upload.run(piece.body, announced: piece.bytes)
            guard case .chunks(let own, let lenders) = stored.content, stored.bytes == piece.bytes else {
                throw ClusterError(.bodyInvalid)
            }
            let (runs, extents) = merge.followed(
                by: own,
                extents: [dataKey?.extent(of: stored.bytes)].compactMap(\.self)
            )
            let etag = piece.key?.etag(forMD5: stored.etag) ?? stored.etag
            var (content, parts) = Self.content(of: merge.keptBytes + stored.bytes, after: base, ending: etag)
            parts?.extents = extents
            content.encryption = piece.key.map { VersionEncryption($0.wrapped) }
            content.encryption?.isPartial = extents.contains { $0.key == nil }
            let borrowedBytes = lenders.bytes.map { $0 + min(stored.bytes, .max - $0) }
            let reference = try await manifests.finish(
                writer,
                runs,
                .absent,
                parts: parts,
                lenders: Lenders([pieceWriter.manifest], bytes: borrowedBytes)
            )
            try await manifests.ensureReplicated(own, as: base.storageClass, since: epoch)
            self.beforeDiscarding { _ = await writes.finished() }
            return self.keep(content, in: runs, by: reference)
        } catch {
            let lenders = (try? await borrowed.value.get()) ?? .none
            manifests.discard(piece: pieceWriter, lenders: lenders) { _ = await writes.finished() }
            throw error as? ClusterError ?? ClusterError(.bodyInvalid, cause: error)
        }
    }

    /// Describes the result as an object of as few parts as possible, so that clients can read and verify it as such.
    ///
    /// No byte is read for the ETags of these parts: they follow from the old ETag, the size, and the piece's ETag.
    private static func content(of size: UInt64, after base: Version, ending etag: String) -> (DraftContent, PartList?)
    {
        let parts = stride(from: 0, to: size, by: Int(Limit.partBytesMax)).enumerated().compactMap { index, start in
            PartNumber(index + 1).map { number in
                let digest = Digest.md5(of: Array("\(base.etag) \(etag) \(size) \(index)".utf8))
                let bytes = min(size - start, Limit.partBytesMax)
                return PartList.Part(number: number, size: bytes, etag: Hexadecimal.text(digest), checksum: nil)
            }
        }
        let content = DraftContent(
            size: size,
            etag: UploadAssembly.etag(of: parts.map(\.etag)) ?? "",
            parts: [PartRun](sizes: parts.map(\.size)),
            stored: .inline([])
        )
        return (content, PartList(parts))
    }
}
