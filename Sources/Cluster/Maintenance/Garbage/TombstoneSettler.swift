import Logging
import MetadataClient
import Metrics
import PeerProtocol
import Placement
import Runtime
import StoreModel

/// Hides the tombstones that a quorum has accepted at one ballot from listings (rule L2).
///
/// Unlike their erasure this needs neither all replicas nor time. Source: docs/protocol/registers.md, "Settled
/// tombstones".
package final class TombstoneSettler: MaintenancePart {
    /// Messages in flight to one node.
    private static let parallelMessages = 8

    let context: MaintenanceContext

    init(_ context: MaintenanceContext) { self.context = context }

    /// Compares the tombstones that were queued before the previous call with the other replicas.
    package func settle() async {
        let taken = self.local.takeUnsettledTombstones()
        guard !taken.isEmpty, let layout = self.metadata.layouts.layout else { return }
        // Rows of a partition that the node has left are being dropped, and must not move.
        let queued = taken.filter { Self.quorums(of: $0, layout).joined().contains(self.local.id) }
        let batches = stride(from: 0, to: queued.count, by: BallotPage.rowsMax).map {
            Array(queued[$0...].prefix(BallotPage.rowsMax))
        }
        let chosen = await self.environment.background.map(batches, width: Self.parallelMessages) {
            #if INJECTED_BUGS
            if self.settings.injects(.tombstoneSettledByOneReplica) { return $0 }
            #endif
            return await self.chosen(among: $0, by: layout)
        }
        assert(chosen.reduce(0) { $0 + ($1?.count ?? 0) } <= queued.count, "Only queued tombstones are settled.")
        let settled = await self.logger.attempt("settle tombstones") {
            try await self.local.settle(chosen.flatMap { $0 ?? [] }, under: layout.epoch)
        }
        self.instruments.tombstonesSettled.increment(by: settled ?? 0)
    }

}

extension MaintenancePart {
    fileprivate static func quorums(of row: RowBallot, _ layout: Layout) -> [[NodeID]] {
        // Rows are queued by their register keys.
        layout.quorumSets(of: (try? RegisterKey(row: row.row))?.partition ?? .system)
    }

    /// Those of some own rows that a quorum has accepted at the same ballot.
    ///
    /// - Precondition: there are at most ``BallotPage/rowsMax``.
    func chosen(among rows: [RowBallot], by layout: Layout) async -> [RowBallot] {
        let quorums = rows.map { Self.quorums(of: $0, layout) }
        func isChosen(_ index: Int, replies: [(node: NodeID, reply: Set<Int>?)]) -> Bool {
            let holders = replies.filter { $0.reply?.contains(index) == true }.map(\.node)
            return quorums[index].allSatisfy { set in
                set.count { holders.contains($0) } > set.count / 2
            }
        }
        let replies = await gather(
            from: layout.members,
            background: self.environment.background,
            request: { node -> Set<Int>? in
                let own = rows.indices.filter { quorums[$0].joined().contains(node) }
                // The caller has read the local ballots.
                if node == self.local.id || own.isEmpty { return Set(own) }
                return await self.logger.attempt("compare rows with \(node.short)") {
                    let equal = try await self.metadata.caller.compare(
                        own.map { rows[$0] },
                        on: node,
                        under: layout.epoch,
                        within: self.metadata.settings.registerTimeout
                    )
                    return Set(zip(own, equal).filter(\.1).map(\.0))
                }
            },
            enough: { replies in rows.indices.allSatisfy { isChosen($0, replies: replies) } }
        )
        return rows.indices.filter { isChosen($0, replies: replies) }.map { rows[$0] }
    }
}
