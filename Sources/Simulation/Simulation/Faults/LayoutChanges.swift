import Coordinator
import Membership
import ObjectStore
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization

/// Kinds and rate of the layout changes during a run.
package struct LayoutChanges: Hashable, Sendable {
    package enum Kind: String, Hashable, Sendable, CaseIterable {
        /// Adds a new machine.
        case add
        /// Removes a machine.
        case remove
        /// Replaces a healthy machine by a new one.
        case swap
        /// Empties a machine's disk; its new node replaces the old one.
        case replace
    }

    package var kinds: [Kind]
    /// Pause between two changes, in microseconds.
    package var pauseMicroseconds: ClosedRange<Int>
    /// Machines per 1,000 that are scrapped as soon as they have left; the others continue to serve clients.
    package var scrapPermille = 500
    /// Whether only nodes that remain in the layout execute changes.
    package var usesRemainingNodes = false
    /// Whether the members admit new and emptied machines without an operator.
    package var isAutomatic: Bool

    package init(kinds: [Kind], pauseMicroseconds: ClosedRange<Int>, isAutomatic: Bool = false) {
        self.isAutomatic = isAutomatic
        self.kinds = kinds
        self.pauseMicroseconds = pauseMicroseconds
    }

    /// Swift code that creates it.
    var source: String {
        let kinds = self.kinds.map { ".\($0.rawValue)" }.joined(separator: ", ")
        return "LayoutChanges(kinds: [\(kinds)], pauseMicroseconds: \(self.pauseMicroseconds)"
            + (self.isAutomatic ? ", isAutomatic: true)" : ")")
    }

    /// Draws kinds and pauses.
    init(_ random: inout SplitMix64) {
        let kinds = Kind.allCases.filter { _ in random.chance(permille: 600) }
        let shortest = random.pick([50_000, 300_000, 1_000_000])
        self.init(
            kinds: kinds.isEmpty ? [.replace] : kinds,
            pauseMicroseconds: shortest...(shortest * 4),
            isAutomatic: random.chance(permille: 300)
        )
    }
}

/// Changes the layout of a cluster repeatedly, as an operator would.
///
/// One change at a time: the next machine leaves only after the last change is complete. If the node that executes a
/// change crashes, another one continues.
final class LayoutChanger: Sendable {
    /// Minimum number of nodes in the layout: with fewer, a single loss could be fatal.
    private static let nodesMin = 3
    /// Maximum number of machines.
    private static let machinesMax = 9
    /// Maximum number of attempts at one change.
    private static let attemptsMax = 200

    private let plan: LayoutChanges
    private let cluster: Cluster
    private let history: History
    /// The epochs of the layouts that have completed the changes.
    private let epochs = Mutex<[UInt64]>([])
    private let isReplacing = Mutex(false)
    private let hasEnded = Flag()

    init(_ plan: LayoutChanges, _ cluster: Cluster, _ history: History) {
        self.plan = plan
        self.cluster = cluster
        self.history = history
    }

    /// Number of completed changes.
    var completed: Int { self.epochs.withLock { $0.count } }

    /// Whether a machine has lost its disk and is not replaced yet.
    var lacksReplicas: Bool { self.isReplacing.withLock { $0 } }

    /// Whether a change may still be in progress.
    var isRunning: Bool { !self.hasEnded.isRaised }

    private var simulator: Simulator { self.cluster.simulator }

    private func sleep(_ milliseconds: UInt64) async {
        await self.simulator.sleep(nanoseconds: milliseconds * 1_000_000)
    }

    /// Starts changes until `end`, in virtual nanoseconds; the last one may finish later.
    func run(until end: UInt64) async {
        defer { self.hasEnded.raise() }
        while self.simulator.nanoseconds < end {
            let pause = self.simulator.draw { $0.number(in: self.plan.pauseMicroseconds) }
            await self.simulator.sleep(nanoseconds: UInt64(pause) * 1_000)
            guard self.simulator.nanoseconds < end else { return }
            await self.change(self.simulator.draw { $0.pick(self.plan.kinds) })
            self.scrapStranded()
        }
    }

    private func change(_ kind: LayoutChanges.Kind) async {
        let inside = self.cluster.members.filter { $0.isMember }
        let mayGrow = self.cluster.members.count < Self.machinesMax
        let member = self.simulator.draw { $0.pick(inside) }
        switch kind {
        case .add where mayGrow:
            if let node = await self.startMachine() { await self.admit(.add(node)) }
        case .remove where inside.count > Self.nodesMin:
            guard let id = member.id else { return }
            member.isMember = false
            await self.execute(.remove(id))
            self.scrap(member)
            if self.plan.isAutomatic, !member.isScrapped { await self.readmit(member) }
        case .swap where mayGrow && !self.plan.isAutomatic:
            guard let id = member.id, let node = await self.startMachine() else { return }
            member.isMember = false
            await self.execute(.replace(id, by: node))
            self.scrap(member)
        case .replace where inside.count >= Self.nodesMin:
            guard let id = member.id else { return }
            self.isReplacing.withLock { $0 = true }
            if let node = await self.restartEmpty(member) {
                await self.admit(.replace(id, by: node))
                self.isReplacing.withLock { $0 = false }
            }
        case .add, .remove, .swap, .replace: break
        }
    }

    /// Removes a machine that has left, including its disk: no data may depend on it.
    private func scrap(_ member: Member) {
        guard self.simulator.draw({ $0.chance(permille: self.plan.scrapPermille) }) else { return }
        self.switchOff(member)
    }

