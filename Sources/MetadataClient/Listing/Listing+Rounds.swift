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
            let sets =
                self.partition.map { layout.quorumSets(of: $0) } ?? layout.distinctReplicaSets
            do throws(ClusterError) {
                return try await self.round(scan, of: nodes, by: layout) { answered in
                    sets.allSatisfy { ListingRound.isMajority(answered, of: $0) }
                }
            } catch {
                guard self.layouts.epoch != layout.epoch, attempt < Self.layoutsMax else {
                    throw error
                }
            }
            attempt += 1
        }
    }

    /// Scans some nodes until `enough` is true for those that have replied.
    func round(
        _ scan: ScanRequest,
        of nodes: [NodeID],
        by layout: Layout,
        enough: ([NodeID]) -> Bool
    ) async throws(ClusterError) -> ListingRound {
        let answers = await gather(
            from: nodes,
            background: self.environment.background,
            request: { node in await self.scan(node, scan, by: layout) },
            enough: { answers in
                answers.contains { $0.reply?.isRefusal == true }
                    || enough(answers.filter { $0.reply != nil }.map(\.node))
            }
        )
        if answers.contains(where: { $0.reply?.isRefusal == true }) {
            // Pages have to be comparable: all nodes get the request of release 0.1.0.
            let old = ScanRequest(scan.subject, after: scan.after, limit: scan.limit)
            return try await self.round(old, of: nodes, by: layout, enough: enough)
        }
        let answered = answers.filter { $0.reply != nil }.map(\.node)
        #if INJECTED_BUGS
        let isEnough = enough(answered) || self.settings.injects(.listingSkipsPartitions)
        #else
        let isEnough = enough(answered)
        #endif
        guard isEnough else {
            throw ClusterError(
                .quorumUnavailable,
                facts: ["answered": "\(answered.count)", "nodes": "\(nodes.count)"]
            )
        }
        return ListingRound(
            answers.compactMap { answer in
                guard case .page(let page)? = answer.reply else { return nil }
                return (node: answer.node, page: page)
            },
            by: layout,
            isMajority: enough(answered),
            name: Self.bytes
        )
    }

    private enum ScanAnswer: Sendable {
        case page(ScanPage)
        /// The node runs release 0.1.0, which has no scans that prove absence.
        case refusal

        var isRefusal: Bool { if case .refusal = self { true } else { false } }
    }

    /// A page of a node's rows; nil if it fails.
    private func scan(
        _ node: NodeID,
        _ scan: ScanRequest,
        by layout: Layout
    ) async -> ScanAnswer? {
        do throws(PeerCallError) {
            return .page(
                try await self.caller.rows(
                    scan,
                    on: node,
                    under: layout.epoch,
                    within: self.settings.registerTimeout
                )
            )
        } catch {
            // A round without enough replies says so.
            guard scan.provesAbsence, case .failure(let failure) = error,
                failure.code == .badRequest
            else { return nil }
            return .refusal
        }
    }
}
