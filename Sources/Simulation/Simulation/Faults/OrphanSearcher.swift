import Coordinator
import Maintenance
import SimulatedRuntime
import StoreModel

/// Runs orphan searches while operations are in flight, and checks for missing references.
///
/// The nodes' own orphan searches are rarer and skip what in-flight operations use.
struct OrphanSearcher: Sendable {
    let cluster: Cluster
    let inspection: Inspection
    let keys: Int

    /// Searches until `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        let simulator = self.cluster.simulator
        var round = 0
        while simulator.nanoseconds < end {
            let pause = simulator.draw { $0.number(in: 1_000...60_000) }
            await simulator.sleep(nanoseconds: UInt64(pause) * 1_000)
            await self.inspection.checkReferences(keys: self.keys)
            round += 1
            await self.runSlowChecks(round)
            let ready = self.cluster.members.filter { $0.coordinator != nil }
            let manifests = await self.inspection.namedManifests(keys: self.keys)
            guard !ready.isEmpty else { continue }
            let member = simulator.draw { $0.pick(ready) }
            guard let coordinator = member.coordinator else { continue }
            if simulator.draw({ $0.chance(permille: 300) }) {
                let summary = await member.machine.perform {
                    await coordinator.maintenance.orphans.search()
                }
                if let summary, summary.chunksDeleted + summary.creationsPrevented > 0 {
                    self.cluster.log.record(
                        "orphan search at \(member.name): prevented the creation of "
                            + "\(summary.creationsPrevented) manifests, deleted " + "\(summary.chunksDeleted) chunks"
                    )
                }
                continue
            }
            guard !manifests.isEmpty else { continue }
            let manifest = simulator.draw { $0.pick(manifests) }
            let released = await member.machine.perform {
                (try? await coordinator.maintenance.orphans.releaseOrphans(of: manifest)) ?? 0
            }
            if let released, released > 0 {
                self.cluster.log.record(
                    "orphan search at \(member.name): removed \(released) references to " + "\(manifest)"
                )
            }
        }
    }

    /// The slow checks, each only every few rounds.
    private func runSlowChecks(_ round: Int) async {
        if round % 3 == 0 { await self.inspection.checkChosenReferences(keys: self.keys) }
        if round % 10 == 0 { await self.inspection.checkUploads(keys: self.keys) }
        if round % 5 == 0 { await self.inspection.checkOpenManifests(keys: self.keys) }
        if round % 6 == 0 { await self.inspection.checkDeletedManifests() }
        if round % 20 == 0 { await self.inspection.checkContent(keys: self.keys) }
    }
}
