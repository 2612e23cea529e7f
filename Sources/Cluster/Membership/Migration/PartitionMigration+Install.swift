import Logging
import Maintenance
import MetadataClient
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

extension PartitionMigration {
    /// Installs a batch on the new replicas.
    ///
    /// - Returns: true once a majority of them has each row, at the ballot read or above it.
    func install(_ batch: MigrationBatch, _ task: MigrationTask) async -> Bool {
        var replicas = batch.replicas.map { nodes in nodes.filter { task.targets.contains($0) } }
        let replies = await gather(
            from: task.targets,
            background: self.environment.background,
            request: { node -> [Int]? in
                let behind = batch.rows.indices.filter { !batch.replicas[$0].contains(node) }
                return await self.install(behind, of: batch, partition: task.partition, on: node)
            },
            enough: { _ in false }
        )
        for (node, installed) in replies {
            for index in installed ?? [] { replicas[index].append(node) }
        }
        var recommits = batch.recommits
        for index in batch.rows.indices where replicas[index].count < task.majority {
            // A row whose key cannot be decoded belongs to no register.
            guard let key = try? RegisterKey(row: batch.rows[index].key) else { continue }
            recommits.append(key)
        }
        return await self.recommitAll(recommits)
    }

    /// Installs some rows of a batch on one node, page by page.
    ///
    /// - Returns: the indices of the rows that the node has accepted.
    private func install(
        _ rows: [Int],
        of batch: MigrationBatch,
        partition: PartitionID,
        on node: NodeID
    ) async -> [Int] {
        var installed: [Int] = []
        var rest = rows[...]
        while !rest.isEmpty {
            var page: [Int] = []
            var bytes = 0
            while let index = rest.first, page.count < HeldRowsRequest.keysMax, bytes < HeldRowsRequest.pageBytes {
                rest = rest.dropFirst()
                page.append(index)
                bytes += batch.rows[index].value.byteCount
            }
            let request = InstallRequest(partition: partition, rows: page.map { batch.rows[$0] })
            let outcomes = await self.logger.attempt("install rows on \(node.short)") {
                try await self.retryingOnce { () async throws(PeerCallError) in
                    try await self.metadata.caller.install(
                        request,
                        on: node,
                        under: self.joint.epoch,
                        within: self.settings.registerTimeout
                    )
                }
            }
            guard let outcomes, outcomes.count == page.count else { break }
            installed += zip(page, outcomes).filter(\.1).map(\.0)
        }
        return installed
    }

    private func recommitAll(_ keys: [RegisterKey]) async -> Bool {
        var rest = keys[...]
        while !rest.isEmpty {
            let batch = Array(rest.prefix(self.settings.parallelRepairs))
            rest = rest.dropFirst(batch.count)
            let outcomes = await gather(
                from: batch,
                background: self.environment.background,
                request: { key -> Bool? in await self.recommit(key) },
                enough: { _ in false }
            )
            guard outcomes.allSatisfy({ $0.reply == true }) else { return false }
        }
        return true
    }
}
