import Content
import Logging
import MetadataClient
import Placement
import Register
import Runtime
import StoreModel

/// Tells lost content from content that is not written yet (rule F9 of docs/protocol/redundancy.md).
extension ChunkRepair {
    /// The incomplete chunks and stripes of a batch, without the unreadable ones that are no loss.
    ///
    /// A write may seal its manifest before its last chunks are stored, and commits its version afterwards. So the
    /// owners are read first, and then the nodes are asked again for the content that has one.
    func confirmingLosses(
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
