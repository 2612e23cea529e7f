import ChunkStore
import Coordinator
import Maintenance
import Placement
import Runtime
import SimulatedRuntime
import StorageNode

/// The drills of disks that hang or are being scanned. Source: docs/protocol/disks.md.
extension Drill {
    /// The longest time for which scans are watched, in steps of 50 ms.
    private static let scanPolls = 2_400

    /// Checks that reads and writes through a node go on while one of its disks hangs.
    func stallDisk(of victim: Member) async {
        guard let disks = victim.node?.disks.store else { return }
        await self.client.write()
        victim.faultyDisk.hang(for: .seconds(600))
        await self.client.readNewest(through: victim, within: .seconds(1))
        await self.client.write()
        // As `triolet may-stop` does before it judges.
        await victim.machine.perform { await disks.probe() }
        guard self.cluster.simulator.draw({ $0.chance(permille: 200) }) else { return }
        await self.sleep(milliseconds: 61_000)
        await self.client.readNewest(through: victim, within: .seconds(1))
    }

    /// Restarts all machines with slow disks, and cuts the power of some during their scans.
    ///
    /// All content is on the disks, so no node may ever report a loss.
    func watchScans(afterCrash: (Member) -> Void) async {
        let usual = SimulatedDisk.Settings().readMicroseconds
        for member in self.members {
            member.faultyDisk.adjust { $0.readMicroseconds = 5_000...60_000 }
        }
        await self.cutPower(whileDown: afterCrash)
        var cutsLeft = 3
        var pollsAfterScans = 0
        for _ in 0..<Self.scanPolls where pollsAfterScans < 20 {
            let (member, cuts) = self.cluster.simulator.draw {
                ($0.pick(self.members), $0.chance(permille: 100))
            }
            if cuts, cutsLeft > 0, member.isScanning {
                cutsLeft -= 1
                _ = member.crash(self.cluster.network)
                await self.start([member])
            }
            guard await !self.reportsLoss(member) else {
                let text = "\(member.name) reports content as lost that a scan finds"
                self.history.report(Violation(.wrongStatus, text))
                break
            }
            if !self.members.contains(where: \.isScanning) { pollsAfterScans += 1 }
            await self.sleep(milliseconds: 50)
        }
        for member in self.members { member.faultyDisk.adjust { $0.readMicroseconds = usual } }
    }

    private func reportsLoss(_ member: Member) async -> Bool {
        guard let maintenance = member.coordinator?.maintenance else { return false }
        let redundancy = await member.machine.perform {
            await maintenance.redundancy.check(isUrgent: true)
        }
        guard case let redundancy?? = redundancy else { return false }
        return redundancy.up.count == self.members.count && redundancy.isKnown
            && redundancy.deficit.lostChunks > 0
    }
}

extension Member {
    fileprivate var isScanning: Bool { self.node?.disks.store.unscanned.isEmpty == false }
}
