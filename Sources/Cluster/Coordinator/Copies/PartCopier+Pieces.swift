import ChunkClient
import Cryptography
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Parts whose bytes do not pass through the coordinator.
///
/// Source: docs/protocol/content.md, "Part copies".
extension PartCopier {
    // MARK: - By reference

    /// A part that shares chunks which the manifest `lender` keeps.
    static func part(
        sharing chunks: CoveringRuns,
        of lender: ManifestID,
        digests: RangeDigests,
        plan: Plan
    ) -> CopiedPart {
        guard case .manifest(let manifest, _, _, _) = plan.version.content else {
            preconditionFailure("Version \(plan.version.id) has inline content.")
        }
        plan.progress.plan(.reference, chunks: 0, bytes: plan.size)
        return CopiedPart(
            etag: digests.etag ?? Self.etag(plan),
            segments: chunks.runs,
            checksums: digests.checksums,
            source: lender,
            range: SourceRange(
                of: manifest,
                objectBytes: plan.version.size,
                offset: plan.range.lowerBound,
                skippedBytes: chunks.skippedBytes,
                checksum: plan.sourceChecksum
            )
        )
    }

    // MARK: - From node to node

    /// Makes the replicas compose the part's only chunk from pieces and return its MD5.
    private func compose(_ pieces: [ChunkPiece], plan: Plan) async throws(ClusterError) -> CopiedPart {
        var pulls = self.pulls(for: plan)
        var part = CopiedPart(etag: "", segments: [pulls.compose(pieces)])
        plan.progress.plan(.independent, chunks: 1, bytes: plan.size)
        let stored = try await self.run(pulls)
        guard let digest = stored.digest else {
            throw ClusterError(.internalError, "no replica returned the part's MD5")
        }
        part.etag = Hexadecimal.text(digest)
        self.record(stored, of: pulls, in: &part)
        return part
    }

    /// Makes the replicas pull the part's whole chunks and compose the partial ones at its ends.
    func pull(_ content: SharedContent, digests: RangeDigests, plan: Plan) async throws(ClusterError) -> CopiedPart {
        if let short = ChunkPiece.ofShortPart(content.segments, range: plan.range, bytesMax: self.shortPartBytes) {
            var part = try await self.compose(short, plan: plan)
            part.checksums = digests.checksums
            return part
        }
        var pulls = self.pulls(for: plan)
        var part = CopiedPart(etag: digests.etag ?? Self.etag(plan), checksums: digests.checksums)
        part.segments = pulls.copy(PartPieces(content.segments, plan.range), of: content.segments)
        plan.progress.plan(.independent, chunks: pulls.chunkCount, bytes: plan.size)
        self.record(try await self.run(pulls), of: pulls, in: &part)
        return part
    }

    /// Makes the replicas pull the whole chunks of an encrypted part; they need no key.
    func pull(
        _ chunks: CoveringRuns,
        extents: [Extent],
        digests: RangeDigests,
        plan: Plan
    ) async throws(ClusterError) -> CopiedPart {
        var pulls = self.pulls(for: plan)
        var part = CopiedPart(etag: digests.etag ?? Self.etag(plan), checksums: digests.checksums)
        part.segments = pulls.pull(chunks.runs, with: extents)
        part.extents = extents
        plan.progress.plan(.independent, chunks: pulls.chunkCount, bytes: plan.size)
        self.record(try await self.run(pulls), of: pulls, in: &part)
        return part
    }

    /// Executes the pulls of a part; on failure deletes their chunks, since no quota counts them.
    private func run(_ pulls: ChunkPulls) async throws(ClusterError) -> ChunkReplicas.Stored {
        do throws(ClusterError) { return try await pulls.run() } catch {
            self.metadata.environment.background.run {
                await pulls.awaitStragglers()
                await self.writer.cleaner.deleteCopies(of: pulls.targets.chunksWithParity)
            }
            throw error
        }
    }

    private func pulls(for plan: Plan) -> ChunkPulls {
        ChunkPulls(into: self.place(of: plan), chunks: self.manifests.chunks, progress: plan.progress)
    }

    private func record(_ stored: ChunkReplicas.Stored, of pulls: ChunkPulls, in part: inout CopiedPart) {
        self.manifests.chunks.instruments.pulled(storedBytes: stored.bytesMoved)
        part.bytesMoved = stored.bytesMoved
        part.chunksPulled = pulls.chunkCount
    }

    /// The ETag of a part whose bytes no node has hashed: equal for equal ranges of the same content.
    ///
    /// Source: docs/reference/s3.md, "Multipart uploads".
    private static func etag(_ plan: Plan) -> String {
        guard case .manifest(let manifest, _, let digest, _) = plan.version.content else {
            preconditionFailure("Version \(plan.version.id) has inline content.")
        }
        var writer = ByteWriter()
        manifest.encode(into: &writer)
        writer.write(digest)
        writer.write(plan.range.lowerBound)
        writer.write(plan.range.upperBound)
        return Hexadecimal.text(Digest.md5(of: writer.bytes))
    }
}

extension ChunkPiece {
    /// The pieces of a part that is stored as one chunk; nil if it is too long or has too many.
    static func ofShortPart(_ segments: [SegmentRun], range: Range<UInt64>, bytesMax: UInt64) -> [ChunkPiece]? {
        guard (1...bytesMax).contains(UInt64(range.count)) else { return nil }
        let most = ComposeRequest.piecesMax
        let pieces = ChunkPiece.all(segments, range: range, most: most + 1)
        return pieces.count <= most ? pieces : nil
    }
}

extension ChunkPulls {
    /// Adds the whole chunks of an encrypted part.
    ///
    /// A first chunk that begins before the part keeps its size and is not coded: the completion leaves it out if the
    /// part before has the same bytes, and a stripe must not lose a chunk.
    mutating func pull(_ runs: [SegmentRun], with extents: [Extent]) -> [SegmentRun] {
        guard self.isCoded, let first = runs.first, extents.first?.storedOffset != 0 else { return self.pull(runs) }
        return self.pull([first.chunks(0...0)], mayCode: false) + self.pull(runs.droppingFirstChunk())
    }
}
