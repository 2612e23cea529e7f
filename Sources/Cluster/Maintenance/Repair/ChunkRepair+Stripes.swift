import ChunkClient
import Logging
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
package import StoreModel

/// Repair of stripes: a missing chunk is copied if any node has it, and reconstructed otherwise.
///
/// Source: docs/protocol/erasure-coding.md, "Repair and layout changes".
extension ChunkRepair {
    /// A stripe whose primary locations lack chunks or do not respond.
    private struct Damage: Sendable {
        let sized: SizedStripe
        /// The most content that one of its chunks has.
        let chunkBytes: Int
        /// The responding nodes that have the chunk at each place, by their indexes.
        var holders: [Int: [NodeID]] = [:]
        /// The primary location of each place.
        let locations: [NodeID]
        /// The primary locations that respond and lack their chunk, by place.
        let wanted: [Int: NodeID]
        /// Whether all primary locations respond.
        let isReachable: Bool

        var spare: Int { self.holders.count - self.sized.dataChunks }

        var result: UnderReplicatedChunk {
            UnderReplicatedChunk(
                chunk: self.sized.stripe.first,
                storageClass: .standard,
                replicas: 0,
                missing: self.sized.places.count {
                    self.holders[$0]?.contains(self.locations[$0]) != true
                },
                copyset: StripeCopies(self.holders).copyset(dataChunks: self.sized.dataChunks),
                stripe: self.sized
            )
        }
    }

    /// Repairs the stripes of a batch, those with the fewest spare chunks first (rule E18).
    ///
    /// - Returns: the stripes of live manifests that are still incomplete.
    func repairStripes(
        of batch: RepairBatch,
        _ answers: Answers,
        into summary: inout RepairSummary
    ) async -> [UnderReplicatedChunk] {
        var damaged: [Damage] = []
        for (sized, locations, chunkBytes) in batch.stripes {
            let lacking = sized.places.filter { answers.missing[sized.stripe.chunk(at: $0)] != nil }
            let isReachable = sized.places.allSatisfy { answers.up.contains(locations[$0]) }
            guard !lacking.isEmpty || !isReachable else {
                summary.stripes[sized.stripe.code.parity, default: 0] += 1
                continue
            }
            let wanted = Dictionary(uniqueKeysWithValues: lacking.map { ($0, locations[$0]) })
            damaged.append(
                Damage(
                    sized: sized,
                    chunkBytes: chunkBytes,
                    locations: locations,
                    wanted: wanted,
                    isReachable: isReachable
                )
            )
        }
        await self.findHolders(of: &damaged, answers, into: &summary)
        damaged.sort { ($0.spare, $0.sized.stripe) < ($1.spare, $1.sized.stripe) }

        var incomplete: [Damage] = []
        let outcomes = await self.repair(damaged, in: batch.mode, sparing: summary.full)
        let suspect = damaged.filter { !$0.wanted.isEmpty || $0.spare < 0 }
        let deleted = await self.deleted(among: suspect.map { ($0.sized.stripe.first, Array($0.wanted.values)) })
        for (damage, copies) in zip(damaged, outcomes) where !deleted.contains(damage.sized.stripe.first.manifest) {
            for (place, node) in damage.wanted {
                // A cancelled round has no outcomes.
                summary.count(copies[place] ?? .postponed, on: node, isUrgent: damage.spare <= 0)
            }
            let isRepaired = damage.wanted.keys.allSatisfy { copies[$0]?.isIntact == true }
            if isRepaired, damage.isReachable {
                summary.stripes[damage.sized.stripe.code.parity, default: 0] += 1
            } else {
                incomplete.append(damage)
            }
        }
        if batch.mode != .survey {
            await self.findHolders(of: &incomplete, answers, into: &summary)
            await self.handOff(&incomplete, in: batch.mode, answers, into: &summary)
        }
        for damage in incomplete { summary.stripes[max(-1, damage.spare), default: 0] += 1 }
        return incomplete.map(\.result)
    }

    private func findHolders(of damaged: inout [Damage], _ answers: Answers, into summary: inout RepairSummary) async {
        let names = damaged.flatMap(\.sized.chunks)
        let holders = await self.holders(of: names, answers, into: &summary)
        for index in damaged.indices {
            damaged[index].holders = damaged[index].sized.holders(among: holders)
        }
    }

