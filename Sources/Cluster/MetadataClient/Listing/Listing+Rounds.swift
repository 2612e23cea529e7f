import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StoreModel

/// Rounds of a listing: one scan of each node.
extension Listing {
    /// Attempts of a round under newer and newer layouts before it fails.
    private static let layoutsMax = 5

    /// Scans all nodes, until a majority of each partition's replicas has replied.
    ///
    /// All replies belong to one layout; if a newer one comes into force, the round starts again.
    func round(_ scan: ScanRequest) async throws(ClusterError) -> ListingRound {
        var attempt = 1
        while true {
            guard let layout = self.layouts.layout else { throw ClusterError(.notReady) }
            let nodes = self.partition.map { layout.replicaSet(of: $0) } ?? layout.members
            let sets = self.partition.map { layout.quorumSets(of: $0) } ?? layout.distinctReplicaSets
            do throws(ClusterError) {
                let round = try await self.round(scan, of: nodes, by: layout) { answered in
                    sets.allSatisfy { ListingRound.isMajority(answered, of: $0) }
                }
                return scan.subject.isListing ? await self.addSettledTombstones(to: round) : round
            } catch {
                guard self.layouts.epoch != layout.epoch, attempt < Self.layoutsMax else { throw error }
            }
            attempt += 1
        }
    }

    /// Completes a round by the tombstones that some nodes report and others have settled.
    ///
    /// One message to each of the others spares a read of each key (rule L5).
    private func addSettledTombstones(to round: ListingRound) async -> ListingRound {
        let tombstones = Array(round.disputedTombstones.prefix(BallotPage.rowsMax))
        guard !tombstones.isEmpty else { return round }
        let pages = round.pages
        let completed = await self.environment.background.map(pages, width: pages.count) { answer in
            let reported = Set(answer.page.rows.map(\.key))
            let rows = tombstones.filter { !reported.contains($0.key) }
            let ballots = rows.map { RowBallot(row: $0.key.row, accepted: $0.accepted) }
            // Without a reply the keys are read one by one.
            guard !rows.isEmpty,
                let equal = try? await self.caller.compare(
                    ballots,
                    on: answer.node,
                    under: round.layout.epoch,
                    within: self.settings.registerTimeout
                )
            else { return answer }
            let settled = zip(rows, equal).filter(\.1).map(\.0)
            return (
                node: answer.node,
                page: ScanPage(
                    rows: answer.page.rows + settled,
                    next: answer.page.next,
                    switchBallot: answer.page.switchBallot
                )
            )
        }
        return ListingRound(
            zip(completed, pages).map { $0 ?? $1 },
            by: round.layout,
            isMajority: true,
            name: Self.bytes
        )
    }

    /// Scans some nodes until `enough` is true for those that have replied.
    func round(
        _ scan: ScanRequest,
        of nodes: [NodeID],
        by layout: Layout,
        enough: ([NodeID]) -> Bool
    ) async throws(ClusterError) -> ListingRound {
        self.instruments.sentScans()
        let answers = await gather(
            from: nodes,
            background: self.environment.background,
            request: { node in await self.scan(scan, on: node, by: layout) },
            enough: { answers in enough(answers.filter { $0.reply != nil }.map(\.node)) }
        )
        let answered = answers.filter { $0.reply != nil }.map(\.node)
        var isEnough = enough(answered)
        #if INJECTED_BUGS
        if self.settings.injects(.listingSkipsPartitions) { isEnough = true }
        #endif
        guard isEnough else {
            throw ClusterError(.quorumUnavailable, facts: ["answered": "\(answered.count)", "nodes": "\(nodes.count)"])
        }
        return ListingRound(
            answers.compactMap { answer in
                guard let page = answer.reply else { return nil }
                #if INJECTED_BUGS
                if self.settings.injects(.tombstonesNeverReported) {
                    return (answer.node, ScanPage(rows: page.rows.filter { $0.content != .deleted }, next: page.next))
                }
                #endif
                return (node: answer.node, page: page)
            },
            by: layout,
            isMajority: enough(answered),
            name: Self.bytes
        )
    }

    /// A page of a node's rows; nil if the request fails.
    private func scan(_ scan: ScanRequest, on node: NodeID, by layout: Layout) async -> ScanPage? {
        try? await self.caller.rows(scan, on: node, under: layout.epoch, within: self.settings.registerTimeout)
    }
}
