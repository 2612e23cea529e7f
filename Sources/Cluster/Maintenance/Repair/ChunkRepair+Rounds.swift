import ChunkClient
import Content
import Logging
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Runtime
package import StoreModel

/// Repair of the copies that primary replicas lack.
extension ChunkRepair {
    /// Checks the chunks of all manifests that this node is responsible for.
    ///
    /// The first pass repairs no stripe that has a spare chunk, so that those without come first
    /// (rule E18).
    func repairMissing(up: Set<NodeID>, into summary: inout RepairSummary) async {
        await self.repairMissing(up: up, isUrgentOnly: true, into: &summary)
        guard summary.deferred > 0 else { return }
        let urgent = summary
        summary = RepairSummary()
        (summary.repaired, summary.bytes) = (urgent.repaired, urgent.bytes)
        await self.repairMissing(up: up, isUrgentOnly: false, into: &summary)
    }

    private func repairMissing(
        up: Set<NodeID>,
        isUrgentOnly: Bool,
        into summary: inout RepairSummary
    ) async {
        var batch = RepairBatch(isUrgentOnly: isUrgentOnly)
        func repairIfFull(upTo key: RegisterKey) async {
            guard batch.isFull else { return }
            await self.repair(batch, into: &summary)
            batch = RepairBatch(isUrgentOnly: isUrgentOnly)
            self.recordProgress(upTo: key, summary)
        }
        var after: [UInt8]?
        repeat {
            let scan = ScanRequest(.manifests, after: after, limit: Limit.scanRows)
            guard let layout = self.metadata.layouts.layout, let page = await self.ownRows(scan)
            else {
                summary.postponed += 1
                break
            }
            for row in page.rows {
                guard self.isResponsible(for: row.key, layout, up: up),
                    let (manifest, record) = self.manifest(in: row), record.state == .sealed
                else { continue }
                summary.manifests += 1
                let isShort = RepairBatch.isShort(record)
                let runs = record.ownRuns(of: manifest)
                for stripe in runs.stripes {
                    guard let locations = layout.locations(of: stripe.stripe) else { continue }
                    batch.add(stripe, at: locations)
                    await repairIfFull(upTo: row.key)
                }
                for chunk in runs.replicatedChunks {
                    let primaryReplicas = layout.primaryReplicas(of: chunk, as: record.storageClass)
                    batch.add(chunk, as: record.storageClass, isShort: isShort, primaryReplicas)
                    await repairIfFull(upTo: row.key)
                }
            }
            if let last = page.rows.last { self.recordProgress(upTo: last.key, summary) }
            after = page.next
        } while after != nil && !Task.isCancelled
        await self.repair(batch, into: &summary)
    }

    private func recordProgress(upTo key: RegisterKey, _ summary: RepairSummary) {
        self.state.update {
            ($0.repair.partitions, $0.repair.bytes) = (key.partition.index ?? 0, summary.bytes)
        }
    }

    /// Whether this node is the first replica of a register that is up.
    private func isResponsible(
        for key: RegisterKey,
        _ layout: Layout,
        up: Set<NodeID>
    ) -> Bool {
        layout.replicaSet(of: key.partition).first(where: up.contains) == self.local.id
    }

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
        let stripes = await self.repairStripes(
            of: batch,
            missing: missing,
            unreachable: unreachable,
            up: up,
            into: &summary
        )
        var pulls: [Pull] = []
        var replicas: [ChunkName: Int] = [:]
        for entry in batch.entries {
            let targets = missing[entry.chunk] ?? []
            let sources = entry.primaryReplicas.filter {
                !targets.contains($0) && !unreachable.contains($0)
            }
            replicas[entry.chunk] = sources.count
            pulls += targets.map {
                Pull(chunk: entry.chunk, isShort: entry.isShort, node: $0, sources: sources)
            }
        }
        let deleted = await self.execute(pulls, replicas: &replicas, into: &summary)
        return stripes
            + batch.entries.compactMap { entry in
                let count = replicas[entry.chunk] ?? 0
                guard count < entry.primaryReplicas.count, !deleted.contains(entry.chunk.manifest)
                else { return nil }
                return UnderReplicatedChunk(
                    chunk: entry.chunk,
                    storageClass: entry.storageClass,
                    replicas: count
                )
            }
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
        return (missing, unreachable)
    }

    /// Nil if the node does not respond.
    func missingChunks(among chunks: [ChunkName], on node: NodeID) async -> [ChunkName]? {
        await self.logger.attempt("check chunks on \(node.short)") {
            if node == self.local.id { return try await self.local.missingChunks(among: chunks) }
            return try await self.metadata.caller.missingChunks(
                among: chunks,
                on: node,
                within: self.chunkTimeout
            )
        }
    }

    /// Short chunks that are pulled at the same time: they share syncs.
    private static let shortPullsMax = 64

    /// A missing copy.
    private struct Pull: Sendable {
        let chunk: ChunkName
        let isShort: Bool
        let node: NodeID
        /// Nodes that have the chunk by their index.
        let sources: [NodeID]
    }

    /// Has nodes pull chunks, and counts the replicas that have them then.
    ///
    /// - Returns: the manifests that are deleted by now.
    private func execute(
        _ pulls: [Pull],
        replicas: inout [ChunkName: Int],
        into summary: inout RepairSummary
    ) async -> Set<ManifestID> {
        var deleted: Set<ManifestID> = []
        for start in stride(from: 0, to: pulls.count, by: RequestBatcher.requestsMax) {
            let pulled = await self.execute(
                Array(pulls[start...].prefix(RequestBatcher.requestsMax))
            )
            let byManifest = Dictionary(grouping: pulled, by: \.pull.chunk.manifest)
            let checks = await self.metadata.inBatches(byManifest.keys.sorted()) { manifest in
                let nodes = Set(byManifest[manifest, default: []].map(\.pull.node))
                return await self.isLive(manifest, afterCopiesTo: nodes.sorted())
            }
            for (manifest, isLive) in checks {
                guard isLive else {
                    deleted.insert(manifest)
                    continue
                }
                for (pull, outcome) in byManifest[manifest, default: []] {
                    summary.count(outcome)
                    if case .intact = outcome { replicas[pull.chunk, default: 0] += 1 }
                }
            }
        }
        return deleted
    }

    private func execute(_ pulls: [Pull]) async -> [(pull: Pull, outcome: CopyOutcome)] {
        var pulled: [(pull: Pull, outcome: CopyOutcome)] = []
        for isShort in [true, false] {
            let some = pulls.filter { $0.isShort == isShort }
            let width = isShort ? Self.shortPullsMax : self.manifests.chunks.settings.parallelPulls
            let outcomes = await self.environment.background.map(some, width: width) {
                await self.pull($0.chunk, isShort: isShort, to: $0.node, from: $0.sources)
            }
            assert(outcomes.count == some.count, "Each pull has an outcome.")
            pulled += zip(some, outcomes).map { ($0, $1 ?? .postponed) }
        }
        return pulled
    }
}

extension RepairSummary {
    mutating func count(_ outcome: ChunkRepair.CopyOutcome) {
        switch outcome {
        case .intact(let bytes):
            self.repaired += 1
            self.bytes += bytes
        case .notNeeded: break
        case .postponed, .withoutSource:
            self.underReplicated += 1
            self.postponed += 1
        }
    }
}