    /// The responding nodes that have the chunks of a stripe, by place.
    package func holders(of sized: SizedStripe) async -> [Int: [NodeID]] {
        let members = self.metadata.layouts.layout?.members ?? []
        return sized.holders(among: await self.manifests.chunks.holders(of: sized.chunks, among: members).holders)
    }

    /// - Returns: for each stripe the outcomes of its wanted places.
    private func repair(
        _ damaged: [Damage],
        in mode: RepairBatch.Mode,
        sparing full: Set<NodeID>
    ) async -> [[Int: CopyOutcome]] {
        var outcomes = damaged.map { $0.wanted.mapValues { _ in CopyOutcome.deferred } }
        let due = damaged.indices.filter { index in
            !damaged[index].wanted.isEmpty && (mode == .all || mode == .urgent && damaged[index].spare <= 0)
        }
        let full = FullNodes(full)
        let results = await self.window.map(due.map { damaged[$0] }) {
            $0.chunkBytes + Limit.seekBytes
        } _: { damage in
            let copies = await self.repair(damage, sparing: full.nodes)
            full.insert(Set(damage.wanted.filter { copies[$0.key] == .full }.values))
            for outcome in copies.values { self.recordProgress(outcome) }
            return copies
        }
        for (index, copies) in zip(due, results) { outcomes[index] = copies ?? [:] }
        return outcomes
    }

    /// - Returns: the outcome for each wanted place.
    private func repair(_ damage: Damage, sparing full: Set<NodeID>) async -> [Int: CopyOutcome] {
        let stripe = damage.sized.stripe
        var outcomes: [Int: CopyOutcome] = [:]
        for (place, node) in damage.wanted.sorted(by: { $0.key < $1.key }) {
            outcomes[place] =
                if full.contains(node) {
                    .full
                } else if let sources = damage.holders[place] {
                    await self.pull(stripe.chunk(at: place), to: node, from: sources)
                } else { .withoutSource }
        }
        let lost = damage.wanted.filter { outcomes[$0.key] == .withoutSource }
        guard !lost.isEmpty, damage.spare >= 0 else { return outcomes }
        let outcome = await self.rebuild(
            lost,
            of: stripe,
            dataChunks: damage.sized.dataChunks,
            chunkBytes: damage.chunkBytes,
            from: damage.holders
        )
        for (number, place) in lost.keys.sorted().enumerated() {
            outcomes[place] = number > 0 && outcome.isIntact ? .intact(bytes: 0) : outcome
            // The failure does not say which of several nodes is full.
            guard outcome == .full, Set(lost.values).count > 1, let node = lost[place] else { continue }
            outcomes[place] = await self.rebuild(
                [place: node],
                of: stripe,
                dataChunks: damage.sized.dataChunks,
                from: damage.holders
            )
        }
        return outcomes
    }

    /// Has other nodes store the chunks for which their primary locations have no room.
    private func handOff(
        _ damaged: inout [Damage],
        in mode: RepairBatch.Mode,
        _ answers: Answers,
        into summary: inout RepairSummary
    ) async {
        guard let layout = self.metadata.layouts.layout, !layout.isJoint else { return }
        let full = summary.full
        let indices = damaged.indices.filter { index in
            let damage = damaged[index]
            return damage.isReachable && damage.wanted.values.contains(where: full.contains)
                && (0...(mode == .all ? .max : 0)).contains(damage.spare)
        }
        var some = indices.map { damaged[$0] }
        let nodes = answers.up.subtracting(full)
        let width = self.manifests.chunks.settings.parallelPulls
        let results = await self.environment.background.map(some, width: width) {
            await self.handOff($0.sized, from: $0.holders, to: nodes, by: layout)
        }
        var copied: [(chunk: ChunkName, nodes: [NodeID])] = []
        for case (let damage, let result?) in zip(some, results) {
            summary.add(result)
            if !result.nodes.isEmpty { copied.append((damage.sized.stripe.first, result.nodes)) }
        }
        guard !copied.isEmpty else { return }
        await self.findHolders(of: &some, answers, into: &summary)
        for (index, damage) in zip(indices, some) { damaged[index] = damage }
        let deleted = await self.deleted(among: copied)
        damaged.removeAll { deleted.contains($0.sized.stripe.first.manifest) }
    }

