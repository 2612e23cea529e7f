import ChunkClient
import Content
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Copies what an object cannot share with the sources of its parts, before the object exists.
///
/// Source: docs/protocol/content.md, "Part copies".
final class PartMaterializer: Sendable {
    /// Parts that are copied before their records are written: what a failure may repeat.
    private static let batchMax = 16

    private struct Item: Sendable {
        let number: PartNumber
        let part: PartRecord
        let pieces: ReferencePlan.Pieces
    }

    let metadata: MetadataClient
    let manifests: ManifestStore
    private let cleaner: UploadCleaner
    private let table: CopyTable
    private let shortPartBytes: UInt64

    /// `shortPartBytes`: see ``CoordinatorSettings/shortPartBytes``.
    init(manifests: ManifestStore, cleaner: UploadCleaner, table: CopyTable, shortPartBytes: UInt64) {
        self.metadata = manifests.metadata
        self.manifests = manifests
        self.cleaner = cleaner
        self.table = table
        self.shortPartBytes = shortPartBytes
    }

    /// Copies chunks of parts by reference, and changes their records to name the copies.
    ///
    /// A concurrent completion finds the same records, so both seal the same list. Returns without an error if the
    /// upload has been closed meanwhile.
    ///
    /// - Throws: `uploadConflict` if another list is sealed, and the errors of an independent copy. Parts recorded by
    ///   then are not copied again; other chunks are deleted with the upload.
    func materialize(_ assembly: UploadAssembly, of upload: Upload, target: ObjectLocation) async throws(ClusterError) {
        let progress = self.table.begin(target.name, to: target.name)
        var pulls: [ChunkPulls] = []
        var due = assembly.parts.indices.filter { !assembly.plan.copies[$0].isEmpty }[...]
        do throws(ClusterError) {
            // The sealed list names parts as they are recorded now: copies would change them.
            let manifest = try await self.metadata.read(.manifest(upload.manifest)).body
            if let manifest, let record = try? ManifestRecord(decoding: manifest), record.state == .sealed {
                throw ClusterError(.uploadConflict)
            }
            while !due.isEmpty {
                let batch = due.prefix(Self.batchMax).map { place in
                    Item(
                        number: assembly.parts[place].number,
                        part: assembly.records[place],
                        pieces: assembly.plan.copies[place]
                    )
                }
                due = due.dropFirst(batch.count)
                var pulling = ChunkPulls(
                    into: self.place(of: batch[0], in: upload, at: target),
                    chunks: self.manifests.chunks,
                    progress: progress
                )
                pulls.append(pulling)
                try await self.materialize(batch, of: upload, target: target, pulls: &pulling)
            }
            self.table.end(progress, nil)
        } catch {
            self.table.end(progress, error)
            // The sources of a closed upload may be deleted while they are copied.
            if try await self.isOpen(upload, target: target) { throw error }
        }
        if try await !self.isOpen(upload, target: target) {
            self.dropLateChunks(of: upload.manifest, pulls)
        }
    }

    private func isOpen(_ upload: Upload, target: ObjectLocation) async throws(ClusterError) -> Bool {
        try await self.metadata.uploads.find(upload.id, of: target) != nil
    }

    /// Drops chunks that arrived after those of the closed upload were dropped.
    private func dropLateChunks(of manifest: ManifestID, _ pulls: [ChunkPulls]) {
        self.metadata.environment.background.run {
            for pulls in pulls { await pulls.awaitStragglers() }
            // Best effort: the orphan search finds chunks that are left.
            switch try? await self.manifests.preventCreation(manifest) {
            case .alive(let record)? where record.isFinal:
                await self.cleaner.deleteUnlistedChunks(of: manifest, record)
            case .deleted?, .tombstoned?:
                await self.cleaner.deleteChunks(of: manifest, keeping: [])
            case .alive?, nil: break
            }
        }
    }

    private func place(of item: Item, in upload: Upload, at target: ObjectLocation) -> ChunkPlace {
        self.manifests.place(ofNewAttemptAt: item.number, of: upload, in: target.bucket)
    }

    private func materialize(
        _ batch: [Item],
        of upload: Upload,
        target: ObjectLocation,
        pulls: inout ChunkPulls
    ) async throws(ClusterError) {
        let epoch = self.manifests.chunks.placementEpoch
        var changes: [RegisterKey: (place: ObjectLocation, change: MaterializePartChange)] = [:]
        for item in batch {
            pulls.move(to: self.place(of: item, in: upload, at: target))
            let copied = self.copy(item.pieces, of: item.part, pulls: &pulls)
            let place = target.part(item.number, of: upload.id)
            changes[place.key] = (place, MaterializePartChange(item.part, as: copied))
        }
        pulls.progress.plan(.independent, chunks: pulls.chunkCount, bytes: pulls.contentBytes)
        let moved = try await pulls.run().bytesMoved
        self.manifests.chunks.instruments.pulled(storedBytes: moved)
        let own = pulls.targets
        let replicated = try await self.manifests.ensureReplicated(own, as: upload.storageClass, since: epoch)
        let outcomes = await self.metadata.inParallel(changes.keys.sorted()) { [changes] key in
            await outcome { () throws(ClusterError) in
                guard let (place, change) = changes[key] else { return }
                _ = try await self.metadata.change(place, change, WriteTerms())
            }
        }
        for (_, outcome) in outcomes { try outcome.get() }
        // A cancelled task does not wait for all changes.
        guard outcomes.count == changes.count else { throw ClusterError(.cancelled) }
        try await self.manifests.ensureReplicated(own, as: upload.storageClass, since: replicated)
    }

    /// The record of a part after some of its pieces have become chunks of the upload's manifest.
    private func copy(_ pieces: ReferencePlan.Pieces, of part: PartRecord, pulls: inout ChunkPulls) -> PartRecord {
        var copied = part
        guard part.extents.isEmpty else {
            // Encrypted chunks are never cut, so the extents stay as they are.
            copied.segments = pulls.pull(part.segments, with: part.extents)
            copied.source = nil
            copied.range = nil
            return copied
        }
        let ranges = PartPieces(part.segments, part.content)
        if pieces == .all {
            let short = ChunkPiece.ofShortPart(part.segments, range: part.content, bytesMax: self.shortPartBytes)
            copied.segments =
                if let short { [pulls.compose(short)] } else {
                    pulls.copy(ranges, of: part.segments)
                }
        } else {
            if pieces.contains(.head), let head = ranges.head {
                let run = pulls.compose(ChunkPiece.all(part.segments, range: head))
                copied.segments = [run] + copied.segments.droppingFirstChunk()
                copied.range?.skippedBytes = 0
            }
            if pieces.contains(.tail), let tail = ranges.tail {
                let run = pulls.compose(ChunkPiece.all(part.segments, range: tail))
                copied.segments = copied.segments.droppingLastChunk() + [run]
            }
        }
        if copied.segments.allSatisfy({ $0.manifest == part.manifest }) {
            copied.source = nil
            copied.range = nil
        }
        return copied
    }
}
