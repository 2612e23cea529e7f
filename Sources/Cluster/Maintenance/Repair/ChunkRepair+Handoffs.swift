import ChunkClient
import Logging
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Return of handoffs (hinted handoff): copies that this node stores for a primary replica that was
/// down, or that a layout change has assigned to other nodes.
///
/// The node has every primary replica pull the chunk, or verify its copy, and deletes its own once
/// all of them have one that is intact and durable. Source: docs/protocol/content.md, "Repair".
extension ChunkRepair {
    /// Returns the handoffs among all chunks of the local node, until the placement epoch changes.
    func returnHandoffs(under epoch: UInt64, into summary: inout RepairSummary) async {
        var after: ChunkName?
        repeat {
            guard epoch == self.manifests.chunks.placementEpoch,
                let layout = self.metadata.layouts.layout,
                let chunks = await self.ownChunks(after: after)
            else {
                summary.postponed += 1
                return
            }
            // During a layout change the old replicas keep their chunks.
            guard !layout.isJoint else { return }
            var stripes: Set<Stripe> = []
            for chunk in chunks where !Task.isCancelled {
                if let (stripe, place) = chunk.coded {
                    guard layout.locations(of: stripe)?[place] != self.local.id,
                        stripes.insert(stripe).inserted
                    else { continue }
                    await self.returnHandoffs(of: stripe, by: layout, into: &summary)
                    continue
                }
                guard self.mayBeHandoff(chunk, by: layout) else { continue }
                await self.returnHandoff(chunk, by: layout, into: &summary)
            }
            after = chunks.count < Limit.chunkNames ? nil : chunks.last
        } while after != nil && !Task.isCancelled
    }

    private func ownChunks(after chunk: ChunkName?) async -> [ChunkName]? {
        await self.logger.attempt("list own chunks") {
            try await self.local.chunkNames(after: chunk)
        }
    }

    /// False if the local node is certainly a primary replica of the chunk.
    ///
    /// Reads no manifest, whose storage class says how many primary replicas there are.
    private func mayBeHandoff(_ chunk: ChunkName, by layout: Layout) -> Bool {
        let replicas = layout.replicaSet(of: chunk.partition)
        guard let place = replicas.firstIndex(of: self.local.id) else { return true }
        if place < StorageClass.reducedRedundancy.replicas { return false }
        guard let storageClass = self.state.storageClass(of: chunk.manifest) else { return true }
        return place >= storageClass.replicas
    }

    private func returnHandoff(
        _ chunk: ChunkName,
        by layout: Layout,
        into summary: inout RepairSummary
    ) async {
        let state = await self.logger.attempt("read manifest \(chunk.manifest)") {
            try await self.metadata.read(.manifest(chunk.manifest))
        }
        guard let state else {
            summary.postponed += 1
            return
        }
        // Chunks of an upload in progress stay, and those of a manifest that cannot be read; the
        // orphan search deletes those without an owner.
        guard let body = state.body, let record = try? ManifestRecord(decoding: body),
            record.state == .sealed
        else { return }
        self.state.remember(record.storageClass, of: chunk.manifest)
        let primaryReplicas = layout.primaryReplicas(of: chunk, as: record.storageClass)
        guard !primaryReplicas.contains(self.local.id) else { return }
        guard !primaryReplicas.contains(where: summary.full.contains) else {
            summary.postponed += 1
            return
        }
        #if INJECTED_BUGS
        if self.settings.injects(.handoffDroppedFirst) { await self.deleteOwnCopy(of: chunk) }
        #endif
        var intact = 0
        for node in primaryReplicas {
            let outcome = await self.makeIntact(chunk, on: node)
            if outcome.isIntact { intact += 1 }
            if outcome == .full { summary.full.insert(node) }
        }
        guard await self.isLive(chunk.manifest, afterCopiesTo: primaryReplicas) else { return }
        // A new layout may have made this node a primary replica.
        guard intact == primaryReplicas.count, self.metadata.layouts.epoch == layout.epoch,
            await self.deleteOwnCopy(of: chunk)
        else {
            summary.postponed += 1
            return
        }
        summary.handoffsReturned += 1
    }

    /// Has a primary replica verify its copy, or pull the local one.
    private func makeIntact(_ chunk: ChunkName, on node: NodeID) async -> CopyOutcome {
        #if INJECTED_BUGS
        if await self.isInIndex(chunk, on: node) { return .intact(bytes: 0) }
        #endif
        return await self.pull(chunk, to: node, from: [self.local.id])
    }

    @discardableResult
    private func deleteOwnCopy(of chunk: ChunkName) async -> Bool {
        await self.logger.attempt("delete handoff \(chunk)") {
            try await self.local.deleteCopies(of: [chunk])
        } != nil
    }
}
