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

/// Return of handoffs (hinted handoff): copies that this node stores for a primary replica that was down, or that a
/// layout change has assigned to other nodes.
///
/// The node has every primary replica pull the chunk, or verify its copy, and deletes its own once all of them have one
/// that is intact and durable. Source: docs/protocol/content.md, "Repair".
extension ChunkRepair {
    /// Returns the handoffs among all chunks of the local node, until the placement epoch changes.
    ///
    /// A search that was interrupted is finished first, so that the last chunks get their turn.
    func returnHandoffs(under epoch: UInt64, into summary: inout RepairSummary) async {
        if let position = self.local.repairRow.record.handoffPosition {
            await self.returnHandoffs(after: position, under: epoch, into: &summary)
            guard self.local.repairRow.record.handoffPosition == nil else { return }
        }
        await self.returnHandoffs(after: nil, under: epoch, into: &summary)
    }

    private func returnHandoffs(after start: ChunkName?, under epoch: UInt64, into summary: inout RepairSummary) async {
        var after = start
        var lastStore = self.environment.time.now
        repeat {
            guard epoch == self.manifests.chunks.placementEpoch, let layout = self.metadata.layouts.layout,
                let chunks = await self.ownChunks(after: after)
            else {
                summary.postponed += 1
                return
            }
            // During a layout change the old replicas keep their chunks.
            guard !layout.isJoint else { return }
            let full = FullNodes(summary.full)
            let results = await self.window.map(await self.handoffs(among: chunks, by: layout)) { _ in
                Limit.chunkBytes + Limit.seekBytes
            } _: { chunk in
                var one = RepairSummary()
                one.full = full.nodes
                if let (stripe, _) = chunk.coded {
                    await self.returnHandoffs(of: stripe, by: layout, into: &one)
                } else {
                    await self.returnHandoff(chunk, by: layout, into: &one)
                }
                full.insert(one.full)
                return one
            }
            for case let one? in results { summary.add(handoff: one) }
            guard !Task.isCancelled else { return }
            after = chunks.count < Limit.chunkNames ? nil : chunks.last
            let now = self.environment.time.now
            if after == nil || now.elapsed(since: lastStore) >= self.settings.positionPause {
                await self.local.repairRow.change { [after] in $0.handoffPosition = after }
                lastStore = now
            }
        } while after != nil
    }

    private func ownChunks(after chunk: ChunkName?) async -> [ChunkName]? {
        await self.logger.attempt("list own chunks") {
            try await self.local.chunkNames(after: chunk)
        }
    }

    /// The chunks of which the local node may be no primary replica; one of each stripe.
    private func handoffs(among chunks: [ChunkName], by layout: Layout) async -> [ChunkName] {
        var stripes: Set<Stripe> = []
        var handoffs: [ChunkName] = []
        // The storage class of their manifests says whether these have a third primary replica.
        var third: [(chunk: ChunkName, place: Int)] = []
        for chunk in chunks {
            if let (stripe, place) = chunk.coded {
                let isOwn = layout.locations(of: stripe)?[place] == self.local.id
                if !isOwn, stripes.insert(stripe).inserted { handoffs.append(chunk) }
            } else if let place = layout.replicaSet(of: chunk.partition).firstIndex(of: self.local.id) {
                if place >= StorageClass.reducedRedundancy.replicas { third.append((chunk, place)) }
            } else {
                handoffs.append(chunk)
            }
        }
        let classes = await self.storageClasses(of: Set(third.map(\.chunk.manifest)), by: layout)
        return handoffs + third.filter { $0.place >= classes[$0.chunk.manifest]?.replicas ?? 0 }.map(\.chunk)
    }

    /// The storage classes of manifests, without those that their replica does not deliver.
    ///
    /// A class never changes, so any one replica tells it.
    private func storageClasses(of manifests: Set<ManifestID>, by layout: Layout) async -> [ManifestID: StorageClass] {
        let up = self.state.update { $0.up }
        // The reads of one node follow each other, so that they fill their batches.
        let reads = manifests.compactMap { manifest in
            self.replica(toRead: manifest, by: layout, up: up).map {
                (node: $0, manifest: manifest)
            }
        }.sorted(by: <)
        let classes = await self.metadata.inBatches(reads) { node, manifest -> StorageClass? in
            let key = RegisterKey.manifest(manifest)
            let timeout = self.metadata.settings.registerTimeout
            let reply =
                node == self.local.id
                ? try? await self.local.register(key, .read)
                : try? await self.metadata.caller.register(key, .read, on: node, within: timeout)
            guard case .row(_, let value) = reply, let body = value?.body,
                let record = try? ManifestRecord(decoding: body), record.state != .deleted
            else { return nil }
            return record.storageClass
        }
        var known: [ManifestID: StorageClass] = [:]
        for ((_, manifest), storageClass) in classes { known[manifest] = storageClass }
        return known
    }

    /// The local node if it is a replica of the manifest, or else the next one by id that is up.
    ///
    /// So each node asks few others, and different nodes ask different ones.
    private func replica(toRead manifest: ManifestID, by layout: Layout, up: Set<NodeID>) -> NodeID? {
        let replicas = layout.replicaSet(of: manifest.partition).sorted()
        let responding = replicas.filter { $0 == self.local.id || up.contains($0) }
        let candidates = responding.isEmpty ? replicas : responding
        return candidates.first { $0 >= self.local.id } ?? candidates.first
    }

    private func returnHandoff(_ chunk: ChunkName, by layout: Layout, into summary: inout RepairSummary) async {
        let state = await self.logger.attempt("read manifest \(chunk.manifest)") {
            try await self.metadata.read(.manifest(chunk.manifest))
        }
        guard let state else {
            summary.postponed += 1
            return
        }
        // Chunks of an upload in progress stay, and those of a manifest that cannot be read; the orphan search deletes
        // those without an owner.
        guard let body = state.body, let record = try? ManifestRecord(decoding: body), record.state == .sealed else {
            return
        }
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
