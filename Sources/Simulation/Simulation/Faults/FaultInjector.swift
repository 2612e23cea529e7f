import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization

/// Injects the faults of a plan into a cluster, in three phases.
///
///     light: few network faults  →  heavy: all faults of the plan  →  recovery: no faults
final class FaultInjector: Sendable {
    struct State {
        var hasBegun = false
        var isHeavy = false
        var isOver = false
        /// Machines with a failed sync, past or coming: they must restart.
        var failing: [String] = []
        /// What nodes have done wrong under a fault.
        var violations: [Violation] = []
    }

    let plan: FaultPlan
    let simulator: Simulator
    let network: SimulatedNetwork
    let members: [Member]
    let log: EventLog
    /// Starts a machine that is down.
    private let start: @Sendable (Member) -> Void
    let state = Mutex(State())

    init(
        _ plan: FaultPlan,
        _ simulator: Simulator,
        _ network: SimulatedNetwork,
        _ members: [Member],
        _ log: EventLog,
        start: @escaping @Sendable (Member) -> Void
    ) {
        self.plan = plan
        self.simulator = simulator
        self.network = network
        self.members = members
        self.log = log
        self.start = start
    }

    func draw<Value>(_ body: (inout SplitMix64) -> Value) -> Value {
        self.simulator.draw(body)
    }

    func sleep(microseconds: Int) async {
        await self.simulator.sleep(nanoseconds: UInt64(microseconds) * 1_000)
    }

    /// Begins the light phase.
    func beginLightPhase() {
        var faults = self.draw { self.plan.linkFaults(&$0) }
        faults.lossPermille /= 10
        faults.latePermille /= 4
        self.state.withLock { $0.hasBegun = true }
        self.network.setFaults(faults)
        self.log.record("light phase: \(faults)")
    }

    /// Injects network faults and crashes while the cluster forms.
    func disturbFormation() {
        self.network.setFaults(self.draw { self.plan.linkFaults(&$0) })
        self.log.record("faults while the cluster forms")
        guard self.plan.has(.crashes) else { return }
        for member in self.members where self.draw({ $0.chance(permille: 500) }) {
            self.simulator.after(.milliseconds(self.draw { $0.number(in: 1...700) })) {
                self.crash(member)
            }
        }
    }

    /// Runs the heavy phase: one fault after the other until `end`, in virtual nanoseconds.
    func runHeavyPhase(until end: UInt64) async {
        self.state.withLock { $0.isHeavy = true }
        let faults = self.draw { self.plan.linkFaults(&$0) }
        self.network.setFaults(faults)
        if self.plan.has(.slowDisks) {
            let slow = self.draw { $0.pick(self.members) }
            slow.faultyDisk.adjust { $0.syncMicroseconds = 20_000...200_000 }
            self.log.record("the disk of \(slow.name) is slow")
        }
        if self.plan.has(.fullDisks) {
            let full = self.draw { $0.pick(self.members) }
            self.simulator.environment().background.run {
                await self.fillDisk(of: full, until: end)
            }
        }
        self.log.record("heavy phase: \(faults)")
        if self.plan.victimIsHub { self.splitOthers() }
        self.victim.corruptsReplies = self.plan.has(.corruptReplies)
        if self.plan.has(.rollingIsolation) {
            self.simulator.environment().background.run { await self.isolateInTurn(until: end) }
        }
        if self.plan.has(.lostDisks) {
            self.simulator.environment().background.run { await self.rollBackDisk(until: end) }
        }
        let sudden: [FaultPlan.Kind] = [
            .cuts, .isolation, .clogs, .crashes, .blackouts, .failedSyncs, .bitFlips, .pauses, .failedDisks,
            .stalledDisks, .damagedIndexes, .drains, .cleanStops,
        ]
        let kinds = sudden.filter { self.plan.has($0) }
        while self.simulator.nanoseconds < end {
            await self.sleep(microseconds: self.draw { $0.number(in: self.plan.pauseMicroseconds) })
            guard self.simulator.nanoseconds < end, !kinds.isEmpty else { continue }
            self.inject(self.draw { $0.pick(kinds) })
        }
    }

