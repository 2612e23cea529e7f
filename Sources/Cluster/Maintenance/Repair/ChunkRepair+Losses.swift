import ChunkClient
import Content
import Logging
import Manifests
import MetadataClient
import Placement
import Register
import Runtime
import StoreModel

/// What a survey counts as incomplete or lost.
///
/// Content that is not written yet is no loss (rule F9 of docs/protocol/redundancy.md).
extension ChunkRepair {
    /// Repairs the batch, and adds what stays incomplete to the survey.
    func finishBatch(of pass: inout Pass) async {
        let batch = pass.batch
        let rows = pass.rows
        pass.batch = RepairBatch(batch.mode)
        pass.rows = [:]
        guard !self.isOver(pass.round) else { return }
        // Only a survey needs the same nodes throughout; a repair of days asks each one again.
        if pass.purpose == .repair { pass.summary.silent = [] }
        let up = pass.redundancy.up.subtracting(pass.summary.silent)
        let before = pass.summary
        var incomplete = await self.repair(batch, up: up, into: &pass.summary)
        guard pass.purpose != .repair else { return }
        var found = RepairBacklog.Scope(partitions: Set(incomplete.map(\.chunk.manifest.partition)))
        incomplete = await self.confirmingLosses(among: incomplete, of: batch, up: up, into: &pass.summary)
        var isOpen: [RegisterKey: Bool] = [:]
        for entry in incomplete {
            let first = entry.chunk
            // The manifest of a completed upload follows its parts, and counts although they are no longer open.
            let row = rows[first.manifest]?.last { $0.runs.contains { $0.contains(first) } }
            if let row, case .part = row.key {
                found.hasParts = true
                // A part that cannot be read again counts as open.
                if isOpen[row.key] == nil {
                    isOpen[row.key] = (try? await self.isOpen(row.runs, ofPart: row.key)) ?? true
                }
                guard isOpen[row.key] == true else { continue }
            }
            pass.survey.deficit.add(entry, in: row?.runs ?? [], up: up)
            #if INJECTED_BUGS
            if self.manifests.chunks.settings.injects(.copysetsIgnored) {
                pass.survey.deficit = Deficit()
            }
            #endif
        }
        let copies = pass.summary.deferred - before.deferred
        guard pass.purpose == .count, copies > 0 else { return }
        self.state.update { $0.repair.copiesFound += copies }
        found.partitions.formIntersection(pass.round.share)
        pass.round.backlog.add(found, isUrgent: pass.summary.urgent > before.urgent)
    }

    /// The incomplete chunks and stripes of a batch, without the unreadable ones that are no loss.
    ///
    /// A write may seal its manifest before its last chunks are stored, and commits its version afterwards. So the
    /// owners are read first, and then the nodes are asked again for the content that has one.
    private func confirmingLosses(
        among incomplete: [UnderReplicatedChunk],
        of batch: RepairBatch,
        up: Set<NodeID>,
        into summary: inout RepairSummary
    ) async -> [UnderReplicatedChunk] {
        let unreadable = incomplete.filter { !$0.copyset.isReadable(on: up) }
        guard !unreadable.isEmpty else { return incomplete }
        let manifests = Set(unreadable.map(\.chunk.manifest)).sorted()
        let checks = await self.metadata.inBatches(manifests) { await self.mayBeOwned($0) }
        let unowned = Set(checks.filter { !$0.outcome }.map(\.key))
        let suspects = Set(unreadable.map(\.chunk).filter { !unowned.contains($0.manifest) })

        var second = RepairSummary()
        let confirmed = await self.repair(batch.survey(of: suspects), up: up.subtracting(summary.silent), into: &second)
        summary.silent.formUnion(second.silent)
        second.stripes[-1, default: 0] -= unreadable.count { $0.stripe != nil }
        summary.stripes = summary.stripes.merging(second.stripes, uniquingKeysWith: +).filter { $0.value > 0 }
        return incomplete.filter { $0.copyset.isReadable(on: up) } + confirmed
    }

    /// False if all references of a manifest are for versions that their keys do not have.
    private func mayBeOwned(_ manifest: ManifestID) async -> Bool {
        let isOwned: Bool? = await self.logger.attempt("read the owners of \(manifest)") {
            guard let body = try await self.metadata.read(.manifest(manifest)).body else { return true }
            for reference in try ManifestRecord(decoding: body).references {
                guard !reference.confirmed, case .version(let key, let id) = reference.owner else { return true }
                if try await self.metadata.read(key).value.names(manifest, entry: .version(id)) { return true }
            }
            return false
        }
        return isOwned ?? true
    }
}

extension Deficit {
    /// Counts an incomplete chunk or stripe; `runs` include those that list it.
    fileprivate mutating func add(_ entry: UnderReplicatedChunk, in runs: [SegmentRun], up: Set<NodeID>) {
        self.missingCopies += entry.missing
        guard !entry.copyset.isReadable(on: up) else { return self.insert(entry.copyset) }
        self.lostChunks += 1
        self.insert(lost: entry.chunk.manifest)
        for chunk in entry.stripe.map({ Array($0.chunks.prefix($0.dataChunks)) }) ?? [entry.chunk] {
            guard let run = runs.first(where: { $0.contains(chunk) }) else { continue }
            self.lostBytes += UInt64(run.bytes(ofChunk: Int(chunk.index - run.first)))
        }
    }
}
