import PeerProtocol
import Register
import StoreModel

/// A node whose coordinator has not learned yet that all members read the newest format.
struct LaggingStorage: LocalStorage {
    let node: any LocalStorage

    var id: NodeID { self.node.id }
    var clusterFormat: ClusterFormat { .first }
    var rowsScrubbed: HybridTime? { self.node.rowsScrubbed }

    func fence(of bucket: BucketID) -> UInt64 { self.node.fence(of: bucket) }

    func hasRoom(on replicas: [NodeID]) -> Bool { self.node.hasRoom(on: replicas) }

    func raiseClusterFormat(to format: ClusterFormat) {}

    func takeUnsettledTombstones() -> [RowBallot] { self.node.takeUnsettledTombstones() }

    func settle(_ tombstones: [RowBallot], under epoch: UInt64) async throws(PeerCallError) -> Int {
        try await self.node.settle(tombstones, under: epoch)
    }

    func perform(_ request: PeerRequest, under epoch: UInt64?) async throws(PeerCallError)
        -> PeerReply
    {
        try await self.node.perform(request, under: epoch)
    }

    func tryExecute(_ request: RegisterRequest, on key: RegisterKey, under epoch: UInt64)
        -> RegisterReply?
    {
        self.node.tryExecute(request, on: key, under: epoch)
    }
}
