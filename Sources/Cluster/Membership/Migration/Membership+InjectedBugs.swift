#if INJECTED_BUGS

import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel
import Synchronization

extension Membership {
    /// Reads the rows to migrate before any node has switched to the joint layout.
    func migrateTooEarly(_ next: LayoutRecord, before layout: Layout) async {
        guard self.settings.injects(.migrationBeforeSwitch), next.isJoint else { return }
        let joint = Layout(next)
        let migration = self.migration(to: joint)
        await migration.readEarly(under: layout.epoch, from: Set(layout.members))
        await self.environment.failpoint(.install)
        await self.adopt(next)
        while await !self.attemptCompletion(of: joint, migration), !Task.isCancelled {
            await self.environment.time.sleep(for: Self.layoutPause)
        }
    }
}

extension PartitionMigration {
    /// Reads rows under an older layout, to install them later.
    func readEarly(under epoch: UInt64, from nodes: Set<NodeID>) async {
        var rest = self.joint.changedPartitions[...]
        while !rest.isEmpty {
            let partitions = Array(rest.prefix(Self.parallelPartitions))
            rest = rest.dropFirst(partitions.count)
            let early = await gather(
                from: partitions,
                background: self.environment.background,
                request: { partition -> [MigrationBatch]? in
                    var task = self.task(for: partition, nodes, nodes, attempt: 1)
                    task.epoch = epoch
                    guard let floors = try? await self.floors(of: task) else { return nil }
                    var batches: [MigrationBatch] = []
                    var reader = MigrationReader(task, self, floors: floors)
                    while let batch = try? await reader.next() { batches.append(batch) }
                    return batches
                },
                enough: { _ in false }
            )
            self.early.withLock { all in
                for (partition, batches) in early { all[partition] = batches }
            }
        }
    }

    /// Installs what was read too early; nil if nothing was.
    func installEarly(_ task: MigrationTask, floors: [PartitionFloors]) async throws(PeerCallError) -> Bool? {
        guard let early = self.early.withLock({ $0[task.partition] }) else { return nil }
        for batch in early { guard await self.install(batch, task) else { return false } }
        return await self.raiseFloors(to: floors, task)
    }
}

#endif
