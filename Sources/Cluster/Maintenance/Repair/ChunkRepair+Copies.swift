import ChunkClient
import Content
import Logging
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
package import StoreModel

/// Repair of single copies.
extension ChunkRepair {
    /// The result for one copy.
    enum CopyOutcome: Hashable, Sendable {
        /// `bytes` stored bytes were sent to the node; 0 if its copy was intact before.
        case intact(bytes: UInt64)
        /// The manifest is deleted, or the node has left the cluster.
        case notNeeded
        /// No responding node has an intact copy.
        case withoutSource
        /// The node has no room for it.
        case full
        case postponed
        /// It is left to the next pass of the round.
        case deferred

        var isIntact: Bool { if case .intact = self { true } else { false } }
    }

    /// Repairs all copies of the queue that are due, several at once.
    ///
    /// - Returns: the number of copies that are intact now.
    @discardableResult
    package func drainQueue() async -> Int {
        let due = self.queue.takeDue()
        guard !due.isEmpty else { return 0 }
        let givenUpBefore = self.queue.status.givenUp
        var failed: Set<NodeID> = []
        var rest = due[...]
        var repaired = 0
        while !rest.isEmpty, !Task.isCancelled {
            let batch = Array(rest.prefix(self.manifests.chunks.settings.parallelPulls))
            rest = rest.dropFirst(batch.count)
            let outcomes = await gather(
                from: Array(batch.indices),
                background: self.environment.background,
                request: { index in
                    await self.repair(batch[index].copy.chunk, on: batch[index].copy.node)
                },
                enough: { _ in false }
            )
            for (index, reply) in outcomes {
                let entry = batch[index]
                let outcome = reply ?? .postponed
                let isRepaired = outcome.isIntact
                let hasFailed = !isRepaired && outcome != .notNeeded
                let isLast = self.queue.finish(entry, isRepaired: isRepaired, retry: hasFailed)
                if hasFailed { failed.insert(entry.copy.node) }
                if isLast, outcome == .withoutSource {
                    self.state.update { $0.repair.givenUp += 1 }
                }
                guard isRepaired else { continue }
                self.instruments.recordRepaired(1, foundBy: entry.reason)
                repaired += 1
            }
        }
        self.warnOfFailures(self.queue.status.givenUp - givenUpBefore, on: failed)
        return repaired
    }

    /// Warns if nodes that are up cannot store copies; those that are down have lines of their own.
    private func warnOfFailures(_ givenUp: Int, on nodes: Set<NodeID>) {
        let up = nodes.intersection(self.state.update { $0.up })
        guard givenUp > 0, !up.isEmpty, let suppressed = self.failureLimiter.admit() else { return }
        self.logger.warning(
            """
            chunks cannot be repaired, the next repair round tries again: \
            check the disks and logs of these nodes
            """,
            metadata: [
                "copies": "\(givenUp)",
                "node.names": "\(self.metadata.layouts.layout?.names(of: up) ?? "")",
                "suppressed": "\(suppressed)",
            ]
        )
    }

    /// Makes the node's copy of a chunk intact.
    private func repair(_ chunk: ChunkName, on node: NodeID) async -> CopyOutcome {
        guard self.metadata.layouts.layout?.members.contains(node) == true else { return .notNeeded }
        switch await self.manifestState(chunk.manifest) {
        // Not created yet: the write is still in flight.
        case .unknown: return .postponed
        case .deleted, .erased: return .notNeeded
        case .live: break
        }
        let outcome =
            if let (stripe, place) = chunk.coded {
                await self.restore(place, of: stripe, dataChunks: await self.listed(stripe)?.dataChunks, on: node)
            } else { await self.pull(chunk, to: node) }
        guard await self.isLive(chunk.manifest, afterCopiesTo: [node]) else { return .notNeeded }
        if case .withoutSource = outcome, await self.mayBeFreed(chunk) { return .notNeeded }
        return outcome
    }

