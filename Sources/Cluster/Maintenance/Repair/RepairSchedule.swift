import Runtime

/// Why a repair round runs.
enum RepairReason: String, Sendable {
    case requested = "requested by an operator"
    case nodeRestarted = "node restarted"
    case chunksLost = "a node has lost chunks"
    case surveyOutdated = "the survey is out of date"
    case started = "this node started"
    case layoutChanged = "layout changed"
    case nodeResponds = "node responds again"
    case suspended = "this process was suspended"
    case interval
    case rowsFetched = "anti-entropy has fetched rows"
    case retry
    case interrupted = "the last round was interrupted"

    /// Whether rounds for this reason follow each other so fast that the log has only those that repair something.
    var isFrequent: Bool { [.rowsFetched, .retry, .surveyOutdated].contains(self) }
}

/// Decides when a repair round is due.
struct RepairSchedule {
    /// How this node's last survey compares with the cluster.
    enum SurveyState {
        case isCurrent
        /// A node is down, and the survey was made with other nodes.
        case hasOtherNodes
        /// All nodes are up, or an operator waits, and the survey does not answer for them.
        case isOutdated
        /// A node has lost chunks since.
        case precedesLoss
    }

    /// What repair knows after it has probed the nodes.
    struct Probe {
        /// Of the present layout: it assigns chunks to primary replicas.
        let epoch: UInt64
        /// The reason for which another part has requested a round.
        var requested: RepairReason?
        /// Whether a node responds that did not respond to the last probe.
        var isNodeBack: Bool
        var wasSuspended: Bool
        /// Whether the last round, or the repair queue of any node since then, has left copies out.
        let isIncomplete: Bool
        var survey = SurveyState.isCurrent

        /// Keeps the events of an earlier probe, to which no round has responded yet.
        mutating func keepEvents(of earlier: Probe) {
            if self.requested?.isFrequent ?? true {
                self.requested = earlier.requested ?? self.requested
            }
            self.isNodeBack = self.isNodeBack || earlier.isNodeBack
            self.wasSuspended = self.wasSuspended || earlier.wasSuspended
        }
    }

    /// Pause for each manifest of the last round, if that is longer than the interval.
    ///
    /// A check takes 31 µs, so rounds without a cause take at most 1 % of a core.
    private static let manifestPause = Duration.milliseconds(3)

    let interval: Duration
    /// Pause after an incomplete round.
    let retryPause: Duration
    private var last: (end: MonotonicInstant, epoch: UInt64, manifests: Int, hasRepaired: Bool)?

    /// Since when the survey has had other nodes.
    private var otherNodesSince: MonotonicInstant?
    /// Whether a count was interrupted, and none has ended since.
    private var wasCountCutShort = false

    init(_ settings: MaintenanceSettings) {
        self.interval = settings.repairInterval
        self.retryPause = settings.repairRetry
    }

    /// The reason for a round now; nil if none is due.
    mutating func reason(for probe: Probe, at now: MonotonicInstant) -> RepairReason? {
        let needsSurvey = self.needsSurvey(probe, at: now)
        if probe.survey == .precedesLoss { return .chunksLost }
        if let requested = probe.requested, !requested.isFrequent { return requested }
        guard let last = self.last else { return .started }
        if probe.epoch != last.epoch { return .layoutChanged }
        if probe.isNodeBack { return .nodeResponds }
        if probe.wasSuspended { return .suspended }
        let waited = now.elapsed(since: last.end)
        if waited >= max(self.interval, Self.manifestPause * last.manifests) { return .interval }
        if let requested = probe.requested { return requested }
        if needsSurvey { return .surveyOutdated }
        // A round that has repaired nothing, as while a node is down, takes a tenth of a core.
        let idlePause = last.hasRepaired ? .zero : Self.manifestPause * last.manifests / 10
        return probe.isIncomplete && waited >= max(self.retryPause, idlePause) ? .retry : nil
    }

    /// Whether the round in progress has to give way to a new one, which goes on with its repair.
    ///
    /// A rebuild takes days, in which surveys must follow the cluster. An outdated survey counts only once the round's
    /// own count is over. A node that is back cuts a count short, but never two in a row: repair would not reach the
    /// last partitions while that node keeps restarting.
    mutating func interrupts(_ probe: Probe, isCounting: Bool, isCountOver: Bool, at now: MonotonicInstant) -> Bool {
        let needsSurvey = self.needsSurvey(probe, at: now)
        if !isCounting { self.wasCountCutShort = false }
        guard probe.isNodeBack || probe.requested == .nodeRestarted else {
            return isCountOver && needsSurvey
        }
        guard !self.wasCountCutShort else { return false }
        self.wasCountCutShort = isCounting
        return true
    }

    private mutating func needsSurvey(_ probe: Probe, at now: MonotonicInstant) -> Bool {
        self.otherNodesSince = probe.survey == .hasOtherNodes ? self.otherNodesSince ?? now : nil
        // A node that only restarts is back before a round without it would be of any use.
        let isDownForLong = self.otherNodesSince.map { now.elapsed(since: $0) >= self.retryPause }
        return probe.survey == .precedesLoss || probe.survey == .isOutdated || isDownForLong == true
    }

    /// Records the end of a round that has started under the layout of `epoch`.
    mutating func completed(at now: MonotonicInstant, under epoch: UInt64, manifests: Int, hasRepaired: Bool = false) {
        self.last = (now, epoch, manifests, hasRepaired)
        self.wasCountCutShort = false
    }
}
