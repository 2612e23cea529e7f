import ChunkClient
import MetadataClient
import PeerProtocol
import Placement
import Runtime
import StoreModel

/// Probes the other nodes, and runs a repair round whenever ``RepairSchedule`` finds a reason.
struct RepairRoundWorker: Worker {
    let name = "repair-rounds"
    private let repair: ChunkRepair
    private var log: RepairLog
    private var schedule: RepairSchedule

    /// Nil before the first probe, which follows the first pause.
    private var lastProbe: MonotonicInstant?
    private var lastStepEnd: MonotonicInstant

    init(_ repair: ChunkRepair) {
        self.repair = repair
        self.log = RepairLog(repair.logger, repair.environment.time)
        self.schedule = RepairSchedule(repair.settings)
        self.lastStepEnd = repair.environment.time.now
    }

    var firstPause: Duration { self.repair.settings.pollInterval }

    private var now: MonotonicInstant { self.repair.environment.time.now }

    mutating func step() async -> NextStep {
        // A process that stood still for longer than others wait for its replies has missed writes.
        let longest = self.firstPause + self.repair.metadata.settings.registerTimeout
        let wasSuspended = self.now.elapsed(since: self.lastStepEnd) > longest
        let isRequested = self.repair.state.update {
            $0.requestedRound != nil || $0.isProbeRequested || $0.isSurveyAwaited
        }
        let interval = self.repair.settings.probeInterval
        let isDue = self.lastProbe.map { self.now.elapsed(since: $0) >= interval } ?? true
        if wasSuspended || isRequested || isDue { await self.probe(wasSuspended: wasSuspended) }
        self.lastStepEnd = self.now
        return .after(self.firstPause)
    }

    private mutating func probe(wasSuspended: Bool) async {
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
        else { return }
        self.lastProbe = self.now
        self.log.record(redundancy.up, of: redundancy.layout)
        let hasDropped = redundancy.hasDroppedWrite(after: self.repair.redundancy.lastSurvey)
        let survey = self.surveyState(by: redundancy)
        let isStale = survey == .hasOtherNodes || survey == .isCurrent && hasDropped
        let probe = self.repair.state.update { state in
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
        guard let reason = self.schedule.reason(for: probe, at: self.now) else { return }
        self.log.started(reason)
        if !reason.isFrequent { self.repair.queue.retryOverdue() }
        let summary = await self.repair.runRound(after: redundancy)
        self.log.completed(summary, reason)
        self.schedule.completed(at: self.now, under: probe.epoch, manifests: summary.manifests)
        // The next check shows the surveys of the other nodes, and what has happened meanwhile.
        let isSurveyed = self.surveyState(by: redundancy) == .isCurrent
        if isSurveyed { self.repair.state.update { $0.isProbeRequested = true } }
    }

    private func surveyState(by redundancy: Redundancy) -> RepairSchedule.SurveyState {
        let survey = self.repair.redundancy.lastSurvey
        guard redundancy.followsLosses(survey ?? self.repair.local.repairRow.record.fullSurvey)
        else {
            return .precedesLoss
        }
        if let survey, redundancy.isCurrent(survey),
            survey.partitions == redundancy.share(of: self.repair.local.id)
        {
            return .isCurrent
        }
        return redundancy.up.count < redundancy.layout.members.count ? .hasOtherNodes : .isOutdated
    }
}
