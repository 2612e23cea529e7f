import MetadataStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel
import Synchronization

/// A node that joins a partition fetches the fences of all buckets before it accepts a write.
///
/// Otherwise a write from before a snapshot could land on it, and be completed from there. Source:
/// docs/protocol/snapshots.md, rule B4.
final class FenceFetcher: Sendable {
    private static let fenceTimeout = Duration.seconds(1)

    /// The last layout under which the node has fetched the fences.
    private let epoch = Atomic<UInt64>(0)
    private let fetches = SingleFlight<UInt64>()

    /// Returns once the node has all fences, if it is still joining the partition.
    ///
    /// - Throws: `notAReplica` if no replica that has them responds.
    func ensureFences(of joiner: StorageNode, for partition: PartitionID, under epoch: UInt64) async throws(PeerFailure)
    {
        guard joiner.rows.isJoining(partition), self.epoch.load(ordering: .acquiring) != epoch else { return }
        #if INJECTED_BUGS
        if joiner.settings.rows.injectedBugs.contains(.joinedWithoutFences) { return }
        #endif
        await self.fetches.run(epoch) {
            guard let caller = joiner.announcement.withLock({ $0.caller }) else { return }
            let others = joiner.layouts.layout?.replicaSet(of: partition).filter { $0 != joiner.id } ?? []
            let replies = await gather(
                from: others,
                background: joiner.environment.background,
                request: {
                    try? await self.copyFences(from: $0, to: joiner, of: partition, under: epoch, caller)
                },
                enough: { $0.contains { $0.reply == true } }
            )
            if replies.contains(where: { $0.reply == true }) {
                self.epoch.store(epoch, ordering: .releasing)
            }
        }
        guard self.epoch.load(ordering: .acquiring) == epoch else {
            throw PeerFailure(.notAReplica, "joining partition \(partition), without the fences")
        }
    }

    /// Stores the fences of another replica; false if that is still joining, and may lack some.
    private func copyFences(
        from node: NodeID,
        to joiner: StorageNode,
        of partition: PartitionID,
        under epoch: UInt64,
        _ caller: PeerCaller
    ) async throws -> Bool {
        let timeout = Self.fenceTimeout
        guard try await caller.floors(of: partition, on: node, under: epoch, within: timeout).isComplete else {
            return false
        }
        var last: BucketID?
        repeat {
            let page = try await caller.fences(after: last, on: node, under: epoch, within: timeout)
            if !page.fences.isEmpty { try await joiner.rows.raise(page.fences) }
            guard page.isTruncated else { return true }
            // The pages of a peer must advance.
            guard let next = page.fences.last?.bucket, last.map({ $0 < next }) ?? true else { return false }
            last = next
        } while joiner.isInService
        return false
    }
}
