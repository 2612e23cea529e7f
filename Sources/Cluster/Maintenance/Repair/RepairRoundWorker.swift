import ChunkClient
import MetadataClient
import Placement
import Runtime

/// Probes the other nodes, and runs a repair round whenever ``RepairSchedule`` finds a reason.
struct RepairRoundWorker: Worker {
    /// Steps in one ``MaintenanceSettings/probeInterval``; each checks for a requested round.
    private static let stepsPerProbe = 10

    let name = "repair-rounds"
    private let repair: ChunkRepair
    private var log: RepairLog
    private var schedule: RepairSchedule
    private var hasQueueOverflown = false
    private var stepsSinceProbe = 0
    private var lastStepEnd: MonotonicInstant

    init(_ repair: ChunkRepair) {
        self.repair = repair
        self.log = RepairLog(repair.logger, repair.environment.time)
        self.schedule = RepairSchedule(repair.settings)
        self.lastStepEnd = repair.environment.time.now
    }

    var firstPause: Duration { self.repair.settings.probeInterval / Self.stepsPerProbe }
    private var now: MonotonicInstant { self.repair.environment.time.now }

    mutating func step() async -> NextStep {
        // A process that stood still for longer than others wait for its replies has missed writes.
        let longest = self.firstPause + self.repair.metadata.settings.registerTimeout
        let wasSuspended = self.now.elapsed(since: self.lastStepEnd) > longest
        let isRequested = self.repair.state.update { $0.requestedRound != nil }
        self.stepsSinceProbe += 1
        assert(self.stepsSinceProbe <= Self.stepsPerProbe, "No probe is skipped.")
        if wasSuspended || isRequested || self.stepsSinceProbe == Self.stepsPerProbe {
            self.stepsSinceProbe = 0
            await self.probe(wasSuspended: wasSuspended)
        }
        self.lastStepEnd = self.now
        return .after(self.firstPause)
    }

    private mutating func probe(wasSuspended: Bool) async {
        let layouts = self.repair.metadata.layouts
        let epoch = layouts.epoch
        let up = await self.repair.metadata.nodesUp()
        if let layout = layouts.layout { self.log.record(up, of: layout) }
        self.hasQueueOverflown = self.repair.queue.takeIncomplete() || self.hasQueueOverflown
        let isQueueIncomplete = self.hasQueueOverflown
        let probe = self.repair.state.update { state in
            let isNodeBack = !up.isSubset(of: state.up)
            // A node that did not respond has missed rows; so has this one if it was suspended.
            if isNodeBack || wasSuspended { state.isAntiEntropyRequested = true }
            defer { (state.up, state.requestedRound) = (up, nil) }
            return RepairSchedule.Probe(
                epoch: epoch,
                requested: state.requestedRound,
                isNodeBack: isNodeBack,
                wasSuspended: wasSuspended,
                isIncomplete: isQueueIncomplete || state.repair.last.postponed > 0
            )
        }
        guard let reason = self.schedule.reason(for: probe, at: self.now) else { return }
        self.hasQueueOverflown = false
        self.log.started(reason)
        let summary = await self.repair.runRound(up: up)
        self.log.completed(summary, reason)
        self.schedule.completed(at: self.now, under: epoch, manifests: summary.manifests)
    }
}
