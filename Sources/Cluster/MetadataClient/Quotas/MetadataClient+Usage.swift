package import ObjectStore
import PeerProtocol
import Placement
import Runtime
package import StoreModel

/// Sizes of buckets: for each replica set the median of what its replicas have counted.
///
/// So one replica that has missed writes does not count.
///
/// Source: docs/protocol/sizes.md.
extension MetadataClient {
    /// How long a measurement waits for the last replicas once a majority of each set has replied.
    private static let usageGrace = Duration.milliseconds(200)

    /// The sizes of buckets in their order, and those of all manifests.
    ///
    /// - Throws: `notReady` if no replica of some partition responds and has counted its rows.
    package func usage(of buckets: [BucketID]) async throws(ClusterError) -> (buckets: [Usage], manifests: Usage) {
        var sizes = [Usage]()
        var manifests = Usage.zero
        repeat {
            let page = Array(buckets[sizes.count...].prefix(PeerRequest.usageBucketsMax))
            let epoch = self.layouts.epoch
            var found = await self.usagePage(of: page)
            if found == nil, self.layouts.epoch != epoch { found = await self.usagePage(of: page) }
            guard var found else {
                throw ClusterError(.notReady, "nodes are down, or still count their rows")
            }
            manifests = found.removeLast()
            sizes += found
        } while sizes.count < buckets.count
        return (sizes, manifests)
    }

    private func usagePage(of buckets: [BucketID]) async -> [Usage]? {
        guard let layout = self.layouts.layout else { return nil }
        let groups = layout.partitionGroups
        let width = buckets.count + 1
        var counted = await self.counts(of: buckets, by: groups, under: layout.epoch)
        var sums = [Usage](repeating: .zero, count: width)
        for group in groups {
            var replicas: [[Usage]] = []
            for node in group.replicas {
                guard let sizes = counted[node], sizes.count >= width else { continue }
                replicas.append(Array(sizes.prefix(width)))
                counted[node] = sizes.dropFirst(width)
            }
            guard !replicas.isEmpty else { return nil }
            for place in sums.indices { sums[place] += Usage(medianOf: replicas.map { $0[place] }) }
        }
        return sums
    }

    /// The replies of the nodes that have counted their rows.
    private func counts(
        of buckets: [BucketID],
        by groups: [Layout.PartitionGroup],
        under epoch: UInt64
    ) async -> [NodeID: ArraySlice<Usage>] {
        // Nil stands for the end of the grace.
        let nodes: [NodeID?] = Set(groups.flatMap(\.replicas)).sorted() + [nil]
        let replies = await gather(
            from: nodes,
            background: self.environment.background,
            request: { node -> [Usage]? in
                guard let node else {
                    await self.environment.time.sleep(for: Self.usageGrace)
                    return nil
                }
                // Other replicas stand in for one that fails.
                let sizes = try? await self.caller.usage(
                    of: buckets,
                    on: node,
                    under: epoch,
                    within: self.settings.registerTimeout
                )
                return sizes?.isEmpty == false ? sizes : nil
            },
            enough: { replies in
                guard replies.contains(where: { $0.node == nil }) else {
                    return replies.count == nodes.count - 1
                }
                let counted = replies.filter { $0.reply != nil }.compactMap(\.node)
                return groups.allSatisfy { ListingRound.isMajority(counted, of: $0.replicas) }
            }
        )
        var counted: [NodeID: ArraySlice<Usage>] = [:]
        for case (let node?, let sizes?) in replies { counted[node] = sizes[...] }
        return counted
    }
}
