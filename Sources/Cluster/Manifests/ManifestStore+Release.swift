import ChunkClient
import Content
package import MetadataClient
package import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
package import StoreModel

extension ManifestStore {
    /// Maximum attempts to release an abandoned reference; a late retry may raise its ceiling once.
    private static let releasesMax = 2
    /// Borrowed manifests that one deletion releases at the same time.
    private static let parallelBorrows = 16
    /// Lenders whose deletion one call finishes after it has deleted them; garbage collection finds further ones.
    private static let cascadeMax = 1_024

    /// A manifest whose deletion is chosen.
    private struct DeletedManifest: Sendable {
        let id: ManifestID
        let borrows: [ManifestID]
    }

    /// Releases a reference; the last one deletes the manifest (rule R6).
    ///
    /// For `sparesConfirmed` see ``ReleaseChange``. With `leavesChunks`, the chunks of a deleted manifest are left to
    /// garbage collection, unless the manifest borrows from others.
    ///
    /// - Returns: nil if the reference is gone; its ceiling if it stays, because that is not below the fence.
    @discardableResult
    package func release(
        _ manifest: ManifestID,
        _ owner: ReferenceOwner,
        fence: Ballot,
        sparesConfirmed: Bool = false,
        leavesChunks: Bool = false
    ) async throws(ClusterError) -> Ballot? {
        let (ceiling, deleted) = try await self.remove(owner, of: manifest, fence, sparesConfirmed: sparesConfirmed)
        if let deleted, !leavesChunks || !deleted.borrows.isEmpty {
            // If it fails, garbage collection finds the deleted manifest in its row.
            await self.bestEffort("finish deletion", manifest: manifest) { () throws(ClusterError) in
                try await self.finishDeletion(of: manifest, borrows: deleted.borrows, leavesBorrowed: leavesChunks)
            }
        }
        return ceiling
    }

    /// Removes a reference.
    ///
    /// - Returns: the ceiling of a reference that stays, or the manifest if this call has deleted it.
    private func remove(
        _ owner: ReferenceOwner,
        of manifest: ManifestID,
        _ fence: Ballot,
        sparesConfirmed: Bool = false
    ) async throws(ClusterError) -> (ceiling: Ballot?, deleted: DeletedManifest?) {
        #if INJECTED_BUGS
        if try await self.releaseWithBugs(manifest, owner: owner, fence: fence) { return (nil, nil) }
        #endif
        await self.environment.failpoint(.release)
        let change = ReleaseChange(owner, fence: fence, sparesConfirmed: sparesConfirmed)
        let changed = try await self.change(manifest, change)
        switch changed.outcome {
        case .removed, .absent, .gone: return (nil, nil)
        case .kept(let ceiling): return (ceiling, nil)
        case .deleted:
            return (nil, DeletedManifest(id: manifest, borrows: try Self.record(in: changed.state)?.borrows ?? []))
        }
    }

    /// The record of a manifest's register; nil if that has none.
    static func record(in state: RegisterState) throws(ClusterError) -> ManifestRecord? {
        guard let body = state.body else { return nil }
        do throws(RecordError) { return try ManifestRecord(decoding: body) } catch {
            throw ClusterError(.internalError, cause: error)
        }
    }

    /// Finishes the deletion of a manifest: releases what it borrows, has every node delete its chunks, and then writes
    /// its tombstone.
    ///
    /// Lenders that lose their last reference follow. With `leavesBorrowed` those of them that borrow nothing are left
    /// to garbage collection.
    ///
    /// - Precondition: the deletion is chosen (rules R7 and R8).
    /// - Throws: `quorumUnavailable` if a node has not confirmed; garbage collection repeats it.
    package func finishDeletion(
        of manifest: ManifestID,
        borrows: [ManifestID],
        leavesBorrowed: Bool = false
    ) async throws(ClusterError) {
        // A chain of lenders is as long as its object has pieces, so it is walked in a loop, and not by recursion.
        var deleted = [DeletedManifest(id: manifest, borrows: borrows)]
        var unreleased = try await self.releaseLenders(of: deleted[0])
        while deleted.count <= Self.cascadeMax, let lender = unreleased.popLast() {
            if leavesBorrowed, lender.borrows.isEmpty { continue }
            let next = await self.bestEffort("release lenders", manifest: lender.id) { () throws(ClusterError) in
                try await self.releaseLenders(of: lender)
            }
            guard let next else { break }
            deleted.append(lender)
            unreleased += next
        }
        // A node that hangs ends the loop after one timeout.
        for start in stride(from: 0, to: deleted.count, by: Self.parallelBorrows) {
            let batch = Array(deleted[start...].prefix(Self.parallelBorrows))
            try await self.environment.background.map(batch, width: batch.count) { manifest in
                await outcome { () throws(ClusterError) in
                    try await self.deleteChunks(of: manifest.id)
                    _ = try await self.change(manifest.id, WriteTombstoneChange(released: manifest.borrows))
                }
            }.values()
        }
    }

