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
extension StorageNode {
    private static let fenceTimeout = Duration.seconds(1)

    /// Returns once the node has all fences, if it is still joining the partition.
    ///
    /// - Throws: `notAReplica` if no replica that has them responds.
    func ensureFences(for partition: PartitionID, under epoch: UInt64) async throws(PeerFailure) {
        guard self.rows.isJoining(partition), self.fenceEpoch.load(ordering: .acquiring) != epoch
        else { return }
        #if INJECTED_BUGS
        if self.settings.rows.injectedBugs.contains(.joinedWithoutFences) { return }
        #endif
        await self.fenceFetches.run(epoch) {
            guard let caller = self.announcement.withLock({ $0.caller }) else { return }
            let others =
                self.layouts.layout?.replicaSet(of: partition).filter { $0 != self.id } ?? []
            let replies = await gather(
                from: others,
                background: self.environment.background,
                request: {
                    try? await self.copyFences(from: $0, of: partition, under: epoch, caller)
                },
                enough: { $0.contains { $0.reply == true } }
            )
            if replies.contains(where: { $0.reply == true }) {
                self.fenceEpoch.store(epoch, ordering: .releasing)
            }
        }
        guard self.fenceEpoch.load(ordering: .acquiring) == epoch else {
            throw PeerFailure(.notAReplica, "joining partition \(partition), without the fences")
        }
    }

    /// Stores the fences of another replica; false if that is still joining, and may lack some.
    private func copyFences(
        from node: NodeID,
        of partition: PartitionID,
        under epoch: UInt64,
        _ caller: PeerCaller
    ) async throws -> Bool {
        let timeout = Self.fenceTimeout
        guard
            try await caller.floors(of: partition, on: node, under: epoch, within: timeout)
                .isComplete
        else { return false }
        var last: BucketID?
        repeat {
            let page = try await caller.fences(after: last, on: node, under: epoch, within: timeout)
            if !page.fences.isEmpty { try await self.rows.raise(page.fences) }
            guard page.isTruncated else { return true }
            // The pages of a peer must advance.
            guard let next = page.fences.last?.bucket, last.map({ $0 < next }) ?? true else {
                return false
            }
            last = next
        } while self.isInService
        return false
    }
}
