import ChunkClient
import Content
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
import Placement
import Runtime
import StoreModel

/// Storing the records of parts, and dropping the chunks of those that were not stored.
extension PartWriter {
    /// Stores the record of a part whose chunks are durable and whose source is referenced.
    ///
    /// With `keepsChunks` an existing part with the same bytes keeps its chunks.
    ///
    /// - Throws: `uploadNotFound` if the upload is closed by now: the part is not used, unless a
    ///   completion has read it before. `outcomeUnknown` also if the part is stored, but its upload
    ///   cannot be read.
    func commit(
        _ part: PartRecord,
        at place: ObjectLocation,
        of upload: Upload,
        _ target: ObjectLocation,
        _ terms: WriteTerms,
        keepsChunks: Bool = false
    ) async throws(ClusterError) -> PartRecord {
        let change = PartChange(part, keepsChunks: keepsChunks)
        let stored: PartRecord
        switch try await self.metadata.change(place, change, terms) {
        case .stored(let record): stored = record
        case .full: throw ClusterError(.busy, "the part's record has no room for another source")
        }
        #if INJECTED_BUGS
        try await self.dropReplacedParts(of: upload, target)
        #endif
        // A request that closed the upload before this was stored may not have seen the part.
        let open: Upload?
        do throws(ClusterError) {
            open = try await self.metadata.uploads.find(upload.id, of: target)
        } catch { throw error.afterWrite }
        guard open != nil else {
            self.metadata.environment.background.run {
                // Best effort: the orphan search removes what is left.
                try? await self.cleaner.clear(upload.id, of: upload.manifest, target.key)
            }
            throw ClusterError(.uploadNotFound)
        }
        return stored
    }

    /// Drops the chunks of a part that was not stored, in the background.
    ///
    /// Otherwise they would stay until the upload is closed, beside those that the client sends
    /// again. No record will ever name them: their names belong to this attempt, which has ended.
    /// Copies on nodes that are down are deleted with the upload.
    ///
    /// - Precondition: no chosen record of the part has named them, nor ever can.
    func drop(_ writes: ChunkWrites) {
        self.metadata.environment.background.run {
            let names = await writes.finished()
            self.manifests.chunks.repairs.remove(names)
            guard let layout = self.metadata.layouts.layout else { return }
            for start in stride(from: 0, to: names.count, by: Limit.chunkNames) {
                let page = Array(names[start...].prefix(Limit.chunkNames))
                _ = await gather(
                    from: layout.members,
                    background: self.metadata.environment.background,
                    request: { node -> Bool? in
                        // Copies that stay are deleted with the upload.
                        _ = try? await self.manifests.chunks.deleteCopies(of: page, on: node)
                        return true
                    },
                    enough: { _ in false }
                )
            }
        }
    }
}

extension ChunkPlace {
    /// Names of chunks that one attempt to store a part may use.
    private static let attemptChunks: UInt32 = 1 << 12

    /// Where the chunks of one more attempt to store a part go.
    ///
    /// Attempts, even concurrent ones through other nodes, must not use the same names. They are
    /// drawn at random: the attempt and the higher bits of the index, 52 bits in all. Only attempts
    /// at the same part could collide.
    init(newAttemptAt number: PartNumber, of upload: Upload, _ source: any RandomSource) {
        let random = source.next()
        self.init(
            manifest: upload.manifest,
            storageClass: upload.storageClass,
            part: number.value,
            attempt: UInt32(truncatingIfNeeded: random >> 32),
            first: UInt32(truncatingIfNeeded: random) & ~(Self.attemptChunks - 1)
        )
    }
}

extension ChunkWrites {
    /// For the change that names the chunks: records, before an accept is sent, that they may be
    /// named.
    var reference: ReferenceGuard {
        ReferenceGuard(ceiling: .zero) { _ in self.markProposed() }
    }
}
