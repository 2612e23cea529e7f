import Logging
import MetadataStore
import PeerProtocol
import Placement
import Runtime
import StoreModel
import Synchronization

extension StorageNode {
    /// Pages that a request counts itself, so that a small store has its sizes at once.
    private static let countedPagesMax = 4

    var rowCounter: RowCounter { RowCounter(rows: self.rows, time: self.environment.time) }

    /// The sizes of the node's rows; starts a count in the background if one is needed.
    func usageReply(_ buckets: [BucketID]) async throws(PeerFailure) -> PeerReply {
        guard let layout = self.layouts.layout else { return .needLayout }
        for _ in 0..<Self.countedPagesMax where self.rows.sizes.needsCount && !self.isCounting.load(ordering: .relaxed)
        {
            try await self.onRows { () async throws(MetadataError) in
                try await self.rowCounter.countPage()
            }
        }
        if self.rows.sizes.needsCount, !self.isCounting.exchange(true, ordering: .relaxed) {
            self.environment.background.runLong { await self.countRows() }
        }
        let groups = layout.partitionGroups.filter { $0.replicas.contains(self.id) }
        return .usage(self.rows.sizes.usage(of: buckets, in: groups.map(\.partitions)) ?? [])
    }

    private func countRows() async {
        defer { self.isCounting.store(false, ordering: .relaxed) }
        do throws(MetadataError) {
            while self.rows.sizes.needsCount, self.isInService, !Task.isCancelled {
                try await self.rowCounter.countPage()
            }
        } catch {
            self.logger.debug("rows not counted: continuing at the next request", metadata: ["error": "\(error)"])
        }
    }
}
