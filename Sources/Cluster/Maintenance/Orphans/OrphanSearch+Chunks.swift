import Content
import Logging
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel

/// Chunks without a manifest.
///
/// They come from operations that failed before they created their manifest, from writes that arrived after the
/// manifest was deleted, and from parts that a completed upload left out.
extension OrphanSearch {
    /// Checks the chunks of the next manifests that the local node has chunks of.
    func searchChunks(into summary: inout OrphanSummary) async {
        guard let page = await self.nextPage(of: .chunkManifests, self.state.chunks) else {
            summary.postponed += 1
            return
        }
        let due = page.rows.map(\.key).filter { key in
            guard case .manifest(let manifest) = key else { return false }
            return self.isOldEnough(manifest.creationBallot.round)
                || self.state.recordYoungChunks(of: manifest) >= OrphanSearchState.oldPasses
        }
        if page.next == nil { self.state.finishChunkPass() }
        let outcomes = await self.check(due, of: self.state.chunks) { key -> ChunkFinding in
            guard case .manifest(let manifest) = key else { return .postponed }
            return await self.logger.attempt("check chunks of \(manifest)") {
                try await self.checkChunks(of: manifest)
            } ?? .postponed
        }
        for (key, outcome) in outcomes {
            guard case .manifest(let manifest) = key else { continue }
            switch outcome {
            case .kept: break
            case .postponed: summary.postponed += 1
            case .orphans(let listed, let isPrevented):
                if isPrevented { summary.creationsPrevented += 1 }
                summary.chunksDeleted += await self.deleteOwnChunks(of: manifest, keeping: listed)
            }
        }
    }

    /// What the search has found out about the local node's chunks of one manifest.
    package enum ChunkFinding: Sendable {
        case kept
        case postponed
        /// Chunks that are in none of these runs have no owner. `isPrevented`: the manifest was never created, and now
        /// cannot be.
        case orphans(keeping: [SegmentRun], isPrevented: Bool)
    }

    /// Rule R7: chunks are deleted if the deletion of their manifest is chosen, or if it is final and does not list
    /// them.
    private func checkChunks(of manifest: ManifestID) async throws(ClusterError) -> ChunkFinding {
        let state = try await self.metadata.read(.manifest(manifest))
        if state.isAbsent { return try await self.preventAbsentCreation(of: manifest) }
        guard let body = state.body else { return .orphans(keeping: [], isPrevented: false) }
        // A record that cannot be read is no evidence.
        guard let record = try? ManifestRecord(decoding: body) else { return .postponed }
        switch record.state {
        case .deleted: return .orphans(keeping: [], isPrevented: false)
        case .open: return .kept
        case .sealed:
            // An upload may be completed again, with other parts.
            guard record.isFinal else { return .kept }
            let own = record.ownRuns(of: manifest)
            // A plain upload has a single run, which lists all its chunks.
            let isPlain = own.count == 1 && own[0].partNumber == 0
            return isPlain ? .kept : .orphans(keeping: own, isPrevented: false)
        }
    }

    /// An absent manifest is no evidence: its creation may be in flight, and is prevented first.
    private func preventAbsentCreation(of manifest: ManifestID) async throws(ClusterError) -> ChunkFinding {
        await self.environment.failpoint(.preventCreation)
        #if INJECTED_BUGS
        if let finding = await self.preventCreationWithBugs(manifest) { return finding }
        #endif
        if self.settings.sparesInFlight, await self.isInFlight(.manifest(manifest), by: manifest.creationBallot) {
            return .postponed
        }
        guard case .alive = try await self.manifests.preventCreation(manifest) else {
            return .orphans(keeping: [], isPrevented: true)
        }
        return .kept
    }

    /// - Returns: the number of chunks deleted; 0 on failure, since the next pass finds them again.
    private func deleteOwnChunks(of manifest: ManifestID, keeping listed: [SegmentRun]) async -> Int {
        let deleted =
            await self.logger.attempt("delete orphaned chunks of \(manifest)") {
                try await self.local.deleteChunks(of: manifest, keeping: listed)
            } ?? 0
        if deleted > 0 {
            self.logger.debug("orphaned chunks deleted", metadata: ["manifest": "\(manifest)", "chunks": "\(deleted)"])
        }
        return deleted
    }
}