    /// Scraps former members that know no present one.
    ///
    /// They learn layouts from replies only, and would never serve again.
    private func scrapStranded() {
        let present = Set(self.cluster.members.filter(\.isMember).compactMap(\.id))
        for member in self.cluster.members where !member.isMember {
            guard let known = member.node?.layouts.layout?.members, present.isDisjoint(with: known) else { continue }
            self.switchOff(member)
        }
    }

    private func switchOff(_ member: Member) {
        member.scrap()
        _ = member.crash(self.cluster.network)
        member.wipe()
        self.cluster.log.record("\(member.name) is scrapped")
    }

    /// Starts a new machine, which is not a member yet.
    private func startMachine() async -> LayoutNode? {
        let member = self.cluster.addMember()
        self.cluster.log.record("\(member.name) is new")
        return await self.description(of: member, other: nil)
    }

    /// Restarts a machine with an empty disk: a new node with an old name.
    private func restartEmpty(_ member: Member) async -> LayoutNode? {
        let old = member.id
        _ = member.crash(self.cluster.network)
        member.wipe()
        self.cluster.log.record("\(member.name) has lost its disk")
        await self.sleep(UInt64(self.simulator.draw { $0.number(in: 10...1_000) }))
        return await self.description(of: member, other: old)
    }

    private func description(of member: Member, other old: NodeID?) async -> LayoutNode? {
        for _ in 0..<Self.attemptsMax {
            if !member.machine.isUp {
                member.machine.restart()
                self.cluster.start(member)
            }
            if let node = member.node, node.id != old { return node.description }
            await self.sleep(50)
        }
        self.history.report(Violation(.noProgress, "\(member.name) does not start"))
        return nil
    }

    /// Makes a change by which a machine joins; with automatic membership, waits for it.
    private func admit(_ change: MembershipChange) async {
        guard self.plan.isAutomatic else { return await self.execute(change) }
        self.cluster.log.record("expecting: \(change)")
        for _ in 0..<(5 * Self.attemptsMax) {
            if let layout = self.cluster.newestLayout, !layout.isJoint, change.isDone(in: layout.record) {
                return self.record(change, completedBy: layout.epoch)
            }
            await self.sleep(100)
        }
        self.history.report(Violation(.noProgress, "the members do not \(change)"))
    }

    /// Checks that a removed node that still runs stays out, and joins again once it is forgotten.
    private func readmit(_ member: Member) async {
        await self.sleep(2_500)
        guard let node = member.node?.description else { return }
        if self.cluster.newestLayout?.members.contains(node.id) == true {
            self.history.report(Violation(.changeNotInForce, "\(member.name) has joined again"))
        }
        // The nodes that this machine has replaced bar its name, too.
        for former in self.cluster.newestLayout?.record.nodes ?? []
        where former.name == node.name && former.id != node.id {
            await self.execute(.forget(former.id))
        }
        await self.execute(.forget(node.id))
        member.isMember = true
        self.cluster.log.record("\(member.name) may join again")
        // The operator may have seen the layout by which it has joined.
        self.epochs.withLock { _ = $0.popLast() }
        await self.admit(.add(node))
    }

    private func execute(_ change: MembershipChange) async {
        self.cluster.log.record("\(change)")
        for _ in 0..<Self.attemptsMax {
            let ready = self.cluster.members.filter { member in
                member.coordinator != nil && (member.isMember || !self.plan.usesRemainingNodes)
            }
            guard !ready.isEmpty else {
                await self.sleep(100)
                continue
            }
            let member = self.simulator.draw { $0.pick(ready) }
            guard let coordinator = member.coordinator else { continue }
            let result: Result<LayoutRecord, ClusterError>? = await member.machine.perform {
                do throws(ClusterError) {
                    return .success(try await coordinator.membership.changeLayout(change))
                } catch { return .failure(error) }
            }
            switch result {
            case .success(let layout)?:
                self.cluster.log.record("\(change): done, epoch \(layout.epoch)")
                return self.record(change, completedBy: layout.epoch)
            case .failure(let error)?: self.cluster.log.record("\(change): \(error)")
            case nil: self.cluster.log.record("\(change): \(member.name) crashed")
            }
            await self.sleep(200)
        }
        self.history.report(Violation(.noProgress, "\(change) does not complete"))
    }

    /// Records a completed change, which must have a newer layout than the one before it.
    private func record(_ change: MembershipChange, completedBy epoch: UInt64) {
        let previous = self.epochs.withLock { epochs in
            defer { epochs.append(epoch) }
            return epochs.last ?? 1
        }
        guard epoch <= previous else { return }
        self.history.report(Violation(.changeNotInForce, "\(change) is done in epoch \(epoch), after \(previous)"))
    }
}

extension Cluster {
    var newestLayout: Layout? {
        let layouts = self.members.compactMap { $0.node?.layouts.layout }
        return layouts.max { $0.epoch < $1.epoch }
    }
}

extension Inspection {

    var isLayoutJoint: Bool { self.cluster.newestLayout?.isJoint == true }

    /// Checks that all nodes have the same layout, and that it is stable.
    func checkLayouts() {
        let newest = self.cluster.newestLayout
        if let newest, newest.isJoint {
            self.history.report(Violation(.noProgress, "the layout of epoch \(newest.epoch) stays joint"))
        }
        for member in self.cluster.members {
            guard let layout = member.node?.layouts.layout, let newest else { continue }
            if layout.epoch == newest.epoch, layout != newest {
                self.history.report(Violation(.noProgress, "two layouts of epoch \(layout.epoch)"))
            }
        }
    }
}
