import Coordinator
import Maintenance
import MetadataClient
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization

/// Failure drill: takes `triolet status` and `triolet may-stop` at their word.
///
///     write ─► one fault ─► fail what the cluster allows ─► read everything ─► undo the fault
///
/// The nodes fail at the first moment at which any node allows it, so an answer that is wrong only for a while is
/// found, too. Source: docs/protocol/redundancy.md.
final class Drill: Sendable {
    /// The longest wait for a permission that a fault may withhold, in steps of 50 ms.
    private static let pollsDuringFault = 100
    /// The longest wait for a permission once the fault is undone.
    private static let pollsAfterFault = 1_200

    let cluster: Cluster
    let history: History
    let scenario: Scenario
    let client: DrillClient
    private let failureCount = Mutex(0)

    init(_ cluster: Cluster, history: History, scenario: Scenario) {
        self.cluster = cluster
        self.history = history
        self.scenario = scenario
        self.client = DrillClient(cluster, history: history, scenario: scenario)
    }

    /// The failures that the cluster has allowed so far.
    var failures: Int { self.failureCount.withLock { $0 } }

    /// The machines of the layout.
    var members: [Member] { self.cluster.members.filter(\.isMember) }

    /// Runs one drill for each fault of the scenario, and finally reads everything with all nodes.
    ///
    /// - Precondition: All other faults and layout changes have ended, and all nodes are ready.
    func run(beforeLastRead: () async -> Void) async {
        guard self.members.count >= 3, await self.client.createBucket() else { return }
        await self.noticeDamage()
        if self.scenario.hasLongTransfers, self.scenario.hasExactClocks {
            await self.client.downloadSlowly()
        }
        for fault in self.scenario.drills {
            guard await self.waitUntilWhole() else { break }
            let victim = self.cluster.simulator.draw { $0.pick(self.members) }
            self.cluster.log.record("drill: \(fault.rawValue) on \(victim.name)")
            await self.inject(fault, into: victim)
            await self.failWhatIsAllowed(besides: victim)
            // The other nodes have room for what the victim cannot store (rule F8).
            if fault == .failedDiskWithoutRoom { _ = await self.waitUntilWhole(forReads: true) }
            await self.undoFaults(of: victim)
        }
        _ = await self.waitUntilWhole()
        await beforeLastRead()
        await self.client.completeUploads(through: self.members)
        await self.client.read(await self.client.versions(), through: self.members, after: "")
        await self.client.deleteAll()
    }

    /// Runs each of the scenario's jobs whose runner freezes; the precondition is that of a drill.
    func freezeRunners(importingFrom remote: SimulatedRemote) async {
        guard self.members.count >= 3, !self.scenario.frozenJobs.isEmpty else { return }
        await self.noticeDamage()
        for operation in self.scenario.frozenJobs {
            guard await self.waitUntilWhole(), self.history.violations.isEmpty else { return }
            await FrozenRunner(of: operation, drill: self, remote: remote).run()
        }
    }

    /// Runs the scenario's writes whose clients give up; the precondition is that of a drill.
    func abandonWrites() async {
        guard self.members.count >= 3, self.scenario.abandonedWrites > 0 else { return }
        await self.noticeDamage()
        for _ in 0..<self.scenario.abandonedWrites {
            guard await self.waitUntilWhole(), self.history.violations.isEmpty else { return }
            await AbandonedWrite(self).run()
        }
    }

    /// Has the scrubbers find the flipped bits of earlier phases, since no answer can know them.
    private func noticeDamage() async {
        guard self.scenario.faults.has(.bitFlips) else { return }
        for member in self.members { await self.scrub(member) }
    }

    func scrub(_ member: Member) async {
        guard let maintenance = member.coordinator?.maintenance else { return }
        await member.machine.perform {
            _ = await maintenance.antiEntropy.scrub()
            _ = maintenance.repair.startScrub()
            while await !maintenance.repair.scrubChunks() {}
        }
    }

    /// Waits until every single node may fail, as an operator does before the next change.
    ///
    /// `forReads` it is enough that all content stays readable.
    func waitUntilWhole(forReads: Bool = false) async -> Bool {
        _ = await self.cluster.waitUntilReady(within: .seconds(60))
        for member in self.members {
            let polls = Self.pollsAfterFault
            if await self.waitUntilAllowed([member], polls: polls, forReads: forReads) { continue }
            self.history.report(Violation(.noProgress, "\(member.name) may never stop"))
            return false
        }
        return true
    }

    private func waitUntilAllowed(_ failing: [Member], polls: Int, forReads: Bool) async -> Bool {
        let nodes = Set(failing.compactMap(\.id))
        for _ in 0..<polls {
            let asked = self.cluster.simulator.draw { $0.pick(self.members) }
            if let coordinator = asked.coordinator {
                let verdict = await asked.machine.perform {
                    await coordinator.maintenance.redundancy.check(isUrgent: true)?.verdict(without: nodes)
                }
                if verdict == .safe { return true }
                if forReads, case .losesWrites?? = verdict { return true }
            }
            await self.sleep(milliseconds: 50)
        }
        return false
    }

    /// Cuts the power of a node or of a zone once that is allowed, and reads everything.
    private func failWhatIsAllowed(besides victim: Member) async {
        let versions = await self.client.versions()
        let (first, isZone) = self.cluster.simulator.draw {
            ($0.pick(self.members.filter { $0 !== victim }), $0.chance(permille: 600))
        }
        let failing = isZone ? self.members.filter { $0.zone == first.zone } : [first]
        // Until its last writes have ended, a chunk is only promised to survive a single node.
        if failing.count > 1 { await self.sleep(milliseconds: 1_500) }
        guard await self.waitUntilAllowed(failing, polls: Self.pollsDuringFault, forReads: true) else { return }

        let names = failing.map(\.name).joined(separator: " and ")
        self.cluster.log.record("drill: \(names) may fail, and fails")
        self.failureCount.withLock { $0 += 1 }
        for member in failing { _ = member.crash(self.cluster.network) }
        let rest = self.members.filter(\.machine.isUp)
        let completed = await self.client.completeUploads(through: rest, keeping: 1)
        await self.client.read(versions + completed, through: rest, after: " without \(names)")
        await self.start(failing)
    }

    /// Starts machines that are down, and waits until all nodes are ready.
    func start(_ members: [Member]) async {
        for member in members where !member.machine.isUp {
            member.machine.restart(skewMicroseconds: self.scenario.faults.lead(of: member))
            self.cluster.start(member)
        }
        _ = await self.cluster.waitUntilReady(within: .seconds(60))
    }

    func sleep(milliseconds: UInt64) async {
        await self.cluster.simulator.sleep(nanoseconds: milliseconds * 1_000_000)
    }
}
