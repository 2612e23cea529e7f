import ChunkClient
import Logging
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Runtime
package import StoreModel
import Synchronization

/// Repair of the copies that primary replicas lack, one batch at a time.
extension ChunkRepair {
    /// Has all primary replicas pull the chunks of a batch that they lack.
    ///
    /// With `up` no other node is called.
    ///
    /// - Returns: the chunks of live manifests that a primary replica still lacks.
    @discardableResult
    package func repair(
        _ batch: RepairBatch,
        up: Set<NodeID>? = nil,
        into summary: inout RepairSummary
    ) async -> [UnderReplicatedChunk] {
        guard !batch.chunks.isEmpty else { return [] }
        let (missing, unreachable) = await self.missingCopies(of: batch, up: up, into: &summary)
        let members = Set(self.metadata.layouts.layout?.members ?? [])
        let answers = Answers(missing: missing, up: (up ?? members).subtracting(unreachable))
        return await self.repairStripes(of: batch, answers, into: &summary)
            + self.repairReplicas(of: batch, answers, into: &summary)
    }

    /// What the primary replicas of a batch have answered.
    struct Answers: Sendable {
        /// The primary replicas that lack each chunk.
        let missing: [ChunkName: [NodeID]]
        /// The nodes that may be called.
        let up: Set<NodeID>
    }

    /// Requests of all primary replicas at once which of their chunks they lack.
    ///
    /// All copies of a node that does not respond count as missing in the summary.
    private func missingCopies(
        of batch: RepairBatch,
        up: Set<NodeID>?,
        into summary: inout RepairSummary
    ) async -> (missing: [ChunkName: [NodeID]], unreachable: Set<NodeID>) {
        let replies = await gather(
            from: batch.chunks.keys.sorted(),
            background: self.environment.background,
            request: { node -> [ChunkName]? in
                if up?.contains(node) == false { return nil }
                return await self.missingChunks(among: batch.chunks[node] ?? [], on: node)
            },
            enough: { _ in false }
        )
        var missing: [ChunkName: [NodeID]] = [:]
        var unreachable: Set<NodeID> = []
        for (node, chunks) in replies.sorted(by: { $0.node < $1.node }) {
            let copies = batch.chunks[node]?.count ?? 0
            summary.copies += copies
            if let chunks {
                for chunk in chunks { missing[chunk, default: []].append(node) }
            } else {
                unreachable.insert(node)
                summary.postponed += 1
                summary.underReplicated += copies
            }
        }
        summary.silent.formUnion(unreachable)
        return (missing, unreachable)
    }

    /// Nil if the node does not respond.
    private func missingChunks(among chunks: [ChunkName], on node: NodeID) async -> [ChunkName]? {
        await self.logger.attempt("check chunks on \(node.short)") {
            if node == self.local.id { return try await self.local.missingChunks(among: chunks) }
            return try await self.metadata.caller.missingChunks(among: chunks, on: node, within: self.chunkTimeout)
        }
    }

    /// A missing copy.
    private struct Pull: Sendable {
        let chunk: ChunkName
        let isShort: Bool
        let node: NodeID
        /// Nodes that have the chunk by their index.
        let sources: [NodeID]

        /// Whether the chunk has no spare copy.
        var isUrgent: Bool { self.sources.count <= 1 }

        /// Its part of the ``RepairWindow``; 64 short pulls begin at once, and share syncs.
        var cost: Int { (Limit.chunkBytes + Limit.seekBytes) / (self.isShort ? 16 : 1) }
    }

