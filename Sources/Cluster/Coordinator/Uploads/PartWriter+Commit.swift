import ChunkClient
import Content
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
import Placement
import Register
import Runtime
import StoreModel

/// Storing the records of parts, and dropping the chunks of those that were not stored.
extension PartWriter {
    /// Times that a part is stored after the chunks of earlier uploads of it were freed.
    private static let crowdedRetriesMax = 8
    /// Stores the record of a part whose chunks are durable and whose source is referenced.
    ///
    /// With `keepsChunks` an existing part with the same bytes keeps its chunks.
    ///
    /// - Throws: `uploadNotFound` if the upload is closed by now: the part is not used, unless a completion has read it
    ///   before. `outcomeUnknown` also if the part is stored, but its upload cannot be read.
    func commit(
        _ part: PartRecord,
        at place: ObjectLocation,
        of upload: Upload,
        _ target: ObjectLocation,
        _ terms: WriteTerms,
        keepsChunks: Bool = false
    ) async throws(ClusterError) -> PartRecord {
        let stored = try await self.store(part, at: place, terms: terms, keepsChunks: keepsChunks)
        #if INJECTED_BUGS
        try await self.dropReplacedParts(of: upload, target)
        if self.metadata.settings.injects(.partTrustsFirstRead) { return stored }
        #endif
        // A request that closed the upload before this was stored may not have seen the part.
        let open: Upload?
        do throws(ClusterError) {
            open = try await self.metadata.uploads.find(upload.id, of: target)
        } catch { throw error.afterWrite }
        guard open != nil else {
            self.metadata.environment.background.run {
                // Best effort: the orphan search removes what is left.
                try? await self.cleaner.clear(upload.id, of: upload.manifest, key: target.key)
            }
            throw ClusterError(.uploadNotFound)
        }
        self.hints.record(upload, at: target, source: stored.range?.manifest)
        return stored
    }

    /// Changes the part's register; frees replaced chunks before their time if it has too many.
    private func store(
        _ part: PartRecord,
        at place: ObjectLocation,
        terms: WriteTerms,
        keepsChunks: Bool
    ) async throws(ClusterError) -> PartRecord {
        let change = PartChange(part, keepsChunks: keepsChunks)
        for _ in 0..<Self.crowdedRetriesMax {
            switch try await self.metadata.change(place, change, terms) {
            case .stored(let record): return record
            case .full:
                throw ClusterError(.busy, "the part's record has no room for another source")
            case .crowded:
                guard let body = try await self.metadata.state(place).body else { continue }
                let old = try decoding { try PartRecord(decoding: body) }
                try await self.cleaner.freeReplaced(of: old, at: place.key, isUrgent: true)
            }
        }
        throw ClusterError(.busy, "the part is replaced too often")
    }

    /// Drops the chunks of a part that was not stored, in the background.
    ///
    /// Otherwise they would stay until the upload is closed, beside those that the client sends again. No record will
    /// ever name them: their names belong to this attempt, which has ended. Copies on nodes that are down are deleted
    /// with the upload.
    ///
    /// - Precondition: no chosen record of the part has named them, nor ever can.
    func drop(_ writes: ChunkWrites) {
        self.metadata.environment.background.run {
            let names = await writes.finished()
            // Copies that stay are deleted with the upload.
            await self.cleaner.deleteCopies(of: names)
        }
    }
}

extension ManifestStore {
    /// Names of chunks that one attempt to store a part may use.
    private static let attemptChunks: UInt32 = 1 << 12

    /// Where the chunks of one more attempt to store a part go.
    ///
    /// Attempts, even concurrent ones through other nodes, must not use the same names. They are drawn at random: the
    /// attempt and the higher bits of the index, 52 bits in all, or 44 in coded names. Only attempts at the same part
    /// could collide.
    func place(ofNewAttemptAt number: PartNumber, of upload: Upload, in bucket: BucketRecord) -> ChunkPlace {
        let random = self.metadata.environment.random.next()
        // A copied part of many short runs skips names, so the highest indices stay free.
        let first = min(UInt32(truncatingIfNeeded: random), 0xFFF0_0000)
        return ChunkPlace(
            manifest: upload.manifest,
            storageClass: upload.storageClass,
            code: self.chunks.code(in: bucket, as: upload.storageClass),
            part: number.value,
            attempt: UInt32(truncatingIfNeeded: random >> 32),
            first: first & ~(Self.attemptChunks - 1)
        )
    }
}

extension ChunkWrites {
    /// For the change that names the chunks: records, before an accept is sent, that they may be named.
    var reference: ReferenceGuard {
        ReferenceGuard(ceiling: .zero) { _ in self.markProposed() }
    }
}
