import ChunkClient
import Manifests
import MetadataClient
import Placement
import Runtime
import StoreModel

/// Repair onto other nodes, for primary replicas that have no room (rule F8).
///
/// The copies are handoffs, which return once there is room. A node that is down gets none, since it may come back with
/// its chunks, and a layout change waits for room instead.
extension ChunkRepair {
    /// Gives replicated chunks as many copies as they have primary replicas that respond.
    func handOff(
        _ entries: [RepairBatch.Entry],
        holders: inout [ChunkName: [NodeID]],
        up: Set<NodeID>,
        into summary: inout RepairSummary
    ) async {
        guard let layout = self.metadata.layouts.layout, !layout.isJoint else { return }
        let known = holders
        let full = summary.full
        let wanted = entries.filter { entry in
            entry.primaryReplicas.contains(where: full.contains)
                && (1..<max(1, entry.primaryReplicas.count(where: up.contains))).contains(
                    known[entry.chunk]?.count ?? 0
                )
        }
        let width = self.manifests.chunks.settings.parallelPulls
        let results = await self.environment.background.map(wanted, width: width) { entry in
            await self.handOff(
                entry,
                from: known[entry.chunk] ?? [],
                to: layout.preferenceList(of: entry.chunk.partition).filter {
                    up.contains($0) && !full.contains($0)
                },
                copies: entry.primaryReplicas.count(where: up.contains),
                by: layout
            )
        }
        var copied: [(chunk: ChunkName, nodes: [NodeID])] = []
        for case (let entry, let result?) in zip(wanted, results) {
            summary.add(result)
            holders[entry.chunk, default: []] += result.nodes
            if !result.nodes.isEmpty { copied.append((entry.chunk, result.nodes)) }
        }
        _ = await self.deleted(among: copied)
    }

    private func handOff(
        _ entry: RepairBatch.Entry,
        from holders: [NodeID],
        to candidates: [NodeID],
        copies: Int,
        by layout: Layout
    ) async -> Handoffs {
        var handoffs = Handoffs()
        var candidates = candidates.filter { !holders.contains($0) }
        while holders.count + handoffs.nodes.count < copies, !candidates.isEmpty {
            let zones = Set((holders + handoffs.nodes).flatMap(layout.zone(around:)))
            let node = candidates.remove(at: candidates.firstIndex { !zones.contains($0) } ?? 0)
            handoffs.record(await self.pull(entry.chunk, isShort: entry.isShort, to: node, from: holders), on: node)
        }
        return handoffs
    }

    /// Stores chunks until the stripe has all of them, and survives what a complete one does.
    ///
    /// Each step adds a copy or excludes a node, so their number is bounded.
    func handOff(
        _ sized: SizedStripe,
        from holders: [Int: [NodeID]],
        to nodes: Set<NodeID>,
        by layout: Layout
    ) async -> Handoffs {
        var handoffs = Handoffs()
        var holders = holders
        var candidates = layout.preferenceList(of: sized.stripe).filter(nodes.contains)
        while let (place, node) = Self.nextHandoff(of: sized, holders, to: candidates, by: layout) {
            let outcome =
                if let sources = holders[place] {
                    await self.pull(sized.stripe.chunk(at: place), to: node, from: sources)
                } else {
                    await self.rebuild([place: node], of: sized.stripe, dataChunks: sized.dataChunks, from: holders)
                }
            handoffs.record(outcome, on: node)
            guard outcome != .withoutSource else { break }
            if outcome.isIntact {
                holders[place, default: []].append(node)
            } else {
                candidates.removeAll { $0 == node }
            }
        }
        return handoffs
    }

    /// A chunk that no node has, or else one that the stripe lacks without some node or zone; pure.
    private static func nextHandoff(
        of sized: SizedStripe,
        _ holders: [Int: [NodeID]],
        to candidates: [NodeID],
        by layout: Layout
    ) -> (place: Int, node: NodeID)? {
        let copies = StripeCopies(holders)
        let parity = sized.stripe.code.parity
        guard let locations = layout.locations(of: sized.stripe) else { return nil }
        if let place = sized.places.first(where: { holders[$0] == nil }) {
            if candidates.contains(locations[place]) { return (place, locations[place]) }
            return copies.handoffNode(among: candidates, parity: parity, by: layout).map {
                (place, $0)
            }
        }
        let nodes = Set(holders.values.joined()).sorted()
        let zones = nodes.map(layout.zone(around:)).filter { zone in
            locations.count(where: zone.contains) <= parity
        }
        for lost in nodes.map({ Set([$0]) }) + zones {
            let left = copies.places(without: lost)
            guard left.count < sized.dataChunks, let place = sized.places.first(where: { !left.contains($0) }),
                let node = copies.handoffNode(
                    among: candidates.filter { !lost.contains($0) },
                    parity: parity,
                    by: layout
                )
            else { continue }
            return (place, node)
        }
        return nil
    }

    /// The copies that were made for one chunk or stripe.
    struct Handoffs: Sendable {
        var nodes: [NodeID] = []
        var bytes: UInt64 = 0
        /// The nodes that had no room either.
        var full: Set<NodeID> = []

        mutating func record(_ outcome: CopyOutcome, on node: NodeID) {
            if outcome == .full { self.full.insert(node) }
            guard case .intact(let bytes) = outcome else { return }
            self.nodes.append(node)
            self.bytes += bytes
        }
    }
}

extension RepairSummary {
    mutating func add(_ handoffs: ChunkRepair.Handoffs) {
        self.repaired += handoffs.nodes.count
        self.bytes += handoffs.bytes
        self.full.formUnion(handoffs.full)
    }
}