    /// - Returns: the lenders that this has deleted.
    private func releaseLenders(of borrower: DeletedManifest) async throws(ClusterError) -> [DeletedManifest] {
        try await self.environment.background.map(borrower.borrows, width: Self.parallelBorrows) { lender in
            await outcome { () throws(ClusterError) in
                // The ceiling of a manifest's reference is below every ballot: any fence will do.
                try await self.remove(.manifest(borrower.id), of: lender, borrower.id.creationBallot).deleted
            }
        }.values().compactMap(\.self)
    }

    private func deleteChunks(of manifest: ManifestID) async throws(ClusterError) {
        guard let layout = self.metadata.layouts.layout else { throw ClusterError(.notReady) }
        let replies = await gather(
            from: layout.members,
            background: self.environment.background,
            request: { node -> Result<UInt64, PeerCallError>? in
                do throws(PeerCallError) {
                    return .success(
                        try await self.metadata.caller.deleteChunks(
                            of: manifest,
                            on: node,
                            within: self.chunks.settings.chunkTimeout
                        )
                    )
                } catch { return .failure(error) }
            },
            enough: { _ in false }
        )
        for (node, reply) in replies {
            var cause: PeerCallError?
            switch reply {
            case .success?: continue
            case .failure(let error)?: cause = error
            // A cancelled task does not wait for all nodes.
            case nil: break
            }
            throw ClusterError(
                .quorumUnavailable,
                "delete the chunks of manifest \(manifest)",
                facts: ["peer": node.short, "nodes": "\(layout.members.count)"],
                cause: cause
            )
        }
    }

    // MARK: - Failed operations

    /// Releases a reference that no version will need, in the background.
    ///
    /// It begins after `stragglers` has returned, so that no chunk arrives after its deletion.
    package func discard(
        _ reference: ManifestReference,
        of target: ObjectLocation,
        after stragglers: @escaping @Sendable () async -> Void = {}
    ) {
        self.environment.background.run {
            await stragglers()
            await self.abandon(reference, target: target)
        }
    }

    /// Releases the reference of an operation that certainly had no effect.
    ///
    /// Best effort: the orphan search finds what remains.
    package func abandon(_ reference: ManifestReference, target: ObjectLocation) async {
        await self.abandon(reference, generation: target.bucket.generation)
    }

    /// Releases the reference of an operation that had no effect, given its bucket's generation.
    package func abandon(_ reference: ManifestReference, generation: UInt64) async {
        guard let (key, entry) = reference.owner.entry else { return }
        await self.environment.failpoint(.discard)
        var above = reference.ceiling
        for _ in 0..<Self.releasesMax {
            let kept = await self.bestEffort("release reference", manifest: reference.manifest) {
                () throws(ClusterError) -> Ballot? in
                // A release needs evidence (rule R4): a value that is chosen at a ballot above the ceiling and does not
                // name the manifest.
                let state = try await self.metadata.recommit(key, generation: generation, above: above)
                let isNamed = try decoding {
                    try state.value.names(reference.manifest, entry: entry)
                }
                guard !isNamed else { return nil }
                let ceiling = try await self.release(
                    reference.manifest,
                    reference.owner,
                    fence: state.ballot,
                    sparesConfirmed: true
                )
                return ceiling.map { max($0, state.ballot) }
            }
            guard case let ceiling?? = kept else { return }
            above = ceiling
        }
    }

    /// Deletes the chunks of a manifest that was never created, and never will be.
    func deleteUncreated(_ manifest: ManifestID) async {
        await self.bestEffort("delete manifest", manifest: manifest) { () throws(ClusterError) in
            guard case .deleted(let borrows) = try await self.preventCreation(manifest) else { return }
            try await self.finishDeletion(of: manifest, borrows: borrows)
        }
    }
}