    /// Has a node that has one of the sources reconstruct chunks and send them (rule E15).
    ///
    /// So all nodes share the repair of a lost disk, whose node receives each byte once.
    func rebuild(
        _ wanted: [Int: NodeID],
        of stripe: Stripe,
        dataChunks: Int?,
        chunkBytes: Int = Limit.chunkBytes,
        from holders: [Int: [NodeID]]
    ) async -> CopyOutcome {
        let sources = holders.filter { wanted[$0.key] == nil }
        let nodes = sources.sorted { $0.key < $1.key }.flatMap(\.value)
        guard wanted.count <= stripe.code.parity, !nodes.isEmpty else { return .withoutSource }
        let node = nodes[Int(self.environment.random.next() % UInt64(nodes.count))]
        let request = RebuildRequest(
            stripe,
            dataChunks: dataChunks,
            chunkBytes: chunkBytes,
            wanted: wanted,
            sources: sources
        )
        return await self.copyOutcome(of: "rebuild chunks of \(stripe) on \(node.short)") {
            try await self.metadata.caller.rebuildChunks(request, on: node, within: self.chunkTimeout)
        }
    }

    /// Makes one node's copy of a coded chunk intact: by a pull, or else by reconstruction.
    ///
    /// `dataChunks` is nil if no sealed manifest lists the stripe. The manifest may be deleted meanwhile: call
    /// ``isLive(_:afterCopiesTo:)`` *afterwards*.
    func restore(_ place: Int, of stripe: Stripe, dataChunks: Int?, on node: NodeID) async -> CopyOutcome {
        let outcome = await self.pull(stripe.chunk(at: place), to: node)
        guard outcome == .withoutSource else { return outcome }
        let sized = SizedStripe(stripe, dataChunks: dataChunks ?? stripe.code.data)
        let holders = await self.holders(of: sized)
        return await self.rebuild([place: node], of: stripe, dataChunks: dataChunks, from: holders)
    }

    /// The stripe as its sealed manifest lists it; nil if that does not, or cannot be read.
    func listed(_ stripe: Stripe) async -> SizedStripe? {
        let manifest = stripe.first.manifest
        let state = await self.logger.attempt("read manifest \(manifest)") {
            try await self.metadata.read(.manifest(manifest))
        }
        guard let body = state?.body, let record = try? ManifestRecord(decoding: body), record.state == .sealed else {
            return nil
        }
        let runs = record.ownRuns(of: manifest)
        let last = stripe.chunks.prefix(stripe.code.data).lastIndex { chunk in
            runs.contains { $0.contains(chunk) }
        }
        return last.map { SizedStripe(stripe, dataChunks: $0 + 1) }
    }

    /// Deletes the local handoff copies of a stripe, once all its chunks are verified (rule E16).
    ///
    /// The own chunk alone is not enough, because a handoff may stand in for parity that is missing.
    func returnHandoffs(of stripe: Stripe, by layout: Layout, into summary: inout RepairSummary) async {
        #if INJECTED_BUGS
        let isHasty = self.manifests.chunks.settings.injects(.handoffDroppedBeforeParity)
        if isHasty { summary.full = [] }
        #endif
        guard layout.locations(of: stripe)?.contains(where: summary.full.contains) != true else {
            summary.postponed += 1
            return
        }
        // Chunks of an upload in progress stay; the orphan search deletes those without an owner.
        guard let locations = layout.locations(of: stripe), let sized = await self.listed(stripe) else { return }
        var intact: [Int] = []
        for place in sized.places {
            let outcome = await self.restore(place, of: stripe, dataChunks: sized.dataChunks, on: locations[place])
            if outcome.isIntact { intact.append(place) }
            if outcome == .full { summary.full.insert(locations[place]) }
        }
        guard await self.isLive(stripe.first.manifest, afterCopiesTo: Set(locations).sorted()) else { return }
        let handoffs = intact.filter { locations[$0] != self.local.id }.map(stripe.chunk(at:))
        var isComplete = intact == sized.places
        #if INJECTED_BUGS
        if isHasty { isComplete = true }
        #endif
        // A new layout may have made this node a primary location.
        guard isComplete, self.metadata.layouts.epoch == layout.epoch,
            let count = await self.logger.attempt(
                "delete handoffs of \(stripe)",
                { try await self.local.deleteCopies(of: handoffs) }
            )
        else {
            summary.postponed += 1
            return
        }
        summary.handoffsReturned += count
    }
}

extension SizedStripe {
    /// The holders of this stripe's chunks by place; a chunk that no node has is left out.
    fileprivate func holders(among all: [ChunkName: [NodeID]]) -> [Int: [NodeID]] {
        var holders: [Int: [NodeID]] = [:]
        for place in self.places { holders[place] = all[self.stripe.chunk(at: place)] }
        return holders
    }
}