    private func inject(_ kind: FaultPlan.Kind) {
        let member = self.draw { $0.pick(self.members) }
        switch kind {
        case .cuts:
            let other = self.draw { $0.pick(self.members) }
            self.network.cut(from: member.machine, to: other.machine)
            self.log.record("the link from \(member.name) to \(other.name) is cut")
            self.reconnectLater()
        case .isolation:
            self.isolate(member)
            self.log.record("\(member.name) is isolated")
            self.reconnectLater()
        case .clogs:
            let other = self.draw { $0.pick(self.members) }
            let duration = self.draw { $0.number(in: 100...3_000) }
            self.network.clog(from: member.machine, to: other.machine, for: .milliseconds(duration))
            self.log.record("the link from \(member.name) to \(other.name) is clogged for \(duration) ms")
        case .crashes: self.crash(member)
        case .blackouts:
            self.log.record("all machines lose power")
            for member in self.members { self.crash(member) }
        case .failedSyncs:
            guard member.coordinator != nil else { return }
            if self.draw({ $0.chance(permille: 500) }) {
                member.machine.disk.failNextSync()
            } else {
                member.machine.engine.failNextSync()
            }
            self.state.withLock { $0.failing.append(member.name) }
            self.log.record("the next sync of \(member.name) will fail")
            self.simulator.after(.milliseconds(self.draw { $0.number(in: 100...1_500) })) {
                self.crash(member)
            }
        case .bitFlips:
            self.flipBit(of: self.victim)
        case .pauses:
            let duration = self.draw { $0.number(in: 50...2_500) }
            member.machine.pause(for: .milliseconds(duration))
            self.log.record("\(member.name) is paused for \(duration) ms")
        case .loss, .duplicates, .lateness, .skew, .resettingClocks, .slowDisks, .fullDisks, .rollingIsolation,
            .lostDisks, .corruptReplies:
            break
        case .failedDisks: self.failDisk(of: self.victim)
        case .stalledDisks: self.stallDisk(of: self.victim)
        case .damagedIndexes: self.damageIndex(of: self.victim)
        case .drains: self.drainNextDisk(of: self.victim)
        case .cleanStops: self.stopCleanly(self.draw { $0.pick(self.members) })
        }
    }

    private func reconnectLater() {
        self.simulator.after(.milliseconds(self.draw { $0.number(in: 100...3_000) })) {
            guard !self.state.withLock({ $0.isOver }) else { return }
            self.network.restoreLinks()
            self.log.record("all links work again")
        }
    }

    func crash(_ member: Member) {
        guard !self.state.withLock({ $0.isOver }) else { return }
        self.checkOwnLosses(of: member)
        guard member.crash(self.network) else { return }
        self.state.withLock { state in state.failing.removeAll { $0 == member.name } }
        self.log.record("\(member.name) crashes")
        self.restartLater(member)
    }

    /// Closes the stores beside the requests in flight, and then cuts the power.
    private func stopCleanly(_ member: Member) {
        guard member.coordinator != nil, let node = member.node else { return }
        let life = member.machine.crashes
        self.log.record("\(member.name) stops")
        self.state.withLock { $0.failing.append(member.name) }
        member.machine.environment.background.run {
            await node.close()
            self.simulator.after(.zero) { if member.machine.crashes == life { self.crash(member) } }
        }
    }

    private func restartLater(_ member: Member) {
        let down = self.draw { $0.number(in: self.plan.downMilliseconds) }
        self.simulator.after(.milliseconds(down)) {
            self.restart(member)
        }
    }

    private func restart(_ member: Member) {
        guard !member.machine.isUp, !member.isScrapped else { return }
        let most = self.plan.skewMicroseconds
        let skew = self.draw { $0.number(in: -most...most) }
        if self.plan.has(.resettingClocks) {
            // No battery: each life begins within 0.1 s of the same instant.
            let elapsed = Int64(self.simulator.nanoseconds / 1_000)
            member.machine.restart(skewMicroseconds: Int64(skew % 100_000) - elapsed)
        } else {
            member.machine.restart(skewMicroseconds: self.plan.has(.skew) ? Int64(skew) : self.plan.lead(of: member))
        }
        self.log.record("\(member.name) restarts")
        self.start(member)
    }

    /// Begins the recovery phase: ends all faults and restarts machines.
    func endFaults() {
        self.network.setFaults(.none)
        self.network.restoreLinks()
        self.log.record("recovery phase: no more faults")
        let failing = self.state.withLock { state in
            state.isOver = true
            return state.failing
        }
        for member in self.members {
            self.checkOwnLosses(of: member)
            if failing.contains(member.name) { _ = member.crash(self.network) }
            member.machine.disk.adjust { $0 = SimulatedDisk.Settings() }
            member.machine.dataDisks.first?.adjust { settings in
                settings = SimulatedDisk.Settings()
                settings.sizeBytes = 4 << 30
            }
            member.faultyDisk.hang(for: .zero)
            member.corruptsReplies = false
            self.restart(member)
        }
    }
}
