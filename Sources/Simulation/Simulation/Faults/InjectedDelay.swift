import Runtime
import SimulatedRuntime
import Synchronization

/// How often work is delayed at a failpoint, and for how long.
package struct InjectedDelay: Hashable, Sendable {
    /// Delays per 1,000 times that the failpoint is reached.
    package var permille: Int
    package var microseconds: ClosedRange<Int>
    /// Crashes of the machine per 1,000 delays of the heavy phase.
    package var crashPermille: Int
    /// Faults of another machine per 1,000 delays of the heavy phase: a crash, or a bit flip in runs without crashes.
    package var faultPermille: Int

    package init(_ permille: Int, _ microseconds: ClosedRange<Int>, crashPermille: Int = 0, faultPermille: Int = 0) {
        self.permille = permille
        self.microseconds = microseconds
        self.crashPermille = crashPermille
        self.faultPermille = faultPermille
    }

    /// Failpoints that seeds draw from.
    ///
    /// Later ones are left out, so that a seed keeps its run: scenarios set them explicitly.
    private static let drawn = Failpoint.allCases.prefix { $0 != .switchLayout }

    /// Draws the delays of a run; most runs have none.
    static func draw(_ random: inout SplitMix64) -> [Failpoint: InjectedDelay] {
        guard random.chance(permille: 300) else { return [:] }
        var plan: [Failpoint: InjectedDelay] = [:]
        for failpoint in Self.drawn where random.chance(permille: 300) {
            plan[failpoint] = InjectedDelay(
                random.pick([20, 100, 300]),
                1_000...random.pick([10_000, 60_000, 300_000]),
                crashPermille: random.pick([0, 0, 0, 100])
            )
        }
        return plan
    }

    /// Swift code that creates it.
    var source: String {
        "InjectedDelay(\(self.permille), \(self.microseconds), "
            + "crashPermille: \(self.crashPermille), faultPermille: \(self.faultPermille))"
    }
}

extension FaultInjector {
    /// Delays a machine's work at a failpoint with the planned probability; not in the recovery phase.
    func delay(_ failpoint: Failpoint, at member: Member, _ plan: [Failpoint: InjectedDelay]) async {
        guard let injectedDelay = plan[failpoint], !self.isIdle(member) else { return }
        let (isRunning, isHeavy) = self.state.withLock { ($0.hasBegun && !$0.isOver, $0.isHeavy) }
        guard isRunning, self.draw({ $0.chance(permille: injectedDelay.permille) }) else { return }
        let (pause, crashes) = self.draw {
            ($0.number(in: injectedDelay.microseconds), $0.chance(permille: injectedDelay.crashPermille))
        }
        if isHeavy, injectedDelay.faultPermille > 0 {
            self.disturbAnother(than: member, within: pause, permille: injectedDelay.faultPermille)
        }
        guard crashes, isHeavy, self.plan.has(.crashes) else {
            return await self.sleep(microseconds: pause)
        }
        self.simulator.after(.microseconds(pause)) {
            self.log.record("\(member.name) was delayed at \(failpoint.rawValue)")
            self.crash(member)
        }
        // Longer than until the crash: the work must not continue.
        await self.sleep(microseconds: pause + 1_000_000)
    }

    /// Crashes another machine within `pause` microseconds, or flips a bit, with this probability.
    private func disturbAnother(than member: Member, within pause: Int, permille: Int) {
        guard self.draw({ $0.chance(permille: permille) }) else { return }
        self.simulator.after(.microseconds(self.draw { $0.number(in: 0...pause) })) {
            guard self.plan.has(.crashes) else { return self.flipBitOfNewestRow(of: self.victim) }
            let others = self.members.filter { $0.name != member.name && $0.coordinator != nil }
            guard !others.isEmpty else { return }
            self.crash(self.draw { $0.pick(others) })
        }
    }
}
