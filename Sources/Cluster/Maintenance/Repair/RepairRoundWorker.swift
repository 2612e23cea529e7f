import ChunkClient
import MetadataClient
import PeerProtocol
import Placement
import Runtime
import StoreModel

/// Probes the other nodes, and runs a repair round whenever ``RepairSchedule`` finds a reason.
///
/// The probes go on during a round, and interrupt it if the cluster has changed.
struct RepairRoundWorker: Worker {
    let name = "repair-rounds"
    private let repair: ChunkRepair
    private var log: RepairLog
    private var schedule: RepairSchedule

    /// Nil before the first probe, which follows the first pause.
    private var lastProbe: MonotonicInstant?
    private var lastStepEnd: MonotonicInstant
    /// The last probe during a round, with the events that the next round has to respond to.
    private var unanswered: RepairSchedule.Probe?

    init(_ repair: ChunkRepair) {
        self.repair = repair
        self.log = RepairLog(repair.logger, repair.environment.time)
        self.schedule = RepairSchedule(repair.settings)
        self.lastStepEnd = repair.environment.time.now
    }

    var firstPause: Duration { self.repair.settings.pollInterval }

    private var now: MonotonicInstant { self.repair.environment.time.now }

    mutating func step() async -> NextStep {
        let isDue = self.unanswered != nil
        if let (probe, redundancy) = await self.probe(isDue: isDue) {
            self.unanswered = nil
            if let reason = self.schedule.reason(for: probe, at: self.now) {
                await self.runRound(for: reason, after: redundancy)
            }
        }
        return .after(self.firstPause)
    }

    private mutating func runRound(for reason: RepairReason, after redundancy: Redundancy) async {
        self.log.started(reason)
        if !reason.isFrequent { self.repair.queue.retryOverdue() }
        self.repair.state.update { $0.count = .running }
        let start = self.now
        let (repair, pause) = (self.repair, self.firstPause)
        let summary = await withTaskGroup(of: RepairSummary?.self) { group -> RepairSummary? in
            defer { group.cancelAll() }
            group.addTask { await repair.runRound(after: redundancy) }
            while !Task.isCancelled {
                group.addTask {
                    await repair.environment.time.sleep(for: pause)
                    return nil
                }
                if case let summary?? = await group.next() { return summary }
                if await self.isInterrupted(since: start) { break }
            }
            return nil
        }
        self.lastStepEnd = self.now
        guard let summary else {
            // Keep the reason of the interrupted round, so that the next one starts at once.
            if self.unanswered?.requested?.isFrequent ?? true {
                self.unanswered?.requested = reason.isFrequent ? .interrupted : reason
            }
            return
        }
        self.log.completed(summary, reason)
        self.schedule.completed(
            at: self.now,
            under: redundancy.layout.epoch,
            manifests: summary.manifests,
            hasRepaired: summary.repaired + summary.handoffsReturned > 0
        )
        // The next check shows the surveys of the other nodes, and what has happened meanwhile.
        let isSurveyed = self.surveyState(by: redundancy) == .isCurrent
        if isSurveyed { self.repair.state.update { $0.isProbeRequested = true } }
    }

    /// Probes the nodes during a round, if that is due.
    private mutating func isInterrupted(since start: MonotonicInstant) async -> Bool {
        // This is read first, since the probe does not see a survey that is published during it.
        let count = self.repair.state.update { $0.count }
        guard let (probe, _) = await self.probe(isDue: false) else { return false }
        self.unanswered = probe
        let isLong = self.now.elapsed(since: start) >= self.schedule.retryPause
        let isCountOver = count == .published || count == .ended && isLong
        return self.schedule.interrupts(probe, isCounting: count == .running, isCountOver: isCountOver, at: self.now)
    }

    /// - Returns: nil if no probe is due, or if the node cannot probe yet.
    private mutating func probe(isDue: Bool) async -> (RepairSchedule.Probe, Redundancy)? {
        defer { self.lastStepEnd = self.now }
        // A process that stood still for longer than others wait for its replies has missed writes.
        let longest = self.firstPause + self.repair.metadata.settings.registerTimeout
        let wasSuspended = self.now.elapsed(since: self.lastStepEnd) > longest
        let isRequested = self.repair.state.update {
            $0.requestedRound != nil || $0.isProbeRequested || $0.isSurveyAwaited
        }
        let interval = self.repair.settings.probeInterval
        let isLate = self.lastProbe.map { self.now.elapsed(since: $0) >= interval } ?? true
        guard isDue || wasSuspended || isRequested || isLate else { return nil }
        let isAwaited = self.repair.state.update { state in
            defer {
                state.isProbeRequested = false
                state.isSurveyAwaited = false
            }
            return state.isSurveyAwaited
        }
        // A member that has just started reaches not even itself, and tries again at the next step.
        guard let redundancy = await self.repair.redundancy.check(),
            redundancy.up.contains(self.repair.local.id) || self.lastProbe != nil
                || !redundancy.layout.members.contains(self.repair.local.id)
        else { return nil }
        self.lastProbe = self.now
        self.log.record(redundancy.up, of: redundancy.layout)
        let hasDropped = redundancy.hasDroppedWrite(after: self.repair.redundancy.lastSurvey)
        let survey = self.surveyState(by: redundancy)
        let isStale = survey == .hasOtherNodes || survey == .isCurrent && hasDropped
        var probe = self.repair.state.update { state in
            let isNodeBack = !redundancy.up.isSubset(of: state.up)
            // A node that did not respond has missed rows; so has this one if it was suspended.
            if isNodeBack || wasSuspended { state.isAntiEntropyRequested = true }
            defer {
                state.up = redundancy.up
                state.requestedRound = nil
            }
            return RepairSchedule.Probe(
                epoch: redundancy.layout.epoch,
                requested: state.requestedRound,
                isNodeBack: isNodeBack,
                wasSuspended: wasSuspended,
                isIncomplete: hasDropped || state.repair.last.postponed > 0,
                survey: isAwaited && isStale ? .isOutdated : survey
            )
        }
        if let unanswered = self.unanswered { probe.keepEvents(of: unanswered) }
        return (probe, redundancy)
    }

    private func surveyState(by redundancy: Redundancy) -> RepairSchedule.SurveyState {
        let survey = self.repair.redundancy.lastSurvey
        guard redundancy.followsLosses(self.repair.newestSurvey) else {
            return .precedesLoss
        }
        if let survey, redundancy.isCurrent(survey), survey.partitions == redundancy.share(of: self.repair.local.id) {
            return .isCurrent
        }
        return redundancy.up.count < redundancy.layout.members.count ? .hasOtherNodes : .isOutdated
    }
}
