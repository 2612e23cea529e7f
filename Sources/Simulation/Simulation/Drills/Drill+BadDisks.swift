import ChunkStore
import Coordinator
import Maintenance
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel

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
    /// No node may ever report content as lost that is on the disks. A write that a crash has ended may leave a
    /// manifest without its chunk, which counts as lost until the orphan search.
    func watchScans(afterCrash: (Member) -> Void) async {
        let usual = SimulatedDisk.Settings().readMicroseconds
        for member in self.members {
            member.faultyDisk.adjust { $0.readMicroseconds = 5_000...60_000 }
        }
        await self.cutPower(whileDown: afterCrash)
        var cutsLeft = 3
        var pollsAfterScans = 0
        var reported: Set<ManifestID> = []
        for _ in 0..<Self.scanPolls where pollsAfterScans < 20 {
            let (member, cuts) = self.cluster.simulator.draw {
                ($0.pick(self.members), $0.chance(permille: 100))
            }
            if cuts, cutsLeft > 0, member.isScanning {
                cutsLeft -= 1
                _ = member.crash(self.cluster.network)
                await self.start([member])
            }
            reported.formUnion(await self.lostManifests(reportedBy: member))
            if !self.members.contains(where: \.isScanning) { pollsAfterScans += 1 }
            await self.sleep(milliseconds: 50)
        }
        for member in self.members { member.faultyDisk.adjust { $0.readMicroseconds = usual } }
        let found = self.members.flatMap { $0.machine.engine.keys(of: .chunks) }.compactMap {
            try? ChunkName(decoding: $0).manifest
        }
        guard let manifest = found.first(where: reported.contains) else { return }
        self.history.report(Violation(.wrongStatus, "\(manifest) is on a disk, and was reported lost"))
    }

    private func lostManifests(reportedBy member: Member) async -> Set<ManifestID> {
        guard let maintenance = member.coordinator?.maintenance else { return [] }
        let redundancy = await member.machine.perform {
            await maintenance.redundancy.check(isUrgent: true)
        }
        guard case let redundancy?? = redundancy, redundancy.up.count == self.members.count, redundancy.isKnown else {
            return []
        }
        return redundancy.deficit.lostManifests
    }
}

extension Member {
    fileprivate var isScanning: Bool { self.node?.disks.store.unscanned.isEmpty == false }
}
