import ChunkStore
import Runtime
import SimulatedRuntime
import StorageNode

/// What happens to one machine before a ``Drill`` fails others.
package enum DrillFault: String, Hashable, Sendable, CaseIterable {
    /// It is down during some writes, as in a rolling restart.
    case restart
    /// It alone accepts a write, and then all machines lose power.
    case lonelyWrite
    /// Bits of its chunks flip, and its scrubber finds them.
    case damagedChunks
    /// All its disks are full during some writes.
    case fullNode
    /// A data disk fails while the node runs.
    case failedDisk
    /// A data disk is empty at a start.
    case emptiedDisk
    /// A data disk returns in the state that it had before some writes.
    case olderDisk
    /// A data disk fails while its other disks are full, and later all machines lose power.
    case failedDiskWithoutRoom
    /// A data disk hangs, sometimes until it is out of service.
    case stalledDisk
    /// A data disk of each machine is missing at one start, and is scanned after the next.
    case returnedDisks
    /// A row of the chunk index of each machine is damaged, so that all disks are scanned.
    case damagedIndexes

    var needsDisks: Bool {
        ![.restart, .lonelyWrite, .damagedChunks, .fullNode, .damagedIndexes].contains(self)
    }
}

extension Drill {
    /// Injects a fault between some writes, and returns once its node has noticed it.
    func inject(_ fault: DrillFault, into victim: Member) async {
        let network = self.cluster.network
        switch fault {
        case .restart:
            _ = victim.crash(network)
            await self.client.write()
            await self.start([victim])
        case .lonelyWrite:
            await self.client.writeAlone(at: victim)
            await self.cutPower()
        case .damagedChunks:
            await self.client.write()
            for _ in 0..<3 { _ = victim.faultyDisk.flipBit() }
            await self.scrub(victim)
        case .fullNode:
            await self.fill([victim.machine.disk] + victim.machine.dataDisks)
            await self.client.write()
            if self.scenario.expiresObjects { await self.client.checkExpiry() }
        case .failedDisk: await self.client.write { await self.failDisk(of: victim) }
        case .emptiedDisk:
            await self.client.write {
                _ = victim.crash(network)
                victim.faultyDisk.wipe()
                await self.start([victim])
            }
        case .olderDisk:
            let older = victim.faultyDisk.snapshot
            await self.client.write()
            // The rows of the index, which show the loss, are durable by then.
            await self.sleep(milliseconds: 2_000)
            _ = victim.crash(network)
            victim.faultyDisk.restore(older)
            await self.start([victim])
        case .failedDiskWithoutRoom:
            await self.client.write()
            await self.fill(Array(victim.machine.dataDisks.dropFirst()))
            await self.failDisk(of: victim)
            await self.sleep(milliseconds: self.cluster.simulator.draw { $0.pick([0, 1_000]) })
            victim.missDiskOnce()
            await self.cutPower()
        case .stalledDisk: await self.stallDisk(of: victim)
        case .returnedDisks:
            await self.client.write()
            for member in self.members { member.missDiskOnce() }
            await self.cutPower()
            await self.sleep(milliseconds: self.cluster.simulator.draw { $0.pick([0, 2_000]) })
            await self.watchScans { _ in }
        case .damagedIndexes:
            await self.client.write()
            await self.watchScans { $0.machine.engine.flipBitOfChunkIndex() }
        }
    }

    private func fill(_ disks: [SimulatedDisk]) async {
        for disk in disks { disk.adjust { $0.sizeBytes = 0 } }
        // The next heartbeat tells the others.
        await self.sleep(milliseconds: 1_200)
    }

    private func failDisk(of victim: Member) async {
        guard let disks = victim.node?.disks.store else { return }
        victim.faultyDisk.failNextSync()
        await victim.machine.perform { disks.check() }
        await self.sleep(milliseconds: 20)
    }

    /// Restarts all machines; `whileDown` gets each of them in between.
    func cutPower(whileDown: (Member) -> Void = { _ in }) async {
        for member in self.members {
            _ = member.crash(self.cluster.network)
            whileDown(member)
        }
        self.cluster.network.restoreLinks()
        await self.start(self.members)
    }

    /// Gives the machine room again, and an empty disk in place of one that has failed.
    func undoFaults(of victim: Member) async {
        victim.faultyDisk.hang(for: .zero)
        victim.machine.disk.adjust { $0 = SimulatedDisk.Settings() }
        for disk in victim.machine.dataDisks { disk.adjust { $0.sizeBytes = 4 << 30 } }
        let hasFailed = victim.node?.disks.store.status.contains(where: \.isOutOfService)
        guard hasFailed == true, await self.waitUntilWhole() else { return }
        _ = victim.crash(self.cluster.network)
        victim.faultyDisk.wipe()
        await self.start([victim])
    }
}
