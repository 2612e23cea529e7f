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
        /// The responding nodes that have the chunk at each place, by their indexes.
        var holders: [Int: [NodeID]]
        /// The primary locations that respond and lack their chunk, by place.
        let wanted: [Int: NodeID]
        /// The places whose primary locations do not respond.
        let unreachable: [Int]

        var spare: Int { self.holders.count - self.sized.dataChunks }
    }

    /// Repairs the stripes of a batch, those with the fewest spare chunks first (rule E18).
    ///
    /// `missing` and `unreachable` are the answers of the primary locations.
    ///
    /// - Returns: the stripes of live manifests that are still incomplete.
    func repairStripes(
        of batch: RepairBatch,
        missing: [ChunkName: [NodeID]],
        unreachable: Set<NodeID>,
        up: Set<NodeID>?,
        into summary: inout RepairSummary
    ) async -> [UnderReplicatedChunk] {
        var damaged: [Damage] = []
        for (sized, locations) in batch.stripes {
            let lacking = sized.places.filter { missing[sized.stripe.chunk(at: $0)] != nil }
            let silent = sized.places.filter { unreachable.contains(locations[$0]) }
            guard !lacking.isEmpty || !silent.isEmpty else {
                summary.stripes[sized.stripe.code.parity, default: 0] += 1
                continue
            }
            let wanted = Dictionary(uniqueKeysWithValues: lacking.map { ($0, locations[$0]) })
            damaged.append(Damage(sized: sized, holders: [:], wanted: wanted, unreachable: silent))
        }
        guard !damaged.isEmpty else { return [] }
        let members = up ?? Set(self.metadata.layouts.layout?.members ?? [])
        let holders = await self.holders(
            of: damaged.map(\.sized),
            up: members.subtracting(unreachable)
        )
        for index in damaged.indices { damaged[index].holders = holders[index] }
        damaged.sort { ($0.spare, $0.sized.stripe) < ($1.spare, $1.sized.stripe) }
        if batch.isUrgentOnly {
            summary.deferred += damaged.count { $0.spare > 0 && !$0.wanted.isEmpty }
        }
        let outcomes = await self.environment.background.map(
            damaged,
            width: self.manifests.chunks.settings.parallelPulls
        ) {
            [isUrgentOnly = batch.isUrgentOnly] damage -> [Int: CopyOutcome]? in
            isUrgentOnly && damage.spare > 0 ? [:] : await self.repair(damage)
        }
        var incomplete: [UnderReplicatedChunk] = []
        for (damage, outcome) in zip(damaged, outcomes) {
            // The outer nil stands for a cancelled round, and the inner for a deleted manifest.
            guard let copies = outcome ?? .some([:]) else { continue }
            for place in damage.wanted.keys.sorted() { summary.count(copies[place] ?? .postponed) }
            let repaired = copies.filter { $0.value.isIntact }.keys
            let spare = Set(damage.holders.keys).union(repaired).count - damage.sized.dataChunks
            summary.stripes[max(-1, spare), default: 0] += 1
            if repaired.count < damage.wanted.count || !damage.unreachable.isEmpty {
                incomplete.append(UnderReplicatedChunk(damage.sized))
            }
        }
        return incomplete
    }

    /// For each stripe the responding nodes that have its chunks, by place; `up` limits the nodes.
    package func holders(of stripes: [SizedStripe], up: Set<NodeID>?) async -> [[Int: [NodeID]]] {
        let names = stripes.flatMap(\.chunks)
        let nodes = (self.metadata.layouts.layout?.members ?? []).filter {
            up?.contains($0) ?? true
        }
        var holders: [ChunkName: [NodeID]] = [:]
        for start in stride(from: 0, to: names.count, by: Limit.chunkNames) {
            let page = Array(names[start...].prefix(Limit.chunkNames))
            let replies = await gather(
                from: nodes,
                background: self.environment.background,
                request: { await self.missingChunks(among: page, on: $0) },
                enough: { _ in false }
            )
            for case (let node, let missing?) in replies {
                for name in Set(page).subtracting(missing) {
                    holders[name, default: []].append(node)
                }
            }
        }
        return stripes.map { sized in
            var found: [Int: [NodeID]] = [:]
            for place in sized.places { found[place] = holders[sized.stripe.chunk(at: place)] }
            return found
        }
    }

    /// - Returns: the outcome for each wanted place; nil if the manifest is deleted.
    private func repair(_ damage: Damage) async -> [Int: CopyOutcome]? {
        let stripe = damage.sized.stripe
        guard !damage.wanted.isEmpty || damage.spare < 0 else { return [:] }
        var outcomes: [Int: CopyOutcome] = [:]
        for (place, node) in damage.wanted.sorted(by: { $0.key < $1.key }) {
            outcomes[place] =
                if let sources = damage.holders[place] {
                    await self.pull(stripe.chunk(at: place), to: node, from: sources)
                } else { .withoutSource }
        }
        let lost = damage.wanted.filter { outcomes[$0.key] == .withoutSource }
        if !lost.isEmpty, damage.spare >= 0 {
            let outcome = await self.rebuild(
                lost,
                of: stripe,
                dataChunks: damage.sized.dataChunks,
                from: damage.holders
            )
            for (number, place) in lost.keys.sorted().enumerated() {
                outcomes[place] = number > 0 && outcome.isIntact ? .intact(bytes: 0) : outcome
            }
        }
        let nodes = Set(damage.wanted.values).sorted()
        return await self.isLive(stripe.first.manifest, afterCopiesTo: nodes) ? outcomes : nil
    }

    /// Has a node that has one of the sources reconstruct chunks and send them (rule E15).
    ///
    /// So all nodes share the repair of a lost disk, whose node receives each byte once.
    private func rebuild(
        _ wanted: [Int: NodeID],
        of stripe: Stripe,
        dataChunks: Int?,
        from holders: [Int: [NodeID]]
    ) async -> CopyOutcome {
        let sources = holders.filter { wanted[$0.key] == nil }
        let nodes = sources.sorted { $0.key < $1.key }.flatMap(\.value)
        guard wanted.count <= stripe.code.parity, !nodes.isEmpty else { return .withoutSource }
        let node = nodes[Int(self.environment.random.next() % UInt64(nodes.count))]
        let request = RebuildRequest(
            stripe,
            dataChunks: dataChunks,
            wanted: wanted,
            sources: sources
        )
        return await self.copyOutcome(of: "rebuild chunks of \(stripe) on \(node.short)") {
            try await self.metadata.caller.rebuildChunks(
                request,
                on: node,
                within: self.chunkTimeout
            )
        }
    }

    /// Makes one node's copy of a coded chunk intact: by a pull, or else by reconstruction.
    ///
    /// `dataChunks` is nil if no sealed manifest lists the stripe. The manifest may be deleted
    /// meanwhile: call ``isLive(_:afterCopiesTo:)`` *afterwards*.
    func restore(_ place: Int, of stripe: Stripe, dataChunks: Int?, on node: NodeID) async
        -> CopyOutcome
    {
        let outcome = await self.pull(stripe.chunk(at: place), to: node)
        guard outcome == .withoutSource else { return outcome }
        let sized = SizedStripe(stripe, dataChunks: dataChunks ?? stripe.code.data)
        let holders = await self.holders(of: [sized], up: nil)[0]
        return await self.rebuild([place: node], of: stripe, dataChunks: dataChunks, from: holders)
    }

    /// The stripe as its sealed manifest lists it; nil if that does not, or cannot be read.
    func listed(_ stripe: Stripe) async -> SizedStripe? {
        let manifest = stripe.first.manifest
        let state = await self.logger.attempt("read manifest \(manifest)") {
            try await self.metadata.read(.manifest(manifest))
        }
        guard let body = state?.body, let record = try? ManifestRecord(decoding: body),
            record.state == .sealed
        else { return nil }
        let runs = record.ownRuns(of: manifest)
        let last = stripe.chunks.prefix(stripe.code.data).lastIndex { chunk in
            runs.contains { $0.contains(chunk) }
        }
        return last.map { SizedStripe(stripe, dataChunks: $0 + 1) }
    }

    /// Deletes the local handoff copies of a stripe, once all its chunks are verified (rule E16).
    ///
    /// The own chunk alone is not enough, because a handoff may stand in for parity that is
    /// missing.
    func returnHandoffs(of stripe: Stripe, by layout: Layout, into summary: inout RepairSummary)
        async
    {
        // Chunks of an upload in progress stay; the orphan search deletes those without an owner.
        guard let locations = layout.locations(of: stripe), let sized = await self.listed(stripe)
        else { return }
        var intact: [Int] = []
        for place in sized.places {
            let outcome = await self.restore(
                place,
                of: stripe,
                dataChunks: sized.dataChunks,
                on: locations[place]
            )
            if outcome.isIntact { intact.append(place) }
        }
        guard await self.isLive(stripe.first.manifest, afterCopiesTo: Set(locations).sorted())
        else { return }
        let handoffs = intact.filter { locations[$0] != self.local.id }.map(stripe.chunk(at:))
        var isComplete = intact == sized.places
        #if INJECTED_BUGS
        if self.manifests.chunks.settings.stripeBugs.contains(.handoffDroppedBeforeParity) {
            isComplete = true
        }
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
