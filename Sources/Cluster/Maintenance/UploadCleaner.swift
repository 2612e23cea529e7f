import ChunkClient
import Content
import Logging
import Manifests
import MetadataClient
package import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
package import StoreModel

/// Removes the parts of closed uploads, with the references and chunks that no object took over.
///
/// Source: docs/protocol/content.md, "Multipart uploads".
package final class UploadCleaner: MaintenancePart {
    let context: MaintenanceContext

    init(_ context: MaintenanceContext) { self.context = context }

    /// Removes the parts of a closed upload, and releases what they borrow and the object does not.
    ///
    /// Idempotent; several nodes may do it at once. A part that is stored later is removed by its coordinator, or by
    /// ``OrphanSearch`` if that crashes.
    ///
    /// - Parameters:
    ///   - upload: Closed in a chosen value, so it stays closed.
    ///   - manifest: The manifest of its parts.
    ///   - key: The register of the object.
    /// - Throws: `busy` or `quorumUnavailable`: it has to be repeated.
    package func clear(_ upload: UploadID, of manifest: ManifestID, key: RegisterKey) async throws(ClusterError) {
        var parts: [PartNumber] = []
        var borrowed: Set<ManifestID> = []
        try await self.metadata.forEachPart(of: upload, key: key, bucket: nil) { number, part in
            parts.append(number)
            borrowed.formUnion(part.borrowed)
        }
        switch try await self.manifests.preventCreation(manifest) {
        case .alive(let record):
            // The upload's own reference is still there: the orphan search releases it (rule R7).
            guard record.isFinal else {
                throw ClusterError(.busy, "clear upload \(upload)")
            }
            let unneeded = borrowed.subtracting(record.borrows)
            try await self.release(unneeded.sorted(), borrowedBy: manifest)
            await self.deleteUnlistedChunks(of: manifest, record)
        case .deleted:
            try await self.release(borrowed.sorted(), borrowedBy: manifest)
        case .tombstoned:
            try await self.release(borrowed.sorted(), borrowedBy: manifest)
            // Chunks that arrived after the tombstone was written.
            if !parts.isEmpty { await self.deleteChunks(of: manifest, keeping: []) }
        }
        try await self.remove(parts, of: upload, key: key)
    }

    /// Frees the chunks of earlier uploads of a part, which its chosen record lists as replaced.
    ///
    /// A completion that has read an earlier record must not seal them afterwards, so the manifest is fenced first.
    /// Chunks that it was sealed with before stay (trap H6).
    ///
    /// - Parameters:
    ///   - part: The chosen record.
    ///   - key: Its register.
    ///   - isUrgent: Whether to go on if a node does not respond. Its copies then stay until the upload is closed.
    /// - Throws: `quorumUnavailable` or `busy`: it has to be repeated.
    package func freeReplaced(
        of part: PartRecord,
        at key: RegisterKey,
        isUrgent: Bool = false
    ) async throws(ClusterError) {
        guard !part.replaced.isEmpty else { return }
        let manifest = try await self.manifests.change(part.manifest, FenceSealChange()).outcome
        let number = part.replaced[0].partNumber
        let own = (manifest?.ownRuns(of: part.manifest) ?? []).filter { $0.partNumber == number }
        let sealed = Set(own.chunksWithParity)
        let isComplete = await self.deleteCopies(of: part.replaced.chunksWithParity.filter { !sealed.contains($0) })
        guard isComplete || isUrgent else { throw ClusterError(.quorumUnavailable, "free \(key)") }
        try await self.metadata.changeDespiteFence(key, change: ForgetReplacedChange(part.replaced), generation: 0)
    }

    /// Has all members delete their copies of chunks of parts.
    ///
    /// - Returns: whether all have responded.
    @discardableResult
    package func deleteCopies(of names: [ChunkName]) async -> Bool {
        self.manifests.chunks.repairs.remove(names)
        guard let members = self.metadata.layouts.layout?.members else { return false }
        var isComplete = true
        for start in stride(from: 0, to: names.count, by: Limit.chunkNames) {
            let page = Array(names[start...].prefix(Limit.chunkNames))
            let replies = await gather(
                from: members,
                background: self.environment.background,
                request: { try? await self.manifests.chunks.deleteCopies(of: page, on: $0) },
                enough: { _ in false }
            )
            if replies.count(where: { $0.reply != nil }) < members.count { isComplete = false }
        }
        return isComplete
    }

    /// Rule R8: the borrower is deleted, or final without these lenders among its borrows.
    private func release(_ lenders: [ManifestID], borrowedBy manifest: ManifestID) async throws(ClusterError) {
        for lender in lenders {
            // The reference's ceiling is below every ballot: a manifest is created only once.
            try await self.manifests.release(lender, .manifest(manifest), fence: manifest.creationBallot)
        }
    }

    /// Deletes the chunks that a final manifest does not list: they have no owner (rule R7).
    package func deleteUnlistedChunks(of manifest: ManifestID, _ record: ManifestRecord) async {
        await self.deleteChunks(of: manifest, keeping: record.ownRuns(of: manifest))
    }

    /// Has all members delete the chunks of a manifest that are in none of the runs.
    ///
    /// A node that does not respond finds them itself, by its orphan search.
    package func deleteChunks(of manifest: ManifestID, keeping runs: [SegmentRun]) async {
        guard let layout = self.metadata.layouts.layout else { return }
        _ = await gather(
            from: layout.members,
            background: self.environment.background,
            request: { node in
                await self.logger.attempt("delete chunks of \(manifest) on \(node.short)") {
                    try await self.metadata.caller.deleteChunks(
                        of: manifest,
                        keeping: runs,
                        on: node,
                        within: self.chunkTimeout
                    )
                }
            },
            enough: { _ in false }
        )
    }

    private func remove(_ parts: [PartNumber], of upload: UploadID, key: RegisterKey) async throws(ClusterError) {
        guard case .object(let bucket, let object) = key else { return }
        let rows = parts.map { RegisterKey.part(bucket, object, upload, $0) }
        let outcomes = await self.metadata.inParallel(rows) { row in
            await self.logger.attempt("remove \(row)") {
                try await self.metadata.completing(row) { generation throws(RegisterError) in
                    try await self.removePart(row, generation: generation)
                }
            } ?? false
        }
        // In a cancelled task there are fewer outcomes than rows.
        guard outcomes.count == rows.count, outcomes.allSatisfy(\.outcome) else {
            throw ClusterError(.quorumUnavailable, "clear upload \(upload)")
        }
    }

    /// - Returns: false if the record of the part cannot be read.
    private func removePart(_ row: RegisterKey, generation: UInt64) async throws(RegisterError) -> Bool {
        do {
            let terms = WriteTerms(generation: generation)
            _ = try await self.metadata.writer.change(row, RemovePartChange(), terms)
            return true
        } catch let error as RegisterError {
            throw error
        } catch { return false }
    }
}
