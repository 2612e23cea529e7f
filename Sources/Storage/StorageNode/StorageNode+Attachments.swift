import ChunkStore
import MetadataStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel
import Wire

/// Stores a chunk and creates its manifest with one sync, by attaching the accept to the chunk's volume record.
///
/// Source: docs/protocol/content.md, "One message for chunk and manifest".
extension StorageNode {
    /// Writes a chunk, and executes the accept that creates its manifest if the node is a replica.
    ///
    /// The manifest is accepted even if the disk is too full for the chunk.
    ///
    /// - Returns: whether the manifest is accepted.
    func write(
        _ chunk: StoredChunk,
        as name: ChunkName,
        creating manifest: RegisterValue,
        under epoch: UInt64
    ) async throws(PeerFailure) -> Bool {
        var written: Result<Bool, ChunkStoreError>?
        let log = RedoLog { commit in
            do throws(ChunkStoreError) {
                let attachment = RecordAttachment(entry: manifest.encoded, commit: commit)
                written = .success(try await self.chunks.write(name, chunk, attaching: attachment))
            } catch {
                written = .failure(error)
            }
            return written == .success(true)
        }
        let reply = try await self.onRows { () async throws(MetadataError) in
            try await AttachedManifests.create(
                name.manifest,
                value: manifest,
                in: self.rows,
                by: self.layouts.layout,
                under: epoch,
                log: self.chunks.disks.takeAttachments ? log : nil
            )
        }
        try await onChunks { () async throws(ChunkStoreError) in
            if let written {
                _ = try written.get()
            } else {
                try await self.chunks.write(name, chunk)
            }
        }
        return reply == .reply(.accepted)
    }
}

/// Creates the manifests that are attached to volume records, on arrival and in crash recovery.
enum AttachedManifests {
    /// Repeats the accepts of records that recovery finds, as if their messages had been delayed.
    static func replay(into rows: MetadataStore, _ settings: RowSettings) -> RecordAttachment.Replay {
        #if INJECTED_BUGS
        if settings.injectedBugs.contains(.attachmentsNotReplayed) { return { _, _ in } }
        #endif
        let layout = rows.layout.map { Layout($0) }
        return { name, entry throws(ChunkStoreError) in
            guard let manifest = try? RegisterValue(decoding: entry) else {
                throw .failed("the attachment of chunk \(name) is no manifest")
            }
            do throws(MetadataError) {
                _ = try await Self.create(
                    name.manifest,
                    value: manifest,
                    in: rows,
                    by: layout,
                    under: layout?.epoch ?? 0
                )
            } catch {
                throw error == .full ? .full : .failed("\(error)")
            }
        }
    }

    /// Executes the accept that creates a manifest; nil if the node is no replica of it.
    fileprivate static func create(
        _ manifest: ManifestID,
        value: RegisterValue,
        in rows: MetadataStore,
        by layout: Layout?,
        under epoch: UInt64,
        log: RedoLog? = nil
    ) async throws(MetadataError) -> ReplicaReply? {
        guard layout?.replicaSet(of: manifest.partition).contains(rows.node) == true else { return nil }
        return try await rows.execute(
            .accept(manifest.creationBallot, value, generation: 0),
            on: .manifest(manifest),
            under: epoch,
            log: log
        )
    }
}
