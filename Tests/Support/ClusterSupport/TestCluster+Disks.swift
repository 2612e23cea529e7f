import ChunkClient
import ChunkStore
import Maintenance
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import Placement
import Runtime
import SimulatedRuntime
import Simulation
import StorageNode
import StoreModel
import Testing

@testable import Coordinator

extension TestCluster {
    /// Restarts nodes with all rows of their chunk indexes damaged; no scan runs.
    func withDamagedIndexes(on indices: [Int]) async throws -> TestCluster {
        var cluster = self
        await self.wait()
        for index in indices {
            let node = self.nodes[index]
            var batch = RowBatch()
            for key in node.machine.engine.keys(of: .chunks) { batch.put(.chunks, key, [0]) }
            try await node.machine.engine.commit(batch, durable: true)
            node.machine.crash()
            self.network.crashed(node.storage.id)
            cluster = try await cluster.restarted(index)
            await cluster.wait()
        }
        return cluster
    }

    func scanDisks() async {
        for node in self.nodes { node.start(node.storage.disks.workers) }
        await self.wait()
    }
}