    /// Repairs the replicated chunks of a batch, and returns those that stay incomplete.
    private func repairReplicas(
        of batch: RepairBatch,
        _ answers: Answers,
        into summary: inout RepairSummary
    ) async -> [UnderReplicatedChunk] {
        var pulls: [Pull] = []
        var replicas: [ChunkName: Int] = [:]
        for entry in batch.entries {
            // A pull verifies the node's own copy first.
            let targets =
                batch.verifiesCopies
                ? entry.primaryReplicas.filter(answers.up.contains) : answers.missing[entry.chunk] ?? []
            let sources = entry.primaryReplicas.filter {
                !targets.contains($0) && answers.up.contains($0)
            }
            replicas[entry.chunk] = sources.count
            pulls += targets.map {
                Pull(chunk: entry.chunk, isShort: entry.isShort, node: $0, sources: sources)
            }
        }
        pulls = pulls.filter(\.isUrgent) + pulls.filter { !$0.isUrgent }
        let outcomes = await self.execute(pulls, in: batch.mode, sparing: summary.full)
        let deleted = await self.deleted(among: pulls.map { ($0.chunk, [$0.node]) })
        for (pull, outcome) in zip(pulls, outcomes) where !deleted.contains(pull.chunk.manifest) {
            if !batch.verifiesCopies || outcome != .intact(bytes: 0) {
                summary.count(outcome, on: pull.node, isUrgent: pull.isUrgent)
            }
            if outcome.isIntact { replicas[pull.chunk, default: 0] += 1 }
        }
        let incomplete = batch.entries.filter {
            replicas[$0.chunk, default: 0] < $0.primaryReplicas.count && !deleted.contains($0.chunk.manifest)
        }
        var holders = await self.holders(of: incomplete.map(\.chunk), answers, into: &summary)
        if batch.mode != .survey {
            await self.handOff(incomplete, holders: &holders, up: answers.up, into: &summary)
        }
        return incomplete.map { entry in
            UnderReplicatedChunk(
                chunk: entry.chunk,
                storageClass: entry.storageClass,
                replicas: replicas[entry.chunk, default: 0],
                missing: entry.primaryReplicas.count - replicas[entry.chunk, default: 0],
                copyset: Copyset(needed: 1, among: [holders[entry.chunk] ?? []])
            )
        }
    }

    /// The responding nodes whose indexes have each of some chunks.
    func holders(
        of chunks: [ChunkName],
        _ answers: Answers,
        into summary: inout RepairSummary
    ) async -> [ChunkName: [NodeID]] {
        let nodes = answers.up.subtracting(summary.silent).sorted()
        let (holders, silent) = await self.manifests.chunks.holders(of: chunks, among: nodes)
        summary.silent.formUnion(silent)
        return holders
    }

    /// The manifests that are deleted by now, of chunks that these nodes were to copy.
    func deleted(among copies: [(chunk: ChunkName, nodes: [NodeID])]) async -> Set<ManifestID> {
        let byManifest = Dictionary(grouping: copies, by: \.chunk.manifest)
        let checks = await self.metadata.inBatches(byManifest.keys.sorted()) { manifest in
            let nodes = Set(byManifest[manifest, default: []].flatMap(\.nodes))
            return await self.isLive(manifest, afterCopiesTo: nodes.sorted())
        }
        return Set(checks.filter { !$0.outcome }.map(\.key))
    }

    /// Has nodes pull chunks, except for those that are known to be `full`.
    private func execute(_ pulls: [Pull], in mode: RepairBatch.Mode, sparing full: Set<NodeID>) async -> [CopyOutcome] {
        guard mode != .survey else { return pulls.map { _ in .deferred } }
        let full = FullNodes(full)
        return await self.window.map(pulls, cost: \.cost) { pull -> CopyOutcome in
            guard mode == .all || pull.isUrgent else { return .deferred }
            guard !full.nodes.contains(pull.node) else { return .full }
            let outcome = await self.pull(pull.chunk, isShort: pull.isShort, to: pull.node, from: pull.sources)
            if outcome == .full { full.insert([pull.node]) }
            self.recordProgress(outcome)
            return outcome
        }.map { $0 ?? .postponed }
    }

    /// Counts a copy in the status at once, since its batch may take a minute.
    func recordProgress(_ outcome: CopyOutcome) {
        guard case .intact(let bytes) = outcome else { return }
        self.state.update { state in
            state.repair.copiesMade += 1
            state.repair.bytes += bytes
        }
    }
}

/// The nodes that have refused a chunk for lack of room, which the tasks of one batch share.
final class FullNodes: Sendable {
    private let state: Mutex<Set<NodeID>>

    init(_ nodes: Set<NodeID>) { self.state = Mutex(nodes) }

    var nodes: Set<NodeID> { self.state.withLock { $0 } }

    func insert(_ nodes: Set<NodeID>) { self.state.withLock { $0.formUnion(nodes) } }
}

extension RepairSummary {
    /// Counts the outcome for the copy of a primary replica; it `isUrgent` without a spare.
    mutating func count(_ outcome: ChunkRepair.CopyOutcome, on node: NodeID, isUrgent: Bool) {
        switch outcome {
        case .intact(let bytes):
            self.repaired += 1
            self.bytes += bytes
        case .notNeeded: break
        case .deferred:
            self.underReplicated += 1
            self.deferred += 1
            if isUrgent { self.urgent += 1 }
        case .postponed, .withoutSource, .full:
            self.underReplicated += 1
            self.postponed += 1
            if outcome == .full { self.full.insert(node) }
        }
    }
}