    /// Whether the chunk may be one of a replaced part, which is freed while its manifest lives.
    ///
    /// If its part or an object needs it after all, the next round finds it missing.
    private func mayBeFreed(_ chunk: ChunkName) async -> Bool {
        guard chunk.partNumber > 0 else { return false }
        let state = await self.logger.attempt("read manifest \(chunk.manifest)") {
            try await self.metadata.read(.manifest(chunk.manifest))
        }
        guard let body = state?.body, let record = try? ManifestRecord(decoding: body) else { return false }
        let part = (chunk.coded?.stripe.first ?? chunk).part
        return !record.segments.contains {
            $0.manifest == chunk.manifest && $0.part == part && $0.attempt == chunk.attempt
        }
    }

    /// Has a node pull a chunk unless its own copy is intact; durable on return.
    ///
    /// The manifest may be deleted meanwhile: call ``isLive(_:afterCopiesTo:)`` *afterwards*.
    func pull(
        _ chunk: ChunkName,
        isShort: Bool = false,
        to node: NodeID,
        from known: [NodeID] = []
    ) async -> CopyOutcome {
        guard let layout = self.metadata.layouts.layout else { return .postponed }
        let others = layout.searchList(of: chunk).filter { !known.contains($0) }
        var request = PullRequest(source: chunk, target: chunk, sources: known + others)
        if self.local.clusterFormat >= .second { request.kind = .repair }
        if isShort { request.kind = .short }
        return await self.copyOutcome(of: "repair \(chunk) on \(node.short)") { [request] in
            try await self.metadata.caller.pullChunk(request, on: node, within: self.chunkTimeout)
        }
    }

    /// Sends a request that stores copies and returns the bytes that it has moved.
    func copyOutcome(of operation: @autoclosure () -> String, _ send: () async throws -> UInt64) async -> CopyOutcome {
        let outcome: CopyOutcome? = await self.logger.attempt(operation()) {
            do {
                return .intact(bytes: try await send())
            } catch PeerCallError.failure(let failure) where failure.code == .sourceUnavailable {
                return .withoutSource
            } catch PeerCallError.failure(let failure) where failure.code == .full {
                return .full
            }
        }
        return outcome ?? .postponed
    }

    // MARK: - Manifests

    private enum ManifestState: Sendable {
        case live, deleted
        /// The register has a tombstone.
        case erased
        /// Absent, not readable, or without a majority.
        case unknown
    }

    private func manifestState(_ manifest: ManifestID) async -> ManifestState {
        let state = await self.logger.attempt("read manifest \(manifest)") {
            try await self.metadata.proposer.read(
                .manifest(manifest),
                generation: 0,
                deadline: self.metadata.settings.changeDeadline
            )
        }
        guard let value = state?.value else { return .unknown }
        guard let body = value.body else { return .erased }
        guard let record = try? ManifestRecord(decoding: body) else { return .unknown }
        return record.state == .deleted ? .deleted : .live
    }

    /// Whether a manifest is live after some nodes have made copies of its chunks.
    ///
    /// If it was deleted meanwhile, the nodes may have deleted its chunks before they made the copies: they delete them
    /// again. If it is live, its later deletion covers the copies.
    package func isLive(_ manifest: ManifestID, afterCopiesTo nodes: [NodeID]) async -> Bool {
        switch await self.manifestState(manifest) {
        case .live: return true
        case .deleted: break
        case .erased, .unknown:
            // Only a chosen deletion lets chunks be deleted (rule R7).
            let outcome = await self.logger.attempt("check manifest \(manifest)") {
                try await self.manifests.preventCreation(manifest)
            }
            guard let outcome else { return true }
            if case .alive = outcome { return true }
        }
        for node in nodes {
            // A node that does not respond finds the chunks by its orphan search.
            _ = await self.logger.attempt("delete chunks of \(manifest) on \(node.short)") {
                try await self.metadata.caller.deleteChunks(of: manifest, on: node, within: self.chunkTimeout)
            }
        }
        return false
    }
}
